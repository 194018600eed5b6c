# shellcheck shell=bash
# shellcheck disable=SC2154  # lab.sh sets the variables of the lab
# Starts a managed cluster on all hosts.

start_cluster() {
    local links=10.0.0.N has_fencing=true settings host first=${hosts[0]} witness='' nodes=("${hosts[@]}")
    while (($#)); do
        case $1 in
            --links) (($# > 1)) || usage; links=$2 && shift ;;
            --no-fencing) has_fencing=false ;;
            --witness) witness=${hosts[-1]} nodes=("${hosts[@]:0:${#hosts[@]}-1}") ;;
            *) usage ;;
        esac
        shift
    done
    if [[ -t 0 ]]; then settings=''; else settings=$(cat); fi
    if [[ -n $witness ]]; then
        start_witness "$witness" "${nodes[@]}" >&2
        settings+=$'\n'"quorum: { witness: { address: \"10.0.0.$(number_of "$witness"):5403\", algorithm: ffsplit,"
        settings+=' ca_file: ca.pem, certificate_file: node.pem, key_file: node.key } }'
    fi
    if ((${#hosts[@]} == 2)) && ! grep -q '^quorum:' <<<"$settings"; then settings=$'quorum: { mode: two-node }\n'$settings; fi

    mkdir -p "$lab/shared/cluster"
    {
        printf 'cluster: lab\nkey_file: lab.key\nnodes:\n'
        for host in "${nodes[@]}"; do format_node "$host" "$links" "$has_fencing"; done
        echo "$settings"
    } >"$lab/shared/cluster/membership.yaml"
    touch "$lab/shared/cluster/managed"
    [[ -e $lab/shared/cluster/lab.key ]] || enter "$first" mbr key generate --out /lab/cluster/lab.key >/dev/null
    for host in "${nodes[@]}"; do enter "$host" cp -a /lab/cluster/. /etc/membership; done
    enter "$first" mbr config check /etc/membership/membership.yaml >&2
    for host in "${nodes[@]}"; do enter "$host" systemctl enable --quiet --now --no-block membershipd; done
    for host in "${nodes[@]}"; do enter "$host" systemctl start membershipd; done
    for host in "${nodes[@]}"; do await 90 enter "$host" mbr check quorum >/dev/null; done
}

# start_witness HOST NODE...: also issues the certificates of the nodes.
start_witness() {
    local address host
    address=10.0.0.$(number_of "$1")
    enter "$1" mbr ca init --dir /lab/pki
    enter "$1" mbr ca issue witness --node --san "$address" --dir /lab/pki --out /etc/membership/witness
    for host in "${@:2}"; do
        enter "$host" mbr ca issue "$host" --san "membership://lab/node/$host" --dir /lab/pki --out /etc/membership/node
    done
    for host; do enter "$host" cp /lab/pki/ca.pem /etc/membership; done
    printf 'listen: "%s:5403"\ntls: { ca: ca.pem, certificate: witness.pem, key: witness.key }\nclusters: any\n' "$address" |
        enter "$1" tee /etc/membership/witness.yaml
    enter "$1" systemctl enable --quiet --now membership-witness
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
