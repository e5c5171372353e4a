#!/bin/sh
# Keeps package scripts from starting or stopping an Understudy node under the names of corosync's and Pacemaker's units.
#
# policy-rc.d [--quiet] SERVICE ACTION [RUNLEVEL]    exits with 0 to allow the action, and with 101 to deny it
[ "$1" != --quiet ] || shift
name=${1%.service}
# invoke-rc.d puts an action in parentheses that it would deny without any policy.
case $2 in \(*) exit 101 ;; esac
case $name in
corosync | pacemaker) set -- understudy.service understudy-messaging.service ;;
pacemaker_remote) set -- understudy-remote.service ;;
*) exit 0 ;;
esac
# While the name is theirs, a start of their unit would still stop ours, with which it conflicts.
if [ -L "/etc/understudy/unit-aliases/$name.service" ] || systemctl is-active --quiet "$@" 2>/dev/null; then exit 101; fi
