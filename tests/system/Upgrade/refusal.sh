#!/usr/bin/env bash
# Runs daemons of a release that is too old for a rolling upgrade beside new ones. The two kinds must never both have quorum, neither in
# one ring nor after a network partition between them.
#   refusal.sh OLD NEW three-nodes|two-node|witness old-first|new-first
# Node n1 always stays old and n2 is always upgraded. A third node is of the kind that starts first.
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
topology=$3 order=$4

start_witness() {
    local node
    mkdir -p "$lab/etc1" "$lab/etc2"
    "$new/mbr/mbr" ca init --dir "$lab/pki" &&
        "$new/mbr/mbr" ca issue witness --node --san 127.0.0.50 --dir "$lab/pki" --out "$lab/witness" || return 1
    for node in 1 2; do
        "$new/mbr/mbr" ca issue "n$node" --san "membership://upgrade/node/n$node" --dir "$lab/pki" --out "$lab/etc$node/node" || return 1
    done
    printf 'listen: "127.0.0.50:5403"\ntls: { ca: pki/ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n' \
        >"$lab/witness.yaml"
    "$new/membershipd/membershipd" --witness --config "$lab/witness.yaml" --state-dir "$lab/grants" >"$lab/witness.log" 2>&1 </dev/null &
    pids[witness]=$!
}

nodes=(1 2) old_nodes=(1) new_nodes=(2)
case $topology in
    three-nodes)
        nodes+=(3) quorum='{ mode: majority }'
        if [[ $order == old-first ]]; then old_nodes+=(3); else new_nodes+=(3); fi
        ;;
    two-node) quorum='{ mode: two-node }' ;;
    witness)
        quorum='{ witness: { address: "127.0.0.50:5403", algorithm: ffsplit, timeout: 2s, ca_file: ../pki/ca.pem, '
        quorum+='certificate_file: node.pem, key_file: node.key } }'
        assert "the witness starts" start_witness
        ;;
esac
configure "${#nodes[@]}" lan "$quorum" 'exclusive: true, prefer: n1'
start "$old" "${nodes[@]}"
await "the old nodes run the resource" runs_on 1 'n.'
if [[ $topology == witness ]]; then await "the witness votes" reports 1 '"quorate":true,"votes":3,' quorum status; fi
start_contenders "${nodes[@]}"
await "clients hold the lock" test -s "$lab/tokens"

if [[ $order == old-first ]]; then
    stop 2
    await "the old nodes go on without n2" has_settled_alone "${old_nodes[@]}"
    await "the old nodes have quorum" is_quorate 1
    start "$new" 2
    refused=(2)
else
    # Node n1 stops first, so that the witness's latest grant includes n2.
    stop 1
    await "the other nodes go on without n1" has_settled_alone "${new_nodes[@]}"
    await "the other nodes have quorum" is_quorate 2
    stop "${new_nodes[@]}"
    start "$new" "${new_nodes[@]}"
    await "the new nodes have formed a view" has_settled_alone "${new_nodes[@]}"
    if [[ $topology == two-node ]]; then
        refused=(1 2)    # After a start, each node of such a pair waits for the other.
    else
        await "the new nodes have quorum" is_quorate 2
        refused=(1)
    fi
    start "$old" 1
fi

await "the old and the new nodes are in contact" has_members 2 "$(join "${nodes[@]}")"
await "the new node reports the old one" reports 2 '"id":"upgrade:[^}]*n1' status
if [[ ${refused[*]} == *2* ]]; then
    await "the new node says why it has no quorum" reports 2 '"quorate":false.*"reason":"[^"]*an older release' quorum status
    await "the old node shows the problem" reports 1 '"id":"upgrade:[^}]*cannot work with' status
else
    await "the old node says why it has no quorum" reports 1 '"quorate":false.*"reason":"[^"]*upgrade this (one|daemon)' quorum status
    await "the new nodes keep quorum" is_quorate 2
    assert "clients of the new nodes can acquire locks" print_token 2
fi
assert "the refused nodes (${refused[*]}) never had quorum in one ring with the others" never_had_quorum "${refused[@]}"

assert "the network is partitioned between old and new" partition "${old_nodes[*]}" "${new_nodes[*]}"
await "the old nodes have a view of their own" has_settled_alone "${old_nodes[@]}"
await "the new nodes have a view of their own" has_settled_alone "${new_nodes[@]}"
if [[ ${refused[*]} == 2 ]]; then
    await "the old nodes have quorum" is_quorate 1
    # In two-node mode, a lock waits until the other node is proven to be off.
    [[ $topology == two-node ]] || assert "clients of the old nodes can acquire locks" print_token 1
elif [[ ${refused[*]} == 1 ]]; then
    await "the new nodes have quorum" is_quorate 2
    assert "clients of the new nodes can acquire locks" print_token 2
fi
assert_mutual_exclusion
assert "the refused nodes (${refused[*]}) never had quorum" never_had_quorum "${refused[@]}"
if [[ ${refused[*]} == *2* ]]; then assert "the new node has logged the refusal" grep -F 'an older release' "$lab/n2.log"; fi
