#!/bin/bash
# Runs the benchmark with the heartbeat and keepalived that tests/system/unpack-packages.sh legacy has unpacked. Needs root.
#
#   bench/disturbances/run.sh --rows stop --systems heartbeat,imported-heartbeat
#
# The packages are laid over /usr, /etc and /var/lib in a mount namespace, so the host does not change. NO_BUILD=1 skips the build.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
packages=$here/../../.build/debian/legacy
[[ -d $packages/usr ]] || { echo "run.sh: run tests/system/unpack-packages.sh legacy first" >&2; exit 77; }
[[ -n ${NO_BUILD:-} ]] || dotnet build "$here" -c Release -v quiet -clp:NoSummary >&2
[[ -n ${MEMBERSHIPD:-} ]] || "$here/../../scripts/launch.sh" --build-only

accounts=$(mktemp -d)
trap 'rm -rf "$accounts"' EXIT
chmod 755 "$accounts"
{ grep -v ^hacluster: /etc/passwd; echo hacluster:x:797:797::/var/lib/heartbeat:/bin/false; } >"$accounts/passwd"
{ grep -v ^haclient: /etc/group; echo haclient:x:797:; } >"$accounts/group"
# shellcheck disable=SC2016
unshare --mount bash -ec '
    mount -t overlay overlay -o "lowerdir=$1/usr:/usr" /usr
    mount -t overlay overlay -o "lowerdir=$1/var/lib:/var/lib" /var/lib
    mount -t overlay overlay -o "lowerdir=$2:$1/etc:/etc" /etc
    exec dotnet "${@:3}"' bash "$(realpath "$packages")" "$accounts" "$here/bin/Release/net10.0/Membership.Bench.Disturbances.dll" "$@"
