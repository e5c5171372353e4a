#!/bin/bash
# arbiter.sh CLUSTER_SH DEB [understudy|corosync]: an arbiter for two Understudy nodes, or for two nodes with corosync-qdevice.
# CLUSTER_SH provides machines with systemd (n1 to n3 at 10.79.0.x), on which Debian's cluster stack and fence_test are installed.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1 package=$2 stack=${3:-understudy}
export CLUSTER=${CLUSTER:-arbiter-$$}
ADMIN_DIR=$(mktemp -d)
export ADMIN_DIR
on() { LIMIT=180 "$machines" sh "$1" "set -e; export DEBIAN_FRONTEND=noninteractive; $2"; }
await() { on "$1" "until $2; do sleep .2; done" >/dev/null 2>&1; }
timed() { local start=$SECONDS; await "$2" "$3"; echo "$1 after $((SECONDS - start)) s"; }
copy() { on "$1" "cat $2" | on "$3" "cat >${2##*/}"; }
votes() { await "$1" "corosync-quorumtool -s | grep -E '^Total votes: +$2'"; }
# The link goes first, because the machines' kernel would close their connections.
power_off() { on "$1" 'ip link set eth0 down'; "$machines" off "$1"; }
boot() { "$machines" on "$1"; }
finish() {
    [ $? = 0 ] || for node in n1 n2 n3; do on $node 'journalctl -n 40 -o cat -u "understudy*" -u corosync-qdevice' || true; done
    "$machines" down
    rm -rf "$ADMIN_DIR"
}
trap finish EXIT
"$machines" up none

install() {
    on "$1" 'cat >/tmp/understudy.deb
        apt-get purge -qq -y corosync corosync-qnetd pacemaker pacemaker-cli-utils pacemaker-common pacemaker-resource-agents >purge.log 2>&1
        rm -rf /etc/corosync; apt-get install -qq -y /tmp/understudy.deb >install.log 2>&1' <"$package"
}
token() { on n1 'understudy token --quiet'; }
refused() {
    local output
    if output=$(on "$1" "$2" 2>&1); then echo "not refused: $output" >&2; return 1; fi
    grep "$3" <<<"$output"
}

with_understudy() {
    for node in n1 n2 n3; do install $node; done
    on n1 'understudy init --name shop --address 10.79.0.1' >/dev/null
    on n2 "understudy join n1 $(token)" >/dev/null

    echo "== a failed join changes nothing"
    local token before active other
    token=$(token) before=$(on n1 'cat /etc/corosync/corosync.conf')
    refused n2 "understudy arbiter --join n1 $token" 'this host is node n2'
    refused n3 "understudy arbiter --join n1 $token --address 10.79.0.2" 'cannot reach'
    on n3 'if systemctl is-active -q understudy-arbiter || systemctl is-enabled -q understudy-arbiter; then exit 1; fi
        test ! -e /var/lib/understudy-arbiter'
    diff <(echo "$before") <(on n1 'cat /etc/corosync/corosync.conf')

    echo "== join"
    on n3 "understudy arbiter --join n1 $token; understudy arbiter status"
    on n3 'test "$(ps -o uid= -p "$(systemctl show -p MainPID --value understudy-arbiter)")" -ne 0'
    on n1 'cibadmin -C -o resources -X "<primitive id=\"power\" class=\"stonith\" type=\"fence_test\"><instance_attributes id=\"p\">
            <nvpair id=\"p-list\" name=\"pcmk_host_list\" value=\"n1 n2\"/></instance_attributes></primitive>"
        cibadmin -C -o resources -X "<primitive id=\"web\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\"/>"
        crm_attribute --type rsc_defaults --name resource-stickiness --update 100; crm_resource --wait'
    local runs='test -e /run/Dummy-web.state'
    await n1 'crm_resource --resource web --locate 2>&1 | grep "is running on"'
    if on n1 "$runs"; then active=n1 other=n2; else active=n2 other=n1; fi

    for _ in 1 2; do
        echo "== $active loses power"
        on "$active" "$runs"; on "$other" "! $runs"
        power_off "$active"
        timed "web runs on $other" "$other" "$runs"
        boot "$active"
        votes "$other" 3
        await "$other" 'crm_mon -1 | grep "Online: \[ n1 n2 \]"'
        read -r active other <<<"$other $active"
    done

    echo "== n3 loses power"
    before=$(on "$active" 'crm_resource --wait; stat -c %y /run/Dummy-web.state')
    power_off n3
    votes n1 2; votes n2 2
    on "$active" 'understudy status || true' | grep -i 'quorum device'
    boot n3
    votes n1 3; votes n2 3

    echo "== $other stops cleanly"
    on "$other" 'systemctl stop understudy-messaging'
    timed "$active has the vote alone" n3 'test "$(understudy arbiter status | grep -c " yes$")" = 1'
    votes "$active" 2
    on "$other" 'systemctl start understudy'
    votes "$active" 3
    diff <(echo "$before") <(on "$active" 'crm_resource --wait; stat -c %y /run/Dummy-web.state')

    echo "== the nodes lose each other"
    on n1 'ip route add blackhole 10.79.0.2'
    timed "web runs on n1, and n2 is offline" n1 "[ \"\$(crm_mon -1 | grep -c 'OFFLINE: \[ n2')\" = 1 ] && $runs"
    on n1 'ip route del blackhole 10.79.0.2'
    votes n1 3
    await n1 'crm_mon -1 | grep "Online: \[ n1 n2 \]"'
    on n3 'journalctl -o cat -u understudy-arbiter | tail -n 25'

    echo "== removal"
    refused n3 'understudy arbiter forget shop' 'are connected'
    on n1 'understudy ring remove-device'
    await n3 'understudy arbiter forget shop'
}

with_corosync() {
    local nssdb=/etc/corosync/qdevice/net/nssdb
    (cd "$ADMIN_DIR" && apt-get download -qq corosync-qdevice 2>/dev/null)
    install n3
    on n3 'understudy arbiter authority >ca.crt; systemctl enable --quiet --now understudy-arbiter'
    for node in n1 n2; do
        cat "$ADMIN_DIR"/corosync-qdevice_*.deb | on $node 'cat >/tmp/qdevice.deb; dpkg -i /tmp/qdevice.deb >install.log 2>&1'
        copy n3 ca.crt $node
        on $node 'corosync-qdevice-net-certutil -i -c ca.crt >/dev/null 2>&1; cat >/etc/corosync/corosync.conf' <<END
totem {
    version: 2
    cluster_name: classic
}
nodelist {
$(for n in 1 2; do printf '    node {\n        ring0_addr: 10.79.0.%s\n        name: n%s\n        nodeid: %s\n    }\n' $n $n $n; done)
}
quorum {
    provider: corosync_votequorum
    device {
        model: net
        votes: 1
        net {
            host: n3
            tls: required
            algorithm: ffsplit
        }
        heuristics {
            mode: on
            interval: 1000
            exec_healthy: /usr/bin/test ! -e /run/unhealthy
        }
    }
}
END
    done
    on n1 'corosync-qdevice-net-certutil -r -n classic >/dev/null 2>&1'
    copy n1 $nssdb/qdevice-net-node.crq n3
    on n3 'understudy arbiter sign qdevice-net-node.crq >cluster.crt'
    copy n3 cluster.crt n1
    on n1 'corosync-qdevice-net-certutil -M -c cluster.crt'
    copy n1 $nssdb/qdevice-net-node.p12 n2
    on n2 'corosync-qdevice-net-certutil -m -c qdevice-net-node.p12'
    for node in n1 n2; do on $node 'systemctl enable --quiet corosync corosync-qdevice; systemctl restart corosync corosync-qdevice'; done
    votes n1 3; votes n2 3
    on n1 'corosync-qdevice-tool -sv | grep -E "^TLS active:.*Yes"'
    on n3 'understudy arbiter status'
    alone() { echo "corosync-quorumtool -s | tr -d '[:space:]' | grep -E 'Nodes:1.*Quorate:$1.*Totalvotes:$2'"; }

    echo "== a split, in which the heuristics of n1 fail"
    on n1 'touch /run/unhealthy'
    await n3 'understudy arbiter status | grep fail'
    on n1 'ip route add blackhole 10.79.0.2'
    await n1 "$(alone No 1)"; await n2 "$(alone Yes 2)"
    on n1 'rm /run/unhealthy; ip route del blackhole 10.79.0.2'
    votes n1 3; votes n2 3

    echo "== n1 stops cleanly, and later loses power"
    on n1 'systemctl stop corosync-qdevice corosync'
    timed "n2 has quorum alone" n2 "$(alone Yes 2)"
    on n1 'systemctl start corosync corosync-qdevice'
    votes n1 3; votes n2 3
    power_off n1
    timed "n2 has quorum alone" n2 "$(alone Yes 2)"
    boot n1
    votes n1 3; votes n2 3

    echo "== lms, after a restart of the arbiter"
    on n3 'systemctl restart understudy-arbiter'
    votes n1 3; votes n2 3
    for node in n1 n2; do on $node 'systemctl stop corosync-qdevice corosync; sed -i "s/ffsplit/lms/; /votes: 1/d" /etc/corosync/corosync.conf'; done
    for node in n1 n2; do on $node 'systemctl start corosync corosync-qdevice'; done
    votes n1 3; votes n2 3
    on n1 'ip route add blackhole 10.79.0.2'
    await n1 "$(alone Yes 2)"; await n2 "$(alone No 1)"
    on n3 'understudy arbiter status; journalctl -o cat -u understudy-arbiter | grep -v vote'
}

case $stack in
understudy) with_understudy ;;
corosync) with_corosync ;;
*) echo "unknown stack $stack" >&2; exit 2 ;;
esac
echo passed
