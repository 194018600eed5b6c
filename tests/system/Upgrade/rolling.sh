#!/usr/bin/env bash
# Upgrades three running nodes of the previous release one at a time, and takes one back on the way. The resource must not restart.
#   rolling.sh OLD NEW
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

has_connected_to_a_keeper() { (($(grep -c -F 'membershipd[5001]' "$lab/n$1.log") >= $2)); }

# replace BUILD NODE VERSION: restarts the daemon and then the keeper, like the package's postinst script.
replace() {
    local node=$2
    stop_daemons "$node"
    start "$1" "$node"
    await "the daemon of n$node works with the other release's keeper" has_connected_to_a_keeper "$node" 1
    await "n$node sees the resource on n2" runs_on "$node" n2
    stop_keepers "$node"
    await "the daemon of n$node has started its own keeper" has_connected_to_a_keeper "$node" 2
    await "n$node has rejoined" is_healthy "$node"
    await "n$node uses protocol version $3" reports "$node" "\"rules\":$3," quorum status
    await "n$node sees the resource on n2" runs_on "$node" n2
    assert "the resource was not restarted" test "$(wc -l <"$lab/starts")" = "$starts"
    assert "clients of n$node can acquire locks" print_token "$node"
}

configure 3 wan '{ mode: majority }' 'prefer: n2'
start "$old" 1 2 3
await "the old nodes are healthy" is_healthy 1
await "the old nodes use protocol version 5" reports 1 '"rules":5,' quorum status
await "the resource runs on n2" runs_on 1 n2
starts=$(wc -l <"$lab/starts")
start_contenders 1 2 3

echo "upgrading n1 and n2"
replace "$new" 1 5
replace "$new" 2 5
echo "downgrading n1, which works until the protocol version changes"
replace "$old" 1 5
echo "upgrading n1 and n3"
replace "$new" 1 5
replace "$new" 3 6

assert "the resource is still running" not flock -n "$lab/owner" true
assert_mutual_exclusion
