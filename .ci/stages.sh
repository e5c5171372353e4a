# shellcheck shell=bash
# Stages for .ci/run and .ci/long. The summary has the time of each, and its last line names those that failed or could
# not run.
export CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0
# Tests kill nodes: no watchdog of this machine is theirs.
unset SBD_WATCHDOG_DEV PCMK_panic_action

results=$(mktemp -d)
touch "$results/FAILED" "$results/skipped" "$results/times"

finish() {
    local status=$? job skipped
    for job in $(jobs -pr); do kill -- -"$job" || true; done
    printf '\n%8s %8s %8s  %-7s %s\n' began elapsed CPU result stage
    sort --stable --numeric-sort --key 1,1 "$results/times"
    skipped=$(sed 's/; $//' "$results/skipped")
    if [ -s "$results/FAILED" ] || [ "$status" != 0 ]; then
        status=1
        printf '\nFAILED after %d s: %snot run: %s\n' "$SECONDS" "$(cat "$results/FAILED")" "${skipped:-nothing}"
    elif [ -n "$skipped" ]; then
        printf '\npassed in %d s, but these checks were NOT RUN: %s\n' "$SECONDS" "$skipped"
    else
        printf '\nall stages passed in %d s\n' "$SECONDS"
    fi
    rm -r "$results"
    exit "$status"
}
trap finish EXIT
trap 'skip "all later stages (interrupted)"; exit 1' HUP INT TERM

skip() {
    printf '%s; ' "$1" >>"$results/skipped"
}

# stage NAME COMMAND...: a failure is recorded and the run continues. The CPU time lacks that of killed processes whose
# parents did not wait for them.
stage() {
    local began=$SECONDS result=passed TIMEFORMAT='%0U + %0S' cpu=$results/cpu.$BASHPID
    printf '\n== %s\n' "$1"
    { time "${@:2}" 2>&1 || result=FAILED; } 2>"$cpu"
    [ $result = passed ] || printf '%s; ' "$1" >>"$results/FAILED"
    printf '== %s: %s in %d s\n' "$1" $result $((SECONDS - began))
    printf '%6d s %6d s %6d s  %-7s %s\n' $began $((SECONDS - began)) $(($(<"$cpu"))) $result "$1" >>"$results/times"
}

stop_after_failure() {
    [ -s "$results/FAILED" ] || return 0
    skip "all later stages"
    exit 1
}

# background FUNCTION: runs its stages in a session of their own, with the output in a file.
declare -A background_jobs
background() {
    export -f "${1?}" stage skip use_idle_time
    results=$results setsid bash -euo pipefail -c "SECONDS=$SECONDS; $1" >"$results/$1.log" 2>&1 &
    background_jobs[$1]=$!
}

# For a background job whose result does not depend on its speed: it gets only the CPU time that others leave. The
# kernel may share the CPU between sessions first (autogroups), so the session needs a low priority too.
use_idle_time() {
    chrt --idle --pid 0 $$
    echo 19 2>/dev/null >/proc/self/autogroup || true
}

# await FUNCTION: waits for it, and prints its output.
await() {
    wait "${background_jobs[$1]}" || printf '%s; ' "${1//_/ }" >>"$results/FAILED"
    cat "$results/$1.log"
}
