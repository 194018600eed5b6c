# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# Types docs/recipes/cluster-file-systems.md for OCFS2, and cuts the power of a node while both write.

tests=(
    page_mounts_the_file_system_on_both_nodes
    journal_is_recovered_after_a_power_loss
    file_system_is_clean
    file_system_for_a_single_host_is_not_mounted
)

set_up() {
    create_guests n1 n2
    configure_cluster
}

after_each_test() { expect_no_unexpected_error; }

page_mounts_the_file_system_on_both_nodes() {
    type_page recipes/cluster-file-systems.md 'Prepare the nodes' 'Start the lock manager' OCFS2
    start_counters
    expect_complete_count
    expect_fenced 0
}

journal_is_recovered_after_a_power_loss() { lose_power_with_a_lock 'End replay journal'; }

file_system_is_clean() {
    mbr_at n1 resource stop data --wait 4m
    on n1 'fsck.ocfs2 -fn /dev/disk/by-id/virtio-shared'
}

file_system_for_a_single_host_is_not_mounted() {
    local mark
    mark=$(event_mark)
    on n1 'wipefs --all /dev/disk/by-id/virtio-shared; mkfs.ocfs2 --mount local /dev/disk/by-id/virtio-shared'
    mbr_at n1 resource start data --wait 0
    await "the kernel refuses the file system" has_event "$mark" 'cluster stack passed to mount'
    refute "the file system was mounted" has_event "$mark" 'ocfs2: Mounting device'
}
