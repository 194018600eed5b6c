# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# "type: mount" of an NFS share, as in the last section of docs/recipes/nfs-server.md. The server is n3, outside the cluster.

tests=(
    page_mounts_the_share
    busy_share_moves_with_its_service
    share_that_was_unmounted_by_hand_is_mounted_again
    silent_server_fails_the_mount_and_it_recovers
    stop_unmounts_the_share_and_no_write_is_missing
)

set_up() {
    create_guests n1 n2 n3
    configure_cluster
    start_cluster
    printf '[nfsd]\nlease-time = 10\ngrace-time = 10\n' | put n3 /etc/nfs.conf.d/short.conf
    echo '/srv 10.0.0.0/24(fsid=0,rw,sync,no_root_squash,no_subtree_check)' | put n3 /etc/exports
    on n3 'mkfs.ext4 -q /dev/disk/by-id/virtio-private; mount /dev/disk/by-id/virtio-private /srv; mkdir /srv/files
        systemctl start nfs-server'
    install_writer 'n1 n2' /mnt/files/records
    start_client 10.0.0.100
}

after_each_test() { expect_no_unexpected_error; }

page_mounts_the_share() {
    type_page recipes/nfs-server.md 'Use an NFS share in a cluster'
    await_on_n1 app-ip
    await_writes n1
    has_share n1
    refute "n2 has the share too" has_share n2
}

busy_share_moves_with_its_service() {
    on n1 'cd /mnt/files; sleep infinity >open-file 2>&1 &'

    mbr_at n1 resource move files n2
    mbr_at n1 resource move files

    await_writes n2
    refute "n1 still has the share" has_share n1
    expect_fenced 0
}

share_that_was_unmounted_by_hand_is_mounted_again() {
    pin files n2
    mbr_at n1 resource stop app

    on n2 'umount /mnt/files'

    await "n2 has the share again" has_share n2
    mbr_at n1 resource start app
    await_writes n2
    unpin files n2
}

silent_server_fails_the_mount_and_it_recovers() {
    local mark
    mark=$(event_mark)

    unplug n3 0

    await "the mount no longer counts as running" is_not_running files
    await "n2 has released the share, or has been fenced" has_released_share n2 "$mark"
    plug n3 0
    await "the mount runs again" has_state files running
    await_writes "$(resource_field files owner)"
}

stop_unmounts_the_share_and_no_write_is_missing() {
    await_boot n1 n2
    mbr_at n1 resource stop files

    refute "n1 still has the share" has_share n1
    refute "n2 still has the share" has_share n2
    on n3 'cat /srv/files/records' >"$LAB/stored"
    expect_acknowledged_writes_in "$LAB/stored"
}

# The kernel lists each NFS superblock, also one that was unmounted lazily or lives on in another mount namespace.
has_share() { on "$1" 'grep -qs ^v4 /proc/fs/nfsfs/volumes'; }

has_released_share() { has_event "$2" "$1 power off" || command_limit=10 on "$1" '! grep ^v4 /proc/fs/nfsfs/volumes'; }

is_not_running() { [[ $(resource_field "$1" state) =~ ^[a-z]+$ && ${BASH_REMATCH[0]} != running ]]; }
