#!/usr/bin/env bash
# Runs three managed nodes of an earlier release, writes checkpoints, of which n3 misses the last, lets a replica of the SDK crash, takes a
# backup, stops the nodes and archives what they left.
#   record-checkpoints.sh PROGRAMS OUT REPLICA      PROGRAMS holds mbr/, membershipd/ and membership-keeper/; REPLICA is the release's
#                                                   program samples/WorkQueue; writes OUT/checkpoints.tar.gz
set -euo pipefail
programs=$(realpath "$1") out=$(realpath "$2") replica=$(realpath "$3")
export PATH=$programs/mbr:$programs/membershipd:$programs/membership-keeper:$PATH MEMBERSHIP_NO_WATCHDOG=1
folder=$(mktemp -d)
cd "$folder"
export MBR_SOCKET=$folder/n1.sock
pids=() keepers=()
finish() {
    local code=$?
    ((code == 0)) || tail -n 30 ./*.log
    ((${#pids[@]} == 0)) || kill "${pids[@]}" || true
    wait
    ((${#keepers[@]} == 0)) || kill "${keepers[@]}" || true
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

has_switched() { mbr quorum status --json | grep -E '"quorate":true.*"rules_await":\[\]'; }

mkdir -m 700 etc-n1 etc-n2 etc-n3
cat >etc-n1/membership.yaml <<'END'
cluster: checkpoints
key_file: cluster.key
timing: wan
nodes:
  - { name: n1, id: 1, links: ["127.41.3.1:15405"] }
  - { name: n2, id: 2, links: ["127.41.3.2:15405"] }
  - { name: n3, id: 3, links: ["127.41.3.3:15405"] }
resources:
  - { name: job, type: process, command: [/bin/sleep, "600"], only: [n1], environment: { PASSWORD: "${secret_file:job.secret}" } }
END
mbr key generate --out etc-n1/cluster.key
install -m 600 /dev/null etc-n1/managed
echo recorded-password | install -m 600 /dev/stdin etc-n1/job.secret
cp -p etc-n1/* etc-n2/
cp -p etc-n1/* etc-n3/
for node in n1 n2 n3; do
    membershipd --config "$folder/etc-$node/membership.yaml" --node "$node" --state-dir "$folder/$node" --socket "$folder/$node.sock" \
        >"$node.log" 2>&1 &
    pids+=($!)
done
await has_switched
await mbr checkpoint put cursor first --token 7
mapfile -t keepers < <(pgrep -P "${pids[0]},${pids[1]},${pids[2]}")
printf '\0\377\n' | mbr checkpoint put binary -
mbr checkpoint put deleted gone

"$replica" work >replica.log 2>&1 </dev/null &
pids+=($!)
await grep ready replica.log
kill -KILL "${pids[3]}"
kill "${pids[2]}"
wait "${pids[2]}" "${pids[3]}" || true
pids=("${pids[@]:0:2}")

await mbr checkpoint put cursor second --token 8
mbr checkpoint delete deleted
mbr checkpoint list --json >checkpoints.json
mbr cluster backup backup.tar
mbr lock run report --wait 30s -- printenv MBR_LOCK_TOKEN >token
mbr record decisions.jsonl

kill "${pids[@]}"
wait
pids=()
# The key and the password in this archive belong only to the cluster above.
find . -type f ! -name '*.log' ! -path './n?/keeper/*' -printf '%P\n' | LC_ALL=C sort |
    tar -cvzf "$out/checkpoints.tar.gz" --owner=0 --group=0 --numeric-owner -T -
