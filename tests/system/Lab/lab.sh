#!/usr/bin/env bash
# Debian hosts with systemd, Membership and real services, in namespaces of this machine. Needs root. See README.md.
#
#   lab.sh up [OPTION...]             create the lab and boot its hosts
#       --hosts 2|3|4|'NAME...'       default: 3, named n1, n2 and n3
#       --network SERVICE             networkd (default) or NetworkManager
#       --subnets 'NIC=PREFIX...'     these IPv4 networks only, as in eth0=10.0.0.
#       --release COMMIT              install an earlier release, which is built if necessary
#       --checkout FOLDER             the source of the units and maintainer scripts; default: this repository
#       --programs FOLDER             default: .build/current of the checkout
#       --layer FOLDER                add the files in this folder to each host
#       --root FOLDER                 boot this system as it is, with one IPv4 network and no shared disks
#       --owner PID                   remove the lab when this process ends
#   lab.sh cluster [OPTION...] <YAML  start a managed cluster; YAML has "resources:" and other top-level keys
#       --links 'ADDRESS...'          N stands for the host's number; default: 10.0.0.N
#       --no-fencing                  configure no fence devices
#       --witness                     the last host is the witness instead of a node
#   lab.sh shell HOST                 HOST may also be client, prober or switch
#   lab.sh run HOST SCRIPT
#   lab.sh exec HOST PROGRAM [ARGUMENT...]
#   lab.sh rescue HOST SCRIPT         run it on the disk of a host that is off, without a network
#   lab.sh journal HOST [OPTION...]   also works while the host is off
#   lab.sh pull|plug HOST [NIC]       the host loses or regains its carrier; default: on all interfaces
#   lab.sh silence HOST [NIC]         drop the frames of a port, which keeps its carrier
#   lab.sh silence-path HOST HOST     drop the frames between two hosts
#   lab.sh drop MATCH...              drop the frames that match any of these nftables expressions
#   lab.sh heal                       stop dropping frames
#   lab.sh off|on HOST                switch the host's outlet
#   lab.sh crash|boot HOST            kill or start the host without switching its outlet
#   lab.sh pause|resume HOST          suspend or resume all its processes
#   lab.sh wait HOST                  wait until it has booted
#   lab.sh reboot HOST                shut it down cleanly, and wait until it is back
#   lab.sh power-log                  show who has switched which outlet
#   lab.sh slow-mariadb START STOP    add these seconds to each start and stop of MariaDB
#   lab.sh down                       remove the lab
#
# The variable LAB names the lab, so that several can run at once. MEMBERSHIP_LAB_DEBIAN=12 boots Debian 12 instead of 13.
set -euo pipefail
shopt -s nullglob
umask 022

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
repository=$(readlink -f "$here/../../..")
export LAB=${LAB:-default}
lab=/var/tmp/membership-lab/$LAB

fail() { echo "lab.sh: $*" >&2 && exit 1; }

usage() { sed -n '2,/^set /s/^# \?//p' "$here/lab.sh" >&2 && exit 64; }

# await SECONDS COMMAND...
await() {
    local deadline=$((SECONDS + $1))
    until "${@:2}"; do
        ((SECONDS < deadline)) || fail "timed out after $1 s: ${*:2}"
        sleep 0.05
    done
}

source "$here/lib/network.sh"
source "$here/lib/hosts.sh"
source "$here/lib/power.sh"
source "$here/lib/disks.sh"
source "$here/lib/cluster.sh"
source "$here/../Upgrade/builds.sh"

up() {
    local names=3 network=networkd checkout=$repository programs='' subnets='eth0=10.0.0. eth1=10.0.1.' release='' host
    root='' layer='' owner='' has_ipv6=true
    while (($#)); do
        (($# > 1)) || usage
        case $1 in
            --hosts) names=$2 ;;
            --network) network=$2 ;;
            --subnets) subnets=$2 has_ipv6=false ;;
            --release) release=$2 ;;
            --layer) layer=$(realpath -e "$2") ;;
            --checkout) checkout=$(realpath -e "$2") ;;
            --programs) programs=$(realpath -e "$2") ;;
            --root) root=$(realpath -e "$2") ;;
            --owner) owner=$2 ;;
            *) usage ;;
        esac
        shift 2
    done
    [[ $names != [2-4] ]] || names=$(seq -s ' ' -f 'n%g' "$names")
    [[ "$names " =~ ^([a-z][a-z0-9]*\ )+$ && $network =~ ^(networkd|NetworkManager)$ ]] || usage
    [[ ! -e $lab ]] || fail "the lab \"$LAB\" exists already. Remove it with \"lab.sh down\", or set LAB to another name."
    read -ra hosts <<<"$names"
    if [[ -n $root ]]; then
        is_plain=true subnets=eth0=10.0.0. has_ipv6=false
    else
        is_plain=false programs=${programs:-$checkout/.build/current}
        [[ -z $release ]] || programs=$(cd "$repository" && find_build "$release") || fail "cannot build commit $release"
        [[ -x $programs/mbr/mbr ]] || fail "$programs has no programs. Build them with scripts/launch.sh --build-only."
        root=$("$here/image.sh")
    fi
    read -ra subnets <<<"$subnets"
    nics=("${subnets[@]%=*}") ipv4_prefixes=("${subnets[@]#*=}")
    cgroup=$(findmnt --raw --noheadings --first-only --types cgroup2 --output TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/lab-$LAB

    install -d -m 700 "${lab%/*}"
    mkdir -p "$lab/shared" "$cgroup/background"
    ln -s "$cgroup" "$lab/cgroup"
    declare -p hosts nics ipv4_prefixes has_ipv6 root layer owner is_plain cgroup >"$lab/settings"
    trap down EXIT
    if [[ -n $release ]]; then
        checkout=$lab/release
        mkdir "$checkout" && git -C "$repository" archive "$release" packaging src | tar -C "$checkout" -x
    fi
    create_power_strip
    create_switch
    create_common_layer "$network" "$checkout" "$programs"
    for host in "${hosts[@]}"; do create_host_disk "$host" "$network"; done
    $is_plain || create_shared_disks
    for host in "${hosts[@]}"; do with_lock boot "$host"; done
    for host in "${hosts[@]}"; do wait_for_boot "$host"; done
    trap - EXIT
}

down() {
    local path
    if [[ -d $cgroup ]]; then
        echo $$ >"$cgroup/../cgroup.procs"    # the caller may be one of the lab's background processes
        remove_cgroup "$cgroup"
    fi
    for path in "/run/netns/lab-$LAB".*; do ip netns delete "${path##*/}"; done
    for path in "$lab"/*.img; do losetup --noheadings --output NAME --associated "$path" | xargs -r losetup --detach; done
    rm -rf --one-file-system "$lab"
}

[[ $# -gt 0 && $1 != --help ]] || usage
[[ $LAB =~ ^[A-Za-z0-9_-]+$ ]] || fail "LAB may contain only letters, digits, - and _"
((EUID == 0)) || fail "the lab needs root"
verb=$1
shift
if [[ $verb != up ]]; then
    [[ -e $lab/settings ]] || fail "there is no lab \"$LAB\". Create it with \"lab.sh up\"."
    # shellcheck source=/dev/null
    source "$lab/settings"
fi
case $verb in
    rescue | journal | pull | plug | silence | silence-path | off | on | crash | boot | pause | resume | wait | reboot)
        require_host "${1:-}"
        ;;
esac

case $verb:$# in
    up:*) up "$@" ;;
    cluster:*) start_cluster "$@" ;;
    shell:1) enter "$1" env TERM="${TERM:-dumb}" bash -i ;;
    run:[01] | exec:[01]) usage ;;
    exec:*) enter "$@" ;;
    run:*) enter "$1" bash -eo pipefail -c "${*:2}" ;;
    rescue:2) with_lock rescue "$@" ;;
    journal:*) journalctl --quiet --no-pager --output short-precise --directory "$lab/hosts/$1/disk/var/log/journal" "${@:2}" ;;
    pull:[12]) with_lock set_cables "$1" down "${@:2}" ;;
    plug:[12]) with_lock set_cables "$1" up "${@:2}" ;;
    silence:[12]) silence_port "$@" ;;
    silence-path:2) silence_path "$@" ;;
    drop:*) drop "$@" ;;
    heal:0) on_switch nft flush chain bridge lab faults ;;
    off:1 | on:1) with_lock switch_outlet "$1" "$verb" operator ;;
    crash:1 | boot:1) with_lock "$verb" "$1" ;;
    pause:1) with_lock set_frozen "$1" 1 ;;
    resume:1) with_lock set_frozen "$1" 0 ;;
    wait:1) wait_for_boot "$1" ;;
    reboot:1) reboot_host "$1" ;;
    power-log:0) cat "$lab/power.log" ;;
    slow-mariadb:2) printf 'START_DELAY=%s\nSTOP_DELAY=%s\n' "$@" >"$lab/shared/mariadb-delays" ;;
    down:0) down ;;
    background:*) echo $$ >"$cgroup/background/cgroup.procs" && "$@" ;;
    *) usage ;;
esac
