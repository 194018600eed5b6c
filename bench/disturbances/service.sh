#!/usr/bin/env bash
# service.sh FOLDER NAME: a service that writes the time to a file of its own every 50 ms, and "stopped" when it is asked to stop.
exec 3<> <(:) >>"$1/$2 $(hostname) $EPOCHREALTIME"
trap 'echo stopped; exit' TERM
while :; do
    echo "$EPOCHREALTIME"
    read -rt 0.05 -u 3
done
