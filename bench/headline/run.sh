#!/usr/bin/env bash
# Measures the headline benchmarks beside their peers, and writes the tables and charts of docs/reference/performance.md and of the README.
# Needs root and an idle machine.
#   bench/headline/run.sh              builds the native programs and measures everything
#   bench/headline/run.sh --resume     keeps the programs and the results of an unfinished run, and measures the rest
set -euo pipefail
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
cd "$here/../.."

[[ $* == '' || $* == --resume ]] || { echo "usage: bench/headline/run.sh [--resume]" >&2; exit 64; }
((EUID == 0)) || { echo "the benchmarks create network namespaces, which needs root" >&2; exit 77; }
if (($# == 0)); then
    rm -rf .build/headline
    packaging/debian/build.sh --programs
fi
for project in state aspnet locks failover disturbances; do
    echo "compiling bench/$project ..."
    dotnet build "bench/$project" -c Release -v quiet -clp:NoSummary --disable-build-servers
done

native=$PWD/.build/native
export MBR=$native/mbr/mbr MEMBERSHIPD=$native/membershipd/membershipd MEMBERSHIP_COROSYNC=$native/membership-corosync/membership-corosync
exec bench/with-peers.sh python3 -B "$here/main.py"
