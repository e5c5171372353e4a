#!/bin/sh
# The first process of a VM. The kernel's command line sets LAB_MACHINE, LAB_NUMBER and LAB_FOLDER.
set -eu
export PATH=/usr/sbin:/usr/bin
ip -batch - <<END
address add 10.78.0.$LAB_NUMBER/24 dev eth0
link set eth0 up
address add 169.254.78.$LAB_NUMBER/24 scope link dev eth1
link set eth1 up
END
if [ ! -e /.provisioned ]; then
    echo "$LAB_MACHINE" >/etc/hostname
    printf '%032d\n' "$LAB_NUMBER" >/etc/machine-id
    ln -sf /share/hosts /etc/hosts
    ln -sf /dev/null /etc/tmpfiles.d/tmp.conf
    mkdir -p "${LAB_FOLDER%/*}" /etc/dropbear /etc/systemd/system/multi-user.target.wants
    ln -s /share "$LAB_FOLDER"
    cp /share/fence/* /usr/sbin/
    install -Dm 600 /share/.vm/key.pub /root/.ssh/authorized_keys
    printf '[Service]\nExecStart=dropbear -FRs -p 169.254.78.%s:22\n' "$LAB_NUMBER" >/etc/systemd/system/lab.service
    ln -s ../lab.service /etc/systemd/system/multi-user.target.wants/
    printf 'L /dev/disk/by-id/%s - - - - /dev/%s\n' SHARED-DISK vdb LOCAL-DISK vdc >/etc/tmpfiles.d/disks.conf
    : >/.provisioned
    sync
fi
exec /sbin/init
