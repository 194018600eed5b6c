#!/usr/bin/env bash
# Serves one request of fence_guest, "ACTION GUEST", and answers with the power state. socat starts it for each connection.
set -eu
# shellcheck source=lib/checks.sh
source "$GUESTS/lib/checks.sh"
# shellcheck source=lib/machines.sh
source "$GUESTS/lib/machines.sh"

read -r action guest
[[ $guest == n[1-9] && -e $LAB/$guest.root.img ]]
if [[ -e $LAB/power-switch.broken ]]; then
    record "switch ignores $action $guest"
    exit
fi
record "switch $action $guest"
case $action in
    off) power_off "$guest" ;;
    on) power_on "$guest" ;;
esac
if is_on "$guest"; then echo ON; else echo OFF; fi
