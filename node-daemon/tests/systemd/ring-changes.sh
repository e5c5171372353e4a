#!/bin/bash
# ring-changes.sh CLUSTER_SH BINARY: makes each change of the ring on running nodes, also interrupted halfway.
# CLUSTER_SH provides three machines with systemd (n1 to n3 at 10.79.0.x) and a fence agent, fence_test.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1 binary=$2
export CLUSTER=${CLUSTER:-ring-changes-$$}
on() { "$machines" sh "$1" "$2"; }
ADMIN_DIR=$(mktemp -d)
export ADMIN_DIR
trap '"$machines" down; rm -rf "$ADMIN_DIR"' EXIT
"$machines" up none
nodes=(n1 n2 n3)

fail() { echo "FAILED: $*" >&2; on n1 'crm_mon -1; journalctl -n 40 --no-pager; ls /etc/corosync' >&2; exit 1; }
await() {
    local deadline=$((SECONDS + 180))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || fail "timed out: $*"
        sleep 1
    done
}
ring() { echo "n1# ring $*"; on n1 "node-daemon ring $*"; }
refused() {
    local expected=$1 output
    shift
    if output=$(ring "$@" 2>&1); then fail "accepted: $*"; fi
    echo "$output"
    grep -q "$expected" <<<"$output" || fail "expected: $expected"
}
version() { on n1 'corosync-cmapctl -g totem.config_version' 2>/dev/null | awk '{print $NF}'; }
fencings() { cat "$ADMIN_DIR/$CLUSTER/power.log" 2>/dev/null || true; }
started() { on "$1" 'stat -c %y /run/Dummy-web.state /run/resource-agents/Dummy-web.state 2>/dev/null || true'; }

# All nodes are online, have the same files and run them, and none awaits a decision.
agree() {
    local node states
    on n1 "crm_mon -1 | grep -q 'Online: \[ ${nodes[*]} \]'" || return
    states=$(for node in "${nodes[@]}"; do
        on "$node" 'cd /etc/corosync; [ ! -e corosync.conf.vote ] && [ ! -e corosync.conf.decided ] &&
            [ "$(corosync-cmapctl -g totem.config_version | cut -d= -f2)" = "$(grep config_version corosync.conf | cut -d: -f2)" ] &&
            cat corosync.conf authkey | md5sum' || echo "$node differs"
    done | sort -u)
    [ "$(wc -l <<<"$states")" = 1 ] && [[ $states != *differs ]]
}
outcome() { await agree; if [ "$(version)" = "$1" ]; then echo "$2: no node has it"; else echo "$2: all nodes have it"; fi; }
# Returns when a file of this pattern appears in /etc/corosync, or after 10 s.
appears() { echo "for ((SECONDS = 0; SECONDS < 10; )); do compgen -G '/etc/corosync/$1' >/dev/null && break; done"; }

for node in "${nodes[@]}"; do
    on "$node" 'cat >node-daemon && chmod +x node-daemon' <"$binary"
    on "$node" "./node-daemon install >/dev/null && systemctl enable --quiet --now understudy"
done
await on n1 'crm_mon -1 | grep -q "Online: \[ n1 n2 n3"'
on n1 'crm -F configure load update -' <<END
primitive fence stonith:fence_test params pcmk_host_list="n1 n2 n3"
primitive web ocf:heartbeat:Dummy op monitor interval=20s
location web-home web 100: n1
END
on n1 'crm_resource --wait'
web=$(started n1)
[ -n "$web" ] || fail "web does not run on n1"
second() { on "$1" "ip address add 10.80.0.${1#n}/24 dev eth0 2>/dev/null || true"; }
link="add-link n1=10.80.0.1 n2=10.80.0.2 n3=10.80.0.3"

echo "== Refusals"
second n1 && second n2
refused 'n3: link 1: cannot listen' "$link"
second n3
on n2 'mount --bind /etc/corosync /etc/corosync && mount -o remount,bind,ro /etc/corosync'
refused 'n2: .*Read-only file system' rotate-key
on n2 'umount /etc/corosync'
on n2 'cp -a /etc/corosync /root/saved && mount -t tmpfs -o size=64k tmpfs /etc/corosync &&
    cp -a /root/saved/. /etc/corosync && ! cat /dev/zero >/etc/corosync/filler 2>/dev/null'
refused 'n2: .*No space left' set-token 4000
on n2 'umount /etc/corosync'

echo "== Each change"
for change in "$link" "remove-link 1" "set-token 4000" rotate-key; do
    ring "$change"
    agree || fail "the nodes differ after $change"
done

echo "== The command is killed"
for moment in 'corosync.conf.*.new' corosync.conf.vote; do
    for change in "$link" "remove-link 1" "set-token 4100 --force" rotate-key; do
        [ "$change" != "remove-link 1" ] || on n1 "grep -q ring1_addr /etc/corosync/corosync.conf || node-daemon ring $link >/dev/null"
        before=$(version)
        on n1 "rm -f /etc/corosync/*.new; node-daemon ring $change >/dev/null & $(appears "$moment"); kill -9 \$!; wait \$!; sleep 2" 2>/dev/null
        outcome "$before" "$change, killed at $moment"
        [ "$change" != "remove-link 1" ] || on n1 '! grep -q ring1_addr /etc/corosync/corosync.conf || node-daemon ring remove-link 1 >/dev/null'
    done
done
[ "$(started n1)$(fencings)" = "$web" ] || fail "a change restarted web or fenced a node"

# Freezes the victim's services when a file appears, and cuts its power. The others fence it, which starts it again.
power_loss() {
    local victim=$1 moment=$2 from=$3 change=$4 before freezer command
    before=$(version)
    on "$victim" "nice -n -20 python3 - $moment && echo $victim is frozen with: \$(ls /etc/corosync | grep -v previous)" <<END &
import ctypes, os, sys
IN_CREATE_OR_MOVED_TO = 0x180
libc = ctypes.CDLL(None)
events = libc.inotify_init()
libc.inotify_add_watch(events, b"/etc/corosync", IN_CREATE_OR_MOVED_TO)
freeze = os.open("/sys/fs/cgroup/system.slice/cgroup.freeze", os.O_WRONLY)
open("/run/armed", "w").close()
while sys.argv[1].encode() not in os.read(events, 65536):
    pass
os.write(freeze, b"1")
END
    freezer=$!
    await on "$victim" 'test -e /run/armed'
    on "$from" "node-daemon ring $change" &
    command=$!
    wait $freezer
    "$machines" off "$victim"
    wait $command || true
    await on "$victim" true
    outcome "$before" "$change on $from, $victim lost power at $moment"
}
echo "== A node loses power"
power_loss n3 corosync.conf.vote n1 rotate-key
power_loss n3 corosync.conf.decided n1 rotate-key
power_loss n2 corosync.conf.decided n2 rotate-key
power_loss n2 corosync.conf.vote n2 "set-token 4200 --force"
[ "$(started n1)" = "$web" ] || fail "web was restarted"

echo "== Removing a node, interrupted during its shutdown"
fenced=$(fencings)
on n1 'crm -F configure load update - && crm_resource --wait' <<END
primitive db ocf:heartbeat:Delay params startdelay=0 mondelay=0 stopdelay=10 op stop timeout=60s
location db-only db -inf: n1
location db-home db 100: n3
location db-not-n2 db -inf: n2
END
refused 'db would not run anywhere' remove-node n3
on n1 'crm configure delete db-only db-not-n2 && crm resource unmanage db && crm_resource --wait'
refused 'db would keep running on n3' remove-node n3 --force
on n1 'crm resource manage db && crm_resource --wait'
on n1 'node-daemon ring remove-node n3 & until ssh n3 test -e /etc/corosync/corosync.conf.removed; do sleep 0.2; done; kill -9 $!'
await on n1 'crm_mon -1 | grep -q "OFFLINE: \[ n3"'
ring remove-node n3
nodes=(n1 n2)
await agree
on n1 'crm_resource --wait && crm_resource --locate -r db && corosync-quorumtool -s | grep -E "Expected|Flags" && node-daemon claims'
"$machines" off n3 && "$machines" on n3
await on n3 'journalctl -b -u understudy-messaging | grep "removed from its cluster"'
[ "$(fencings)" = "$fenced" ] || fail "the removal fenced a node"

echo "== Removing the other of two nodes, which is dead"
on n1 'crm configure property stonith-action=off'
"$machines" off n2
refused 'n2 is unclean\|n2 could have quorum' remove-node n2
await on n1 'crm_mon -1 | grep -q "OFFLINE: \[ n2"'
refused 'n2 could have quorum' remove-node n2
ring remove-node n2 --force
nodes=(n1)
await agree
on n1 'crm_resource --wait && corosync-quorumtool -s | grep -E "Expected|Flags"'
[ "$(started n1)" = "$web" ] || fail "web was restarted"
echo "passed"
