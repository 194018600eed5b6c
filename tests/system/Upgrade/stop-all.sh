#!/usr/bin/env bash
# Stops a cluster that 0.3.0 runs under an earlier protocol version, and starts the new programs on its state directories.
#   stop-all.sh OLD NEW VERSION
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

restore "$3" 'exclusive: true, prefer: [n3, n1]'
echo '  - { name: idle, type: process, command: [/bin/sleep, "100000"] }' >>"$lab/membership.yaml"
start "$old" 1 2
await "the old nodes run the resource" runs_on 1 'n.'
assert "the old nodes use protocol version $3" uses_version 1 "$3"
assert "an operator stops a resource" mbr 1 resource stop idle --wait 30s
assert "an operator changes the votes" mbr 1 quorum set-votes n1 3
token=$(print_token 1) || fail "a lock under the old release"
start_contenders 1 2 3
await "clients hold the lock" test -s "$lab/tokens"

stop 1 2
start "$new" 1 2 3
for node in 1 2 3; do
    await "n$node has all six votes" has_votes "$node" 6
    await "n$node uses protocol version $new_version" reports "$node" "\"rules\":$new_version,\"rules_await\":\\[\\]" quorum status
done
await "the resource runs again" runs_on 1 'n[12]'
assert "the other resource is still stopped" reports 1 '"stopped":true' resource show idle
assert "n3 is still in standby" reports 1 '"name":"n3"[^}]*"standby":true' resource list
assert "fencing tokens continue" test "$(print_token 2)" -gt "$token"
assert_mutual_exclusion
