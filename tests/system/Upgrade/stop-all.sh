#!/usr/bin/env bash
# Stops all three nodes of a release that is too old for a rolling upgrade, and starts the new programs on their state directories.
#   stop-all.sh OLD NEW
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

configure 3 lan '{ mode: majority }' 'exclusive: true, prefer: [n3, n1]'
echo '  - { name: stopped, type: process, command: [/bin/sleep, "100000"] }' >>"$lab/membership.yaml"
start "$old" 1 2 3
await "the old nodes run the resource" runs_on 1 'n.'
assert "an operator stops a resource" mbr 1 resource stop stopped --wait 30s
assert "an operator changes the votes" mbr 1 quorum set-votes n1 2
assert "an operator puts n3 in standby" mbr 1 node standby n3 --wait 30s
await "the resource runs on n1" runs_on 1 n1
token=$(print_token 1) || fail "a lock under the old release"
start_contenders 1 2 3
await "clients hold the lock" test -s "$lab/tokens"

stop 1 2 3
start "$new" 1 2 3
for node in 1 2 3; do
    await "n$node has all four votes" reports "$node" '"quorate":true,"votes":4,' quorum status
    await "n$node uses protocol version $newest_version" reports "$node" "\"rules\":$newest_version,\"rules_await\":\\[\\]" quorum status
done
await "the resource runs on n1 again" runs_on 1 n1
assert "the other resource is still stopped" reports 1 '"stopped":true' resource show stopped
assert "n3 is still in standby" reports 1 '"name":"n3"[^}]*"standby":true' resource list
assert "fencing tokens continue" test "$(print_token 2)" -gt "$token"

stop 3
start "$old" 3
wait "${pids[3]}"
assert "the old daemon rejects the converted state directory with exit code 65" test $? = 65
rm -rf "$lab/state3"
start "$old" 3
await "the old daemon with an empty state directory is reported as too old" reports 1 '"upgrade_waits":"[^"]*n3' status
await "the resource is still on n1" runs_on 1 n1
assert_mutual_exclusion
