# shellcheck shell=bash
# Hosts for the balancer's tests and its benchmark. Network N is 10.0.N.0/24 and fd00:N::/64.
# Sourcing this restarts the script in network, mount and PID namespaces of its own, so nothing leaves it or outlives it.

root=$(readlink -f "$(dirname "${BASH_SOURCE[0]}")/../../..")
if [[ -z ${BALANCER_LAB:-} ]]; then
    BALANCER_LAB=$(mktemp -d)
    trap 'rm -rf "$BALANCER_LAB"' EXIT
    BALANCER_LAB=$BALANCER_LAB unshare --net --pid --fork --kill-child --mount-proc bash "$0" "$@"
    exit
fi
export MBR=${MBR:-$root/.build/current/mbr/mbr} MEMBERSHIPD=${MEMBERSHIPD:-$root/.build/current/membershipd/membershipd}
export DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")} MEMBERSHIP_NO_WATCHDOG=1 MBR_DAEMON=$MEMBERSHIPD
trap 'exit 130' INT TERM    # process 1 ignores signals that it does not handle
mount -t tmpfs lab /run && cd "$BALANCER_LAB" && ulimit -n 4096 || exit 1
sysctl -qew net.bridge.bridge-nf-call-{ip,ip6,arp}tables=0

at() { ip netns exec "$@"; }

# spawn HOST COMMAND...
spawn() { at "$1" setsid -f "${@:2}" </dev/null >>"$1.log" 2>&1; }

# signal HOST SIGNAL
signal() { ip netns pids "$1" | xargs -r kill "-$2"; }

# add_host NAME NUMBER NETWORK...
add_host() {
    local network
    ip netns add "$1"
    at "$1" sysctl -qw net.ipv6.conf.default.accept_dad=0
    ip -n "$1" link set lo up
    for network in "${@:3}"; do
        ip link show "br$network" &>/dev/null || ip link add "br$network" up type bridge mcast_snooping 0
        ip link add "$1-$network" up master "br$network" type veth peer name "eth$network" netns "$1"
        ip -n "$1" -batch - <<END
address add 10.0.$network.$2/24 dev eth$network
address add fd00:$network::$2/64 dev eth$network nodad
link set eth$network up
END
    done
}

# await COMMAND...: repeats it until it succeeds.
await() {
    local end=$((SECONDS + 40))
    until "$@" >await.out 2>&1; do
        ((SECONDS < end)) || { echo "timed out: $*: $(<await.out)"; return 1; }
        sleep 0.1
    done
}

# configure NODE...: writes the configuration, with the resources from standard input. Node nK has the number 20K.
configure() {
    local node
    [[ -e key ]] || "$MBR" key generate --out key >/dev/null
    {
        printf 'cluster: farm\nkey_file: key\napi: { page: "127.0.0.1:9405", page_shows: reasons }\nnodes:\n'
        for node; do echo "  - { name: $node, id: ${node#n}, links: [\"10.0.0.20${node#n}:5405\"] }"; done
        cat
    } >membership.yaml
    "$MBR" config check membership.yaml >check.out 2>&1 || { cat check.out; return 1; }
}

start_node() { spawn "$1" "$MEMBERSHIPD" --config membership.yaml --node "$1" --state-dir "$PWD/$1" --socket "$PWD/$1.sock"; }

mbr() { "$MBR" "$@" --socket "$PWD/n1.sock"; }
