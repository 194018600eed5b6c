# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# DRBD on a pair with fence devices and without a witness. The tests are in lib/drbd.sh.

tests=(
    page_starts_the_service
    page_moves_the_service
    primary_loses_power
    frozen_primary_is_fenced
    partition_of_the_ring
    partition_of_the_ring_and_the_replication
    outdated_secondary_is_not_promoted_after_a_power_cut
    both_nodes_lose_power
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
