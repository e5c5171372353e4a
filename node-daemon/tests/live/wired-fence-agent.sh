#!/bin/bash
# A management board, a switch or kdump, with the wiring of cluster_lab::prediction.
action=${2:-} delay=0 ip='' plug=''
[ -n "$action" ] || while IFS='=' read -r name value; do
    case $name in action | delay | ip | plug) declare "$name=$value" ;; esac
done
outlet=${ip:-$plug}
if [[ $action = off || $action = reboot ]]; then
    [[ $0 != *kdump && -n $outlet ]] || exit 1
    sleep "$delay"
fi
# A request that names no machine is carried out even if its sender has lost power.
printf 'action=%s\nplug=node%s\n' "$action" "${outlet//[a-z]/}" | LAB_MACHINE=device /usr/sbin/fence_lab
