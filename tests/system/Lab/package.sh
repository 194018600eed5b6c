#!/usr/bin/env bash
# Wraps programs that are already built in a Debian package with the real units and maintainer scripts.
#   package.sh CHECKOUT PROGRAMS OUTPUT_FOLDER
set -euo pipefail
checkout=$1 programs=$(realpath "$2") files=$3/files

mkdir -p "$files"/{DEBIAN,etc/membership,usr/{bin,sbin,lib/membership}}
for path in bin/mbr sbin/membershipd sbin/membership-keeper sbin/membership-page; do
    name=${path#*/}
    if [[ -e $programs/$name/$name.dll ]]; then
        cp -rL "$programs/$name" "$files/usr/lib/membership"
        ln -s "../lib/membership/$name/$name" "$files/usr/$path"
    else
        install "$programs/$name/$name" "$files/usr/$path"
    fi
done
keeper=$checkout/src/Failover/Keeper
install -t "$files/usr/lib/membership" "$keeper"/{Ocf/Shims/ocf-shim,Drbd/drbd-fence-peer}
install -D -m 644 -t "$files/usr/lib/systemd/system" "$checkout"/packaging/systemd/membership*
install -D -m 644 "$checkout/packaging/systemd/sysusers.conf" "$files/usr/lib/sysusers.d/membership.conf"
mkdir -p "$files/usr/share/ansible"
cp -r "$checkout/packaging/ansible" "$files/usr/share/ansible/roles"
install -t "$files/DEBIAN" "$checkout"/packaging/debian/{pre,post}*
cat >"$files/DEBIAN/control" <<END
Package: membership
Version: 0~lab
Architecture: $(dpkg --print-architecture)
Maintainer: Membership project <root@localhost>
Depends: libc6, libssl3t64 | libssl3
Description: the build under test
END
dpkg-deb --build --root-owner-group -Znone "$files" "$3" >/dev/null
rm -r "$files"
