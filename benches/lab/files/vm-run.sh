#!/bin/bash
# vm-run.sh NUMBER PID COMMAND...: runs a command in the VM with this number and process id. All commands of one boot
# share a connection, because a key exchange is slow under emulation.
vm='@LAB@/.vm'
command=(env "PATH=$PATH" "LAB_MACHINE=$LAB_MACHINE" "LAB_HOME=$LAB_HOME" "${@:3}")
exec ssh -F none -i "$vm/key" -oBatchMode=yes -oLogLevel=error -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null \
    -oConnectTimeout=20 -oServerAliveInterval=5 -oControlMaster=auto -oControlPersist=yes "-oControlPath=$vm/$2" \
    "root@169.254.78.$1" "${command[*]@Q}"
