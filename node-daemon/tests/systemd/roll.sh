#!/bin/bash
# roll.sh CLUSTER_SH BINARY: rolls with real reboots while a client polls a web server, and a roll's ways to stop.
# CLUSTER_SH provides three machines with systemd (n1 to n3 at 10.79.0.x) and a fence agent, fence_test.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1 binary=$2
export CLUSTER=${CLUSTER:-roll-$$}
ADMIN_DIR=$(mktemp -d) background=()
export ADMIN_DIR
on() { "$machines" sh "$1" "set -e; $2"; }
trap 'kill "${background[@]}" 2>/dev/null || true; "$machines" down; rm -rf "$ADMIN_DIR"' EXIT
"$machines" up none
share=$ADMIN_DIR/$CLUSTER/share
for node in n1 n2 n3; do
    on $node 'cat >node-daemon; chmod +x node-daemon; ./node-daemon install >/dev/null; rm node-daemon
        systemctl enable --quiet --now understudy' <"$binary"
done
on n1 'until crm_mon -1 | grep -q "Online: \[ n1 n2 n3"; do sleep 1; done; crm -F configure load update -; crm_resource --wait' <<END
primitive fence stonith:fence_test params pcmk_host_list="n1 n2 n3"
primitive address ocf:heartbeat:IPaddr2 params ip=10.79.0.100 cidr_netmask=24 op monitor interval=20s
primitive server systemd:nginx op monitor interval=20s
group web address server
primitive db ocf:pacemaker:Stateful op monitor interval=20s role=Promoted op monitor interval=21s role=Unpromoted
clone db-clone db meta promotable=true
location home web 10: n2
rsc_defaults resource-stickiness=100
END

# expect NODE STATUS TEXT ARGUMENTS: runs a roll, and checks its exit status and output.
expect() {
    local status=0
    on "$1" "understudy roll $4" 2>&1 | tee "$ADMIN_DIR/output" || status=$?
    [ $status = "$2" ] && grep -q -- "$3" "$ADMIN_DIR/output"
}
await() { until on "$1" "$2" >/dev/null 2>&1; do sleep 1; done; }
# Each run of a command has added its node to this file.
expect_runs() { [ "$(sort "$share/ran" | xargs)" = "$1" ] && rm "$share/ran"; }
log='echo $UNDERSTUDY_NODE >>/share/ran'

echo "== a refusal for a resource, and one for quorum"
on n1 'crm configure location only web -inf: n1; crm configure location here web -inf: n3'
expect n1 1 'without n2, address would not be running' '-- true'
on n1 'crm configure delete only here'
on n3 'systemctl stop understudy-messaging'
await n1 'crm_mon -1 | grep "OFFLINE: \[ n3" && crm_resource --wait'
expect n1 1 'quorum would be lost' '--exclude n3 -- true'
on n3 'systemctl start understudy'
await n3 'understudy status'

echo "== reboots: a scheduled one, one that kills the command, and one from a background job"
for node in n1 n2 n3; do on $node 'systemctl unmask --quiet systemd-logind'; done
# A machine that has shut down stays off, so this takes the place of its firmware.
while sleep 1; do
    for node in $("$machines" status | sed -n 's/ off$//p'); do
        "$machines" status | grep -c off >>"$ADMIN_DIR/down"
        "$machines" on "$node"
    done
done &
background+=($!)
switch=$(cut -d ' ' -f 1 "$ADMIN_DIR/$CLUSTER/switch.pid")
nsenter -t "$switch" -n ip address add 10.79.0.200/24 dev br0
nsenter -t "$switch" -n python3 -u - >"$ADMIN_DIR/client" <<'END' &
import http.client, signal, sys, time
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
began = answered = time.monotonic()
requests, failed, outages = 0, False, 0
try:
    while True:
        requests += 1
        try:
            connection = http.client.HTTPConnection("10.79.0.100", timeout=0.5)
            connection.request("HEAD", "/")
            connection.getresponse()
            connection.close()
            if failed:
                outages += 1
                print(f"outage of {time.monotonic() - answered:.1f} s after {answered - began:.0f} s")
            answered, failed = time.monotonic(), False
        except (OSError, http.client.HTTPException):
            failed = True
        time.sleep(0.05)
finally:
    print(f"{requests} requests in {time.monotonic() - began:.0f} s; outages: {outages}; up at the end: {not failed}")
END
client=$!
background+=("$client")
cat >"$share/patch" <<END
$log; echo "patching \$UNDERSTUDY_NODE"
case \$UNDERSTUDY_NODE in n1) shutdown -r +1 ;; n2) systemctl reboot; sleep 600 ;; n3) (sleep 5; reboot) & ;; esac
END
# In a unit, because a process that has entered a machine from outside would delay its shutdown.
on n1 'systemd-run --quiet -p StandardOutput=file:/share/session understudy roll -- sh /share/patch'
await n2 'understudy roll --status | grep -E "^Roll (finished|stopped)"'
await n1 'understudy status'
cat "$share/session"
expect n1 0 'Roll finished after 3 of 3' --status
kill "$client" && wait "$client"
cat "$ADMIN_DIR/client"
grep -q 'up at the end: True' "$ADMIN_DIR/client"
[ "$(grep -c 'rebooted)' "$ADMIN_DIR/output")" = 3 ]
[ "$(xargs <"$ADMIN_DIR/down")" = '1 1 1' ]
expect_runs 'n1 n2 n3'

echo "== a failing command, and a retry that restarts the cluster daemons"
expect n1 1 'exited with status 3' \
    "--node n2 -- '$log; [ -e /fixed ] || { echo no space >&2; exit 3; }; systemctl restart understudy-messaging'"
on n3 'understudy status --all | grep -A 2 "roll is unfinished"
    understudy export >/tmp/policy.toml; if grep roll /tmp/policy.toml; then exit 1; fi
    sed -i s/resource-stickiness\ =\ 100/resource-stickiness\ =\ 200/ /tmp/policy.toml; understudy apply --yes /tmp/policy.toml'
on n2 'touch /fixed'
expect n2 0 'Roll finished' '--resume --retry'
expect_runs 'n2 n2'

echo "== an interrupt and a resume from another node, with a command that replaces the binary; then an abort"
on n1 "set -m; understudy roll -- '$log; understudy install --only node >/dev/null; sleep 5' & until [ -s /share/ran ]; do sleep 0.2; done; kill -INT \$!; ! wait \$!"
expect n3 1 'interrupted' --status
expect n3 0 'Roll finished after 3 of 3' --resume
expect_runs 'n1 n2 n3'
expect n1 1 'exited with status 1' '-- false'
expect n2 0 'Roll aborted' --abort

echo "== a driver that is killed, and nodes that restart on the new binary"
echo "$log; sleep 10; systemctl restart understudy-messaging" >"$share/restart"
on n1 'systemd-run --quiet understudy roll -- sh /share/restart'
await n1 'test -s /share/ran'
await n1 'understudy roll --status | grep "drives it"'
driver=$(on n1 'understudy roll --status' | sed -n 's/ drives it.*//p')
on "$driver" 'systemctl kill --signal KILL "understudy-roll-*"'
expect "$driver" 1 'does not run' --status
expect "$driver" 0 'Roll finished after 3 of 3' --resume
expect_runs 'n1 n2 n3'

await n1 'crm_resource --wait'
on n1 'understudy status'
[ ! -s "$ADMIN_DIR/$CLUSTER/power.log" ]
echo passed
