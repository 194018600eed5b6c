#!/usr/bin/env bash
# Runs on a host under the name on-STATE.HOST. Asks the lab to switch that host's outlet, and waits until it has done so.
set -euo pipefail
cd "${0%/*}"
IFS=. read -r state host <<<"${0##*/on-}"
echo "$host $state $HOSTNAME" >requests
until [[ $(<"power.$host") == "$state" ]]; do sleep 0.05; done
