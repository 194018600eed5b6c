#!/usr/bin/env bash
# Upgrades a cluster of 0.1.0 in which one node gets 0.2.0 on the way. The cluster uses the version of its oldest daemon at each step.
#   three-releases.sh OLD NEW BETWEEN
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"
between=$3

configure 3 wan '{ mode: majority }' 'prefer: n2'
start "$old" 1 2 3
await "the old nodes are healthy" is_healthy 1
await "the old nodes use protocol version 5" reports 1 '"rules":5,' quorum status
await "the resource runs on n2" runs_on 1 n2
start_contenders 1 2 3

replace "$new" 1 5
replace "$between" 2 5
replace "$new" 3 6
await "the new nodes wait only for n2" reports 3 '"rules_await":\[2\]' quorum status
assert "the node of 0.2.0 writes a checkpoint" mbr 2 checkpoint put cursor mixed
replace "$new" 2 "$newest_version"

assert "the checkpoint is kept" reports 1 '"value":"mixed"' checkpoint get cursor
assert "the resource is still running" not flock -n "$lab/owner" true
assert_mutual_exclusion
