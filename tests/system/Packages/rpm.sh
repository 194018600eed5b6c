#!/usr/bin/env bash
# Compares the rpm packages with the Debian packages of the same build, then installs, upgrades and removes them.
#   tests/system/Packages/rpm.sh FOLDER      the output folder of packaging/debian/build.sh; needs root
# rpm installs into a temporary root with an overlay of this host's /usr, in which systemctl only records its arguments.
set -euo pipefail

if [[ ${1:-} != --inside ]]; then
    [[ $# == 1 && -d $1 ]] || { echo "usage: $0 FOLDER" >&2; exit 64; }
    work=$(mktemp -d)
    trap 'rmdir "$work"' EXIT
    unshare --mount --net "$0" --inside "$1" "$work"
    exit
fi
packages=$2 work=$3 root=$3/root passed=0 failed=0
repository=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../..
mount -t tmpfs tmpfs "$work"

# check DESCRIPTION COMMAND...
check() {
    if "${@:2}"; then
        echo "ok: $1"
        passed=$((passed + 1))
    else
        echo "FAILED: $1"
        failed=$((failed + 1))
    fi
}

# Prints the mode, link target and checksum of each file. The folder for zsh is the only intended difference between the formats.
manifest() (
    cd "$1"
    find . ! -type d -printf '%p %M %l\n' -type f -exec sha256sum {} + | sed 's/vendor-completions/site-functions/' | sort
)

query() { rpm --dbpath "$work/database" --query --package "$@"; }

# transact RPM_ARGUMENT...      The database is empty, so dependencies cannot be checked.
transact() {
    : >"$root/calls"
    rpm --force-debian --root "$root" --dbpath /var/lib/rpm --nodeps "$@" >"$work/output"
}

# Compares the last transaction's calls of systemctl, except queries and reloads, with the arguments.
unit_changes_are() { diff <(for call; do echo "$call"; done) <(sed -E '/^(show|daemon-reload|--quiet is-active)/d' "$root/calls"); }

for pair in membership:membership membership-corosync:membership-corosync membership-dbgsym:membership-debuginfo; do
    deb=${pair%:*} rpm=${pair#*:}
    mkdir -p "$work/deb" "$work/rpm/$rpm"
    dpkg-deb --extract "$packages/$deb"_*.deb "$work/deb/$deb"
    rpm2archive -n - <"$(echo "$packages/$rpm"-[0-9]*.rpm)" | tar -x -C "$work/rpm/$rpm"
    check "$rpm has the files of the deb" diff <(manifest "$work/deb/$deb") <(manifest "$work/rpm/$rpm")
done
for file in bin/mbr sbin/membership{d,-keeper} lib/systemd/system/membership{d,-keeper,-witness}.service \
    lib/firewalld/services/membership{,-witness}.xml share/membership/membership.schema.json share/man/man8/membership{d,-keeper}.8.gz \
    share/doc/membership/{docs/README.md,html/index.html,html/search-index.js}; do
    check "membership has /usr/$file" test -s "$work/rpm/membership/usr/$file"
done

main=$(echo "$packages"/membership-[0-9]*.rpm)
version=$(dpkg-deb --field "$packages"/membership_*.deb Version)
glibc=$(dpkg-deb --field "$packages"/membership_*.deb Depends | sed -E 's/.*libc6 \(>= ([0-9.]+)\).*/\1/')
check "the version starts with the release number" test "${version%.*}" = "$("$repository/scripts/release-number.sh" | cut -d. -f1,2)"
check "the versions are equal" test "$(query --queryformat '%{VERSION}' "$main")" = "$version"
check "glibc $glibc is required" grep -qxF "glibc >= $glibc" <(query --requires "$main")
check "the manual states that floor" grep -qF "glibc $glibc" "$repository/docs/reference/installation.md"
check "OpenSSL 3 is required" grep -qxF 'libssl.so.3()(64bit)' <(query --requires "$main")
check "the rpm recommends the CA certificates and nftables" test "$(query --recommends "$main" | xargs)" = "ca-certificates nftables"
check "the Debian package recommends the same" \
    test "$(dpkg-deb --field "$packages"/membership_*.deb Recommends)" = "ca-certificates, nftables"

mkdir -p "$root"/{usr,dev,run/systemd/system,var/tmp,var/lib/membership} "$work"/{upper,overlay}
mount -t overlay overlay -o "lowerdir=/usr,upperdir=$work/upper,workdir=$work/overlay" "$root/usr"
for folder in bin sbin lib lib64; do ln -s "usr/$folder" "$root/$folder"; done
printf '#!/bin/sh\necho "$*" >>/calls\n[ "$*" != "--quiet is-active pacemaker.service" ]\n' >"$work/systemctl"
install "$work/systemctl" "$root/usr/bin/systemctl"

transact --install --excludedocs "$main" "$packages"/membership-corosync-*.rpm
check "an installation reloads systemd" grep -qx daemon-reload "$root/calls"
check "an installation starts nothing" unit_changes_are
check "an installation prints the next step" grep -q 'no service was started' "$work/output"
check "licenses are installed without the manual" test -s "$root/usr/share/doc/membership/THIRD-PARTY-NOTICES.txt"
check "the installed daemon runs" grep -qF "$version" <("$root/usr/sbin/membershipd" --version)

"$repository/packaging/rpm/build.sh" "$version.1" "$glibc" "$work"/deb/membership{,-corosync,-dbgsym} "$work/newer" >/dev/null
transact --upgrade "$work"/newer/membership{,-corosync}-[0-9]*.rpm
check "an upgrade restarts the daemon first and disables nothing" \
    unit_changes_are "try-restart membership"{d,-keeper,-witness,-page}.service

mkdir -p "$root/sys/kernel/dlm/lockspace"
transact --upgrade --oldpackage "$main" "$packages"/membership-corosync-*.rpm
check "nothing is restarted while dlm is in use" unit_changes_are
check "the reason is printed" grep -q 'dlm lockspaces are in use' "$work/output"

touch "$root/etc/membership/membership.yaml"
transact --erase membership membership-corosync
check "a removal stops the units" unit_changes_are \
    "disable --now $(echo membership{-page,d,-witness,-keeper}.service) membership-resources.target"
check "a removal deletes the programs" test ! -e "$root/usr/sbin/membershipd" -a ! -e "$root/usr/lib/membership"
check "a removal keeps configuration and state" test -e "$root/etc/membership/membership.yaml" -a -d "$root/var/lib/membership"

echo "$passed passed, $failed failed, 0 skipped"
((failed == 0))
