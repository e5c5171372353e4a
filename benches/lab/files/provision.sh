#!/bin/sh
# provision.sh NAME KIND BASE: at a machine's first boot, turns its copy of the disk at BASE into a new installation.
set -eu
name=$1 kind=$2 base=$3
# Only a machine has this mount; on the host, the script would delete the cluster's configuration.
mountpoint -q /share

rm -rf /etc/hosts /etc/resolv.conf /etc/corosync/* /etc/pacemaker/* /var/lib/corosync/* /var/lib/understudy \
    /var/lib/pacemaker/cib/* /var/lib/pacemaker/pengine/*
[ "$base" != / ] || mkdir -p /etc/corosync /etc/pacemaker /var/lib/pacemaker/cib
mkdir -p /usr/lib/ocf/resource.d
ln -s /share/hosts /etc/hosts
: >/etc/resolv.conf
echo "$name" >/etc/hostname
cp -R /share/ocf/resource.d/lab /usr/lib/ocf/resource.d/
cp /share/fence/* /usr/sbin/

if [ "$kind" = systemd ]; then
    tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
    : >/etc/fstab
    rm -rf /etc/systemd/system/*.wants /etc/systemd/system/*.requires /var/log/journal
    # Emptying /tmp would walk through all of the host's, which may also hold the project.
    ln -sf /dev/null /etc/tmpfiles.d/tmp.conf
    for unit in systemd-udevd.service systemd-udev-trigger.service systemd-udevd-control.socket \
        systemd-udevd-kernel.socket systemd-modules-load.service systemd-sysctl.service systemd-binfmt.service \
        proc-sys-fs-binfmt_misc.automount systemd-remount-fs.service getty.target console-getty.service \
        openipmi.service dev-hugepages.mount dev-mqueue.mount sys-kernel-debug.mount sys-kernel-tracing.mount; do
        ln -sf /dev/null "/etc/systemd/system/$unit"
    done
fi
: >/.provisioned
