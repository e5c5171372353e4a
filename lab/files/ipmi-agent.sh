#!/bin/sh
# Has the metadata of fence_ipmilan, and uses the lab's power switch in place of the tutorial's management boards.
[ $# = 0 ] && input=$(cat) || input=action=metadata
case $input in *action=metadata*) exec cat /share/ipmilan.xml ;; *password=secret*) ;; *) exit 1 ;; esac
echo "$input" | sed -n '/^action=/p; s/^ip=.*101/plug=anna/p; s/^ip=.*102/plug=bert/p; s/^ip=.*103/plug=cleo/p' |
    /usr/sbin/fence_lab
