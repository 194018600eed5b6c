# shellcheck shell=bash
# shellcheck disable=SC2016  # quoted scripts are expanded in the guest
# shellcheck disable=SC2154  # begin_fault sets owner, peer and mark
# The tests that the DRBD suites share: docs/recipes/drbd.md, and each kind of fault while a client writes through the virtual IP.

page_starts_the_service() {
    type_page recipes/drbd.md 'Prepare the nodes'
    install_writer 'n1 n2' /srv/data/records
    type_page recipes/drbd.md 'Add the resources'
    await "both copies are examined" has_copies 'secondary' 'secondary'
    type_page recipes/drbd.md 'Promote the first primary'
    type_block yaml $'  - { name: app, type: systemd, unit: app, with: data, exclusive: true }\n'
    on n1 'mbr config apply --yes'
    start_client 10.0.0.100
    await_whole_pair n1
}

page_moves_the_service() {
    type_page recipes/drbd.md 'Move the service'
    await_whole_pair n2
    expect_fenced 0
}

primary_loses_power() {
    begin_fault

    power_off "$owner"

    await_writes "$peer"
    power_on "$owner"
    await_whole_pair "$peer"
}

frozen_primary_is_fenced() {
    begin_fault

    freeze "$owner"

    await_writes "$peer"
    expect_fenced "$mark" "$owner"
    await_whole_pair "$peer"
}

# Both nodes reach the power switch, and the witness if there is one.
partition_of_the_ring() { endure_partition 0; }
partition_of_the_ring_and_the_replication() { endure_partition 0 1; }

# Writes continue without the secondary. After a power cut of both nodes it boots first, and must not be promoted.
outdated_secondary_is_not_promoted_after_a_power_cut() {
    begin_fault

    isolate 1 on n1 n2

    await "$peer is outdated" has_copy "$peer" 'secondary outdated' "$owner"
    await_writes "$owner"
    await "the lost connection is a problem" has_problem copy-behind "$owner"
    expect_fenced "$mark"
    refute "the role moved to an outdated copy" mbr_at "$owner" resource move disk "$peer"
    power_off "$owner"
    await "the role is blocked" has_state disk blocked "$peer"
    power_off "$peer"
    isolate 1 off n1 n2
    power_on "$peer"
    await_boot "$peer"
    power_on "$owner"
    await_whole_pair "$owner"
}

both_nodes_lose_power() {
    power_off n1
    power_off n2

    power_on n1
    power_on n2

    await "a node has the file system" has_owner
    await_whole_pair "$(mounted_on)"
}

# The primary loses its data and DRBD's metadata.
page_rebuilds_a_wiped_disk() {
    move_to n1
    power_off n1
    dd if=/dev/zero of="$LAB/n1.private.img" bs=1M seek=1 count=24 conv=notrunc status=none
    await_writes n2
    power_on n1
    await "the disk is reported as failed" has_problem copy-failed n2

    type_page recipes/drbd.md 'Replace a failed disk'

    await_whole_pair n2
    move_to n1
}

move_to() {
    mbr_at n1 resource move disk "$1" --wait 4m
    mbr_at n1 resource move disk
    await_whole_pair "$1"
}

endure_partition() {
    local network survivor
    begin_fault

    for network; do isolate "$network" on n1 n2; done

    await "one partition has lost" find_loser
    survivor=$(peer_of "$(find_loser)")
    await_writes "$survivor"
    [[ $survivor == "$owner" ]] || expect_fenced "$mark" "$owner"
    for network; do isolate "$network" off n1 n2; done
    await_whole_pair "$survivor"
}

# Prints the node that was fenced. If a witness prefers the primary, the secondary is recorded as outdated and need not be fenced.
find_loser() {
    awk -v mark="$mark" 'NR > mark && $2 == "switch" && $3 == "off" { print $4; exit }' "$LAB/events" | grep . && return
    [[ -e $LAB/witness.yaml ]] && (has_copy "$peer" outdated "$owner") && echo "$peer"
}

# await_whole_pair PRIMARY: both copies are in sync, the service runs, and it has every acknowledged record.
await_whole_pair() {
    await "$1 is the primary and its peer is in sync" has_pair "$1"
    await_writes "$1"
    await "the web server answers" has_page 10.0.0.100:80 'It works.'
    is_mounted_on "$1"
    cp "$LAB/acknowledged" "$LAB/checked"
    on "$1" 'cat /srv/data/records' >"$LAB/stored"
    expect_acknowledged_writes_in "$LAB/stored" "$LAB/checked"
}

has_pair() { has_copy "$1" 'primary in-sync' "$1" && has_copy "$(peer_of "$1")" 'secondary in-sync' "$1"; }

has_copies() { has_copy n1 "$1" n1 && has_copy n2 "$2" n1; }

# has_copy NODE "ROLE SYNC_STATE" ASKED_NODE [RESOURCE]
has_copy() {
    expect_equal "the copy on $1" "$2" "$(mbr_at "$3" resource list --json | python3 -c 'import json, sys
copy = {r["name"]: r for r in json.load(sys.stdin)["resources"]}[sys.argv[1]].get("copy", {})
print(*(copy[key] for key in ("role", "sync_state") if key in copy))' "${4:-disk}@$1")"
}

has_problem() { grep -q "\"$1:" <<<"$(mbr_at "$2" status --json)"; }

has_owner() { [[ -n $(mounted_on) ]]; }

# has_page ADDRESS:PORT TEXT
has_page() { grep -qF "$2" <<<"$(printf 'GET / HTTP/1.0\r\n\r\n' | socat -t 10 - "TCP:$1,connect-timeout=3,shut-none")"; }
