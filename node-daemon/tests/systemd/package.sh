#!/bin/bash
# package.sh CLUSTER_SH DEB: the package without corosync and Pacemaker, and beside them.
# CLUSTER_SH provides machines with systemd (n1 and n2 at 10.79.0.x), on which Debian's cluster stack is installed.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1 package=$2
export CLUSTER=${CLUSTER:-package-$$}
ADMIN_DIR=$(mktemp -d)
export ADMIN_DIR
on() { "$machines" sh "$1" "set -e; export DEBIAN_FRONTEND=noninteractive; $2"; }
trap '"$machines" down; rm -rf "$ADMIN_DIR"' EXIT
mkdir "$ADMIN_DIR/more"
(cd "$ADMIN_DIR/more" && apt-get download -qq crmsh resource-agents-paf pacemaker-resource-agents 2>/dev/null)
cp "$package" "$ADMIN_DIR/more/"
"$machines" up none
"$machines" off n3
purge='apt-get purge -qq -y corosync pacemaker pacemaker-cli-utils pacemaker-common pacemaker-resource-agents >purge.log'

# Each machine is a cluster of its own.
configure() {
    on "$1" 'mkdir -p /etc/corosync; cat >/etc/corosync/corosync.conf' <<END
totem {
    version: 2
    cluster_name: $1
    crypto_cipher: aes256
    crypto_hash: sha256
}
nodelist {
    node {
        ring0_addr: 10.79.0.${1#n}
        name: $1
        nodeid: 1
    }
}
quorum {
    provider: corosync_votequorum
}
END
}
start_resources() {
    on "$1" "until crm_mon -1 2>&1 | grep -q 'Online: \[ $1'; do sleep 1; done; crm configure load update -" <<END
property stonith-enabled=false
primitive net ocf:pacemaker:ping params host_list=127.0.0.1 attempts=1 dampen=0 op monitor interval=1s
clone net-clone net
primitive db ocf:pacemaker:Stateful op monitor interval=2s role=Promoted op monitor interval=3s role=Unpromoted
clone db-clone db meta promotable=true
primitive web ocf:pacemaker:Dummy op monitor interval=1s
primitive flag ocf:pacemaker:attribute op monitor interval=1s
primitive cpu ocf:pacemaker:HealthCPU op monitor interval=10s
location connected web rule -inf: not_defined pingd or pingd number:lt 1
colocation together inf: web db-clone:Promoted
order first Mandatory: db-clone:promote web:start
END
    on "$1" 'until [ -e /run/Dummy-web.state ]; do sleep 1; done; crm_resource --wait'
}
# Failures, and when each resource was started.
state() {
    on "$1" 'crm_resource --wait; crm_mon -1 --exclude=all --include=failures,failcounts
        stat -c "%n %y" /run/*.state /run/ping-*' | grep -v 'pacemakerd\|mixed-version'
}
for node in n1 n2; do tar -C "$ADMIN_DIR/more" -c . | on $node 'tar -C /tmp -x --no-overwrite-dir'; done

echo "== crmsh and PAF without the old stack"
on n1 "$purge"'
    apt-get install -qq -y /tmp/understudy_*.deb /tmp/crmsh_*.deb /tmp/resource-agents-paf_*.deb >install.log
    for name in corosync pacemaker pacemaker-cli-utils pacemaker-common; do
        if dpkg -s $name 2>/dev/null | grep "^Status: install"; then exit 1; fi
    done
    test -s /usr/share/doc/understudy/docs/README.md'
configure n1
on n1 '[ -e /etc/corosync/authkey ] || understudy keygen; systemctl enable --quiet --now understudy
    install -o hacluster /dev/null /var/log/alerts'
start_resources n1
on n1 'crm configure alert log /usr/share/understudy/alerts/alert_file to /var/log/alerts
    crm resource restart flag; until grep "Resource flag: start on n1: ok" /var/log/alerts; do sleep 1; done
    crm status; crm configure verify; crm configure show web | grep ocf:pacemaker:Dummy
    for agent in ocf:heartbeat:pgsqlms ocf:pacemaker:remote stonith:fence_watchdog; do crm ra info $agent | grep ^Parameters; done
    pcs resource describe ping | grep host_list; pcs status resources'

echo "== Pacemaker's agents come and go"
before=$(state n1)
on n1 'apt-get install -qq -y /tmp/pacemaker-resource-agents_*.deb --no-install-recommends >install.log
    test ! -L /usr/lib/ocf/resource.d/pacemaker/ping; dpkg --verify understudy; sleep 4
    apt-get purge -qq -y pacemaker-resource-agents >purge.log; test -L /usr/lib/ocf/resource.d/pacemaker/ping; sleep 4'
diff <(echo "$before") <(state n1)

echo "== beside a running Pacemaker, which is then purged"
configure n2
on n2 'systemctl enable --quiet --now corosync pacemaker'
start_resources n2
before=$(state n2)
on n2 'apt-mark auto corosync >/dev/null; apt-get install -qq -y /tmp/understudy_*.deb >install.log
    if apt-get -s autoremove | grep -E "^Remv (corosync|pacemaker)"; then exit 1; fi
    test -z "$(dpkg --verify pacemaker pacemaker-resource-agents pacemaker-common | grep -v /usr/share/)"
    test ! -e /usr/share/pacemaker/pacemaker-4.0.rng'
for step in 'understudy adopt' 'understudy release' 'understudy adopt'; do
    on n2 "$step"
    diff <(echo "$before") <(state n2)
done
on n2 "$purge; sleep 4; crm configure verify"
diff <(echo "$before") <(state n2)
echo passed
