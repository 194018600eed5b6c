#!/usr/bin/env bash
# Runs new daemons beside those of 0.3.0 whose records have an earlier protocol version. The two kinds must never have quorum apart from
# each other, and must not decide together under that version.
#   refusal.sh OLD NEW VERSION old-first|new-first
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
version=$3 order=$4

restore "$version" 'exclusive: true, prefer: n1'
start "$old" 1 2
await "the old nodes run the resource" runs_on 1 'n.'
assert "the old nodes use protocol version $version" uses_version 1 "$version"
start_contenders 1 2 3
await "clients hold the lock" test -s "$lab/tokens"

if [[ $order == old-first ]]; then
    starts=$(wc -l <"$lab/starts")
    start "$new" 3
    await "the old and the new nodes are in contact" has_members 3 1,2,3
    await "the new node says why it has no quorum" \
        reports 3 "\"quorate\":false.*\"reason\":\"[^\"]*an older release[^\"]*below $old_version" quorum status
    await "the new node names the old ones and the way out" reports 3 '"id":"upgrade:[^}]*n1[^}]*n2[^}]*release 0\.3\.0' status
    await "the old nodes show the problem" reports 1 '"id":"upgrade:[^}]*cannot work with' status
    await "the new node has logged the refusal" grep -F 'refusing to work with an older daemon' "$lab/n3.log"

    assert "the network is partitioned between old and new" partition "1 2" 3
    await "the old nodes have a view of their own" has_settled_alone 1 2
    await "the new node has a view of its own" has_settled_alone 3
    assert "clients of the old nodes can acquire locks" print_token 1
    assert "the new node never had quorum" never_had_quorum 3

    echo "reinstalling 0.3.0 on n3, which completes the switch, and upgrading it again"
    stop 3
    assert "the network heals" nft delete table ip lab
    start "$old" 3
    await "the cluster switches to protocol version $old_version" uses_version 3 "$old_version"
    stop 3
    start "$new" 3
    await "the new node is accepted" has_votes 3 5
    assert "the resource was not restarted" test "$(wc -l <"$lab/starts")" = "$starts"
else
    # An exclusive resource that was last on n1 would wait for that node.
    assert "the resource is on n2" mbr 1 resource move once n2 --wait 30s
    stop 1 2
    start "$new" 2 3
    await "the new nodes have quorum" has_votes 2 3
    assert "the new nodes have raised the protocol version" uses_version 2 "$old_version"

    assert "the network is partitioned between old and new" partition 1 "2 3"
    start "$old" 1
    await "the old node has a view of its own" has_settled_alone 1
    assert "the old node still uses protocol version $version" uses_version 1 "$version"
    await "the new nodes run the resource" runs_on 2 n2
    assert "clients of the new nodes can acquire locks" print_token 2
    assert "the old node never had quorum" never_had_quorum 1

    assert "the network heals" nft delete table ip lab
    await "the old node joins the new ones" has_votes 1 5
    for node in 1 2; do assert "n$node uses protocol version $old_version" uses_version "$node" "$old_version"; done
    assert "clients of the old node can acquire locks" print_token 1

    assert "the network is partitioned again" partition 1 "2 3"
    await "the old node has a view of its own" has_settled_alone 1
    assert "the old node has no quorum" not is_quorate 1
    await "the new nodes have quorum" has_votes 2 3
    await "the new nodes run the resource" runs_on 2 n2
fi
assert_mutual_exclusion
