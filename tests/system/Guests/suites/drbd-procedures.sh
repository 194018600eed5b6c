# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# The repairs and the container of docs/recipes/drbd.md, on a pair with fence devices. Shared tests are in lib/drbd.sh.

tests=(
    page_starts_the_service
    page_rebuilds_a_wiped_disk
    page_recovers_from_a_split_brain
    page_runs_a_container_that_moves
)

set_up() {
    create_guests n1 n2
    configure_cluster
    start_cluster
}

after_each_test() {
    expect_never_mounted_twice
    expect_no_unexpected_error
}

# An operator overrules the handler, promotes the disconnected secondary and writes to it.
page_recovers_from_a_split_brain() {
    move_to n2
    isolate 1 on n1 n2
    await "n1 is outdated" has_copy n1 'secondary outdated' n2
    await_writes n2
    mbr_at n2 node standby n1 --wait 4m
    on n1 'drbdadm up r0
        drbdadm disconnect r0
        drbdsetup disk-options 0 --fencing=dont-care
        drbdadm primary --force r0
        dd if=/dev/zero of=/dev/drbd0 bs=4k count=1 oflag=direct
        drbdadm secondary r0
        drbdadm down r0'
    isolate 1 off n1 n2
    mbr_at n2 node online n1
    await "the split brain is a problem" has_problem copy-diverged n2
    await_writes n2

    type_page recipes/drbd.md 'Recover from a split brain'

    await_whole_pair n2
    move_to n1
}

page_runs_a_container_that_moves() {
    type_page recipes/drbd.md 'A container on DRBD'
    await "the container answers on n1" has_page 10.0.0.1:8080 'The wiki works.'
    await "its secondary is in sync" has_copy n2 'secondary in-sync' n1 wiki-disk

    mbr_at n1 resource move wiki-disk n2 --wait 4m

    await "the container answers on n2" has_page 10.0.0.2:8080 'The wiki works.'
    await_whole_pair n1
}
