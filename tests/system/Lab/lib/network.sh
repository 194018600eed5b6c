# shellcheck shell=bash
# shellcheck disable=SC2154  # lab.sh sets the variables of the lab
# The switch, the cables, and the configuration of the hosts' network service.

ipv6_prefixes=(fd00:: fd00:{1..9}::)
gateway=254

on_switch() { nsenter --net="/run/netns/lab-$LAB.switch" "$@"; }

create_switch() {
    local index
    ip netns add "lab-$LAB.switch"
    for index in "${!nics[@]}"; do on_switch ip link add "br$index" up address "02:00:00:00:0$index:fe" type bridge mcast_snooping 0; done
    on_switch sysctl --quiet --ignore net.bridge.bridge-nf-call-{ip,ip6,arp}tables=0
    add_addresses switch br0 0 "$gateway"
    on_switch nft 'add table bridge lab; add chain bridge lab faults'
    for index in input forward output; do
        on_switch nft "add chain bridge lab $index { type filter hook $index priority 0; }; add rule bridge lab $index jump faults"
    done
    is_host client || create_outsider client 201
    is_host prober || create_outsider prober 202
}

# create_outsider NAME NUMBER
create_outsider() {
    local index
    connect "$1" "$2"
    for index in "${!nics[@]}"; do add_addresses "$1" "${nics[index]}" "$index" "$2"; done
}

# add_addresses NAME INTERFACE NETWORK NUMBER
add_addresses() {
    ip -n "lab-$LAB.$1" -batch - <<END
link set lo up
link set $2 up
address add ${ipv4_prefixes[$3]}$4/24 dev $2
address add ${ipv6_prefixes[$3]}$4/64 dev $2 nodad
END
}

# connect NAME NUMBER: each boot gets a new network namespace, so no address, route or firewall rule survives it.
connect() {
    local index port state
    ip netns add "lab-$LAB.$1"
    for index in "${!nics[@]}"; do
        port=$1-${nics[index]} state=up
        [[ ! -e $lab/$port.cable ]] || state=$(<"$lab/$port.cable")
        on_switch ip link add "$port" "$state" master "br$index" type veth \
            peer name "${nics[index]}" address "$(printf '02:00:00:00:%02x:%02x' "$index" "$2")" netns "lab-$LAB.$1"
    done
}

is_connected() { [[ -e /run/netns/lab-$LAB.$1 ]]; }

disconnect() {
    is_connected "$1" || return 0
    printf "link delete $1-%s\n" "${nics[@]}" | on_switch ip -batch -
    ip netns delete "lab-$LAB.$1"
}

require_nic() { [[ -z $1 || " ${nics[*]} " == *" $1 "* ]] || fail "there is no interface \"$1\". The hosts have: ${nics[*]}"; }

# set_cables HOST up|down [NIC]
set_cables() {
    local nic
    require_nic "${3:-}"
    for nic in ${3:-${nics[*]}}; do
        echo "$2" >"$lab/$1-$nic.cable"
        if is_connected "$1"; then on_switch ip link set "$1-$nic" "$2"; fi
    done
}

drop() { printf 'add rule bridge lab faults %s drop\n' "$@" | on_switch nft -f -; }

silence_port() {
    require_nic "${2:-}"
    drop "iifname \"$1-${2:-*}\"" "oifname \"$1-${2:-*}\""
}

silence_path() {
    [[ $2 == client ]] || require_host "$2"
    drop "iifname \"$1-*\" oifname \"$2-*\"" "iifname \"$2-*\" oifname \"$1-*\""
}

# configure_networkd DISK NETWORK NUMBER
configure_networkd() {
    local ipv4=${ipv4_prefixes[$2]} ipv6=${ipv6_prefixes[$2]}
    {
        printf '[Match]\nName=%s\n\n[Network]\nIPv6AcceptRA=no\nAddress=%s/24\n' "${nics[$2]}" "$ipv4$3"
        if $has_ipv6; then
            echo "Address=$ipv6$3/64"
            (($2 > 0)) || printf 'Gateway=%s\n' "$ipv4$gateway" "$ipv6$gateway"
        fi
    } | install -D -m 644 /dev/stdin "$1/etc/systemd/network/${nics[$2]}.network"
}

# configure_NetworkManager DISK NETWORK NUMBER
configure_NetworkManager() {
    local ipv4=${ipv4_prefixes[$2]}$3/24 ipv6=${ipv6_prefixes[$2]}$3/64
    (($2 > 0)) || ipv4+=,${ipv4_prefixes[0]}$gateway ipv6+=,${ipv6_prefixes[0]}$gateway
    {
        printf '[connection]\nid=%s\ntype=ethernet\ninterface-name=%s\n' "${nics[$2]}" "${nics[$2]}"
        printf '\n[%s]\nmethod=manual\nmay-fail=false\naddress1=%s\n' ipv4 "$ipv4" ipv6 "$ipv6"
    } | install -D -m 600 /dev/stdin "$1/etc/NetworkManager/system-connections/${nics[$2]}.nmconnection"
}
