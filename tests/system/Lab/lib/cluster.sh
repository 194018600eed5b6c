# shellcheck shell=bash
# shellcheck disable=SC2154  # lab.sh sets the variables of the lab
# Starts a managed cluster on all hosts.

start_cluster() {
    local links=10.0.0.N has_fencing=true settings host first=${hosts[0]}
    while (($#)); do
        case $1 in
            --links) (($# > 1)) || usage; links=$2 && shift ;;
            --no-fencing) has_fencing=false ;;
            *) usage ;;
        esac
        shift
    done
    if [[ -t 0 ]]; then settings=''; else settings=$(cat); fi
    if ((${#hosts[@]} == 2)) && ! grep -q '^quorum:' <<<"$settings"; then settings=$'quorum: { mode: two-node }\n'$settings; fi

    mkdir -p "$lab/shared/cluster"
    {
        printf 'cluster: lab\nkey_file: lab.key\nnodes:\n'
        for host in "${hosts[@]}"; do format_node "$host" "$links" "$has_fencing"; done
        echo "$settings"
    } >"$lab/shared/cluster/membership.yaml"
    touch "$lab/shared/cluster/managed"
    [[ -e $lab/shared/cluster/lab.key ]] || enter "$first" mbr key generate --out /lab/cluster/lab.key >/dev/null
    for host in "${hosts[@]}"; do enter "$host" cp -a /lab/cluster/. /etc/membership; done
    enter "$first" mbr config check /etc/membership/membership.yaml >&2
    for host in "${hosts[@]}"; do enter "$host" systemctl enable --quiet --now --no-block membershipd; done
    for host in "${hosts[@]}"; do enter "$host" systemctl start membershipd; done
    for host in "${hosts[@]}"; do await 90 enter "$host" mbr check quorum >/dev/null; done
}

# format_node HOST LINKS HAS_FENCING
format_node() {
    local number addresses list
    number=$(number_of "$1")
    read -ra addresses <<<"${2//N/$number}"
    printf -v list '"%s:5405", ' "${addresses[@]}"
    printf '  - name: %s\n    id: %s\n    links: [%s]\n' "$1" "$number" "${list%, }"
    $3 || return 0
    echo "    fence: { agent: /usr/sbin/fence_lab, cuts: power, off_within: 10s, ip: strip, plug: $1, state_dir: /lab/power-strip }"
}
