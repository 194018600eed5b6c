#!/usr/bin/env bash
# Types docs/recipes/load-balancing.md on three nodes, and injects faults while clients are connected.
#   run.sh [TEST...]      needs root, nftables and python3; MBR and MEMBERSHIPD name other executables
# The client is behind a router. s11 to s13 and s20 are the servers for direct routing, s31 and s32 those for NAT.
set -uo pipefail

tests=(manual schedulers large_packets drain disable persistence health fallback reload keeper_restart host_firewall firewall_reload
    changed_rules removed_balancer busy_connections neighbours direct_answers forwarding_off full_set monitoring bad_commands move
    port_rule frozen_director power_loss stop)
# shellcheck source=steps.sh
. "$(dirname "$0")/steps.sh"
web=10.0.0.100 app=10.0.0.101 web6=fd00::100 app6=fd00::101

# fetch PATH PATTERN: waits for a matching line in an HTTP response of n1.
fetch() {
    at n1 timeout 20 bash -s "$@" <<<"exec 5<>/dev/tcp/127.0.0.1/9405
        printf 'GET %s HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n' \"\$1\" >&5 && grep -m1 \"\$2\" <&5"
}

move_to() { mbr resource move web-ip "$1" && mbr resource move app-ip "$1" && await all_applied; }

set_up() {
    local i
    add_host router 254 0 2 && add_host client 9 2 && route_via client 2 254
    for i in 11 12 13 14 15 16; do ip -n client address add "10.0.2.$i/24" dev eth2; done
    ip -n client address add fd00:2::11/64 dev eth2 nodad preferred_lft 0
    for i in 1 2 3; do add_host "n$i" "20$i" 0 1 && route_via "n$i" 0 254; done
    for i in router n1 n2 n3; do at "$i" sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1; done
    for i in 11 12 13 20; do
        add_host "s$i" "$i" 0 && route_via "s$i" 0 254
        example sh 1 | at "s$i" sh -e
        ip -n "s$i" address add "$web6" dev lo nodad
        spawn "s$i" python3 "$traffic" serve "s$i" "$web" "$web6"
    done
    for i in 31 32; do
        add_host "s$i" "$i" 1 && route_via "s$i" 1 1
        spawn "s$i" python3 "$traffic" serve "s$i" "10.0.1.$i" "fd00:1::$i"
    done
    for i in 11 12 13 20 31 32; do await grep listening "s$i.log"; done
    configure n1 n2 n3 <<END
$(example yaml 1)
$(example yaml 2 | tail -n +2)
  - { name: web6, type: ip, address: "$web6/64", with: web-ip }
  - { name: app6, type: ip, address: "$app6/64", with: app-ip }
  - { name: gateway6, type: ip, address: "fd00:1::1/64", with: app-ip }
  - { name: turns, type: balancer, with: web-ip, ports: 81, scheduler: round-robin, servers: [10.0.0.11, 10.0.0.12], on_failure: drain,
      health: { command: [/bin/sh, -c, 'test ! -e $PWD/\$MEMBERSHIP_SERVER:\$MEMBERSHIP_PORT'], every: 1s, fall: 1 } }
  - { name: sticky, type: balancer, with: web-ip, ports: 82, scheduler: round-robin, persistence: 1h, servers: [10.0.0.11, 10.0.0.12],
      fallback: 127.0.0.1 }
  - { name: dns, type: balancer, with: web-ip, ports: 53, protocol: udp, scheduler: round-robin, servers: [10.0.0.11, 10.0.0.12] }
  - { name: dns-nat, type: balancer, with: app-ip, ports: 53, protocol: udp, method: nat, servers: [10.0.1.31, 10.0.1.32] }
  - { name: web6-lb, type: balancer, with: web6, ports: 80, servers: ["fd00::11", "fd00::12"] }
  - { name: dns6, type: balancer, with: web6, ports: 53, protocol: udp, scheduler: source, servers: ["fd00::11", "fd00::12"] }
  - { name: app6-lb, type: balancer, with: app6, ports: 80, method: nat, persistence: 24h,
      servers: [{ address: "fd00:1::31", port: 8080 }], fallback: { address: "::1", port: 81 } }
  - { name: dns6-nat, type: balancer, with: app6, ports: 53, protocol: udp, method: nat, servers: ["fd00:1::31", "fd00:1::32"] }
END
    for i in n1 n2 n3; do start_node "$i"; done
    await all_applied
    await prints '(.*member){3}.*' mbr node list
    move_to n2
}

test_manual() {
    eval "$(example sh 2)"
    prints 's11=[0-9]+ s12=[0-9]+ s13=[0-9]+' ask tcp "$web" 80 100
    prints 's31=10 s32=30' ask tcp "$app" 80 40
}

test_schedulers() {
    prints 's11=20 s12=20' ask tcp "$web" 81 40
    prints 's11=20 s12=20' ask udp "$web" 53 40
    prints 's31=[0-9]+ s32=[0-9]+' ask udp "$app" 53 40
    prints 's11=[0-9]+ s12=[0-9]+' ask tcp "$web6" 80 40
    prints 's1[12]=40' ask udp "$web6" 53 40
    prints 's31=40' ask tcp "$app6" 80 40
    prints 's31=[0-9]+ s32=[0-9]+' ask udp "$app6" 53 40
    mbr balancer weight turns 10.0.0.11 4
    prints 's11=32 s12=8' ask tcp "$web" 81 40
    mbr balancer weight turns 10.0.0.11 1
}

test_large_packets() {
    local address
    for address in "$web" "$web6" "$app" "$app6"; do prints 's..=1' ask udp "$address" 53 1 4000; done
    ip -n router route add 10.0.2.9 dev eth2 mtu lock 1300
    ip -n router route add fd00:2::9 dev eth2 mtu lock 1300
    for address in "$web" "$web6" "$app" "$app6"; do prints 's..=1' ask tcp "$address" 80 1 50000; done
}

test_drain() {
    hold "$web" 81 20
    prints '.*MB1324.*exit [0-9]+' mbr balancer drain turns 10.0.0.11 --wait 1s
    await all_applied
    prints '.*10.0.0.11 +drained +up +1 +10.*' mbr balancer show turns
    prints 's12=20' ask tcp "$web" 81 20
    prints "$opened" survivors
    hang_up
    prints '.* 0 connections' mbr balancer drain turns 10.0.0.11 --wait 30s
    mbr balancer enable turns 10.0.0.11
}

test_disable() {
    hold "$app" 80 20
    prints '.* 5 connections' mbr balancer weight app-lb 10.0.1.31:8080 0
    prints 's31=5 s32=15' survivors
    mbr balancer disable app-lb 10.0.1.31:8080
    prints 'broken=5 s32=15' survivors
    mbr balancer disable app-lb 10.0.1.32:8080
    prints 'refused=1' ask tcp "$app" 80 1
    mbr balancer enable app-lb 10.0.1.32:8080
}

test_persistence() {
    prints 's11=20' ask tcp "$web" 82 20
    mbr balancer drain sticky 10.0.0.11 --wait 30s
    prints 's11=20' ask tcp "$web" 82 20
    mbr balancer disable sticky 10.0.0.11
    prints 's12=20' ask tcp "$web" 82 20
    mbr balancer enable sticky 10.0.0.11
    prints 's12=20' ask tcp "$web" 82 20
}

test_health() {
    hold "$web" 81 20
    touch 10.0.0.11:81
    await prints '.*10.0.0.11 is down.*' mbr balancer show turns
    prints 's12=20' ask tcp "$web" 81 20
    prints "$opened" survivors
    rm 10.0.0.11:81
    await prints 's11=10 s12=10' ask tcp "$web" 81 20
}

test_fallback() {
    # The director misses the end of these connections. A firewall reload could restore their entries for later ones from the same ports.
    from 10.0.2.15 hold "$web" 80 20
    touch s1{1,2,3}.sick
    await prints '.*balancer-empty:web-lb.*expected text.*' mbr problem list --json
    prints 's20=20' ask tcp "$web" 80 20
    prints 'broken=20' survivors
    rm s1{1,2,3}.sick
    await prints 's11=[0-9]+ s12=[0-9]+ s13=[0-9]+' ask tcp "$web" 80 100

    spawn n2 python3 "$traffic" serve director
    await grep -x listening n2.log
    mbr balancer disable sticky 10.0.0.11
    mbr balancer disable sticky 10.0.0.12
    prints 'director=2' ask tcp "$web" 82 2
    mbr balancer disable app6-lb '[fd00:1::31]:8080'
    prints 'director=2' ask tcp "$app6" 80 2
}

test_reload() {
    hold "$web" 81 200
    sed -i '/name: turns/s/10.0.0.12/&, 10.0.0.13/' membership.yaml
    mbr config reload
    await prints 's11=5 s12=5 s13=5' ask tcp "$web" 81 15
    prints "$opened" survivors
}

test_keeper_restart() {
    local pid keeper
    hold "$web" 81 60
    for pid in $(ip netns pids n2); do
        if grep -qsa -e '--idle-exit' "/proc/$pid/cmdline"; then keeper=${keeper:-$pid}; fi
    done
    kill -KILL "$keeper"
    mbr balancer weight turns 10.0.0.11 0
    prints 's12=.*' ask tcp "$web" 81 20
    prints "$opened" survivors
}

test_firewall_reload() {
    local sticky
    at n2 nft list ruleset >saved && unshare --net nft -f saved    # a saved rule set must load
    mbr balancer weight turns 10.0.0.11 1
    mbr balancer enable sticky 10.0.0.11
    mbr balancer enable sticky 10.0.0.12
    hold "$web" 81 60 silent
    sticky=$(for i in 1 2 3 4 5 6; do from "10.0.2.1$i" ask tcp "$web" 82 1; done)
    at n2 nft flush ruleset
    await at n2 nft list chain ip membership_balancer_turns service
    await at n2 nft list chain ip membership_balancer_sticky service
    prints "$opened" survivors
    prints "$sticky" echo "$(for i in 6 5 4 3 2 1; do from "10.0.2.1$i" ask tcp "$web" 82 1; done | tac)"

    # The saved rules know none of these connections, not even an earlier one with the same address and port.
    hang_up
    from 10.0.2.16 hold "$web" 81 200
    sed '1i flush ruleset' saved | at n2 nft -f -
    await prints '.*turns: restoring the nftables table.*turns: restoring the nftables table.*' cat n2.log n2/keeper/keeper.log
    await prints 's11=10 s12=10 s13=10' ask tcp "$web" 81 30
    prints "$opened" survivors
    await prints 's11=[0-9]+ s12=[0-9]+ s13=[0-9]+' ask tcp "$web" 80 100
    await at n2 nft list chain ip membership_balancer_dns entry
}

test_busy_connections() {
    local address
    for address in "$web" "$web6" "$app"; do
        (
            hold "$address" 80 200
            at n2 nft 'flush ruleset; table inet host { chain c { type nat hook postrouting priority srcnat; ct state new accept; }; }'
            prints "$opened" survivors
            hang_up
        )
        await prints 's..=1' ask tcp "$address" 80 1
    done
    at n2 nft delete table inet host
}

test_removed_balancer() {
    at n2 nft list table ip membership_balancer_web-lb | sed 's/balancer_web-lb/balancer_retired/; s/10.0.0.100/10.0.0.99/' | at n2 nft -f -
    await prints '.*No such file.*' at n2 nft list table ip membership_balancer_retired
}

test_changed_rules() {
    at n2 nft flush chain ip membership_balancer_web-lb admitted
    await prints 's11=[0-9]+ s12=[0-9]+ s13=[0-9]+' ask tcp "$web" 80 100
}

test_host_firewall() {
    local address
    at n2 nft -f - <<<'table inet host {
        chain input { type filter hook input priority filter; ct state invalid drop; ip saddr 10.0.2.11 reject; ip6 saddr fd00:2::11 reject; }
        chain forward { type filter hook forward priority filter; policy drop; ct state established,related accept; }; }'
    trap 'at n2 nft delete table inet host' EXIT
    for address in "$web" "$app"; do prints 'refused=2' from 10.0.2.11 ask tcp "$address" 80 2; done
    for address in "$web6" "$app6"; do prints 'refused=2' from fd00:2::11 ask tcp "$address" 80 2; done
    for address in "$web" "$app" "$web6" "$app6"; do prints '(s..|director)=1' ask tcp "$address" 80 1; done
    (hold "$web" 81 30 && hang_up)
    await prints '0' count_connections turns

    # A ban also applies to open connections.
    (
        hold "$web" 81 10
        at n2 nft 'insert rule inet host input ip saddr 10.0.2.9 tcp dport 81 counter drop'
        await prints '.*packets [1-9][0-9].*' at n2 nft list table inet host
    )
}

# Replies to a client on the servers' network would not pass the director.
test_neighbours() {
    at s31 ip route replace "$app" via 10.0.1.1
    prints '(s3.=[0-9]+ ?)+' at s31 python3 "$traffic" tcp "$app" 80 8
    prints '(s3.=[0-9]+ ?)+' at n2 python3 "$traffic" tcp "$app" 80 8
}

# The requests take another router, and the replies pass the director.
test_direct_answers() {
    ip -n router route add 10.0.1.0/24 via 10.0.0.201
    prints 's31=2' ask tcp 10.0.1.31 8080 2
    prints 's31=2' ask udp 10.0.1.31 53 2
    ip -n router route del 10.0.1.0/24
}

test_forwarding_off() {
    at n3 sysctl -qw net.ipv4.ip_forward=0
    await prints '.*on n3, IP forwarding is off.*' mbr problem list
    at n2 sysctl -qw net.ipv4.conf.eth1.forwarding=0
    await prints '.*app-lb is running on n1.*' mbr balancer show app-lb
    at n2 sysctl -qw net.ipv4.conf.eth1.forwarding=1
    at n3 sysctl -qw net.ipv4.ip_forward=1
    mbr resource clear app-lb
    mbr resource clear dns-nat
    await move_to n2
}

# Round robin would send the packets of a connection that it cannot remember to different servers.
test_full_set() {
    local set='ip membership_balancer_turns open'
    mbr balancer weight turns 10.0.0.11 2
    at n2 nft "flush map $set"
    awk -v set="$set" 'BEGIN { print "add element", set, "{"
        for (i = 0; i < 1048576; i++) print "10.0.9." i % 256, ".", int(i / 256), ". 81 : 1,"; print "}" }' | at n2 nft -f -
    hold "$web" 81 300
    prints 's11=.* s12=.*' echo "$opened"
    prints "$opened" survivors
    at n2 nft "flush map $set"
}

test_monitoring() {
    await fetch /metrics '^membership_balancer_server_up{.*resource="web-lb",server="10.0.0.13".*} 1$'
    fetch /metrics '^membership_balancer_server_weight{.*resource="web-lb",server="10.0.0.13".*} 2$'
    await fetch /live '"name":"10.0.0.13","mode":"enabled","health":"up"'
}

test_bad_commands() {
    prints '.*MB1021.*known balancers: web-lb.*' mbr balancer show web-ip
    prints '.*MB1021.*known servers: 10.0.0.11.*' mbr balancer drain web-lb 10.0.0.20
    prints '.*65535.* exit 64' mbr balancer weight web-lb 10.0.0.11 65536
}

test_move() {
    hold "$web" 80 1000
    move_to n3
    prints "$opened" survivors
    await prints '' at n2 nft list tables
    prints '0:[^:]*32766:[^:]*32767:[^:]*' at n2 ip rule
}

# With such a rule, the kernel's reverse path filter would find the balancer's blackhole for every client.
test_port_rule() {
    local filter all='s11=[0-9]+ s12=[0-9]+( s13=[0-9]+)?'    # an earlier test adds a server
    move_to n3
    filter=$(at n3 sysctl -n net.ipv4.conf.all.rp_filter)
    at n3 sysctl -qw net.ipv4.conf.all.rp_filter=2
    at n3 ip rule add ipproto tcp dport 25 table 7
    await prints '' at n3 ip rule list priority 1
    prints "$all" ask tcp "$web" 81 40
    at n3 ip rule delete table 7
    await prints '.*blackhole.*' at n3 ip rule
    prints "$all" ask tcp "$web" 81 40
    at n3 sysctl -qw "net.ipv4.conf.all.rp_filter=$filter"
}

# The client and the servers keep sending to the frozen node, as if they had missed the announcements.
test_frozen_director() {
    local host address network
    move_to n3
    while read -r host address network; do
        ip -n "$host" neighbour replace "$address" dev "eth$network" lladdr "$(at n3 cat "/sys/class/net/eth$network/address")"
    done < <(printf 'router %s 0\n' "$web" "$app" "$web6" "$app6" && printf '%s 1\n' s3{1,2}' '{10.0.1.1,fd00:1::1})
    for address in "$web" "$app" "$web6" "$app6"; do spawn client python3 "$traffic" stream "$address" 53; done
    await prints '.*requests.*packets [0-9]{2}.*replies.*packets [0-9]{2}.*' count_frames before ingress
    signal n3 STOP
    await prints '(.*(web|app)-lb is running on n[12]){2}.*' mbr balancer show
    count_frames sent ingress
    await prints '.*requests.*packets [0-9]{3}.*replies.*packets [0-9]{3}.*' count_frames received egress
    count_frames sent ingress >frames
    signal n3 CONT
    for host in router s31 s32; do ip -n "$host" neighbour flush all nud permanent; done
    prints '.*requests.*packets 0 .*replies.*packets 0 .*' cat frames
    await prints '' at n3 nft list tables
    await prints '(.*member){3}.*' mbr node list
}

# count_frames NAME ingress|egress: prints the datagrams that the switch got from or gave to n3 since the first call.
count_frames() {
    nft list counters table netdev "$1" 2>/dev/null || nft "table netdev $1 { counter requests {}; counter replies {}
        chain ports { type filter hook $2 devices = { n3-0, n3-1 } priority 0
            udp dport 53 counter name requests; udp sport 53 counter name replies; }; }"
}

test_power_loss() {
    move_to n2
    mbr balancer drain web-lb 10.0.0.11 --wait 0
    mbr balancer weight web-lb 10.0.0.12 5
    hold "$web" 80 1000
    prints 's12=[0-9]+ s13=[0-9]+' echo "$opened"
    ip link set n2-0 nomaster && ip link set n2-1 nomaster && signal n2 KILL
    prints "$opened" survivors
    prints 's12=[0-9]+ s13=[0-9]+' ask tcp "$web" 80 100
    await prints ".*running on n[13].*10.0.0.11 +drained +up +1 +0.*10.0.0.13 +enabled +up +2 +${opened##*=}.*" mbr balancer show web-lb
    await prints '.*s32=[0-9]+' ask tcp "$app" 80 4
}

test_stop() {
    mbr resource stop web-ip
    mbr resource stop app-ip
    await prints '' at n1 nft list tables
    await prints '' at n3 nft list tables
    prints '.*not yet applied' mbr balancer enable web-lb 10.0.0.11
}

run_tests
