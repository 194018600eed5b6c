# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# Types docs/recipes/nfs-server.md. The writer runs on the client n3, and keeps one file on the share open and locked throughout.

tests=(
    page_exports_the_file_system
    client_continues_after_a_move
    removed_export_is_detected_and_exported_again
    stopped_server_is_detected_and_started_again
    client_continues_after_a_power_loss
    stop_leaves_nothing_running_and_no_write_is_missing
)

set_up() {
    create_guests n1 n2 n3
    configure_cluster
    start_cluster
    install_writer n3 /mnt/files/records
    start_client 10.0.0.3
}

after_each_test() {
    expect_never_mounted_twice
    expect_no_unexpected_error
    refute "the client lost its lock" grep -a 'NFS.*lost .* locks' "$LAB/events"
}

page_exports_the_file_system() {
    type_page recipes/shared-storage.md 'Prepare the nodes' 'Create the volume group'
    type_page recipes/nfs-server.md 'Prepare the nodes' 'Create the exported directory' 'Add the resources'
    await_on_n1 nfs-ip
    type_page recipes/nfs-server.md 'Mount the share on a client'
    on n3 'systemctl start app'
    await_share n1
}

client_continues_after_a_move() {
    mbr_at n1 resource move vg n2 --wait 5m
    mbr_at n1 resource move vg

    await_share n2
    expect_no_server n1
    expect_fenced 0
}

# The client is idle meanwhile: while the export is missing, a request would fail with "Stale file handle".
removed_export_is_detected_and_exported_again() {
    pin vg n2
    on n3 'systemctl stop app'

    on n2 'exportfs -u 10.0.0.0/24:/srv/data/export'

    await "the directory is exported again" on n2 'grep -q ^/srv/data/export /var/lib/nfs/etab'
    await "the virtual IP is up" has_state nfs-ip running
    on n3 'systemctl start app'
    await_share n2
}

stopped_server_is_detected_and_started_again() {
    on n3 'systemctl stop app'

    on n2 'systemctl stop nfs-server'

    await "the server runs again" on n2 'systemctl is-active nfs-server; grep -q ^/srv/data/export /var/lib/nfs/etab'
    await "the virtual IP is up" has_state nfs-ip running
    on n3 'systemctl start app'
    await_share n2
    expect_fenced 0
    unpin vg n2
}

client_continues_after_a_power_loss() {
    power_off n2

    await_share n1
}

stop_leaves_nothing_running_and_no_write_is_missing() {
    on n3 'systemctl stop app; umount /mnt/files'

    mbr_at n1 resource stop vg --wait 5m

    expect_no_server n1
    expect_clean_file_system
    expect_no_missing_write /export/records
}

# The writer exits at the first I/O error, and nothing restarts it.
await_share() {
    await "$1 has the file system" is_mounted_on "$1"
    await_writes n3
    on "$1" 'grep -q "POSIX.*WRITE" /proc/locks' || fail "$1 does not know the client's lock"
}

expect_no_server() {
    expect_released "$1"
    expect_equal "the NFS processes of $1" '' "$(on "$1" 'ps -eo comm= | sed -nE "/^(nfsd|nfsdcld|rpc.mountd|rpc.statd)$/p"')"
    refute "$1 still has the server's state" on "$1" 'mountpoint -q /var/lib/nfs'
}
