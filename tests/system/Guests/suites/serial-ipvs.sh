# shellcheck shell=bash
# shellcheck disable=SC2034  # run-suite.sh reads "tests"
# docs/recipes/serial-link.md, and IPVS in load-balancing.md. They share a pair of guests, because booting is most of the cost.

tests=(
    page_makes_the_serial_line_a_link
    address_moves_over_the_serial_line_without_a_new_view
    page_balances_by_least_connections
    ipvs_table_moves_with_the_address
    failed_server_gets_no_connections
)

# Gives each guest its end of the cable. "guest" is a variable of run_qemu, which calls this function in place of the program.
# The port is a virtio terminal, and the page's queue sets its rate. QEMU's emulated UART barely reaches 115200 baud, even when idle.
qemu-system-x86_64() {
    command qemu-system-x86_64 "$@" -chardev "pipe,id=cable,path=$LAB/${guest:?}.cable" -device virtconsole,chardev=cable
}

set_up() {
    mkfifo "$LAB"/{n1,n2}.cable.in
    ln -s n2.cable.in "$LAB/n1.cable.out"
    ln -s n1.cable.in "$LAB/n2.cable.out"
    create_guests n1 n2
    rm "$LAB"/*.cable.*
    on_each 'n1 n2' 'ln -sf hvc1 /dev/ttyS1'
    configure_cluster
    start_server 11
    start_server 12
}

after_each_test() { expect_no_unexpected_error; }

page_makes_the_serial_line_a_link() {
    type_page recipes/serial-link.md 'Set up PPP'
    # SerialLinkTests types "Create the cluster". Its timing is too fast for emulated guests.
    put 'n1 n2' /etc/membership/membership.yaml <<YAML
cluster: pair
key_file: cluster.key
timing: wan
quorum: { mode: majority }
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405", "10.0.9.1:5405"] }
  - { name: n2, id: 2, links: ["10.0.0.2:5405", "10.0.9.2:5405"] }
YAML
    on_each 'n1 n2' 'systemctl start membershipd'
    await "the pair has quorum" mbr_at n1 quorum status
    type_page recipes/serial-link.md 'Configure the cluster'
    await_on_n1 web-ip
}

address_moves_over_the_serial_line_without_a_new_view() {
    local views
    views=$(grep -ac 'view regular' "$LAB/n1.journal")

    isolate 0 on n1 n2
    await "n1 reports the failed link" has_failed_link n1
    mbr_at n1 resource move web-ip n2

    has_address n2
    refute "n1 still has the address" has_address n1
    expect_equal "the number of views" "$views" "$(grep -ac 'view regular' "$LAB/n1.journal")"
    isolate 0 off n1 n2
    await "both links are up" mbr_at n1 check links
}

page_balances_by_least_connections() {
    local busy connection
    on n1 "sed -i '/^resources:/,\$d' /etc/membership/membership.yaml"
    type_page recipes/load-balancing.md 'Configure the directors'
    await "server 11 answers" is_answered_by 11
    await "server 12 answers" is_answered_by 12

    exec {connection}<>/dev/tcp/10.0.0.100/80
    read -r -t 60 -u "$connection" busy

    for _ in {1..6}; do is_answered_by $((busy == 11 ? 12 : 11)); done
}

ipvs_table_moves_with_the_address() {
    has_ipvs_service n2

    mbr_at n1 resource move web-ip n1

    await "server 11 answers" is_answered_by 11
    has_ipvs_service n1
    refute "n2 still has the IPVS service" has_ipvs_service n2
}

failed_server_gets_no_connections() {
    ip link set server11 down

    await "keepalived has removed server 11" on n1 '! grep 0A00000B:0050 /proc/net/ip_vs'

    for _ in {1..6}; do is_answered_by 12; done
}

# start_server NUMBER: a real server for direct routing, in a network namespace on the host. It sends its number and then echoes.
start_server() {
    unshare --net bash -ec "
        ip link add eth0 type veth peer name server$1 netns $$
        nsenter --target $$ --net ip link set server$1 master br0 up
        sysctl -q net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
        ip address add 10.0.0.$1/24 dev eth0
        ip address add 10.0.0.100/32 dev lo
        ip link set lo up
        ip link set eth0 up
        exec socat TCP-LISTEN:80,fork,reuseaddr 'SYSTEM:echo $1; cat'" </dev/null >>"$LAB/servers.log" 2>&1 &
}

is_answered_by() { expect_equal "the server" "$1" "$(socat -t 30 - TCP:10.0.0.100:80,connect-timeout=10 </dev/null)"; }

has_failed_link() { [[ $(mbr_at "$1" check links) == *'not up: '* ]]; }

has_address() { on "$1" 'ip -o address | grep -F " 10.0.0.100/"'; }

has_ipvs_service() { on "$1" 'grep "0A000064:0050 wlc" /proc/net/ip_vs'; }
