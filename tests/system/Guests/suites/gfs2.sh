# shellcheck shell=bash
# shellcheck disable=SC2154  # cluster.sh sets nodes
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# shellcheck disable=SC2016  # quoted scripts are expanded in the guest
# Types docs/recipes/cluster-file-systems.md for GFS2 on a shared volume group, and injects its faults while both nodes write.

tests=(
    page_mounts_the_file_system_on_both_nodes
    journal_is_recovered_after_a_power_loss
    node_whose_bridge_is_killed_is_fenced
    partition_ends_with_one_fenced_node
    page_restarts_a_daemon_without_fencing
    lock_manager_starts_without_a_node_that_stopped_cleanly
    page_finds_the_file_system_clean
)

set_up() {
    create_guests n1 n2
    configure_cluster
}

after_each_test() { expect_no_unexpected_error; }

page_mounts_the_file_system_on_both_nodes() {
    type_page recipes/cluster-file-systems.md 'Prepare the nodes' 'Start the lock manager' 'Create a shared volume group' 'Create and mount GFS2'
    expect_equal "the writers" $'n1\nn2' "$(on n2 'sort /srv/data/hosts')"
    on_each "$nodes" sync
    start_counters
    expect_complete_count
    expect_fenced 0
}

journal_is_recovered_after_a_power_loss() { lose_power_with_a_lock 'jid=[01]: Done'; }

node_whose_bridge_is_killed_is_fenced() {
    local mark
    mark=$(event_mark)
    on n1 'kill -KILL "$(</run/membership-dlm/membership-corosync)"'
    await "n1 is fenced" has_event "$mark" 'n1 power off'
    await_recovery n1
    expect_fenced "$mark" n1
    expect_recovery_after_power_off "$mark"
}

partition_ends_with_one_fenced_node() {
    local mark lost=n2
    mark=$(event_mark)
    isolate 0 on n1 n2
    await "a node is fenced" has_event "$mark" 'n[12] power off'
    has_event "$mark" 'n2 power off' || lost=n1
    await_counting "$(peer_of "$lost")"
    isolate 0 off n1 n2
    await_recovery "$lost"
    expect_fenced "$mark" "$lost"
    expect_recovery_after_power_off "$mark"
}

page_restarts_a_daemon_without_fencing() {
    local mark
    mark=$(event_mark)
    type_page recipes/cluster-file-systems.md 'Maintain a node'
    grep -a 'cannot run while the daemon restarts' "$LAB/n2.journal"
    await_recovery n2
    expect_fenced "$mark"
}

lock_manager_starts_without_a_node_that_stopped_cleanly() {
    local mark
    mark=$(event_mark)
    on n2 'systemctl stop membershipd'
    mbr_at n1 resource stop dlm --wait 4m
    mbr_at n1 resource start dlm --wait 4m
    await_counting n1
    grep -a 'dlm is stopped on n2' "$LAB/n1.journal"
    expect_fenced "$mark"
}

page_finds_the_file_system_clean() {
    type_page recipes/cluster-file-systems.md 'Check the file system'
    expect_complete_count
}

expect_recovery_after_power_off() {
    expect_equal "the first of power-off and journal recovery" power \
        "$(awk -v mark="$1" 'NR > mark && /n[12] power off|jid=[01]: / { print $3; exit }' "$LAB/events")"
}
