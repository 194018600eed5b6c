#!/usr/bin/env bash
# Runs a command with the systems that the benchmarks compare, without installing them. Needs root.
#
#   bench/with-peers.sh dotnet run -c Release --project bench/disturbances -- --rows stop --systems heartbeat,imported-heartbeat
#
# Debian's packages are laid read-only over /usr, /etc and /var/lib in a mount namespace, so the host does not change.
set -euo pipefail
root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
(($#)) || { echo "usage: bench/with-peers.sh COMMAND [ARGUMENT...]" >&2; exit 64; }
"$root/tests/system/unpack-packages.sh" peers

accounts=$(mktemp -d)
trap 'rm -rf "$accounts"' EXIT
chmod 755 "$accounts"
{ grep -v ^hacluster: /etc/passwd; echo hacluster:x:797:797::/var/lib/heartbeat:/bin/false; } >"$accounts/passwd"
{ grep -v ^haclient: /etc/group; echo haclient:x:797:; } >"$accounts/group"
# shellcheck disable=SC2016  # the inner shell expands these
PATH=$PATH:/usr/sbin unshare --mount bash -ec '
    mount -t overlay overlay -o "lowerdir=$1/usr:/usr" /usr
    mount -t overlay overlay -o "lowerdir=$1/var/lib:/var/lib" /var/lib
    mount -t overlay overlay -o "lowerdir=$2:$1/etc:/etc" /etc
    exec "${@:3}"' bash "$(readlink -f "$root/.build/debian/peers")" "$accounts" "$@"
