# shellcheck shell=bash
# A two-node cluster of the guests n1 and n2 with fencing, and the pages of the manual that add resources to it.

nodes='n1 n2'
configuration=/etc/membership/membership.yaml

# configure_cluster [QUORUM]: installs the files of a managed cluster without resources, and enables the daemons without starting them.
configure_cluster() {
    local node quorum=${1:-'{ mode: two-node }'}
    for node in $nodes; do
        socat "UNIX-LISTEN:$LAB/$node.api,fork" "TCP:10.0.2.${node#n}:7002" </dev/null >>"$LAB/api.log" 2>&1 &
    done
    "$MBR" key generate --out "$LAB/cluster.key" >/dev/null
    put "$nodes" /etc/membership/cluster.key 600 <"$LAB/cluster.key"
    put "$nodes" /etc/membership/managed <<<'The cluster writes the configuration in this directory.'
    put "$nodes" "$configuration" <<YAML
cluster: guests
key_file: cluster.key
timing: wan
quorum: $quorum
nodes:
  - { name: n1, id: 1, links: ["10.0.0.1:5405"], fence: { agent: /usr/local/sbin/fence_guest, cuts: power, plug: n1, off_within: 10s } }
  - { name: n2, id: 2, links: ["10.0.0.2:5405"], fence: { agent: /usr/local/sbin/fence_guest, cuts: power, plug: n2, off_within: 10s } }
YAML
    on_each "$nodes" 'ln -s /usr/lib/systemd/system/membershipd.service /etc/systemd/system/multi-user.target.wants/'
}

# The same, with a witness that runs on the host.
configure_cluster_with_witness() {
    local node pki=(--dir "$LAB/pki")
    "$MBR" ca init "${pki[@]}"
    "$MBR" ca issue witness --node --san 10.0.0.254 "${pki[@]}" --out "$LAB/witness"
    for node in $nodes; do
        "$MBR" ca issue "$node" --san "membership://guests/node/$node" "${pki[@]}" --out "$LAB/$node"
        put "$node" /etc/membership/node.pem <"$LAB/$node.pem"
        put "$node" /etc/membership/node.key 600 <"$LAB/$node.key"
    done
    put "$nodes" /etc/membership/ca.pem <"$LAB/pki/ca.pem"
    printf '%s\n' 'listen: "10.0.0.254:5403"' 'tls: { ca: pki/ca.pem, certificate: witness.pem, key: witness.key }' 'clusters: any' \
        >"$LAB/witness.yaml"
    "$MEMBERSHIPD" --witness --config "$LAB/witness.yaml" --state-dir "$LAB/witness-state" </dev/null >>"$LAB/witness.journal" 2>&1 &
    configure_cluster '{ witness: { address: "10.0.0.254:5403", algorithm: ffsplit,
  ca_file: ca.pem, certificate_file: node.pem, key_file: node.key } }'
}

# Most pages add resources to a running cluster.
start_cluster() {
    local node
    on_each "$nodes" 'systemctl start membershipd'
    for node in $nodes; do await "$node is in a healthy cluster" is_healthy "$node"; done
}

# mbr_at NODE ARGUMENT...: runs mbr on the host against the daemon of a guest. In an emulated guest, mbr takes seconds to start.
mbr_at() { "$MBR" "${@:2}" --socket "$LAB/$1.api" --timeout 60s; }

peer_of() { if [[ $1 == n1 ]]; then echo n2; else echo n1; fi; }

# Waits until the guest has booted and the cluster has no problem, so that the next fault meets a whole cluster.
await_rejoin() {
    await_boot "$1"
    await "$1 is back in a healthy cluster" is_healthy "$1"
}

# A suite fences more often than a real cluster should, so the warning about that does not count.
is_healthy() {
    mbr_at "$1" check problems ||
        expect_equal "the problems" fence-limit "$(mbr_at "$1" status --json | python3 -c 'import json, sys
print(*{p["id"].split(":")[0] for p in json.load(sys.stdin)["problems"] if p["level"] != "note"})')"
}

# resource_field RESOURCE FIELD [NODE]: a field of "mbr resource list --json".
resource_field() {
    mbr_at "${3:-n1}" resource list --json |
        python3 -c 'import json, sys; print({r["name"]: r for r in json.load(sys.stdin)["resources"]}[sys.argv[1]][sys.argv[2]])' "$1" "$2"
}

# has_state RESOURCE STATE [NODE]
has_state() { expect_equal "the state of $1" "$2" "$(resource_field "$1" state "${3:-n1}")"; }

# await_on_n1 RESOURCE: directs the first start to n1, from where the pages move their resources. The cluster would choose the node that is
# ready first.
await_on_n1() {
    await "$1 is assigned to n1" mbr_at n1 resource move "$1" n1 --wait 0
    await "$1 is running" has_state "$1" running
    expect_equal "the owner of $1" n1 "$(resource_field "$1" owner)"
    mbr_at n1 resource move "$1"
}

# pin RESOURCE NODE: a test of a restart must know on which node it happens. "unpin" returns the choice to the cluster.
pin() { mbr_at "$2" resource move "$1" "$2"; }
unpin() { mbr_at "$2" resource move "$1"; }

# expect_fenced MARK [NODE]: since the mark, the cluster has powered off this node and no other. Without NODE: none.
expect_fenced() {
    expect_equal "the fenced nodes" "${2:-}" \
        "$(awk -v mark="$1" 'NR > mark && $2 == "switch" && $3 == "off" { print $4 }' "$LAB/events" | sort -u)"
}

# The product must not log an unexpected exception. These are the signs that tests/support/Namespaces looks for.
expect_no_unexpected_error() {
    refute "the product logged an unexpected error" \
        grep -aE 'membership.*(\b69[02]0\b|please report|Unhandled exception|   at Membership\.)' "$LAB"/*.journal
}

# type_page PAGE SECTION...: carries out the code blocks of these sections of a page in docs, in order. The first line says where:
#   sh, "# On n1 and n2"     runs on each of these guests; with ", repeat until ...", again until it succeeds
#   "# File PATH"            is written on all nodes, also if the line names hosts
#   yaml, "# On n1" or none  is appended to the configuration on n1, and replaces its "quorum" line if it has one
#   "# On any node"          and other places in words: is not typed
type_page() {
    local line section='' language text='' is_in_block=false typed=()
    local in_words='^(#|<!--) On (any|each|every|the|a|one|your) '
    while IFS= read -r -u 3 line; do
        if $is_in_block && [[ $line == '```' ]]; then
            is_in_block=false
            if [[ ! $text =~ $in_words ]] && grep -qxF -- "$section" < <(printf '%s\n' "${@:2}"); then
                type_block "$language" "$text"
                typed+=("$section")
            fi
        elif $is_in_block; then
            text+=$line$'\n'
        elif [[ $line == '```'* ]]; then
            is_in_block=true language=${line#'```'} text=''
        elif [[ $line == '#'* ]]; then
            section=${line#*' '}
        fi
    done 3<"$GUESTS/../../../docs/$1"
    expect_equal "the sections with code blocks in $1" "$(printf '%s\n' "${@:2}")" "$(printf '%s\n' "${typed[@]}" | uniq)"
}

# type_block LANGUAGE TEXT
type_block() {
    local label=${2%%$'\n'*} text=${2#*$'\n'} hosts
    label=${label% -->}
    label=${label/#'<!--'/#}
    [[ $label == '# On '* || $label == '# File /'* ]] || label='' text=$2
    case "$1 $label" in
        *' '[Ff]'ile /'*) printf %s "$text" | put "$nodes" "${label##* }" ;;
        'sh # On '*', repeat until '*) await "the commands succeed: $text" type_block sh "${label%%, repeat until *}"$'\n'"$text" ;;
        'sh # On '*)
            hosts=${label#'# On '}
            hosts=${hosts//,/}
            hosts=${hosts// and / }
            printf '%s %s$ %s' "$(date +%T)" "$hosts" "$text"
            on_each "$hosts" "$text"
            ;;
        'yaml ' | 'yaml # On n1')
            printf %s "$text" | put n1 /run/addition
            [[ $text != quorum:* ]] || on n1 "sed -i /^quorum:/d $configuration"
            on n1 "cat /run/addition >>$configuration; sync $configuration"
            ;;
        *) fail "a code block does not say where it applies: $2" ;;
    esac
}
