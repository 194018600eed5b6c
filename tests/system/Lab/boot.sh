#!/usr/bin/env bash
# The first process of a host. Mounts the host's file systems in its new namespaces, and then runs INIT.
#   boot.sh LAB_FOLDER HOST IMAGE INIT...
set -euo pipefail
shopt -s nullglob
lab=$1 host=$1/hosts/$2

read -r pid _ </proc/self/stat    # the ID that this process has outside the host
hostname "$2"

# Without "volatile", each power cut would wait until this machine has flushed its whole file system.
rm -rf "$host/work" && mkdir "$host/work"
mount -t overlay -o "lowerdir=$lab/common:$3,upperdir=$host/disk,workdir=$host/work,volatile" overlay "$host/root"
cd "$host/root"
mount --bind "$lab/shared" lab
[[ ! -e $lab/dotnet ]] || mount --mkdir --bind -o ro "$lab/dotnet" usr/share/dotnet
mount -t tmpfs -o mode=755 tmpfs run

# Of the kernel's settings, only those of the host's own network namespace are writable.
mount -t proc proc proc
for path in proc/{sys,sysrq-trigger,irq,bus,fs}; do [[ ! -e $path ]] || mount --bind -o ro "$path" "$path"; done
mount --bind /proc/sys/net proc/sys/net
cp "$host/boot-id" run/boot-id
mount --bind -o ro run/boot-id proc/sys/kernel/random/boot_id
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup

mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty,fd,stdin,stdout,stderr} dev
for path in "$host"/devices/*; do cp -a "$path" "$(readlink "$path")" dev; done
mkdir dev/pts dev/shm
mount -t devpts -o newinstance,ptmxmode=666,gid=5,mode=620 devpts dev/pts
ln -s pts/ptmx dev/ptmx

pivot_root . mnt
hash -r
ln -s "/proc/$pid" "/mnt$host/init"
umount --lazy /mnt
mount --make-rshared /
exec "${@:4}"
