#!/bin/bash
# vm-image.sh CACHE [PACKAGE]: builds a Debian 12 for amd64 in CACHE, once. With our PACKAGE, it also builds a disk that
# has it installed, and prints the disk's path. Neither corosync nor Pacemaker is installed.
set -euo pipefail
mkdir -p "$1"
cache=$(realpath "$1") package=${2:+$(realpath "$2")}
exec 9>"$cache/lock" 3>&1 >&2
flock 9
cd "$cache"

packages=systemd-sysv,udev,dbus,kmod,iproute2,procps,psmisc,adduser,busybox-static,e2fsprogs,dropbear-bin,openssl,nftables
packages+=,resource-agents,nginx,curl,drbd-utils,nfs-kernel-server,gfs2-utils,lvm2-lockd,libstonithd26,sbd,postgresql
# The libraries of dlm-controld, which can be installed only after a package that provides corosync.
packages+=,libcfg7,libcmap4,libcpg4,libquorum5,libdlm3,libdlmcontrol3

build_base() {
    rm -rf base initrd.d ./*.deb
    # shellcheck disable=SC2016 # apt expands it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Codename: bookworm' 'Label: Debian' | sed -n 1p)
    unshare --mount mmdebstrap --quiet --variant=apt --include=$packages --dpkgopt=force-unsafe-io bookworm base "$mirror"
    apt-get download -qq dlm-controld "$(apt-cache depends linux-image-amd64 | awk '/Depends/ && !seen++ { print $2 }')"
    dpkg --fsys-tarfile linux-image*.deb | tar -xC base --keep-directory-symlink --exclude={gpu,sound,media,wireless,ethernet,usb}
    mv dlm-controld*.deb base/
    mv base/boot/vmlinuz-* vmlinuz
    kernel=$(ls base/lib/modules)
    chroot base depmod "$kernel"

    mkdir -p initrd.d/{dev,new}
    cp base/bin/busybox initrd.d/
    echo '#!/busybox sh' >initrd.d/init
    for module in $(chroot base modprobe -aD -S "$kernel" virtio_pci virtio_blk virtio_net crc32c_generic ext4 i6300esb 9p 9pnet_virtio |
        awk '/^insmod/ && !/intel/ && !seen[$2]++ { print $2 }'); do
        cp "base$module" initrd.d/
        echo "/busybox insmod /${module##*/}" >>initrd.d/init
    done
    cat >>initrd.d/init <<'END'
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /new
/busybox mount -t 9p -o trans=virtio share /new/share
exec /busybox switch_root /new /bin/sh /share/.scripts/vm-boot.sh
END
    chmod +x initrd.d/init
    (cd initrd.d && find . | ./busybox cpio --quiet -oH newc) >initrd.new
    mv initrd.new initrd
}

build_disk() {
    rm -rf root
    cp -a base root
    cp "$package" "${package/understudy_/understudy-compat_}" root/
    chroot root sh -ec 'dpkg --install /*.deb >/dev/null; rm /*.deb; mkdir /share; systemd-sysusers'
    # As on a host without these packages, no service starts before a guide installs it.
    rm -rf root/etc/systemd/system/*.{wants,requires} root/etc/rc?.d/* root/etc/hostname
    : >root/etc/resolv.conf
    for unit in getty.target systemd-{logind,udev-trigger,binfmt,firstboot}.service ldconfig.service modprobe@{drm,efi_pstore,fuse,loop}.service; do
        ln -sf /dev/null "root/etc/systemd/system/$unit"
    done
    rm -f disk.new
    mke2fs -qt ext4 -E lazy_itable_init=0 -d root disk.new 2G
    mv disk.new "$1"
    rm -r root
}

[[ -e initrd && -d base/usr/lib/postgresql ]] || build_base
[ -n "$package" ] || exit 0
disk=$cache/$({ declare -f build_disk; dpkg --fsys-tarfile "$package" | tar -xO --exclude=doc; } | sha256sum | cut -c -16).raw
[ -e "$disk" ] || build_disk "$disk"
echo "$disk" >&3
