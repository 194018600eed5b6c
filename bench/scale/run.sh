#!/usr/bin/env bash
# Measures formation, idle usage and view changes of one cluster, whose nodes are network namespaces. Needs root.
#   bench/scale/run.sh membership|corosync|pacemaker NODES [OPTION...]      --help lists the options
#   bench/scale/run.sh                                                      every size and system, in about 20 minutes
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
if (($# == 0)); then
    for nodes in 3 8 16 32 64; do "$0" membership "$nodes"; done
    for nodes in 3 16 32; do "$0" corosync "$nodes" --rounds 1; done
    exec "$0" pacemaker 3 --rounds 0
fi

# shellcheck source=../lib/netns.sh
source "$here/../lib/netns.sh"
if [[ ! ${2:-} =~ ^[0-9]+$ || " $* " == *" --help "* ]] || (($2 < 3 || $2 > 64)); then
    exec python3 -B "$here/measure.py" "$@"     # prints the usage
fi
netns_require python3 unshare nsenter
netns_up "$2"

# All namespaces share the kernel's limit of 1024 learned neighbours. Permanent entries do not count towards it.
for ((node = 1; node <= $2; node++)); do
    {
        printf 'link set l0 address 02:00:00:00:00:%02x\n' "$node"
        for ((peer = 1; peer <= $2; peer++)); do
            printf 'neighbour replace 10.99.0.%d lladdr 02:00:00:00:00:%02x dev l0 nud permanent\n' "$peer" "$peer"
        done
    } | ip -n "$(netns_name "$node")" -batch -
done
NAMESPACE_PREFIX=$(netns_name '') python3 -B "$here/measure.py" "$@"
