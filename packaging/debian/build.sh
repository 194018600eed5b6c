#!/usr/bin/env bash
# Makes the Debian package: native programs that need no .NET, their units, manual pages and completions, and the manual. Beside it the package membership-corosync, one with the symbols, and a tarball for other systems.
#   packaging/debian/build.sh [FOLDER]        into .build/debian, or that folder
#   packaging/debian/build.sh --programs      only the native programs, into .build/native
# Needs the .NET SDK, gcc, dpkg-deb and, for the manual, hugo, python3 and npm, and some five minutes on two cores. If rpmbuild is installed, each package is also built as an rpm.
set -euo pipefail

root=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../..
cd "$root"
root=$PWD
out=${1:-$root/.build/debian}
work=$root/.build/native
arch=$(dpkg --print-architecture)
case $arch in
    amd64) rid=linux-x64 ;;
    arm64) rid=linux-arm64 ;;
    *) echo "unsupported architecture $arch: the package can be built only on amd64 and arm64" >&2; exit 69 ;;
esac
changed=$(scripts/last-change.sh)
release=$(scripts/release-number.sh)
version=${release%.*}.$changed
export SOURCE_DATE_EPOCH=$changed DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

# The programs say the version of the package, so that an operator sees which nodes an upgrade has reached.
native() {
    echo "compiling $2 ..."
    dotnet publish "src/$1" -c Release -r "$rid" --artifacts-path "$work" -o "$work/$2" -nodeReuse:false -clp:NoSummary -v quiet \
        -p:PublishAot=true -p:LauncherBuild=true -p:RunAnalyzers=false -p:InformationalVersion="$version"
}

# The manual comes first, so that a missing generator is reported before the long compilation.
if [[ $out != --programs ]]; then
    rm -rf "$work/manual"
    scripts/build-site.sh "$work/manual" >/dev/null
fi

native Programs/Cli mbr
native Failover/Keeper membership-keeper
native Programs/Daemon membershipd
native Programs/PageServer membership-page
native Programs/CorosyncBridge membership-corosync
[[ $out != --programs ]] || exit 0

files=$work/files bridge=$work/bridge-files
rm -rf "$files" "$bridge" "$work/man" "$work/symbols"
install -D "$work/mbr/mbr" "$files/usr/bin/mbr"
for program in membershipd membership-keeper membership-page; do install -D "$work/$program/$program" "$files/usr/sbin/$program"; done
install -D src/Failover/Keeper/Ocf/Shims/ocf-shim "$files/usr/lib/membership/ocf-shim"
install -D src/Failover/Keeper/Drbd/drbd-fence-peer "$files/usr/lib/membership/drbd-fence-peer"
install -D -m 644 -t "$files/usr/lib/systemd/system" packaging/systemd/*.{service,target}
install -D -m 644 packaging/systemd/sysusers.conf "$files/usr/lib/sysusers.d/membership.conf"
install -D -m 644 -t "$files/usr/lib/firewalld/services" packaging/firewalld/*.xml
install -d "$files/etc/membership"
install -D -m 644 -t "$files/usr/share/membership" packaging/schema/membership.schema.json
(cd packaging/ansible && find membership -type f -exec install -D -m 644 {} "$files/usr/share/ansible/roles/{}" \;)
"$work/mbr/mbr" man --out "$work/man" >/dev/null
for section in 1 5 8; do install -D -m 644 -t "$files/usr/share/man/man$section" "$work/man/"*."$section"; done
gzip -9n "$files"/usr/share/man/man?/*
install -d "$files/usr/share/bash-completion/completions" "$files/usr/share/zsh/vendor-completions" "$files/usr/share/fish/vendor_completions.d"
"$work/mbr/mbr" completion bash >"$files/usr/share/bash-completion/completions/mbr"
"$work/mbr/mbr" completion zsh >"$files/usr/share/zsh/vendor-completions/_mbr"
"$work/mbr/mbr" completion fish >"$files/usr/share/fish/vendor_completions.d/mbr.fish"
install -D -m 644 packaging/debian/copyright "$files/usr/share/doc/membership/copyright"
install -m 644 -t "$files/usr/share/doc/membership" LICENSE packaging/THIRD-PARTY-NOTICES.txt
# The runtimes' notices come from the runtime packs that the SDK linked in. The SDK's own ThirdPartyNotices.txt omits zlib-ng and others.
aspnetcore=$(grep -o "/[^\"]*/microsoft\.aspnetcore\.app\.runtime\.$rid/[^/]*" "$work/obj/Membership.Daemon/project.nuget.cache") ||
    { echo "cannot find the ASP.NET Core runtime pack, whose license notices must be included in the package" >&2; exit 69; }
runtime=${aspnetcore/microsoft.aspnetcore.app.runtime/microsoft.netcore.app.runtime.nativeaot}
install -m 644 "$runtime/THIRD-PARTY-NOTICES.TXT" "$files/usr/share/doc/membership/THIRD-PARTY-NOTICES.dotnet.txt"
install -m 644 "$aspnetcore/THIRD-PARTY-NOTICES.TXT" "$files/usr/share/doc/membership/THIRD-PARTY-NOTICES.aspnetcore.txt"
install -D -m 644 -t "$files/usr/share/doc/membership/examples" packaging/prometheus/membership.rules.yml packaging/grafana/membership.json
cp -r "$work/manual/markdown/." "$work/manual/html" "$files/usr/share/doc/membership"
chmod -R u=rwX,go=rX "$files/usr/share/doc/membership"
gzip -9nc CHANGELOG.md >"$files/usr/share/doc/membership/changelog.gz"

install -D "$work/membership-corosync/membership-corosync" "$bridge/usr/sbin/membership-corosync"
# A drop-in, unlike a diversion, works whether corosync's unit is in /lib or in /usr/lib, and leaves /etc to the operator.
install -D -m 644 packaging/corosync/corosync.service "$bridge/usr/lib/systemd/system/corosync.service.d/membership.conf"
[[ ! -d packaging/corosync/files ]] || cp -r packaging/corosync/files/. "$bridge"
install -d "$bridge/usr/share/doc"
ln -s membership "$bridge/usr/share/doc/membership-corosync"

# The newest version of the C library that a program asks for.
libc=$(objdump -T "$files"/usr/bin/* "$files"/usr/sbin/* "$bridge/usr/sbin/membership-corosync" | grep -o 'GLIBC_[0-9.]*' | sort -uV | tail -n 1)

# package FOLDER NAME SCRIPT_FOLDER DEPENDS DESCRIPTION
package() {
    install -d "$1/DEBIAN"
    {
        printf 'Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: Membership project <root@localhost>\n' "$2" "$version" "$arch"
        printf 'Section: admin\nPriority: optional\nInstalled-Size: %s\nDepends: %s\n%s\n' "$(du -sk --exclude=DEBIAN "$1" | cut -f1)" "$4" "$5"
    } >"$1/DEBIAN/control"
    [[ -z $3 ]] || install -t "$1/DEBIAN" "$3"/{postinst,prerm,postrm}
    dpkg-deb --build --root-owner-group -Zxz "$1" "$out/${2}_${version}_$arch.deb" >/dev/null
    echo "$out/${2}_${version}_$arch.deb"
}

mkdir -p "$out"
rm -f "$out"/membership{,-corosync,-dbgsym}_*_"$arch".{deb,tar.gz}     # of earlier versions: whoever installs membership_*.deb means one
packaging/debian/tarball.sh "$files" "$out/membership_${version}_$arch.tar.gz" "$changed"
package "$files" membership packaging/debian "libc6 (>= ${libc#GLIBC_}), libssl3t64 | libssl3" \
    'Recommends: ca-certificates, nftables
Description: cluster membership, quorum, failover and locks
 Membership is a high-availability cluster layer. It provides cluster
 membership, quorum, failover of virtual IPs and services, fencing (STONITH)
 and distributed locks.
 .
 This package contains the cluster daemon (membershipd), the resource executor
 (membership-keeper), the web page (membership-page) and the command-line tool
 (mbr).'
package "$bridge" membership-corosync packaging/corosync "membership (= $version), corosync (>= 3.1), libqb100" \
    'Description: run Pacemaker and other corosync clients on Membership
 membership-corosync serves the cpg, quorum, votequorum, cmap and cfg
 interfaces of corosync from a Membership cluster. While this package is
 installed, corosync.service starts it instead of corosync.'
for program in bin/mbr sbin/membershipd sbin/membership-keeper sbin/membership-page sbin/membership-corosync; do
    install -D -m 644 "$work/${program#*/}/${program#*/}.dbg" "$work/symbols/usr/lib/debug/usr/$program.dbg"
done
package "$work/symbols" membership-dbgsym "" "membership (= $version)" 'Description: debug symbols for membership'
echo "$out/membership_${version}_$arch.tar.gz"
if command -v rpmbuild >/dev/null; then
    packaging/rpm/build.sh "$version" "${libc#GLIBC_}" "$files" "$bridge" "$work/symbols" "$out"
else
    echo "no rpm was built, because rpmbuild is missing (apt install rpm)" >&2
fi
