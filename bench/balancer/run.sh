#!/usr/bin/env bash
# The processor time that a director adds to an HTTP request: direct routing and NAT with 2 and 200 servers, and haproxy in TCP mode.
#   run.sh [--before DIRECTORY] [ROUNDS]      default 11; needs root, nftables and a built ./mbr; unpacks Debian's haproxy and ab
# DIRECTORY is the absolute path of another commit's .build/current, whose directors with 2 servers are measured in the same run.
# On veth the kernel forwards in the sender's time. So this adds up client, server and haproxy, all on one core, and subtracts the
# same round's run without a director. Each director is a host of its own.
set -euo pipefail

[[ -n ${BALANCER_LAB:-} ]] || "$(dirname "$0")/../../tests/system/unpack-packages.sh" haproxy
# shellcheck source=../../tests/system/Balancer/lab.sh
. "$(dirname "$0")/../../tests/system/Balancer/lab.sh"
programs=$root/.build/debian/haproxy/usr
pinned=(env "PATH=$programs/sbin:$programs/bin:$PATH" "LD_LIBRARY_PATH=$programs/lib/$(uname -m)-linux-gnu" taskset -c 0)
declare -A addresses=([none]=10.0.0.11 [haproxy]=10.0.0.50)
directors=() servers=(s0 proxy)

# start_haproxy HOST LINE...
start_haproxy() {
    printf '%s\n' global 'nbthread 1' 'maxconn 500' 'listen web' 'bind :80' 'timeout '{connect,client,server}' 9s' "${@:2}" >"$1.cfg"
    spawn "$1" "${pinned[@]}" haproxy -db -f "$1.cfg"
}

start_server() { start_haproxy "$1" 'mode http' 'http-request return status 200 content-type text/plain string hello'; }

# add_director NAME METHOD SERVERS: a cluster of one node, and one host that has the addresses of all its servers.
add_director() {
    local number=$((${#directors[@]} + 1))
    local node=n$number server=s$number address=10.0.0.10$number network=0 last
    [[ $2 == direct ]] || network=$number
    directors+=("$1") servers+=("$server") addresses[$1]=$address
    if ((network == 0)); then
        add_host "$node" "20$number" 0 && add_host "$server" "2$number" 0
        at "$server" sysctl -qw net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2
        ip -n "$server" address add "$address/32" dev lo
    else
        add_host "$node" "20$number" 0 "$network" && add_host "$server" 11 "$network"
        at "$node" sysctl -qw net.ipv4.ip_forward=1
        ip -n "$server" route add default via "10.0.$network.20$number"
    fi
    for ((last = 1; last <= $3; last++)); do echo "address add 10.1.$number.$last/32 dev eth$network"; done | ip -n "$server" -batch -
    ip -n "$node" route add "10.1.$number.0/24" dev "eth$network"
    start_server "$server"
    mkdir "$node"
    (
        cd "$node"
        configure "$node" <<END
timing: wan
resources:
  - { name: ip, type: ip, address: $address/24 }
  - { name: lb, type: balancer, with: ip, ports: 80, method: $2, health: none, servers: [$(seq -s, -f "10.1.$number.%g" "$3")] }
END
        start_node "$node"
    )
}

set_up() {
    local method address
    add_host proxy 50 0 && add_host client 9 0 && add_host s0 11 0
    ip -n s0 address add 10.0.0.12/24 dev eth0
    start_server s0
    start_haproxy proxy 'mode tcp' 'server a 10.0.0.11:80' 'server b 10.0.0.12:80'
    for method in direct nat; do
        add_director "$method" "$method" 2
        add_director "$method, 200 servers" "$method" 200
        [[ -z $before ]] || MBR=$before/mbr/mbr MEMBERSHIPD=$before/membershipd/membershipd MBR_DAEMON=$before/membershipd/membershipd \
            add_director "$method, before" "$method" 2
    done
    directors+=(haproxy)
    for address in "${addresses[@]}"; do await at client "${pinned[@]}" ab -s 1 "http://$address/"; done
}

busy_seconds() {
    local host
    for host in "${servers[@]}"; do cat "/proc/$(ip netns pids "$host")/schedstat"; done | awk '{ ns += $1 } END { printf "%f", ns / 1e9 }'
}

# measure DIRECTOR COUNT AB_OPTION...: prints microseconds per request.
measure() {
    local busy client TIMEFORMAT='%U + %S'
    busy=$(busy_seconds)
    client=$({ time at client "${pinned[@]}" ab -q -c 32 -n "${@:2}" "http://${addresses[$1]}/" >ab.out 2>&1; } 2>&1)
    grep -q '^Failed requests: *0$' ab.out || { cat ab.out >&2; return 1; }
    awk "BEGIN { print ($client + $(busy_seconds) - $busy) * 1e6 / $2 }"
}

# compare TITLE COUNT AB_OPTION...
compare() {
    local round index director base total
    for ((round = 0; round < rounds; round++)); do
        base=$(measure none "${@:2}")
        for index in $(shuf -e "${!directors[@]}"); do
            director=${directors[index]}
            total=$(measure "$director" "${@:2}")
            awk "BEGIN { print $total - $base }" >>"$1.$director"
        done
    done
    for director in "${directors[@]}"; do
        sort -g "$1.$director" | awk -v row="$1 | $director" '{ us[NR] = $1 } END { median = us[int((NR + 1) / 2)]; q = int((NR + 3) / 4)
            printf "| %s | %.1f | %.1f to %.1f | %s |\n", row, median, us[q], us[NR + 1 - q], (median > 0 ? int(1e6 / median) : "-") }'
    done
}

before=
if [[ ${1:-} == --before ]]; then
    before=$2
    shift 2
fi
rounds=${1:-11}
set_up
echo '| Connection | Director | Median, µs | Quartiles | Requests per processor second |'
echo '| --- | --- | --- | --- | --- |'
compare 'kept alive' 40000 -k
compare 'new' 5000
