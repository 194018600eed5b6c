#!/usr/bin/env bash
# Builds every package of a release: deb, rpm, the tarball, the NuGet packages and the Python wheel, with SHA256SUMS.
#   packaging/release.sh [--despite-stale-tests] [--sign KEY] [FOLDER]
# The default folder, .build/release, is replaced. Any other must be new or empty.
# Without --despite-stale-tests, it refuses while a part of the slow test tiers has not passed since the previous release.
# With --sign, its subfolder "apt" is a repository that is signed with that key of your GnuPG keyring, which needs dpkg-dev and gnupg.
# Needs what packaging/debian/build.sh needs, and the Debian packages rpm, python3-pip and python3-wheel.
set -euo pipefail

root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
python=/usr/bin/python3
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1

fail() { echo "release.sh: $2" >&2; exit "$1"; }

previous_release=2027-01-09T10:49:23Z    # when 0.3.0 was committed

list_stale_tests() (
    cd "$root"
    source tests/tiers/record.sh
    source tests/tiers/deep.sh
    source tests/system/parts.sh
    list_stale_parts "$previous_release" deep "${deep_parts[@]}"
    list_stale_parts "$previous_release" system "${system_parts[@]}"
)

key='' accepts_stale=false
if [[ ${1:-} == --despite-stale-tests ]]; then
    accepts_stale=true
    shift
fi
if [[ ${1:-} == --sign && -n ${2:-} ]]; then
    key=$2
    shift 2
fi
[[ $# -le 1 && ${1:-} != -* ]] || fail 64 "usage: release.sh [--despite-stale-tests] [--sign KEY] [FOLDER]"
stale=$(list_stale_tests)
if [[ -n $stale ]]; then
    printf 'These parts have no recorded pass since the previous release:\n%s\n' "$stale" >&2
    $accepts_stale || fail 1 "run each with ./test.sh TIER PART, or go on with --despite-stale-tests"
fi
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
