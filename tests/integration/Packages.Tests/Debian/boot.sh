#!/usr/bin/env bash
# Becomes a machine: its first process is systemd, its network a namespace, its disk what it has changed in a tree that others share.
#   boot.sh NAME NAMESPACE TREE DISK      ends with the machine; DISK outlasts it
# The kernel's own settings are read-only there, and what Debian does by itself (timers, file system checks, modules) is off.
set -euo pipefail
name=$1 namespace=$2 tree=$3 disk=$4

mkdir -p "$disk/changes/etc/systemd/system" "$disk/work" "$disk/root"
echo "$name" >"$disk/changes/etc/hostname"
for unit in timers.target e2scrub_reap.service systemd-modules-load.service; do
    ln -sf /dev/null "$disk/changes/etc/systemd/system/$unit"
done
group=$(findmnt --noheadings --types cgroup2 --output TARGET | head -n 1)/$namespace
mkdir -p "$group"
echo $$ >"$group/cgroup.procs"

exec ip netns exec "$namespace" unshare --mount --uts --ipc --pid --cgroup --fork bash -euo pipefail -c '
    hostname "$1"
    mount -t overlay -o "lowerdir=$2,upperdir=$3/changes,workdir=$3/work" overlay "$3/root"
    cd "$3/root"
    mount -t proc proc proc
    mount --bind proc/sys/net proc/sys/net
    mount --bind proc/sys proc/sys
    mount -o remount,bind,ro proc/sys
    [ ! -e proc/sysrq-trigger ] || mount --bind /dev/null proc/sysrq-trigger
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mount -t tmpfs -o mode=755 tmpfs run
    mount -t tmpfs -o mode=755 tmpfs dev
    for device in null:3 zero:5 full:7 random:8 urandom:9; do mknod -m 666 "dev/${device%:*}" c 1 "${device#*:}"; done
    mkdir dev/pts dev/shm
    mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
    ln -s pts/ptmx dev/ptmx
    ln -s /proc/self/fd dev/fd
    pivot_root . mnt
    umount --lazy /mnt
    exec env -i container=test PATH=/usr/sbin:/usr/bin MEMBERSHIP_NO_WATCHDOG=1 /usr/lib/systemd/systemd --log-target=console' _ "$name" "$tree" "$disk" </dev/null
