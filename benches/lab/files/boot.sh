#!/bin/sh
# boot.sh NAME NUMBER KIND LAB [PATH...]: the first process of a machine, in its new namespaces.
# Prints its process id on the host, and continues when a line of input reports that the network is connected.
# Each PATH is a folder of the host that the machine can read even if it is not on the root file system.
set -eu
name=$1 number=$2 kind=$3 lab=$4
shift 4
read -r pid _ </proc/self/stat
disk=$lab/.disks/$name root=$lab/.disks/$name/root
umask 022

mkdir -p "$disk/changes" "$disk/work" "$root"
base=$(readlink "$lab/.base-$name" || echo /)
mount -t overlay -o "lowerdir=$base,upperdir=$disk/changes,workdir=$disk/work" disk "$root"
cd "$root"
for path; do
    mkdir -p ".$path"
    mount --bind -o ro "$path" ".$path"
done
mkdir -p ".$lab" share .host
mount --bind "$lab" ".$lab"
mount --bind "$lab" share
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs -o mode=755 run run
mount -t tmpfs -o mode=755 dev dev
mkdir dev/pts run/lock run/resource-agents
mkdir -m 1777 dev/shm
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/fd /dev/stdin /dev/stdout /dev/stderr dev
cp -a /dev/null dev/console
mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts dev/pts
ln -s pts/ptmx dev/ptmx

echo "$name" >proc/sys/kernel/hostname
# Process ids differ between the first machines, and stay below the smallest usual limit, 32768.
echo $((number % 6 * 5000 + 100)) >proc/sys/kernel/ns_last_pid
cat proc/sys/kernel/random/uuid >dev/.boot_id
# A node that self-fences or tunes the kernel must not reach the host. It has no watchdog device either.
[ ! -e proc/sysrq-trigger ] || mount --bind dev/null proc/sysrq-trigger
mount --bind -o ro proc/sys proc/sys
mount --bind /proc/sys/net proc/sys/net
mount --bind dev/.boot_id proc/sys/kernel/random/boot_id

pivot_root . .host
umount --lazy /.host
[ -e /.provisioned ] || sh /share/.scripts/provision.sh "$name" "$kind" "$base"

echo "$pid"
read -r _
exec </dev/null >/dev/null
if [ "$kind" = systemd ]; then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    exec env -i container=lxc setpriv --bounding-set=-sys_module,-mknod,-sys_time,-sys_rawio,-syslog \
        /lib/systemd/systemd --unit=multi-user.target
fi
# With SIGCHLD ignored, the kernel reaps orphans.
exec env --ignore-signal=CHLD sleep infinity
