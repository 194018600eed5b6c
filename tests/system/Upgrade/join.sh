#!/usr/bin/env bash
# A daemon of 0.3.0 with an empty state directory joins upgraded nodes that still use its protocol version. Without a record of its own, it
# encodes its first report of the tables under version 5.
#   join.sh OLD NEW
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

configure 3 lan '{ mode: majority }' 'exclusive: true, prefer: n2'
start "$old" 1 2 3
await "the old nodes run the resource" runs_on 1 'n.'
for node in 1 2; do await "n$node uses protocol version $old_version" uses_version "$node" "$old_version"; done
await "the old nodes create the checkpoints, which needs all of them" mbr 1 checkpoint put cursor first
stop 1 2 3
rm -rf "$lab/state3"
start "$new" 1 2
await "the new nodes run the resource" runs_on 1 'n[12]'
await "the new nodes write a checkpoint" mbr 1 checkpoint put cursor before
start_contenders 1 2 3

start "$old" 3
await "the old node has joined" has_votes 3 3
for node in 1 3; do assert "n$node uses protocol version $old_version" uses_version "$node" "$old_version"; done
await "the old node has the checkpoint" reports 3 '"value":"before"' checkpoint get cursor
assert "clients of the old node can acquire locks" print_token 3
assert "the resource moves to the old node" mbr 1 resource move once n3 --wait 30s
assert "the old node runs the resource" runs_on 3 n3
assert_mutual_exclusion
