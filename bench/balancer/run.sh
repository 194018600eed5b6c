#!/usr/bin/env bash
# The processor time that a director adds to an HTTP request: direct routing, NAT, and haproxy in TCP mode.
#   run.sh [ROUNDS]      default 11; needs root, nftables and a built ./mbr; unpacks Debian's haproxy and ab
# On veth the kernel forwards in the sender's time. So this adds up client, server and haproxy, all on one core, and subtracts the
# same round's run without a director. Each director is a host of its own.
set -euo pipefail

[[ -n ${BALANCER_LAB:-} ]] || "$(dirname "$0")/../../tests/system/unpack-packages.sh" haproxy
# shellcheck source=../../tests/system/Balancer/lab.sh
. "$(dirname "$0")/../../tests/system/Balancer/lab.sh"
programs=$root/.build/debian/haproxy/usr
pinned=(env "PATH=$programs/sbin:$programs/bin:$PATH" "LD_LIBRARY_PATH=$programs/lib/$(uname -m)-linux-gnu" taskset -c 0)
declare -A addresses=([none]=10.0.0.11 [direct]=10.0.0.100 [nat]=10.0.0.101 [haproxy]=10.0.0.50)

# start_haproxy HOST LINE...
start_haproxy() {
    printf '%s\n' global 'nbthread 1' 'maxconn 500' 'listen web' 'bind :80' 'timeout '{connect,client,server}' 9s' "${@:2}" >"$1.cfg"
    spawn "$1" "${pinned[@]}" haproxy -db -f "$1.cfg"
}

set_up() {
    local host address
    add_host n1 201 0 && add_host n2 202 0 1 && add_host proxy 50 0 && add_host client 9 0 && add_host near 11 0 && add_host far 11 1
    at near sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
    ip -n near address add 10.0.0.100/32 dev lo
    ip -n near address add 10.0.0.12/24 dev eth0
    ip -n far address add 10.0.1.12/24 dev eth1
    ip -n far route add default via 10.0.1.202
    at n2 sysctl -qw net.ipv4.ip_forward=1
    for host in near far; do start_haproxy "$host" 'mode http' 'http-request return status 200 content-type text/plain string hello'; done
    start_haproxy proxy 'mode tcp' 'server a 10.0.0.11:80' 'server b 10.0.0.12:80'
    configure n1 n2 <<END
timing: wan
resources:
  - { name: direct-ip, type: ip, address: 10.0.0.100/24, only: n1 }
  - { name: direct, type: balancer, with: direct-ip, ports: 80, servers: [10.0.0.11, 10.0.0.12] }
  - { name: nat-ip, type: ip, address: 10.0.0.101/24, only: n2 }
  - { name: nat, type: balancer, with: nat-ip, ports: 80, method: nat, servers: [10.0.1.11, 10.0.1.12] }
END
    start_node n1 && start_node n2
    for address in "${addresses[@]}"; do await at client "${pinned[@]}" ab -s 1 "http://$address/"; done
}

busy_seconds() {
    local host
    for host in near far proxy; do cat "/proc/$(ip netns pids "$host")/schedstat"; done | awk '{ ns += $1 } END { printf "%f", ns / 1e9 }'
}

# measure DIRECTOR COUNT AB_OPTION...: prints microseconds per request.
measure() {
    local before client TIMEFORMAT='%U + %S'
    before=$(busy_seconds)
    client=$({ time at client "${pinned[@]}" ab -q -c 32 -n "${@:2}" "http://${addresses[$1]}/" >ab.out 2>&1; } 2>&1)
    grep -q '^Failed requests: *0$' ab.out || { cat ab.out >&2; return 1; }
    awk "BEGIN { print ($client + $(busy_seconds) - $before) * 1e6 / $2 }"
}

# compare TITLE COUNT AB_OPTION...
compare() {
    local round director base total
    for ((round = 0; round < rounds; round++)); do
        base=$(measure none "${@:2}")
        for director in $(shuf -e direct nat haproxy); do
            total=$(measure "$director" "${@:2}")
            awk "BEGIN { print $total - $base }" >>"$1.$director"
        done
    done
    for director in direct nat haproxy; do
        sort -g "$1.$director" | awk -v row="$1 | $director" '{ us[NR] = $1 } END { median = us[int((NR + 1) / 2)]; q = int((NR + 3) / 4)
            printf "| %s | %.1f | %.1f to %.1f | %s |\n", row, median, us[q], us[NR + 1 - q], (median > 0 ? int(1e6 / median) : "-") }'
    done
}

rounds=${1:-11}
set_up
echo '| Connection | Director | Median, µs | Quartiles | Requests per processor second |'
echo '| --- | --- | --- | --- | --- |'
compare 'kept alive' 40000 -k
compare 'new' 5000
