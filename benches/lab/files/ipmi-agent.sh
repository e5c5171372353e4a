#!/bin/sh
# Has the metadata of fence_ipmilan, and uses the lab's power switch in place of the tutorial's management boards.
[ $# = 0 ] && input=$(cat) || input=action=metadata
case $input in *action=metadata*) exec cat /share/ipmilan.xml ;; *password=secret*) ;; *) exit 1 ;; esac
node=$(echo "$input" | sed -n 's/^ip=.*101/anna/p; s/^ip=.*102/bert/p; s/^ip=.*103/cleo/p; s/^ip=.*104/dora/p; s/^ip=.*105/emil/p')
# A board without power does not answer, and the agent gives up after its power_timeout.
if [ -e "/share/$node/unplugged" ]; then
    sleep 20
    echo 'ERROR: Connection timed out' >&2
    exit 1
fi
{ echo "$input" | grep '^action='; echo "plug=$node"; } | /usr/sbin/fence_lab
