#!/usr/bin/env bash
# Runs a pair in which n1 has an old daemon with a new keeper, and n2 a new daemon with an old keeper, beside a witness of either release.
#   mixed.sh OLD NEW old|new      the release of the witness
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
daemons=([1]=$old [2]=$new)

assert "the witness starts" start_witness "${!3}"
configure 2 lan "$witness_quorum" 'exclusive: true'
start_keeper "$new" 1
# A new cluster does not form from both releases, so n2 gets its new daemon below.
start "$old" 1 2
for node in 1 2; do await "n$node uses protocol version $old_version" uses_version "$node" "$old_version"; done
await "the witness votes" has_votes 1 3
assert "the resource moves to n1" mbr 1 resource move once n1 --wait 30s
start_contenders 1 2

for absent in 2 1; do
    present=$((3 - absent))
    assert "the resource is on n$present" mbr "$present" resource move once "n$present" --wait 30s
    stop_daemons "$absent"
    # The keeper of n1 is no child of its daemon, and keeps waiting for the next one.
    stop_keepers "$absent"
    await "n$present has a view of its own" has_settled_alone "$present"
    await "the witness gives n$present quorum" has_votes "$present" 2
    assert "clients of n$present can acquire locks" print_token "$present"
    assert "n$present runs the resource" runs_on "$present" "n$present"

    ((absent == 1)) || start_keeper "$old" 2
    start "${daemons[absent]}" "$absent"
    await "n$absent has rejoined" has_votes "$absent" 3
    await "n$absent has the keeper of the other release" reports "$absent" "\"id\":\"keeper-version[^}]*n$absent" status
done
assert "the resource moves back to n1" mbr 2 resource move once n1 --wait 30s
assert_mutual_exclusion
