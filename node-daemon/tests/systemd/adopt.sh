#!/bin/bash
# adopt.sh CLUSTER_SH BINARY: moves a Pacemaker cluster to Understudy and back, and checks that no resource is disturbed.
# CLUSTER_SH provides three machines with systemd (n1 to n3 at 10.79.0.x) and a fence agent, fence_test.
# shellcheck disable=SC2016 # the machines expand their own commands
set -euo pipefail
machines=$1 binary=$2
export CLUSTER=adopt-$$
on() { "$machines" sh "$1" "$2"; }
ADMIN_DIR=$(mktemp -d) loop=
export ADMIN_DIR
disk=$ADMIN_DIR/sbd.img
trap '"$machines" down; [ -z "$loop" ] || losetup --detach "$loop"; rm -rf "$ADMIN_DIR"' EXIT
(cd "$ADMIN_DIR" && apt-get download -qq sbd 2>/dev/null)
package=$(echo "$ADMIN_DIR"/sbd_*.deb)
"$machines" up none

# n1 and n2 are cluster nodes, and only n1 starts the stack at boot. n3 runs Pacemaker's remote daemon.
for node in n1 n2; do
    on $node 'cat >node-daemon && chmod +x node-daemon' <"$binary"
    on $node 'cat >/etc/corosync/corosync.conf' <<END
totem {
    version: 2
    cluster_name: adopt
    token: 5000
    crypto_cipher: aes256
    crypto_hash: sha256
}
nodelist {
$(for id in 1 2; do printf '    node {\n        ring0_addr: 10.79.0.%s\n        nodeid: %s\n    }\n' $id $id; done)
}
quorum {
    provider: corosync_votequorum
    two_node: 1
}
END
    on $node 'systemctl start corosync pacemaker && ./node-daemon install >/dev/null'
done
on n1 'systemctl enable --quiet corosync pacemaker'
on n3 'printf "[Service]\nExecStart=/usr/local/lib/understudy-tests/pacemaker-remoted\nRestart=always\n[Install]\nWantedBy=multi-user.target\n" \
    >/etc/systemd/system/remoted.service && systemctl enable --quiet --now remoted'
on n1 'until crm_mon -1 | grep -q "Online: \[ n1 n2"; do sleep 1; done; crm -F configure load update -' <<END
node n3:remote
primitive fence stonith:fence_test params pcmk_host_list="n1 n2 n3"
primitive db ocf:pacemaker:Stateful op monitor interval=20s role=Promoted op monitor interval=21s role=Unpromoted
clone db-clone db meta promotable=true
primitive web ocf:pacemaker:Dummy op monitor interval=20s
primitive far ocf:pacemaker:Dummy op monitor interval=20s
primitive broken ocf:pacemaker:Dummy params state=/no/such/directory/state
primitive ticketed ocf:pacemaker:Dummy
location web-home web 100: n2
location far-home far 100: n3
rsc_ticket needs-site site: ticketed
END
on n1 'crm_ticket -t site --grant --force && crm_attribute -N n2 -l reboot -n standby -v on &&
    attrd_updater -n "#health-disk" -U green'

# Placement, attributes, fail counts, tickets, fencing, the time of each resource's last action, and the state at boot.
state() {
    on n1 'crm_resource --wait 2>/dev/null; crm_mon -1 --exclude=all --include=nodes,resources,failcounts,attributes,tickets
        attrd_updater -n "#health-disk" -Q; cibadmin -Q | grep -c understudy-move || true' |
        grep -v 'pacemakerd\|mixed-version' | sort
    cat "$ADMIN_DIR/$CLUSTER/power.log" 2>/dev/null || true
    for node in n1 n2 n3; do
        on $node 'stat -c "%n %y" /run/*.state 2>/dev/null; systemctl show --value -p UnitFileState pacemaker | grep -cx enabled || true'
    done
}
there_and_back() {
    local before
    before=$(state)
    echo "$before"
    for command in adopt release; do
        on n1 "node-daemon $command --dry-run && node-daemon $command"
        diff <(echo "$before") <(state)
    done
}

echo "== with a remote node"
on n1 'crm configure primitive n3 ocf:pacemaker:remote op monitor interval=20s
    until crm_mon -1 | grep -q "RemoteOnline: \[ n3"; do sleep 1; done'
there_and_back

echo "== with an offline remote node, then a guest node"
on n1 'crm_resource -r n3 --meta -p target-role -v Stopped && crm_resource --wait'
there_and_back
on n1 'cibadmin --delete --xpath "//primitive[@id=\"n3\"]" && crm_resource --wait
    cibadmin --create --scope resources --xml-text "<primitive id=\"vm\" class=\"ocf\" provider=\"pacemaker\" type=\"Dummy\">
        <meta_attributes id=\"vm-meta\"><nvpair id=\"vm-node\" name=\"remote-node\" value=\"n3\"/></meta_attributes></primitive>"
    until crm_mon -1 | grep -q "GuestOnline: \[ n3"; do sleep 1; done'
there_and_back

echo "== with sbd on a disk, and external/sbd"
truncate -s 8M "$disk"
loop=$(losetup --find --show "$disk")
on n1 'crm_resource -r vm --meta -p target-role -v Stopped && crm_resource --wait'
for node in n1 n2; do
    on $node 'systemctl stop pacemaker corosync'
    # The machines cannot create device nodes themselves.
    cp -a "$loop" "/proc/$(cut -d ' ' -f 1 "$ADMIN_DIR/$CLUSTER/$node.pid")/root/dev/sbd0"
    on $node 'cat >sbd.deb' <"$package"
    on $node 'dpkg -x sbd.deb unpacked && tar -C unpacked -c . | tar -C / -x --keep-directory-symlink &&
        printf "SBD_DEVICE=/dev/sbd0\nSBD_WATCHDOG_DEV=/dev/null\nSBD_SYNC_RESOURCE_STARTUP=yes\n" >/etc/default/sbd &&
        systemctl daemon-reload && systemctl enable --quiet sbd'
done
on n1 'sbd -d /dev/sbd0 -1 15 -4 30 create >/dev/null'
for node in n1 n2; do on $node 'systemctl start corosync pacemaker'; done
on n1 'until crm_mon -1 | grep -q "Online: \[ n1 n2"; do sleep 1; done; crm_resource --wait
    crm -F configure primitive disk stonith:external/sbd params sbd_device=/dev/sbd0 op monitor interval=60s
    crm_attribute -N n2 -n standby -v on'
there_and_back

echo "== refused while DLM runs"
on n2 'cp /bin/sleep dlm_controld && systemd-run --quiet --unit dlm /root/dlm_controld infinity'
on n1 '! node-daemon adopt 2>refusal && grep "DLM is in use" refusal && ! systemctl is-active --quiet understudy'

echo "== external/sbd fences"
on n2 'systemctl stop dlm'
on n1 'node-daemon adopt && crm_resource -r fence --meta -p target-role -v Stopped && stonith_admin --timeout 60 --reboot n2'
"$machines" status | grep 'n2 off'
echo passed
