# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# shellcheck disable=SC2016  # quoted scripts are expanded in the guest
# shellcheck disable=SC2154  # begin_fault sets owner, peer and mark
# Types docs/recipes/shared-storage.md, and injects each fault of its table while a client writes through the virtual IP.

tests=(
    page_starts_the_service
    page_moves_the_service
    busy_file_system_is_released_without_fencing
    deactivated_volume_group_is_detected_and_activated_again
    service_survives_a_power_loss
    service_survives_a_cut_off_owner
    frozen_owner_blocks_the_service_until_it_is_fenced
    file_system_that_cannot_be_unmounted_gets_its_node_fenced
    partition_ends_with_one_fenced_node
    page_stops_the_service_and_no_write_is_missing
)

set_up() {
    create_guests n1 n2
    configure_cluster
    start_cluster
    install_writer 'n1 n2' /srv/data/records
    start_client 10.0.0.100
}

after_each_test() {
    expect_never_mounted_twice
    expect_no_unexpected_error
}

page_starts_the_service() {
    type_page recipes/shared-storage.md 'Prepare the nodes' 'Create the volume group' 'Add the resources'
    await_on_n1 app-ip
    await_service n1
    await_rejoin n2
    expect_fenced 0
}

page_moves_the_service() {
    type_page recipes/shared-storage.md 'Move the service'
    await_service n2
    expect_released n1
    expect_fenced 0
}

busy_file_system_is_released_without_fencing() {
    begin_fault
    on "$owner" 'cd /srv/data; (trap "" TERM; exec sleep infinity) >open-file 2>&1 & echo $! >/run/user-of-mount'

    mbr_at "$peer" resource move vg "$peer"
    mbr_at "$peer" resource move vg

    await_service "$peer"
    expect_released "$owner"
    on "$owner" 'test ! -e "/proc/$(</run/user-of-mount)"'
    expect_fenced "$mark"
}

deactivated_volume_group_is_detected_and_activated_again() {
    begin_fault
    pin vg "$owner"
    mbr_at "$owner" resource stop data

    on "$owner" 'vgchange --activate n shared'

    await "the volume group is active again" on "$owner" 'test -e /dev/shared/data'
    mbr_at "$owner" resource start data
    await_service "$owner"
    expect_fenced "$mark"
    mbr_at "$owner" resource clear vg
    unpin vg "$owner"
}

service_survives_a_power_loss() {
    begin_fault

    power_off "$owner"

    await_service "$peer"
    power_on "$owner"
    await_rejoin "$owner"
    expect_released "$owner"
}

service_survives_a_cut_off_owner() {
    begin_fault

    unplug "$owner" 0

    await_service "$peer"
    expect_fenced "$mark" "$owner"
    # The fenced node boots while it is still cut off, and must leave the disk alone.
    await "$owner has booted and has no quorum" has_no_quorum "$owner"
    expect_released "$owner"
    plug "$owner" 0
    await_rejoin "$owner"
}

frozen_owner_blocks_the_service_until_it_is_fenced() {
    begin_fault
    break_power_switch

    freeze "$owner"

    # The queries back off, and the eighth comes when the peer's first fencing turn has begun.
    await "$peer has asked the broken switch eight times" has_event "$mark" "switch ignores .* $owner" 8
    await "the volume group is blocked" has_state vg blocked "$peer"
    expect_released "$peer"
    repair_power_switch
    await_service "$peer"
    expect_fenced "$mark" "$owner"
    await_rejoin "$owner"
}

file_system_that_cannot_be_unmounted_gets_its_node_fenced() {
    begin_fault
    on "$owner" 'truncate -s 1M /srv/data/loop.img; losetup --find /srv/data/loop.img'

    mbr_at "$peer" resource move vg "$peer" --wait 0

    await_service "$peer"
    expect_fenced "$mark" "$owner"
    mbr_at "$peer" resource move vg
    await_boot "$owner"
    await "the failed stop is cleared" mbr_at "$owner" resource clear data
    await_rejoin "$owner"
}

# Both nodes reach the power switch. The owner has the first turn.
partition_ends_with_one_fenced_node() {
    begin_fault

    isolate 0 on n1 n2

    await "$peer is fenced" has_event "$mark" "$peer power off"
    await "$peer has booted and has no quorum" has_no_quorum "$peer"
    await_service "$owner"
    isolate 0 off n1 n2
    await_rejoin "$peer"
    expect_fenced "$mark" "$peer"
}

page_stops_the_service_and_no_write_is_missing() {
    type_page recipes/shared-storage.md 'Stop the service for maintenance'
    expect_released n1
    expect_released n2
    expect_clean_file_system
    expect_no_missing_write /records
}

await_service() {
    await_writes "$1"
    is_mounted_on "$1"
}

has_no_quorum() {
    local code=0
    mbr_at "$1" quorum status || code=$?
    ((code == 2))
}
