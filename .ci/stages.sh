# shellcheck shell=bash
# Stages for .ci/run and .ci/long. The last line of output names those that failed or were skipped.
export CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0
# Tests kill nodes: no watchdog of this machine is theirs.
unset SBD_WATCHDOG_DEV PCMK_panic_action

results=$(mktemp -d)
touch "$results/FAILED" "$results/skipped"

finish() {
    local status=$? job skipped
    for job in $(jobs -pr); do kill -- -"$job" || true; done
    skipped=$(sed 's/; $//' "$results/skipped")
    if [ -s "$results/FAILED" ] || [ "$status" != 0 ]; then
        status=1
        printf '\nFAILED after %d s: %sskipped: %s\n' "$SECONDS" "$(cat "$results/FAILED")" "${skipped:-nothing}"
    else
        printf '\npassed in %d s; skipped: %s\n' "$SECONDS" "${skipped:-nothing}"
    fi
    rm -r "$results"
    exit "$status"
}
trap finish EXIT
trap 'skip "all later stages (interrupted)"; exit 1' HUP INT TERM

skip() {
    printf '%s; ' "$1" >>"$results/skipped"
}

# stage NAME COMMAND...: a failure is recorded and the run continues.
stage() {
    local began=$SECONDS result=passed
    printf '\n== %s\n' "$1"
    "${@:2}" || { result=FAILED; printf '%s; ' "$1" >>"$results/FAILED"; }
    printf '== %s: %s in %d s\n' "$1" "$result" $((SECONDS - began))
}

stop_after_failure() {
    [ -s "$results/FAILED" ] || return 0
    skip "all later stages"
    exit 1
}

# background FUNCTION: runs it on the CPU time that tests leave, with its output in a file. The kernel may share the
# CPU between sessions first (autogroups), so the session needs a low priority too.
declare -A background_jobs
background() {
    export -f "${1?}" stage skip
    results=$results setsid chrt --idle 0 bash -c "echo 19 2>/dev/null >/proc/self/autogroup; $1" >"$results/$1.log" 2>&1 &
    background_jobs[$1]=$!
}

# await FUNCTION: waits for it, and prints its output.
await() {
    stage "waiting for the ${1//_/ }" wait "${background_jobs[$1]}"
    cat "$results/$1.log"
}
