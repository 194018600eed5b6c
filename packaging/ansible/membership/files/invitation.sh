#!/bin/sh
# Keeps mbr cluster invite running between two tasks, as a transient unit. The token is in no argument and in no journal.
#   invitation.sh open OPTION...    start the invitation and print its token, or else the reason on standard error
#   invitation.sh close             revoke it, if it is still open
set -eu

unit=membership-invitation
folder=/run/$unit

close() {
    # The unit vanishes by itself once its host has joined.
    systemctl --quiet stop "$unit" 2>/dev/null || ! systemctl --quiet is-active "$unit"
    rm -rf "$folder"
}

close    # also the invitation of an interrupted run, which has the port
[ "$1" = open ] || exit 0
shift

mkdir -m 700 "$folder"
systemd-run --quiet --collect --unit "$unit" --property "StandardOutput=file:$folder/token" --property "StandardError=file:$folder/log" \
    mbr cluster invite --timeout 30s "$@" </dev/null

# The command prints a token or exits within its own time limits.
until [ -s "$folder/token" ]; do
    systemctl --quiet is-active "$unit" || { cat "$folder/log" >&2; exit 0; }
    sleep 0.1
done
cat "$folder/token"
rm "$folder/token"
