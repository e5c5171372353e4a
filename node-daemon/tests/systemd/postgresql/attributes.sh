#!/bin/bash
# Replaces attrd_updater, crm_attribute and crm_node, with a file in /share for each value.
shopt -s nullglob
# As with the real tools, no reader sees a partial change.
exec 9>>/share/lock
flock 9
case "${0##*/} $*" in
attrd_updater*" -U "*) echo "name=\"$2\" host=\"$HOSTNAME\" value=\"$4\"" >"/share/$2@$HOSTNAME" ;;
attrd_updater*" -D"*) rm -f "/share/$2@$HOSTNAME" ;;
attrd_updater*" -Q -A") cat /dev/null "/share/$2"@* ;;
crm_attribute*" -v "*) echo "$6" >"/share/$4" ;;
crm_attribute*" -G -q -d "*) cat "/share/$4" 2>/dev/null || echo "$8" ;;
"crm_node -q") echo 1 ;;
"crm_node -l") (cat /share/nodes 2>/dev/null || echo anna bert cleo) | xargs printf '1 %s member\n' ;;
*) exit 64 ;;
esac
