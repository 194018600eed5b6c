#!/usr/bin/env bash
# Upgrades three running nodes of an earlier release one at a time, and takes one back on the way. The resource must not restart.
#   rolling.sh OLD NEW
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
value=''

# pass_checkpoint FROM TO: writes a checkpoint on one node and reads it on another.
pass_checkpoint() {
    [[ -z $value ]] || assert "n$1 has the last checkpoint" reports "$1" "\"value\":\"$value\"" checkpoint get cursor
    value+=$1
    assert "n$1 writes a checkpoint" mbr "$1" checkpoint put cursor "$value"
    assert "n$2 reads it" reports "$2" "\"value\":\"$value\"" checkpoint get cursor
}

configure 3 wan '{ mode: majority }' 'prefer: n2'
start "$old" 1 2 3
await "the old nodes are healthy" is_healthy 1
await "the old nodes use protocol version $old_version" uses_version 1 "$old_version"
await "the resource runs on n2" runs_on 1 n2
start_contenders 1 2 3
pass_checkpoint 1 3

echo "upgrading n1 and n2"
replace "$new" 1 "$old_version"
replace "$new" 2 "$old_version"
pass_checkpoint 2 3
echo "downgrading n1, which works until the protocol version changes"
replace "$old" 1 "$old_version"
pass_checkpoint 1 2
echo "upgrading n1 and n3"
replace "$new" 1 "$old_version"
replace "$new" 3 "$new_version"
pass_checkpoint 3 1

assert "the resource is still running" not flock -n "$lab/owner" true
assert_mutual_exclusion
