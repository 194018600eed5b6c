# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# shellcheck disable=SC2016  # quoted scripts are expanded in the guest
# The guests themselves: the other suites mean nothing if a fault has no effect, or if their checks cannot fail.

tests=(
    commands_return_their_output_and_exit_code
    cut_links_carry_no_packets
    frozen_guest_does_not_answer
    second_mount_is_detected
    fence_agent_cuts_the_power_and_unflushed_data_is_lost
)

set_up() { create_guests n1 n2; }

commands_return_their_output_and_exit_code() {
    local output code=0
    output=$(on n2 $'echo "a \'b\'"\nhostname >&2\n(exit 3)\necho not reached') || code=$?
    expect_equal "the output" $'a \'b\'\nn2' "$output"
    expect_equal "the exit code" 3 "$code"
}

reaches() { on "$1" "busybox ping -q -c 1 -W 3 $2 >/dev/null"; }

cut_links_carry_no_packets() {
    unplug n1 0
    refute "an unplugged guest reaches the host" reaches n1 10.0.0.254
    reaches n1 10.0.1.2
    plug n1 0
    await "n1 reaches n2 again" reaches n1 10.0.0.2

    isolate 0 on n1 n2
    refute "isolated guests reach each other" reaches n1 10.0.0.2
    reaches n2 10.0.0.254
    isolate 0 off n1 n2
}

frozen_guest_does_not_answer() {
    freeze n1
    command_limit=3 refute "a frozen guest answers" on n1 true
    thaw n1
    on n1 true
}

second_mount_is_detected() {
    type_page recipes/shared-storage.md 'Create the volume group'
    on_each 'n1 n2' 'vgchange --activate y shared'
    on n1 'mount /dev/shared/data /mnt; unshare --mount sleep infinity >/dev/null 2>&1 & echo $! >/run/holder
        until [[ $(readlink /proc/$!/ns/mnt) != $(readlink /proc/self/ns/mnt) ]]; do sleep 0.1; done; umount /mnt'
    await "the mount in another namespace of n1 still counts" is_mounted_on n1
    expect_never_mounted_twice

    on n2 'mount -o ro,noload /dev/shared/data /mnt'
    await "both mounts are seen" is_mounted_on 'n1 n2'
    refute "the second mount was not reported" expect_never_mounted_twice

    on n2 'umount /mnt'
    on n1 'kill "$(</run/holder)"'
    await "both unmounts are seen" is_mounted_on ''
    expect_clean_file_system
}

fence_agent_cuts_the_power_and_unflushed_data_is_lost() {
    local disk=/dev/disk/by-id/virtio-private
    on n1 "echo flushed | dd of=$disk conv=fsync status=none
        sysctl -q vm.dirty_writeback_centisecs=0; echo cached >/var/cached"

    expect_equal "the answer to off" 'Status: OFF' "$(on n2 "printf 'plug=n1\naction=off\n' | fence_guest")"
    refute "n1 still has power" is_on n1
    expect_equal "the answer to on" 'Status: ON' "$(on n2 "printf 'plug=n1\naction=on\n' | fence_guest")"
    await_boot n1

    expect_equal "the flushed data" flushed "$(on n1 "udevadm settle; head -c 7 $disk")"
    on n1 'test ! -s /var/cached'
    expect_equal "the private disk of n2" '' "$(on n2 "head -c 7 $disk | tr -d '\\0'")"
}
