#!/bin/bash
# The fence agent of the lab's power switch: leaves a request in a folder, and waits for the exit status.
lab='@LAB@' node=${LAB_MACHINE:-$HOSTNAME} action='' plug=''
[ "${1:-}" != -o ] || action=$2
[ -n "$action" ] || while IFS='=' read -r name value; do
    case $name in
    action) action=$value ;;
    plug | port) plug=$value ;;
    esac
done

case $action in
metadata)
    echo '<resource-agent name="fence_lab" shortdesc="Power switch"><longdesc>Power switch</longdesc><parameters>'
    printf '<parameter name="%s" required="0"><content type="string"/><shortdesc lang="en">Mock</shortdesc></parameter>\n' \
        action plug
    echo '</parameters><actions>'
    printf '<action name="%s"/>\n' on off reboot status monitor metadata validate-all
    echo '</actions></resource-agent>'
    ;;
on | off | reboot)
    [ -n "$plug" ] || exit 1
    request=$lab/power/${EPOCHREALTIME/[.,]/}-$node
    echo "$action $plug $node" >"$request.new"
    mv "$request.new" "$request.request"
    until [ -s "$request.status" ]; do sleep 0.02; done
    exit "$(<"$request.status")"
    ;;
esac
