#!/usr/bin/env bash
# Builds every package of a release: deb, rpm, the tarball, the NuGet packages and the Python wheel, with SHA256SUMS.
#   packaging/release.sh [--sign KEY] [FOLDER]      into .build/release, which is replaced, or into a folder that is new or empty
# With --sign, its subfolder "apt" is a repository that is signed with that key of your GnuPG keyring, which needs dpkg-dev and gnupg.
# Needs what packaging/debian/build.sh needs, and the Debian packages rpm, python3-pip and python3-wheel.
set -euo pipefail

root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
python=/usr/bin/python3
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

fail() { echo "release.sh: $2" >&2; exit "$1"; }

key=''
if [[ ${1:-} == --sign && -n ${2:-} ]]; then
    key=$2
    shift 2
fi
[[ $# -le 1 && ${1:-} != -* ]] || fail 64 "usage: release.sh [--sign KEY] [FOLDER]"
out=$(realpath -m "${1:-$root/.build/release}")
[[ $# == 0 || ! -e $out || (-d $out && -z $(ls -A "$out")) ]] || fail 73 "$out is not an empty folder"
command -v rpmbuild >/dev/null || fail 69 "rpmbuild is missing (apt install rpm)"
"$python" -c 'import pip, wheel' 2>/dev/null || fail 69 "pip or wheel is missing (apt install python3-pip python3-wheel)"
if [[ -n $key ]]; then
    command -v dpkg-scanpackages >/dev/null || fail 69 "dpkg-scanpackages is missing (apt install dpkg-dev)"
    gpg --local-user "$key" --sign </dev/null >/dev/null || fail 69 "cannot sign with the key $key (see gpg --list-secret-keys)"
fi

# The folder appears only when it is complete.
mkdir -p "$(dirname "$out")"
work=$(mktemp -d "$out.partial-XXXXXX")
trap 'rm -rf "$work"' EXIT
mkdir "$work/packages"

"$root/packaging/debian/build.sh" "$work/packages" | sed '/^compiling/!d' >&2
for project in Client Testing DistributedLock AspNetCore; do
    echo "packing Membership.$project ..." >&2
    dotnet pack "$root/src/$project" -o "$work/packages" -nodeReuse:false -v quiet -clp:NoSummary >&2
done
echo "building the wheel ..." >&2
# pip writes into the source folder, so it gets a copy, with the file that holds the release number.
(cd "$root" && cp -r --parents clients/python Directory.Build.props "$work")
SOURCE_DATE_EPOCH=$("$root/scripts/last-change.sh") \
    "$python" -m pip wheel --quiet --no-build-isolation --no-deps --no-index -w "$work/packages" "$work/clients/python" >&2

(cd "$work/packages" && sha256sum -- *) >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" "$work/packages"
if [[ -n $key ]]; then
    "$root/packaging/debian/repository.sh" "$key" "$work/packages/apt" "$work/packages"/*.deb
else
    echo "no apt repository was written, because it needs --sign KEY" >&2
fi
[[ $# == 1 ]] || rm -rf "$out"
mv -T "$work/packages" "$out"
printf '%s\n' "$out"/*
