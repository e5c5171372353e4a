#!/bin/bash
# vm-start.sh NAME NUMBER: runs a VM in the switch's namespaces, and prints its process id on the host. qemu exits when
# the VM resets. Commands reach it over a second network, which no fault touches.
set -eu
name=$1 number=$2 lab='@LAB@'
read -r pid _ </proc/self/stat
cd "$lab/.vm"
image=$(realpath image) mac=$(printf %02x "$number")
if [ ! -e "$name.qcow2" ]; then
    qemu-img create -qf qcow2 -b "$image" -F raw "$name.qcow2"
    truncate -s 256M "$name.local"
fi
ip link del "c$number" 2>/dev/null || true
ip -batch - <<END
tuntap add p${number}_0 mode tap
link set p${number}_0 master br0 up
tuntap add c$number mode tap
link set c$number master control up
END
# Emulation on a busy host fails the kernel's checks of its timers.
options="console=ttyS0 quiet no_timer_check tsc=reliable nosoftlockup mitigations=off cryptomgr.notests net.ifnames=0 panic=-1"
# With random addresses, qemu would translate a program again each time that it runs.
options+=" norandmaps"
disk=if=virtio,cache=unsafe tap=script=no,downscript=no
echo "$pid"
exec </dev/null >>"$lab/$name/console.log" 2>&1
exec qemu-system-x86_64 -accel tcg -cpu Westmere -m 768 -nodefaults -display none -serial stdio -no-reboot \
    -kernel "${image%/*}/vmlinuz" -initrd "${image%/*}/initrd" \
    -append "$options LAB_MACHINE=$name LAB_NUMBER=$number LAB_FOLDER=$lab" -device i6300esb \
    -drive "file=$name.qcow2,$disk" -drive "file=shared,format=raw,file.locking=off,$disk" \
    -drive "file=$name.local,format=raw,$disk" -virtfs "local,path=$lab,mount_tag=share,security_model=none" \
    -netdev "tap,id=link,ifname=p${number}_0,$tap" -device "virtio-net,netdev=link,mac=02:00:00:00:00:$mac,romfile=" \
    -netdev "tap,id=control,ifname=c$number,$tap" -device "virtio-net,netdev=control,mac=02:00:00:00:ff:$mac,romfile="
