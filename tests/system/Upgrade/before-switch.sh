#!/usr/bin/env bash
# Upgrades one node of a running 0.1.0 cluster that still uses protocol version 4, because n4 has been down since the older build. The
# upgraded node must refuse with the reason and do no harm. The manual's way out must then work without a restart of the resource.
#   before-switch.sh OLD NEW OLDER
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
older=$3

has_votes_and_version() { reports "$1" "\"quorate\":true,\"votes\":$2,.*\"rules\":$3," quorum status; }

assert_undisturbed() {
    assert "the resource is still running" not flock -n "$lab/owner" true
    assert "the resource was not restarted" test "$(wc -l <"$lab/starts")" = "$starts"
}

configure 4 wan '{ mode: majority }' 'prefer: n1, failback: always'
start "$older" 1 2 3 4
await "the older build uses protocol version 4" has_votes_and_version 1 4 4
assert "n1 gets a second vote, so that n1 and n3 have quorum" mbr 1 quorum set-votes n1 2
await "the vote counts" has_votes_and_version 1 5 4
stop 1 2 3 4
start "$old" 1 2 3
await "release 0.1.0 stays at protocol version 4" has_votes_and_version 1 4 4
await "the switch waits for n4" reports 1 '"upgrade_waits":"[^"]*n4' status
await "the resource runs on n1" runs_on 1 n1
start_contenders 1 2 3
await "clients hold the lock" test -s "$lab/tokens"
starts=$(wc -l <"$lab/starts")

echo "upgrading n2 too early"
stop 2
await "the old nodes go on without n2" has_settled_alone 1 3
start "$new" 2
await "the old and the new nodes are in contact" has_members 2 1,2,3
await "the new node says why it has no quorum" reports 2 '"quorate":false.*"reason":"[^"]*protocol version below 5' quorum status
await "the new node names the old ones and the way out" reports 2 '"id":"upgrade:[^}]*n1[^}]*n3[^}]*protocol version 5' status
await "the old nodes show the problem" reports 1 '"id":"upgrade:[^}]*cannot work with' status
await "the new node has logged the refusal" grep -F 'refusing to work with an older daemon' "$lab/n2.log"
assert_undisturbed

assert "the network is partitioned between old and new" partition "1 3" 2
await "the old nodes have a view of their own" has_settled_alone 1 3
await "the new node has a view of its own" has_settled_alone 2
assert "clients of the old nodes can acquire locks" print_token 1
assert "the new node never had quorum" never_had_quorum 2

echo "reinstalling 0.1.0 on n2, and completing the switch"
stop 2
assert "the network heals" nft delete table ip lab
start "$old" 2
await "n2 rejoins with its unconverted state directory" has_votes_and_version 2 4 4
start "$old" 4
await "the cluster switches to protocol version 5" has_votes_and_version 2 5 5

echo "upgrading n2 again"
stop 2
start "$new" 2
await "the new node is accepted" has_votes_and_version 2 5 5
assert "clients of the new node can acquire locks" print_token 2
assert_undisturbed
assert_mutual_exclusion
