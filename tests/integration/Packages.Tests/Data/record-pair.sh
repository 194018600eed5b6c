#!/usr/bin/env bash
# Runs a managed pair of an earlier release with a witness and replicated data, uses it, stops it and archives what it left.
# Node n2 stops first, so it misses a configuration version, drops out of the in-sync set, and is not part of the witness's last grant.
#   record-pair.sh PROGRAMS OUT      PROGRAMS holds mbr/, membershipd/ and membership-keeper/; writes OUT/pair.tar.gz
set -euo pipefail
programs=$(realpath "$1") out=$(realpath "$2") data=$(dirname "$(realpath "$0")")
export PATH=$programs/mbr:$programs/membershipd:$programs/membership-keeper:$PATH MEMBERSHIP_NO_WATCHDOG=1
folder=$(mktemp -d)
cd "$folder"
export MBR_SOCKET=$folder/n1.sock
declare -A pids=()
keepers=()
finish() {
    local code=$?
    ((code == 0)) || tail -n 30 ./*.log
    ((${#pids[@]} == 0)) || kill "${pids[@]}" || true
    wait
    ((${#keepers[@]} == 0)) || kill "${keepers[@]}" || true
    rm -rf "$folder"
}
trap finish EXIT

stop() {
    kill "${pids[$1]}"
    wait "${pids[$1]}"
    unset "pids[$1]"
}

await() {
    local deadline=$((SECONDS + 60))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || { echo "still false after 60 s: $*" >&2 && mbr status && exit 1; }
        sleep 0.2
    done
}

has_all_votes() { mbr quorum status --json | grep -F '"votes":3'; }
has_switched() { mbr quorum status --json | grep -E '"quorate":true.*"rules_await":\[\]'; }
copy_is() { mbr resource show "disk@$1" --json | grep -F "\"sync_state\":\"$2\""; }

mkdir -m 700 etc-n1 etc-n2 etc-witness
cat >etc-witness/witness.yaml <<'END'
listen: "127.41.1.3:15403"
tls: { ca: ../pki/ca.pem, certificate: witness.pem, key: witness.key }
clusters: [{ name: pair, algorithm: ffsplit }]
END
cat >etc-n1/membership.yaml <<'END'
cluster: pair
key_file: ../cluster.key
timing: wan
quorum:
  witness: { address: "127.41.1.3:15403", algorithm: ffsplit, ca_file: ../pki/ca.pem, certificate_file: node.pem, key_file: node.key }
nodes:
  - { name: n1, id: 1, links: ["127.41.1.1:15405"] }
  - { name: n2, id: 2, links: ["127.41.1.2:15405"] }
END
cp etc-n1/membership.yaml etc-n2/
mbr key generate --out cluster.key
mbr ca init --dir pki
mbr ca issue witness --node --san 127.41.1.3 --dir pki --out etc-witness/witness
membershipd --witness --config etc-witness/witness.yaml --state-dir "$folder/witness" >witness.log 2>&1 &
pids[witness]=$!
for node in n1 n2; do
    mbr ca issue "$node" --san "membership://pair/node/$node" --dir pki --out "etc-$node/node"
    install -m 600 /dev/null "etc-$node/managed"
    "$data/fake-drbd.sh" "$data/../../../.." "$folder/drbd-$node" "$folder/$node/keeper"
    echo 'Secondary UpToDate Established' >"drbd-$node/peer"
    PATH=$folder/drbd-$node:$PATH membershipd --config "$folder/etc-$node/membership.yaml" --node "$node" --state-dir "$folder/$node" \
        --socket "$folder/$node.sock" >"$node.log" 2>&1 &
    pids[$node]=$!
done
await has_all_votes
await has_switched
mapfile -t keepers < <(pgrep -P "${pids[n1]},${pids[n2]}")

mbr resource add disk drbd resource=r0 'copies=[n1, n2]' prefer=n2 --yes --wait 0
await mbr resource promote disk n1
echo 'Primary UpToDate Established' >drbd-n2/peer
await copy_is n2 in-sync

rm drbd-n1/peer
echo Connecting >drbd-n1/connection
stop n2
await copy_is n2 outdated
mbr resource add added process 'command=[/bin/sleep, "600"]' prefer=n2 --yes
mbr lock run report --wait 30s -- printenv MBR_LOCK_TOKEN >token
mbr config versions --json | sed "s|$folder/||" >versions.json
mbr record decisions.jsonl
stop n1
stop witness
sed -n 's/.*cluster pair: grant \([0-9]*\) for ring.*/\1/p' witness.log | tail -n 1 >grant

# Keys and certificates are created again by the test. The keepers' directories are in /run on a real host.
find . -type f ! -name '*.log' ! -name '*.key' ! -name '*.pem' ! -path './pki/*' ! -path './n?/keeper/*' \
    \( ! -path './drbd-*' -o -name metadata \) -printf '%P\n' | LC_ALL=C sort |
    tar -cvzf "$out/pair.tar.gz" --owner=0 --group=0 --numeric-owner -T -
