#!/usr/bin/env bash
# Upgrades three running nodes of the previous release one at a time, and takes one back on the way. The resource must not restart.
#   rolling.sh OLD NEW
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

configure 3 wan '{ mode: majority }' 'prefer: n2'
start "$old" 1 2 3
await "the old nodes are healthy" is_healthy 1
await "the old nodes use protocol version 5" reports 1 '"rules":5,' quorum status
await "the resource runs on n2" runs_on 1 n2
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
