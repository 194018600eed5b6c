#!/usr/bin/env bash
# Starts a daemon of 0.3.0 as n1 of a cluster that has switched to the new protocol version. It must never have quorum, neither in one ring
# with the others nor after a network partition.
#   outdated.sh OLD NEW three-nodes|two-node|witness
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
topology=$3

new_nodes=(2)
case $topology in
    three-nodes) new_nodes+=(3) quorum='{ mode: majority }' ;;
    two-node) quorum='{ mode: two-node }' ;;
    witness)
        quorum=$witness_quorum
        assert "the witness starts" start_witness "$new"
        ;;
esac
configure $((${#new_nodes[@]} + 1)) lan "$quorum" 'exclusive: true, prefer: n2'
start "$new" 1 "${new_nodes[@]}"
await "the new nodes run the resource" runs_on 1 'n.'
await "the new nodes use protocol version $new_version" uses_version 1 "$new_version"
if [[ $topology == witness ]]; then await "the witness votes" has_votes 2 3; fi
assert "the resource is on n2" mbr 2 resource move once n2 --wait 30s
start_contenders 1 "${new_nodes[@]}"
await "clients hold the lock" test -s "$lab/tokens"
stop 1
await "the other nodes go on without n1" has_settled_alone "${new_nodes[@]}"
await "the other nodes have quorum" is_quorate 2

start "$old" 1
wait "${pids[1]}"
assert "the old daemon rejects the state directory of the new version with exit code 65" test $? = 65
rm -rf "$lab/state1"
start "$old" 1
await "the old and the new nodes are in contact" has_members 2 "$(join 1 "${new_nodes[@]}")"
await "the old node says why it has no quorum" \
    reports 1 "\"quorate\":false.*\"reason\":\"[^\"]*protocol version ${new_version}[^\"]*upgrade this daemon" quorum status
await "the new node reports the old one" reports 2 '"id":"upgrade:[^}]*n1' status
await "the new nodes keep quorum" is_quorate 2

assert "the network is partitioned between old and new" partition 1 "${new_nodes[*]}"
await "the old node has a view of its own" has_settled_alone 1
await "the new nodes have a view of their own" has_settled_alone "${new_nodes[@]}"
await "the new nodes have quorum" is_quorate 2
# In two-node mode, a lock waits until the other node is proven to be off.
[[ $topology == two-node ]] || assert "clients of the new nodes can acquire locks" print_token 2
assert_mutual_exclusion
assert "the old node never had quorum" never_had_quorum 1
