# shellcheck shell=bash
# A cluster on loopback addresses, for the scenarios of run.sh. A scenario gets the folders of the old and the new programs as its first
# arguments. It is the first process of its own process namespace, so everything that it has started ends with it.
set -uo pipefail
((BASHPID == 1)) || { echo "start this scenario through run.sh" >&2 && exit 64; }
export MEMBERSHIP_NO_WATCHDOG=1
old=$1 new=$2 lab=$(mktemp -d)
# shellcheck disable=SC2034  # read by the scenarios
old_version=7 new_version=8
declare -A pids=() builds=() keepers=()
trap 'exec 2>/dev/null; kill -KILL "${pids[@]}"; wait; rm -rf "$lab"' EXIT
ip link set lo up

fail() {
    echo "FAILED: $1"
    tail -n 30 "$lab"/*.log
    exit 1
}

# assert DESCRIPTION COMMAND...: the command succeeds now.
assert() {
    "${@:2}" >"$lab/command.log" 2>&1 || fail "$1"
    echo "ok: $1"
}

# await DESCRIPTION COMMAND...: the command succeeds within 60 s.
await() {
    local deadline=$((SECONDS + 60))
    until "${@:2}" >"$lab/command.log" 2>&1; do
        ((SECONDS < deadline)) || fail "$1"
        sleep 0.2
    done
    echo "ok: $1"
}

not() { ! "$@"; }

# configure NODES TIMING QUORUM RESOURCE_KEYS: writes the configuration. Its resource "once" proves by flock that it never runs twice.
configure() {
    local node
    "$new/mbr/mbr" key generate --out "$lab/cluster.key" >/dev/null || fail "a cluster key"
    cat >"$lab/once" <<END
#!/bin/sh
echo started >>$lab/starts
exec 9>$lab/owner
flock -n 9 || touch $lab/ran-twice
exec sleep 100000
END
    chmod +x "$lab/once"
    {
        printf 'cluster: earlier\nkey_file: cluster.key\ntiming: %s\nquorum: %s\nnodes:\n' "$2" "$3"
        for node in $(seq "$1"); do echo "  - { name: n$node, id: $node, links: [\"127.41.0.$node:15405\"] }"; done
        printf 'resources:\n  - { name: once, type: process, command: [%s/once], %s }\n' "$lab" "$4"
    } >"$lab/membership.yaml"
}

# restore VERSION RESOURCE_KEYS: configures three nodes with the state of a cluster that 0.3.0 ran under an earlier protocol version,
# because n3 was down. Nodes n1 and n2 have two votes each, and n3 has one and is in standby. The state fixes the cluster's name, its
# addresses and its timing.
restore() {
    local node archive
    configure 3 wan '{ mode: majority }' "$2"
    archive=$(dirname "$0")/../../integration/Packages.Tests/Data/96492a37/cluster-at-$1.tar.gz
    (umask 077 && tar -C "$lab" --no-same-owner --exclude keeper -xzf "$archive") || fail "the archive of version $1"
    for node in 1 2 3; do mv "$lab/n$node" "$lab/state$node"; done
}

# shellcheck disable=SC2034  # read by the scenarios
witness_quorum='{ witness: { address: "127.0.0.50:5403", algorithm: ffsplit, timeout: 2s, ca_file: ../pki/ca.pem,
  certificate_file: node.pem, key_file: node.key } }'

# start_witness BUILD: starts the witness of witness_quorum, and issues the certificates of a pair.
start_witness() {
    local node
    mkdir -p "$lab/etc1" "$lab/etc2"
    "$new/mbr/mbr" ca init --dir "$lab/pki" &&
        "$new/mbr/mbr" ca issue witness --node --san 127.0.0.50 --dir "$lab/pki" --out "$lab/witness" || return 1
    for node in 1 2; do
        "$new/mbr/mbr" ca issue "n$node" --san "membership://earlier/node/n$node" --dir "$lab/pki" --out "$lab/etc$node/node" || return 1
    done
    printf 'listen: "127.0.0.50:5403"\ntls: { ca: pki/ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n' \
        >"$lab/witness.yaml"
    "$1/membershipd/membershipd" --witness --config "$lab/witness.yaml" --state-dir "$lab/grants" >"$lab/witness.log" 2>&1 </dev/null &
    pids[witness]=$!
}

# start BUILD NODE...: each node has its own configuration directory, for its certificate. Its log covers one run of the daemon.
start() {
    local node
    for node in "${@:2}"; do
        [[ -e $lab/etc$node/managed ]] || install -D -m 600 -t "$lab/etc$node" "$lab/membership.yaml" "$lab/cluster.key"
        [[ ! -e $lab/n$node.log ]] || mv "$lab/n$node.log" "$lab/n$node-before.log"
        "$1/membershipd/membershipd" --config "$lab/etc$node/membership.yaml" --node "n$node" --state-dir "$lab/state$node" \
            --socket "$lab/n$node.sock" >"$lab/n$node.log" 2>&1 </dev/null &
        pids[$node]=$! builds[$node]=$1
    done
}

# stop_daemons NODE...: stops the daemons together. Without systemd, each keeper is a child of its daemon and outlives it.
stop_daemons() {
    local node
    for node; do keepers[$node]=$(pgrep -P "${pids[$node]}"); done
    for node; do kill -TERM "${pids[$node]}"; done
    for node; do
        wait "${pids[$node]}" || fail "n$node stops with exit code 0"
        unset "pids[$node]"
    done
}

# stop_keepers NODE...: stops the keepers that stop_daemons has left. A running daemon then starts the keeper of its own release.
stop_keepers() {
    local node keeper
    for node; do
        for keeper in ${keepers[$node]}; do
            kill -TERM "$keeper" 2>/dev/null    # An idle keeper may have exited by itself.
            await "the keeper of n$node has exited" test ! -e "/proc/$keeper/exe"
        done
    done
}

stop() {
    stop_daemons "$@"
    stop_keepers "$@"
}

# mbr NODE ARGUMENT...: runs the mbr of the node's own release.
mbr() { MBR_SOCKET=$lab/n$1.sock "${builds[$1]}/mbr/mbr" "${@:2}"; }

# reports NODE PATTERN ARGUMENT...: the JSON output of the command matches, whatever its exit code is.
reports() {
    local output
    output=$(mbr "$1" "${@:3}" --json)
    echo "$output"
    [[ $output =~ $2 ]]
}

is_healthy() { reports "$1" '"state":"healthy"' status; }
is_quorate() { reports "$1" '"quorate":true' quorum status; }
has_votes() { reports "$1" "\"quorate\":true,\"votes\":$2," quorum status; }
uses_version() { reports "$1" "\"rules\":$2," quorum status; }
has_members() { reports "$1" "\"members\":\\[$2\\]" status; }
runs_on() { reports "$1" "\"state\":\"running\",\"owner\":\"$2\"" resource show once; }
print_token() { mbr "$1" lock run report --wait 30s -- printenv MBR_LOCK_TOKEN; }

has_connected_to_a_keeper() { (($(grep -c -F 'membershipd[5001]' "$lab/n$1.log") >= $2)); }

# start_keeper BUILD NODE: a daemon's own keeper exits when it is idle, so this starts one that waits for the next daemon, as a unit does.
start_keeper() {
    rm -f "$lab/keeper$2.log"
    install -d -m 700 "$lab/state$2"
    "$1/membership-keeper/membership-keeper" --dir "$lab/state$2/keeper" >"$lab/keeper$2.log" 2>&1 </dev/null &
    keepers[$2]=$! pids[keeper$2]=$!
    await "a keeper waits for the next daemon of n$2" grep -F listening "$lab/keeper$2.log"
}

# replace BUILD NODE VERSION: restarts the daemon and then the keeper, like the package's postinst script. The resource is on n2.
replace() {
    local node=$2 starts
    starts=$(wc -l <"$lab/starts")
    stop_daemons "$node"
    if ((node != 2)); then
        stop_keepers "$node"
        start_keeper "${builds[$node]}" "$node"
    fi
    start "$1" "$node"
    await "the daemon of n$node works with the other release's keeper" has_connected_to_a_keeper "$node" 1
    await "n$node sees the resource on n2" runs_on "$node" n2
    stop_keepers "$node"
    await "the daemon of n$node has started its own keeper" has_connected_to_a_keeper "$node" 2
    await "n$node has rejoined" is_healthy "$node"
    await "n$node uses protocol version $3" uses_version "$node" "$3"
    await "n$node sees the resource on n2" runs_on "$node" n2
    assert "the resource was not restarted" test "$(wc -l <"$lab/starts")" = "$starts"
    assert "clients of n$node can acquire locks" print_token "$node"
}

# partition "NODE..." "NODE...": drops all traffic between two sets of nodes. Both still reach the witness.
partition() {
    local one other
    nft 'add table ip lab; add chain ip lab input { type filter hook input priority 0; }' || return 1
    for one in $1; do
        for other in $2; do
            nft add rule ip lab input ip saddr "127.41.0.$one" ip daddr "127.41.0.$other" drop &&
                nft add rule ip lab input ip saddr "127.41.0.$other" ip daddr "127.41.0.$one" drop || return 1
        done
    done
}

join() { (IFS=, && echo "$*"); }

# The log has every change of quorum, however brief.
never_had_quorum() {
    local node
    for node; do ! grep -F "node n$node: quorate:" "$lab/n$node.log" || return 1; done
}

has_settled_alone() { has_members "$1" "$(join "$@")" && reports "$1" '"synchronizing":false' quorum status; }

# Competes for one lock on a node until the file "done" exists. Each holder proves by flock that it is alone, and appends its token.
contend() {
    until [[ -e $lab/done ]]; do
        MBR_SOCKET=$lab/n$1.sock "$old/mbr/mbr" lock run contended --wait 2s -- sh -c "exec 9>$lab/holder
            flock -n 9 || touch $lab/held-twice
            printenv MBR_LOCK_TOKEN >>$lab/tokens
            exec sleep 0.3" >/dev/null 2>&1
        sleep 1
    done
}

# start_contenders NODE...
start_contenders() {
    local node
    for node; do
        contend "$node" &
        pids[client$node]=$!
    done
}

# Ends the lock clients and checks the whole run.
assert_mutual_exclusion() {
    local name
    touch "$lab/done"
    for name in "${!pids[@]}"; do
        if [[ $name == client* ]]; then wait "${pids[$name]}"; unset "pids[$name]"; fi
    done
    assert "the resource never ran twice" test ! -e "$lab/ran-twice"
    assert "the lock was granted" test -s "$lab/tokens"
    assert "the lock never had two holders" test ! -e "$lab/held-twice"
    assert "the fencing tokens increased" sort --check --numeric-sort --unique "$lab/tokens"
}
