#!/usr/bin/env bash
# Runs two managed nodes of an earlier release, gives a client a chosen lease, opens two sessions of the web page and revokes one, rotates
# the cluster key, stops the nodes and archives what they left. Needs curl, jq and Debian's python3-grpcio.
#   record-sessions.sh PROGRAMS OUT      PROGRAMS holds mbr/, membershipd/ and membership-keeper/; writes OUT/sessions.tar.gz
set -euo pipefail
programs=$(realpath "$1") out=$(realpath "$2") data=$(dirname "$(realpath "$0")")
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

# The page server makes a certificate of its own.
request() { curl --silent --show-error --fail --insecure --noproxy '*' "https://127.41.2.1:15443$1" "${@:2}"; }
log_in() { request /login --data '' --header "X-Membership-Secret: $(mbr page login --role "$1" --json | jq -r '.url[-64:]')"; }

mkdir -m 700 etc-n1 etc-n2
cat >etc-n1/membership.yaml <<'END'
cluster: sessions
key_file: cluster.key
timing: wan
api: { lock_lease_max: 1h, login: { listen: "127.41.2.0/24:15443" } }
nodes:
  - { name: n1, id: 1, links: ["127.41.2.1:15405"] }
  - { name: n2, id: 2, links: ["127.41.2.2:15405"] }
END
mbr key generate --out etc-n1/cluster.key
install -m 600 /dev/null etc-n1/managed
cp -p etc-n1/* etc-n2/
for node in n1 n2; do
    membershipd --config "$folder/etc-$node/membership.yaml" --node "$node" --state-dir "$folder/$node" --socket "$folder/$node.sock" \
        >"$node.log" 2>&1 &
    pids+=($!)
done
await has_switched
await mbr lock run report --wait 30s -- true
mapfile -t keepers < <(pgrep -P "${pids[0]},${pids[1]}")

mbr page serve --state-dir "$folder/page" >page.log 2>&1 &
pids+=($!)
await request /
log_in admin >revoked-token
mbr page revoke --all
log_in operate >open-token

# The lease comes first, so that its name depends on a key that is retired afterwards.
PYTHONPATH=$data/../../../../clients/python/src /usr/bin/python3 -B "$data/hold-chosen-lease.py" "$MBR_SOCKET" >lease.json
mbr key rotate
await cmp n1/page-sessions n2/page-sessions
mbr record decisions.jsonl

kill "${pids[@]}"
wait
pids=()
# The keys and tokens in this archive belong only to the cluster above.
find . -type f ! -name '*.log' ! -path './page/*' ! -path './n?/keeper/*' -printf '%P\n' | LC_ALL=C sort |
    tar -cvzf "$out/sessions.tar.gz" --owner=0 --group=0 --numeric-owner -T -
