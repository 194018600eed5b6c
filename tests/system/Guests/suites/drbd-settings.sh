# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# shellcheck disable=SC2154  # begin_fault sets mark
# An administrator changes DRBD behind the cluster's back. Shared tests are in lib/drbd.sh.

tests=(
    page_starts_the_service
    live_change_of_protocol_is_undone
    refused_options_are_no_split_brain
    unrelated_data_is_rebuilt
    restart_is_a_switchover
)

settings=/etc/drbd.d/global_common.conf

set_up() {
    create_guests n1 n2
    configure_cluster
    start_cluster
}

after_each_test() {
    expect_never_mounted_twice
    expect_no_unexpected_error
    expect_fenced 0
}

# The keeper may restore the fencing policy between the two commands, and DRBD then refuses protocol A.
live_change_of_protocol_is_undone() {
    on n1 'drbdsetup disk-options 0 --fencing=dont-care; drbdadm net-options --protocol=A r0 || drbdadm net-options --protocol=B r0'

    await "the change is noticed" grep -aq 'restoring net { protocol C; }' "$LAB/n1.journal" "$LAB/n2.journal"
    await "both nodes have the safe settings" has_safe_settings
    await_whole_pair n1
}

# The handler is broken too, so that only the keeper can resume the writes when the connection ends.
refused_options_are_no_split_brain() {
    on n1 "cp $settings /run/settings
        sed -i 's/protocol C;/& data-integrity-alg crc32c; cram-hmac-alg sha1; shared-secret a;/; s,/usr/lib/.*-peer,/bin/false,' $settings
        drbdadm disconnect --force r0"

    await "the refusal is reported" has_text 'DRBD refuses the connection: '
    await "the handler is reported" has_text 'handlers { fence-peer'
    await_writes n1
    refute "the refusal is taken for a split brain" has_problem copy-diverged n1
    on n1 "cp /run/settings $settings"
    await_whole_pair n1
}

# The secondary's disk gets new metadata, and becomes a primary on its own. Even a brief connection would give both a common history.
unrelated_data_is_rebuilt() {
    mbr_at n1 node standby n2 --wait 4m
    on n2 'drbdadm create-md --force r0
        drbdsetup new-resource r0
        drbdsetup new-minor r0 0 0
        drbdadm attach r0
        drbdsetup disk-options 0 --fencing=dont-care
        drbdadm primary --force r0
        drbdadm secondary r0
        drbdadm down r0'
    mbr_at n1 node online n2
    await "the unrelated data is a problem" has_problem copy-diverged n1
    has_text 'unrelated data'

    mbr_at n1 resource rebuild disk n2 --wait 4m

    await_whole_pair n1
}

restart_is_a_switchover() {
    mbr_at n1 resource restart disk --wait 5m

    await_whole_pair n2
}

has_safe_settings() {
    local node
    for node in n1 n2; do
        on "$node" 'grep -q "cs:Connected.* C " /proc/drbd && drbdsetup show r0 | grep -q resource-and-stonith' || return 1
    done
}

has_text() { grep -qF "$1" <<<"$(mbr_at n1 resource list --json)"; }
