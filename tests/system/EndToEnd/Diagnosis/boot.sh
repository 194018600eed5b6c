#!/usr/bin/env bash
# Becomes a machine with a systemd, a /run and a host name of its own, whose network is a namespace. What it changes on its disk is in DISK.
#   boot.sh NAME NAMESPACE DISK PROGRAM...      ends with the machine; DISK outlasts it
# The programs are those of the project; /usr/sbin of the machine has them. Its systemd is a manager of user units: such a one needs no container, and `systemctl` takes it for the machine's.
set -euo pipefail
name=$1 namespace=$2 disk=$3
shift 3

for folder in etc root usr/sbin var; do mkdir -p "$disk"/{changes,work}/$folder; done
for program; do
    mkdir -p "$disk/changes/usr/sbin/.${program##*/}"
    ln -sfn ".${program##*/}/${program##*/}" "$disk/changes/usr/sbin/${program##*/}"
done

exec ip netns exec "$namespace" unshare --mount --uts --propagation private bash -euo pipefail -c '
    name=$1 group=$2 disk=$3
    shift 3
    hostname "$name"
    for folder in etc root usr/sbin var; do mount -t overlay -o "lowerdir=/$folder,upperdir=$disk/changes/$folder,workdir=$disk/work/$folder" overlay "/$folder"; done
    for program; do mount --bind "${program%/*}" "/usr/sbin/.${program##*/}"; done
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir -p "/sys/fs/cgroup/$group"
    echo $$ >"/sys/fs/cgroup/$group/cgroup.procs"
    mount -t tmpfs -o mode=755 tmpfs /run
    mkdir -p /run/systemd/system /run/systemd/user
    exec env -i PATH=/usr/sbin:/usr/bin HOME=/root XDG_RUNTIME_DIR=/run XDG_CONFIG_HOME=/var/lib DOTNET_ROOT="$DOTNET_ROOT" MEMBERSHIP_NO_WATCHDOG=1 /usr/lib/systemd/systemd --user --log-target=console' _ "$name" "$namespace" "$disk" "$@" </dev/null
