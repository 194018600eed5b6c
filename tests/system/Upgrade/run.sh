#!/usr/bin/env bash
# tests/system/Upgrade/run.sh [COMMIT]
# Upgrades three real daemons of an earlier commit to this tree, one at a time, and one back. Meanwhile a program that the cluster runs proves by flock that it runs once. The last line is the sum.
# Needs root (a network namespace of its own) and the commit in the history of this clone.
set -uo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../.." || exit 74
from=${1:-cafea3b} earlier=$PWD/.build/earlier/${1:-cafea3b}
if [[ -z ${UPGRADE_IN_NAMESPACE:-} ]]; then
    if ((EUID != 0)) || ! git cat-file -e "$from^{commit}" 2>/dev/null; then
        echo "skipped: this test needs root, and commit $from in the history of this clone"
        echo "0 passed, 0 failed, 1 skipped"
        exit 0
    fi
    scripts/launch.sh --build-only || exit 1
    if [[ ! -e $earlier/.build/current ]]; then
        rm -rf "$earlier"
        git clone -q --shared --no-checkout . "$earlier" && git -C "$earlier" checkout -q "$from" && (cd "$earlier" && scripts/launch.sh --build-only) || exit 1
    fi
    UPGRADE_IN_NAMESPACE=1 exec unshare --net -- "${BASH_SOURCE[0]}" "$from"
fi

ip link set lo up
new=$PWD/.build/current old=$earlier/.build/current lab=$(mktemp -d) passed=0 failed=0
declare -A pids=()
mbr() { "$new/mbr/mbr" "$1" "${@:3}" --socket "$lab/n$2.sock"; }
start() {   # BUILD NODE [STATE]
    "$1/membershipd/membershipd" --config "$lab/membership.yaml" --node "n$2" --state-dir "$lab/${3:-state}$2" --socket "$lab/n$2.sock" >>"$lab/n$2.log" 2>&1 </dev/null &
    pids[$2]=$!
}
stop() {
    kill -TERM "${pids[$1]}" 2>/dev/null
    wait "${pids[$1]}" 2>/dev/null
}
finish() {
    for node in "${!pids[@]}"; do stop "$node"; done
    rm -rf "$lab"
}
trap finish EXIT
check() {   # WHAT COMMAND...: true within 20 s
    local end=$((SECONDS + 20))
    until "${@:2}" >/dev/null 2>&1; do
        if ((SECONDS >= end)); then
            failed=$((failed + 1))
            echo "FAILED: $1"
            tail -n 5 "$lab"/n*.log
            return
        fi
        sleep 0.1
    done
    passed=$((passed + 1))
    echo "ok: $1"
}
says() { mbr "$1" "$2" status --json | grep -q "$3"; }   # quorum NODE PATTERN
state() { mbr status "$1" --json | grep -q "$2"; }
once() { [[ ! -e $lab/twice ]] && mbr resource 1 list | grep -q running; }
locks() { timeout 10 "$new/mbr/mbr" lock run upgraded --socket "$lab/n$1.sock" -- true; }

"$new/mbr/mbr" config init --cluster upgrade --nodes n1=127.0.0.41,n2=127.0.0.42,n3=127.0.0.43 --out "$lab" >/dev/null || exit 1
# Which protocol version this build uses by itself, to know whether the upgrade changes it.
protocol() { mbr quorum "$1" status --json | sed -n 's/.*"rules":\([0-9]*\).*/\1/p'; }
for node in 1 2 3; do start "$new" "$node" trial; done
check "three new nodes agree on their protocol version" says quorum 1 '"rules":[1-9][0-9]*,"rules_await":\[\]'
newest=$(protocol 1)
for node in 1 2 3; do stop "$node"; done

printf 'resources:\n  - { name: once, type: process, command: [/bin/sh, -c, "flock -n -E 99 %s/owner sleep 100000; [ $? != 99 ] || touch %s/twice"] }\n' "$lab" "$lab" >>"$lab/membership.yaml"
for node in 1 2 3; do start "$old" "$node"; done
check "three nodes of $from have quorum and run the resource" once
check "three nodes of $from are healthy" state 1 '"state":"healthy"'
is_older=$([[ $(protocol 1) == "$newest" ]] || echo yes)
for node in 1 2 3; do
    # Without systemd the keeper is a child of the daemon and outlives it. An old keeper holds back the protocol version.
    keeper=$(pgrep -P "${pids[$node]}")
    stop "$node"
    kill -TERM "$keeper"
    check "n$node: the old keeper has exited" test ! -e "/proc/$keeper/exe"
    start "$new" "$node"
    check "n$node upgraded: it has rejoined" state "$node" '"state":"healthy"'
    check "n$node upgraded: exactly one instance of the resource is running" once
    check "n$node upgraded: its clients can acquire locks" locks "$node"
    if [[ $is_older ]] && ((node < 3)); then check "n$node upgraded: the protocol version is still that of $from, and n3 is reported as blocking the upgrade" state "$node" '"upgrade_waits":"[^"]*n3'; fi
done
for node in 1 2 3; do check "n$node uses the newer protocol version" says quorum "$node" "\"rules\":$newest,"'"rules_await":\[\]'; done

stop 3
start "$old" 3
if [[ $is_older ]]; then
    wait "${pids[3]}"
    check "n3 of $from rejects the newer state directory with exit code 65" test $? = 65
    rm -rf "$lab/state3"
    start "$old" 3
    check "n3 of $from with an empty state directory is reported as too old" state 1 '"state":"degraded".*"upgrade_waits":"node n3 runs an older version'
else
    check "n3 of $from opens the state directory and rejoins, because the protocol version is the same" state 3 '"state":"healthy"'
    check "clients on n3 of $from can acquire locks" locks 3
fi
check "after the downgrade of n3 exactly one instance of the resource is running" once
echo "$passed passed, $failed failed, 0 skipped"
((failed == 0))
