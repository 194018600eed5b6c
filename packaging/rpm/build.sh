#!/usr/bin/env bash
# Builds an rpm from the staged files of each Debian package, and prints the paths. packaging/debian/build.sh calls this script.
#   packaging/rpm/build.sh VERSION GLIBC_FLOOR FILES BRIDGE_FILES SYMBOLS OUTPUT_FOLDER
set -euo pipefail

(($# == 6)) || { echo "usage: $0 VERSION GLIBC_FLOOR FILES BRIDGE_FILES SYMBOLS OUTPUT_FOLDER" >&2; exit 64; }
version=$1 glibc_floor=$2 files=$3 bridge=$4 symbols=$5 out=$6
packaging=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/..
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/files" "$out"

# stage PACKAGE FOLDER
stage() {
    local to=$work/files/$1
    cp -a "$2" "$to"
    rm -rf "$to/DEBIAN"
    # Only Debian's zsh reads vendor-completions.
    [[ ! -d $to/usr/share/zsh ]] || mv "$to/usr/share/zsh/"{vendor-completions,site-functions}
    {
        # A package owns only its own directories. /usr/sbin, for example, is a symbolic link on Fedora 42 and later.
        find "$to" -type d -printf '%%dir /%P\n' | sed -nE '/membership|\.service\.d$/p'
        # License files are installed even where documentation is excluded.
        find "$to" ! -type d -printf '/%P\n' | sed -E '/\/(LICENSE|copyright|THIRD-PARTY-NOTICES[^/]*)$/s/^/%license /'
    } >"$work/$1.list"
}

# Prints a Debian maintainer script as the body of a scriptlet.
script_body() { sed '1d; s/deb-systemd-invoke/systemctl/g; s/%/%%/g' "$1"; }

# write_scriptlets PACKAGE SCRIPT_FOLDER
# Each scriptlet translates rpm's argument, the number of versions that remain installed, into dpkg's arguments.
# postinst becomes posttrans, so that the daemon restarts after all packages are unpacked, as with dpkg. Otherwise an upgrade would restart
# Pacemaker twice. In older versions of rpm, posttrans cannot recognize an upgrade, so post leaves a marker.
write_scriptlets() {
    local marker=/run/$1.rpm-upgrade
    local removal="if [ \"\$1\" -eq 0 ]; then set -- remove; else set -- upgrade; fi"
    echo "if [ \"\$1\" -gt 1 ]; then touch $marker; fi" >"$work/$1.post"
    {
        echo "if [ -e $marker ]; then rm $marker; set -- configure earlier-version; else set -- configure ''; fi"
        script_body "$2/postinst"
    } >"$work/$1.posttrans"
    { echo "$removal"; script_body "$2/prerm"; } >"$work/$1.preun"
    { echo "$removal"; script_body "$2/postrm"; } >"$work/$1.postun"
}

stage membership "$files"
stage membership-corosync "$bridge"
stage membership-debuginfo "$symbols"
write_scriptlets membership "$packaging/debian"
write_scriptlets membership-corosync "$packaging/corosync"
rpmbuild -bb --quiet --define "_topdir $work/top" --define "_sourcedir $work" --define "_dbpath $work/database" \
    --define "package_version $version" --define "glibc_floor $glibc_floor" "$packaging/rpm/membership.spec" >&2

# Remove earlier versions, so that a wildcard selects one file for each package.
rm -f "$out"/membership{,-corosync,-debuginfo}-[0-9]*."$(uname -m)".rpm
for package in "$work"/top/RPMS/*/*.rpm; do
    mv "$package" "$out"
    echo "$out/${package##*/}"
done
