#!/usr/bin/env bash
# Makes a Debian system in a folder: the smallest one, then what the words behind it install, then what lets three copies of it be machines (tests/system/Lab).
#   tree.sh RELEASE TREE PACKAGE COMMAND...      PACKAGE is the file that COMMAND finds in the current folder
set -euo pipefail
release=$1 tree=$2 package=$3
shift 3

debootstrap --variant=minbase "$release" "$tree" "$(apt-get indextargets --format '$(SITE)' | head -n 1)"
echo 'APT::Get::Assume-Yes "true";' >"$tree/etc/apt/apt.conf"
printf '#!/bin/sh\nexit 101\n' >"$tree/usr/sbin/policy-rc.d"     # in a tree nothing may be started
chmod +x "$tree/usr/sbin/policy-rc.d"
cp "$package" "$tree/root/"

unshare --mount bash -euo pipefail -c '
    mount -t proc proc "$1/proc"
    mount --bind /dev "$1/dev"
    mount --bind /etc/apt/apt.conf.d "$1/etc/apt/apt.conf.d"     # the way to packages is that of this machine
    export DEBIAN_FRONTEND=noninteractive
    chroot "$1" bash -euc "cd /root; apt-get update; $2"
    if chroot "$1" sh -c "command -v dotnet"; then echo "there is a .NET in the tree" >&2; exit 1; fi
    chroot "$1" mbr version
    chroot "$1" apt-get install --no-install-recommends systemd-sysv openssh-server openssh-client' _ "$tree" "$*" </dev/null

rm -r "$tree/usr/sbin/policy-rc.d" "$tree/var/lib/apt/lists"     # the machines reach no packages
