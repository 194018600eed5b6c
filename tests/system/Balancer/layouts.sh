#!/usr/bin/env bash
# Three nodes that both balance and serve, and a balancer with a thousand servers.
#   layouts.sh [TEST...]      needs root, nftables and python3; MBR and MEMBERSHIPD name other executables
set -uo pipefail

tests=(blocked_ports clients clients_on_nodes source_nat port_range too_few_servers keeper_restart thousand_servers drain
    move daemon_restart power_loss)
# shellcheck source=steps.sh
. "$(dirname "$0")/steps.sh"
api=10.0.0.102 api6=fd00::102 all='s1=[0-9]+ s2=[0-9]+ s3=[0-9]+'

move_to() { mbr resource move api-ip "$1" && await all_applied; }

lacks_problem() { mbr problem list >problems && ! grep "$1" problems; }

count_healthy() { mbr balancer show "$1" | grep -c ' up '; }

set_up() {
    local i report="[/bin/sh, -c, 'echo \$MEMBERSHIP_EVENT \$MEMBERSHIP_SERVER >>$PWD/events']"
    add_host router 254 0 2 && add_host client 9 2 && route_via client 2 254
    at router sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
    for i in 1 2 3; do
        add_host "n$i" "20$i" 0 && route_via "n$i" 0 254
        at "n$i" sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1
        spawn "n$i" python3 "$traffic" serve "s$i" "10.0.0.20$i" "fd00::20$i"
        await grep -x listening "n$i.log"
    done
    add_host farm 11 0 && route_via farm 0 254
    ip -n farm route add local 10.1.0.0/16 dev lo
    for i in 1 2 3; do ip -n "n$i" route add 10.1.0.0/16 via 10.0.0.11; done
    spawn farm python3 "$traffic" serve farm
    await grep -x listening farm.log
    configure n1 n2 n3 <<END
$(example yaml 3)
  - { name: api6, type: ip, address: "$api6/64", with: api-ip }
  - { name: api6-lb, type: balancer, with: api6, ports: 80, servers: ["fd00::201", "fd00::202", "fd00::203"], local_clients: true }
  - { name: dns, type: balancer, with: api-ip, ports: 53, protocol: udp, scheduler: round-robin,
      servers: [10.0.0.201, 10.0.0.202, 10.0.0.203] }
  - { name: hidden, type: balancer, with: api-ip, ports: 90, method: nat, source_nat: true, scheduler: round-robin,
      servers: [{ address: 10.0.0.201, port: 80 }, { address: 10.0.0.202, port: 80 }, { address: 10.0.0.203, port: 80 }] }
  - { name: range, type: balancer, with: api-ip, ports: 80-81, scheduler: round-robin, persistence: 1h, min_servers: 2,
      servers: [10.0.0.201, 10.0.0.202, 10.0.0.203], health: { http: /, expect: ready, every: 1s, timeout: 30s, fall: 1 },
      notify: { server_down: $report, server_up: $report, available: $report, unavailable: $report } }
  - { name: many, type: balancer, with: api-ip, ports: 82, method: nat, source_nat: true, health: { tcp: true, every: 1m },
      servers: [$(for ((i = 0; i < 1000; i++)); do printf '10.1.%d.%d, ' $((i / 200)) $((1 + i % 200)); done)] }
END
    for i in n1 n2 n3; do start_node "$i"; done
    await all_applied
    await prints '(.*member){3}.*' mbr node list
    move_to n2
}

# A node's input rules see its own address, so a rule for the virtual IP is not enough there.
test_blocked_ports() {
    local node
    for node in n1 n2; do
        at "$node" nft "table inet host { chain input { type filter hook input priority filter
            ip daddr $api tcp dport 8080 accept; ip saddr 10.0.2.9 iif != lo ct state new tcp dport { 90, 8080 } reject; }; }"
    done
    prints 'refused=[0-9]+ s2=[0-9]+ s3=[0-9]+' ask tcp "$api" 8080 100
    prints 'refused=10' ask tcp "$api" 90 10
    await prints ".*api-lb on n1: the input rules have dropped.*own address.*" mbr problem list
    await prints ".*hidden on n2: the input rules have dropped.*for $api.*" "$MBR" problem list --socket "$PWD/n2.sock"
    for node in n1 n2; do at "$node" nft delete table inet host; done
    prints "$all" ask tcp "$api" 8080 100
    await lacks_problem 'api-lb on n1'
}

test_clients() {
    prints "$all" ask tcp "$api" 8080 100
    prints "$all" ask tcp "$api6" 80 100
    prints 's1=10 s2=10 s3=10' ask udp "$api" 53 30
    prints "$all" ask tcp "$api" 8080 60 50000
    prints 's1=1 s2=1 s3=1' ask udp "$api" 53 3 4000
    for node in n1 n2 n3; do at "$node" nft list ruleset | unshare --net nft -f -; done    # a saved rule set must load
}

test_clients_on_nodes() {
    local node
    for node in n1 n2 n3; do
        prints "$all" at "$node" python3 "$traffic" tcp "$api" 8080 100
        prints "$all" at "$node" python3 "$traffic" tcp "$api6" 80 100
        prints "$all" at "$node" python3 "$traffic" udp "$api" 53 100
    done
}

test_source_nat() {
    local host
    for host in client n1 n2; do prints 's1=10 s2=10 s3=10' at "$host" python3 "$traffic" tcp "$api" 90 30; done
}

test_port_range() {
    prints "$(ask tcp "$api" 80 5)" ask tcp "$api" 81 5
    prints '.* tcp 80-81, direct.*' mbr balancer show range
}

test_too_few_servers() {
    : >events
    touch s1.sick s2.sick
    await prints '.*range has fewer than 2 servers.*' mbr problem list
    prints 'refused=1' at farm python3 "$traffic" tcp "$api" 80 1
    rm s1.sick
    await prints 's[13]=1' at farm python3 "$traffic" tcp "$api" 80 1
    await prints '(server_down 10.0.0.20[12].){2}unavailable.server_up 10.0.0.201.available' cat events
    rm s2.sick
}

# The commands run in order, so a repeated "available" would come before the event that is awaited.
test_keeper_restart() {
    local pid
    await prints 3 count_healthy range
    await grep -x '[0-9]* available' n2/keeper/balancers/range.notified
    for pid in $(ip netns pids n2); do
        if grep -qsa -e '--idle-exit' "/proc/$pid/cmdline"; then break; fi
    done
    kill -KILL "$pid"
    : >events
    touch s1.sick
    await grep server_down events
    rm s1.sick
    prints '(server_up 10.0.0.202.)?server_down 10.0.0.201' cat events
}

test_thousand_servers() {
    prints 'farm=200' ask tcp "$api" 82 200
    await prints 1000 count_healthy many
    prints '.*10.1.4.200 is disabled in many.* 0 connections' mbr balancer disable many 10.1.4.200
}

test_drain() {
    hold "$api" 8080 60
    await prints 60 count_connections api-lb
    mbr balancer drain api-lb 10.0.0.202 --wait 0
    await all_applied
    prints 's1=[0-9]+ s3=[0-9]+' ask tcp "$api" 8080 100
    await prints 's1=[0-9]+ s3=[0-9]+' at n3 python3 "$traffic" tcp "$api" 8080 100
    prints "$opened" survivors
    hang_up
    prints '.* 0 connections' mbr balancer drain api-lb 10.0.0.202 --wait 30s
    mbr balancer enable api-lb 10.0.0.202
}

test_move() {
    hold "$api" 8080 300
    move_to n3
    prints "$opened" survivors
    move_to n2
    prints "$opened" survivors
}

test_daemon_restart() {
    local pid
    hold "$api" 8080 60
    for pid in $(ip netns pids n3); do
        if grep -qsa -e 'n3.sock' "/proc/$pid/cmdline"; then kill "$pid"; fi
    done
    await test ! -S n3.sock
    prints "$opened" survivors
    prints "$all" ask tcp "$api" 8080 100
    start_node n3
    await prints '(.*member){3}.*' mbr node list
    prints "$opened" survivors
}

test_power_loss() {
    local s1 s2 s3
    hold "$api" 8080 1000
    eval "$opened"
    ip link set n2-0 nomaster && signal n2 KILL
    prints "broken=$s2 s1=$s1 s3=$s3" survivors
    await prints '.*10.0.0.202 is down.*' mbr balancer show api-lb
    prints 's1=[0-9]+ s3=[0-9]+' ask tcp "$api" 8080 100
    prints "broken=$s2 s1=$s1 s3=$s3" survivors
}

run_tests
