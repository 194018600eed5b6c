#!/usr/bin/env bash
# Builds the layer of the guests' root file system that holds the product, the .NET runtime and the folder "guest".
#   build-product.sh FILE
# MBR, MEMBERSHIPD and MEMBERSHIP_COROSYNC name the executables, and DOTNET_ROOT the runtime.
# The keeper is found as the daemon finds it.
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
root=$here/../../..
files=${1:?usage: build-product.sh FILE}.files

# install_program EXECUTABLE FOLDER
install_program() {
    local name=${1##*/}
    if [[ -e $1.dll ]]; then
        cp -aL "$(dirname "$1")/." "$files/opt/$name"
        ln -s "/opt/$name/$name" "$files/$2/$name"
    else
        cp "$1" "$files/$2/"
    fi
}

daemon=$(readlink -f "$MEMBERSHIPD")
keeper=$(dirname "$daemon")/membership-keeper
[[ -f $keeper ]] || keeper=$(dirname "$daemon")/../membership-keeper/membership-keeper

rm -rf "$files" "$1"
mkdir -p "$files"/{opt,usr/{bin,sbin,share/dotnet,lib/systemd/system},etc/{membership,systemd/system/multi-user.target.wants}}
cp -r "$here/guest/." "$files"
ln -s ../guest-{commands,api}.service "$files/etc/systemd/system/multi-user.target.wants/"
while read -r path; do
    mkdir -p "$(dirname "$files/etc/systemd/$path")"
    ln -s /dev/null "$files/etc/systemd/$path"
done < <(grep '^[a-z]' "$here/masked.txt")
cp -aL "$DOTNET_ROOT"/{host,shared} "$files/usr/share/dotnet/"
cp "$root"/packaging/systemd/*.{service,target} "$files/usr/lib/systemd/system/"
install_program "$(readlink -f "$MBR")" usr/bin
install_program "$daemon" usr/sbin
install_program "$keeper" usr/sbin
if [[ -f $MEMBERSHIP_COROSYNC ]]; then install_program "$(readlink -f "$MEMBERSHIP_COROSYNC")" usr/sbin; fi
cp -r "$root/packaging/corosync/files/." "$files"
install -D -m 644 "$root/packaging/corosync/corosync.service" "$files/usr/lib/systemd/system/corosync.service.d/membership.conf"
install -D -t "$files/usr/lib/membership" "$(dirname "$keeper")"/{ocf-shim,drbd-fence-peer}
mke2fs -q -t ext4 -O ^has_journal -d "$files" "$1" "$(($(du -sm "$files" | cut -f1) * 5 / 4 + 8))M" >/dev/null
rm -r "$files"
