#!/usr/bin/env bash
# Upgrades a managed cluster of an earlier release, which is changed before, during and after the upgrade. No file is repaired by hand.
#   managed.sh OLD NEW
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

# change NODE COMMENT: applies the first file with a comment.
change() {
    { cat "$lab/membership.yaml" && echo "# $2"; } >"$lab/next.yaml"
    assert "n$1 applies a change $2" mbr "$1" config apply "$lab/next.yaml" --yes --timeout 20s "${@:3}"
}

is_refused() { mbr "$@" --timeout 20s; (($? == 65)); }

configure 3 wan '{ mode: majority }' 'prefer: n2'
start "$old" 1 2 3
await "the old nodes are healthy" is_healthy 1
await "the old nodes use protocol version $old_version" uses_version 1 "$old_version"
await "the resource runs on n2" runs_on 1 n2
for node in 1 2 3; do assert "n$node opts in" mbr "$node" cluster manage; done
change 1 "before the upgrade"
assert "the old nodes rotate their key" mbr 1 key rotate

echo "upgrading n1, which has a refused edit"
sed -i 's/127.41.0.1/203.0.113.41/' "$lab/etc1/membership.yaml"
assert "the old n1 refuses an address that it lacks" is_refused 1 config apply --yes
replace "$new" 1 "$old_version"
change 2 "from an old node" --overwrite
change 1 "from a new node"

echo "taking n1 back for a change and a rotation, and upgrading all nodes"
replace "$old" 1 "$old_version"
change 3 "while n1 is old again"
assert "the old nodes rotate their key again" mbr 1 key rotate
replace "$new" 1 "$old_version"
replace "$new" 2 "$old_version"
assert "old and new nodes rotate their key" mbr 2 key rotate
replace "$new" 3 "$new_version"

assert "a misspelt program is refused" is_refused 3 resource set once "command=[$lab/onec]" --dry-run
assert "a version of the old release can be restored" mbr 3 config rollback 1 --yes --timeout 20s
install -m 600 -t "$lab/etc3" "$lab/cluster.key"
stop 3
start "$new" 3
await "n3 starts with the committed keys" has_members 3 1,2,3
assert "the resource was started once" test "$(wc -l <"$lab/starts")" = 1
