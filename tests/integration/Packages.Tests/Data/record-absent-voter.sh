#!/usr/bin/env bash
# Runs two daemons of a release on an archive of an earlier one, uses them, stops them and archives what they left. Node n3 stays
# down, so the cluster keeps the earlier protocol version. Needs jq.
#   record-absent-voter.sh PROGRAMS ARCHIVE OUT      PROGRAMS holds mbr/, membershipd/ and membership-keeper/; ARCHIVE is from
#                                                    record-state.sh or record-checkpoints.sh; writes OUT/NAME-at-VERSION.tar.gz
set -euo pipefail
programs=$(realpath "$1") archive=$(realpath "$2") out=$(realpath "$3") name=$(basename "$2" .tar.gz)
export PATH=$programs/mbr:$programs/membershipd:$programs/membership-keeper:$PATH MEMBERSHIP_NO_WATCHDOG=1
folder=$(mktemp -d)
cd "$folder"
export MBR_SOCKET=$folder/n1.sock
pids=()
finish() {
    local code=$?
    ((code == 0)) || tail -n 20 ./*.log
    ((${#pids[@]} == 0)) || kill "${pids[@]}" || true
    wait
    rm -rf "$folder"
}
trap finish EXIT

await() {
    local deadline=$((SECONDS + 60))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || { echo "still false after 60 s: $*" >&2 && exit 1; }
        sleep 0.2
    done
}

runs_on() { mbr resource show "$1" --json | grep -F "\"state\":\"running\",\"owner\":\"$2\""; }

start() {
    membershipd --config "$folder/$2" --node "$1" --state-dir "$folder/$1" --socket "$folder/$1.sock" >"$1.log" 2>&1 &
    pids+=($!)
}

use_cluster() {
    sed "s|@FOLDER@|$folder|" template.yaml >membership.yaml
    mbr key generate --out cluster.key
    for node in n1 n2; do start "$node" membership.yaml; done
    await runs_on db n1
    await runs_on moved n2
    mbr resource move db n2 --wait 30s
    mbr resource start stopped --wait 30s
    mbr resource stop moved --wait 30s
    mbr resource release held
    mbr resource hold moved
    mbr quorum set-votes n2 2
    mbr resource list --json >resources.json
}

use_checkpoints() {
    for node in n1 n2; do start "$node" "etc-$node/membership.yaml"; done
    await mbr checkpoint put cursor later --token 8
    mbr checkpoint put added value
    mbr checkpoint delete binary
    mbr checkpoint list --json >checkpoints.json
    rm backup.tar
    mbr cluster backup backup.tar
}

(umask 077 && tar -xzf "$archive" --no-same-owner)
"use_$name"
await mbr lock run report --wait 30s -- true
mbr lock run report --wait 30s -- printenv MBR_LOCK_TOKEN >token
mbr quorum status --json >quorum.json
rm decisions.jsonl
mbr record decisions.jsonl

kill "${pids[@]}"
wait
pids=()
rm -f cluster.key membership.yaml
[[ $name == cluster ]] || rm -rf n?/keeper
find . -type f ! -name '*.log' -printf '%P\n' | LC_ALL=C sort |
    tar -cvzf "$out/$name-at-$(jq .rules quorum.json).tar.gz" --owner=0 --group=0 --numeric-owner -T -
