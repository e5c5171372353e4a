#!/bin/sh
# Installs what the tests with containers and virtual machines need, after ../../install.sh. For amd64.
set -eu
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends podman runc iptables \
    mmdebstrap e2fsprogs qemu-utils \
    busybox-static qemu-system-x86 libvirt-daemon libvirt-daemon-driver-qemu libvirt-clients libxml2-utils >/dev/null
# libvirtd looks for its default user even if it is told to use another.
getent passwd libvirt-qemu >/dev/null || useradd --system --user-group libvirt-qemu
# The kernel is for the guests alone, so its package is unpacked and not installed.
kernel=/usr/local/lib/understudy-tests/kernel
if [ ! -e "$kernel/vmlinuz" ]; then
    scratch=$(mktemp -d)
    cd "$scratch"
    apt-get download -qq "$(apt-cache depends linux-image-amd64 | awk '/Depends/ { print $2; exit }')"
    dpkg --fsys-tarfile ./*.deb | tar -x --wildcards '*/vmlinuz-*' '*/e1000.ko*'
    mkdir -p "$kernel"
    find . -name '*.ko*' -exec cp {} "$kernel" ';'
    cp boot/vmlinuz-* "$kernel/vmlinuz"
    rm -r "$scratch"
fi
