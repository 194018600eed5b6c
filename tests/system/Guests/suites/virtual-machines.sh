# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# Types docs/recipes/virtual-machines.md. libvirt in the guests runs a domain whose system is tiny-domain.s.

tests=(
    page_boots_the_domain
    page_moves_the_domain_with_an_orderly_shutdown
    destroyed_domain_is_detected_and_booted_again
    domain_boots_on_the_other_host_after_a_power_loss
    page_stops_the_domain
)

set_up() {
    create_guests n1 n2
    configure_cluster
    start_cluster
    as -o "$LAB/domain.o" "$GUESTS/tiny-domain.s"
    ld --oformat binary -Ttext 0x7c00 -o "$LAB/domain.img" "$LAB/domain.o"
    put n1 /var/lib/libvirt/images/vm1.img <"$LAB/domain.img"
    on n1 'truncate -s 1M /var/lib/libvirt/images/vm1.img'
}

after_each_test() {
    expect_never_mounted_twice
    expect_no_unexpected_error
}

page_boots_the_domain() {
    type_page recipes/shared-storage.md 'Prepare the nodes' 'Create the volume group'
    type_page recipes/virtual-machines.md 'Prepare the hosts' 'Copy the disk image'
    # The guests have no KVM and little memory. The domain never flushes, so its writes must go straight to the disk.
    on_each 'n1 n2' "sed -i 's/\"kvm\"/\"qemu\"/; s/>1024</>16</; s/cache=\"none\"/cache=\"directsync\"/' /etc/membership/vm1.xml"
    type_page recipes/virtual-machines.md 'Add the resources'
    await_on_n1 vm1
    await_domain n1 '1 0'
}

page_moves_the_domain_with_an_orderly_shutdown() {
    type_page recipes/virtual-machines.md 'Move the domain'

    await_domain n2 '2 1'
    expect_no_domain n1
    expect_released n1
    expect_fenced 0
}

destroyed_domain_is_detected_and_booted_again() {
    pin vm1 n2

    on n2 'virsh destroy vm1'

    await_domain n2 '3 1'
    expect_fenced 0
    unpin vm1 n2
}

domain_boots_on_the_other_host_after_a_power_loss() {
    power_off n2

    await_domain n1 '4 1'
}

page_stops_the_domain() {
    type_page recipes/virtual-machines.md 'Stop the domain'

    expect_no_domain n1
    has_counters '4 2'
    mbr_at n1 resource stop vg
    expect_clean_file_system
}

# await_domain HOST "BOOTS SHUTDOWNS"
await_domain() {
    await "the domain has counted its boots and shutdowns as $2" has_counters "$2"
    await "vm1 is running" has_state vm1 running "$1"
    is_mounted_on "$1"
    expect_equal "the state of the domain on $1" running "$(on "$1" 'virsh --quiet domstate vm1')"
}

# The host reads the counters from the shared disk.
has_counters() {
    local boots shutdowns
    read -r boots shutdowns < <(debugfs -R 'cat /vm1.img' "$(shared_volume)" 2>/dev/null | od -An -tu2 -j 512 -N 4)
    expect_equal "the domain's boots and shutdowns" "$1" "$boots $shutdowns"
}

expect_no_domain() { expect_equal "the QEMU processes of $1" '' "$(on "$1" 'ps -eo comm= | sed -n /^qemu-system/p')"; }
