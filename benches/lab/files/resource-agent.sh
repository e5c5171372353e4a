#!/bin/bash
# The mock resource agents. benches/lab/README.md describes them, and src/journal.rs the records that they write.
shopt -s nullglob
lab='@LAB@' node=${LAB_MACHINE:-$HOSTNAME} agent=${0##*/} action=$1

if [ "$action" = meta-data ]; then
    text='<longdesc lang="en">Mock</longdesc><shortdesc lang="en">Mock</shortdesc>'
    echo "<resource-agent name='$agent' version='1.0'><version>1.1</version>$text<parameters>"
    printf "<parameter %s>$text<content type='string'/></parameter>\n" \
        'name="service"' 'name="port"' 'name="level" reloadable="1"'
    echo '</parameters><actions><action name="monitor" timeout="20s" interval="10s"/>'
    printf '<action name="%s" timeout="20s"/>\n' \
        start stop promote demote notify migrate_to migrate_from reload-agent validate-all meta-data
    echo '</actions></resource-agent>'
    exit 0
fi

resource=${OCF_RESOURCE_INSTANCE:-none} anonymous=
if [ "${OCF_RESKEY_CRM_meta_globally_unique:-}" != true ]; then
    resource=${resource%:*} anonymous=${OCF_RESKEY_CRM_meta_clone_max:-}
fi
service=${OCF_RESKEY_service:-$resource}
state=$lab/active/$agent@$service@$node role='' pid=0

# Each record is one write, so that those of concurrent calls do not mix.
call="${EPOCHREALTIME/[.,]/}000 $node $$" variables=
for name in "${!OCF_RESKEY_@}"; do variables+=$'\t'"${name#OCF_RESKEY_}=${!name//[$'\t\n']/ }"; done
echo "$call call $agent $resource $action$variables" >>"$lab/calls"
finish() {
    echo "$call exit $1 ${EPOCHREALTIME/[.,]/}000" >>"$lab/calls"
    exit "$1"
}
event() { echo "${EPOCHREALTIME/[.,]/}000 ${2:-$node} $service $1 $pid" >>"$lab/events"; }

# A fault can also name one kind of notification, such as `pre-stop`.
operations=("$resource.$action")
[ "$action" != notify ] || operations+=("$resource.${OCF_RESKEY_CRM_meta_notify_type:-}-${OCF_RESKEY_CRM_meta_notify_operation:-}")
# Whether a fault of this kind applies; sets `operation`, `file` and `value`.
fault() {
    for operation in "${operations[@]}"; do
        file=$lab/faults/$1.$operation
        [ ! -e "$file@$node" ] || file+=@$node
        { read -r value <"$file"; } 2>/dev/null && return
    done
}
pause_while() {
    while fault "$1"; do
        : >"$lab/delayed/$operation"
        sleep 0.1
    done
}
# Overwrites in place with a fixed length, so that a reader never sees an empty file.
set_role() {
    role=$1
    printf '%-10s %10s\n' "$role" "$pid" 1<>"$state"
}
runs() {
    [ -n "$role" ] || return 1
    [ "$agent" != Service ] || { read -r -d '' program <"/proc/$pid/cmdline" && [ "$program" = sleep ]; } 2>/dev/null
}
score() {
    [[ $agent != Service || -z ${OCF_RESKEY_CRM_meta_promoted_max:-} ]] || crm_attribute --promotion "$@" >/dev/null
}
update_score() { if [ "$role" = promoted ]; then score -v 10; else score -v 5; fi; }
# check_overlap LIMIT ROLE NODE: counts the service's instances with that role on that node; empty means any.
# Called after the own state is written: of two concurrent calls, at least one sees the other.
check_overlap() {
    local copy found count=0
    for copy in "$lab"/active/*@"$service"@*"$3"; do
        if read -r found _ <"$copy" && [[ $found = "$2"* && -e $lab/${copy##*@}/powered ]]; then count=$((count + 1)); fi
    done 2>/dev/null
    [ "$count" -le "$1" ] || event overlap
}

pause_while hold
if fault slow; then
    : >"$lab/delayed/$operation"
    sleep "$value"
fi
if fault exit || { fault once && rm "$file"; }; then
    event "failed-$action"
    finish "$value"
fi
{ read -r role pid <"$state"; } 2>/dev/null

case $action in
start)
    if ! runs; then
        if [ "$agent" = Service ]; then
            setsid sleep 100000 </dev/null &>/dev/null &
            pid=$!
        fi
        set_role started
        until runs; do sleep 0.01; done
        event start
        check_overlap 1 '' "${anonymous:+$node}"
    fi
    update_score
    ;;
stop)
    if [ -n "$role" ]; then
        while [ "$agent" = Service ] && runs; do
            kill -KILL "$pid"
            sleep 0.01
        done
        rm -f "$state"
        event stop
    fi
    score --delete
    ;;
promote)
    runs || finish 7
    set_role promoted
    event promote
    check_overlap "${OCF_RESKEY_CRM_meta_promoted_max:-1}" promoted ''
    update_score
    ;;
demote)
    if [ -n "$role" ]; then
        set_role started
        event demote
        update_score
    fi
    ;;
migrate_to)
    target=${OCF_RESKEY_CRM_meta_migrate_target:-}
    if [[ $agent = Service || ! -e $lab/$target/powered ]] || ! mv "$state" "${state%@*}@$target"; then finish 1; fi
    event stop
    event start "$target"
    check_overlap 1 '' "${anonymous:+$target}"
    ;;
migrate_from) runs || finish 1 ;;
monitor)
    runs || finish 7
    update_score
    [ "$role" != promoted ] || finish 8
    ;;
notify | reload-agent | validate-all) ;;
*) finish 3 ;;
esac
pause_while linger
finish 0
