#!/bin/sh
# Prints how far this host is set up as a node, and the status of its daemon or null, as one JSON object. Changes nothing.
# With the argument "witness", prints how far it is set up as a witness.
set -eu

file=/etc/membership/membership.yaml
state=/var/lib/membership

# Without the permission to look, a member would pass for an unused host.
[ "$(id -u)" = 0 ] || { echo "the role needs root: set become: true" >&2; exit 77; }

installed=false
! command -v mbr >/dev/null || installed=true

if [ "${1:-}" = witness ]; then
    file=/etc/membership/witness.yaml
    if [ -e "$file" ] && [ ! -e "$file.unfinished" ]; then setup=complete; else setup=none; fi
    printf '{"installed": %s, "setup": "%s"}\n' "$installed" "$setup"
    exit
fi

if [ -e "$file" ] && [ -e "$file.unfinished" ]; then
    setup=unfinished
elif [ -e "$file" ] && [ -e /etc/membership/managed ]; then
    setup=complete
elif [ -e "$file" ] || { [ -d "$state" ] && [ -n "$(find "$state/" -maxdepth 1 -type f)" ]; }; then
    setup=unmanaged
else
    setup=none
fi

# The exit code of mbr status tells the cluster's health. Only a daemon that does not answer leaves the output empty.
status=
[ "$setup" = none ] || status=$(mbr status --json --timeout 30s </dev/null) || true
printf '{"installed": %s, "setup": "%s", "status": %s}\n' "$installed" "$setup" "${status:-null}"
