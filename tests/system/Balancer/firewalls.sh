#!/usr/bin/env bash
# Balancers and a virtual MAC address on a director that runs Debian's ufw, and then its firewalld, through a reload of each.
#   firewalls.sh [TEST...]      needs root, nftables, python3 and apt-get; MBR and MEMBERSHIPD name other executables
set -uo pipefail

tests=(ufw firewalld)
[[ -n ${BALANCER_LAB:-} ]] || ((EUID != 0)) || "$(dirname "$0")/../unpack-packages.sh" host-firewalls || exit
# shellcheck source=steps.sh
. "$(dirname "$0")/steps.sh"
web=10.0.0.100 app=10.0.0.101 web6=fd00::100 banned=10.0.2.11

# The packages' files appear in this script's mount namespace only.
mount_packages() {
    local folder program
    for folder in usr etc; do
        mkdir -p "/run/layers/$folder"/{upper,work}
        mount -t overlay overlay "/$folder" -o \
            "lowerdir=$root/.build/debian/host-firewalls/$folder:/$folder,upperdir=/run/layers/$folder/upper,workdir=/run/layers/$folder/work"
    done
    mount -t tmpfs lab /var/log
    for program in ip{,6}tables{,-restore,-save}; do ln -sf xtables-nft-multi "/usr/sbin/$program"; done
    ln -sf /bin/true /usr/sbin/modprobe
    cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw/
    getent passwd messagebus >/dev/null || useradd --system messagebus
}

set_up() {
    local i
    mount_packages
    add_host router 254 0 2 && add_host client 9 2 && route_via client 2 254
    ip -n client address add "$banned/24" dev eth2
    add_host n1 201 0 1 && route_via n1 0 254
    for i in router n1; do at "$i" sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1; done
    for i in 11 12; do
        add_host "s$i" "$i" 0 && route_via "s$i" 0 254
        example sh 1 | at "s$i" sh -e
        ip -n "s$i" address add "$web6" dev lo nodad
        spawn "s$i" python3 "$traffic" serve "s$i" "$web" "$web6"
    done
    add_host s31 31 1 && route_via s31 1 201
    spawn s31 python3 "$traffic" serve s31 10.0.1.31
    spawn n1 python3 "$traffic" serve s1 10.0.0.201
    for i in s11 s12 s31 n1; do await grep -x listening "$i.log"; done
    configure n1 <<END
resources:
  - { name: web-ip, type: ip, address: $web/24, mac: virtual }
  - { name: web6, type: ip, address: "$web6/64", mac: virtual }
  - { name: app-ip, type: ip, address: $app/24 }
  - { name: web-lb, type: balancer, with: web-ip, ports: [80, 81], scheduler: round-robin, servers: [10.0.0.11, 10.0.0.12, 10.0.0.201] }
  - { name: web6-lb, type: balancer, with: web6, ports: 80, scheduler: round-robin, servers: ["fd00::11", "fd00::12"] }
  - { name: dns, type: balancer, with: web-ip, ports: 53, protocol: udp, scheduler: round-robin, servers: [10.0.0.11, 10.0.0.12] }
  - { name: app-lb, type: balancer, with: app-ip, ports: 80, method: nat, servers: [10.0.1.31] }
END
    start_node n1
    await all_applied
}

is_refused() { prints 'refused=1' from "$1" ask tcp "$2" "$3" 1; }

serves() {
    prints 's1=2 s11=2 s12=2' ask tcp "$web" 80 6
    prints 's11=2 s12=2' ask tcp "$web6" 80 4
    prints 's11=2 s12=2' ask udp "$web" 53 4
    prints 's31=2' ask tcp "$app" 80 2
    is_refused "$banned" "$web" 80
    is_refused "$banned" "$app" 80
    is_refused 10.0.2.9 "$web" 81
}

# survives_reload COMMAND...
survives_reload() {
    local address
    serves
    for address in "$web" "$web6" "$app"; do
        (
            hold "$address" 80 30
            at n1 "$@"
            prints "$opened" survivors
            hang_up
        )
    done
    await prints 0 count_connections web-lb
    serves
    await prints '.*HEALTHY.*' mbr status
}

test_ufw() {
    trap 'at n1 ufw disable; at n1 iptables -F; at n1 ip6tables -F' EXIT
    at n1 ufw default reject incoming
    at n1 ufw reject from "$banned"
    at n1 ufw allow 80/tcp
    at n1 ufw allow 53/udp
    at n1 ufw --force enable
    survives_reload ufw reload
}

test_firewalld() {
    mkdir -p /run/dbus
    spawn n1 dbus-daemon --system --nofork --nopidfile
    await test -S /run/dbus/system_bus_socket
    spawn n1 firewalld --nofork --nopid
    await at n1 firewall-cmd --state
    await prints '.*web6 on n1: .*IPv6_rpfilter=no.*' mbr problem list
    sed -i 's/^IPv6_rpfilter=.*/IPv6_rpfilter=no/' /etc/firewalld/firewalld.conf
    at n1 firewall-cmd --permanent --add-port 80/tcp --add-port 53/udp
    at n1 firewall-cmd --permanent --add-rich-rule "rule family=ipv4 source address=$banned reject type=icmp-port-unreachable"
    at n1 firewall-cmd --reload
    survives_reload firewall-cmd --reload
}

run_tests
