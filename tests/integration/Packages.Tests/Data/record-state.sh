#!/usr/bin/env bash
# Runs three daemons of an earlier release on loopback addresses, uses them, stops them and archives what they left.
#   record-state.sh PROGRAMS OUT      PROGRAMS holds mbr/, membershipd/ and membership-keeper/; writes OUT/cluster.tar.gz
set -euo pipefail
programs=$(realpath "$1") out=$(realpath "$2")
export PATH=$programs/mbr:$programs/membershipd:$programs/membership-keeper:$PATH MEMBERSHIP_NO_WATCHDOG=1
folder=$(mktemp -d)
cd "$folder"
export MBR_SOCKET=$folder/n1.sock
declare -A pids=()
finish() {
    local code=$?
    ((code == 0)) || tail -n 20 ./*.log
    ((${#pids[@]} == 0)) || kill "${pids[@]}" || true
    wait
    rm -rf "$folder"
}
trap finish EXIT

start() {
    membershipd --config membership.yaml --node "$1" --state-dir "$folder/$1" --socket "$folder/$1.sock" >>"$1.log" 2>&1 &
    pids[$1]=$!
}

await() {
    local deadline=$((SECONDS + 60))
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || { echo "still false after 60 s: $*" >&2 && exit 1; }
        sleep 0.2
    done
}

runs_on() { mbr resource show "$1" --json | grep -E "\"state\":\"running\",\"owner\":\"$2\""; }
is_member() { mbr status --json | grep -F '"members":[1,2,3]'; }
has_fencing_outcome() { mbr fence history --json | grep -E '"outcome":"[^"]'; }
has_switched() { mbr quorum status --json | grep -E '"quorate":true.*"rules_await":\[\]'; }

cat >agent <<'END'
#!/bin/sh
[ "${2:-}" = metadata ] && exit 1
while IFS='=' read -r key value; do case $key in plug) plug=$value ;; action) action=$value ;; esac; done
case $action in
    status) if [ -e "$0.$plug.off" ]; then echo "Status: OFF"; exit 2; else echo "Status: ON"; fi ;;
    off) touch "$0.$plug.off" && echo "Success: Powered OFF" ;;
    on) rm -f "$0.$plug.off" && echo "Success: Powered ON" ;;
esac
END
chmod +x agent
{
    printf 'cluster: earlier\nkey_file: cluster.key\ntiming: wan\nnodes:\n'
    for id in 1 2 3; do
        fence="{ agent: @FOLDER@/agent, cuts: power, plug: n$id }"
        echo "  - { name: n$id, id: $id, links: [\"127.41.0.$id:15405\"], fence: $fence }"
    done
    cat <<'END'
resources:
  - { name: db, type: process, command: [/bin/sleep, "600"], exclusive: true, prefer: [n3, n1] }
  - { name: moved, type: process, command: [/bin/sleep, "600"], prefer: n1 }
  - { name: stopped, type: process, command: [/bin/sleep, "600"], prefer: n1 }
  - { name: held, type: process, command: [/bin/sleep, "600"], prefer: n1 }
  - { name: notify, type: hook, with: moved, started: [/bin/true] }
END
} >template.yaml
sed "s|@FOLDER@|$folder|" template.yaml >membership.yaml
mbr key generate --out cluster.key

for node in n1 n2 n3; do start "$node"; done
await is_member
await has_switched
await runs_on db '[^"]+'
mbr resource move db n3 --wait 30s
mbr resource move moved n2 --wait 30s
mbr resource stop stopped --wait 30s
mbr resource stop held --wait 30s
mbr resource hold held
mbr quorum set-votes n1 2
kill -KILL "${pids[n3]}"
await runs_on db n1
await has_fencing_outcome
start n3
await is_member
mbr node standby n3 --wait 30s
await runs_on db n1
mbr problem hide resource-stopped:stopped
await mbr lock run report --wait 30s -- true
mbr lock run report --wait 30s -- printenv MBR_LOCK_TOKEN >token
mbr record decisions.jsonl

kill "${pids[@]}"
wait
pids=()
# Sockets and pipes are not state.
find . -type f ! -name '*.log' ! -name cluster.key ! -name membership.yaml -printf '%P\n' | LC_ALL=C sort |
    tar -cvzf "$out/cluster.tar.gz" --owner=0 --group=0 --numeric-owner -T -
