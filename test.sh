#!/usr/bin/env bash
# Runs one tier of tests; docs/internals/testing.md describes them. Last line: "N passed, N failed, N skipped". Exit 0 only if nothing failed.
set -uo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" || exit 74

source scripts/build-settings.sh
source tests/tiers/stages.sh
source tests/tiers/help.sh
source tests/tiers/build.sh
source tests/tiers/projects.sh
source tests/tiers/searches.sh
source tests/tiers/setup.sh
source tests/tiers/gate.sh
source tests/tiers/daemons.sh
source tests/tiers/record.sh
source tests/tiers/slow.sh
source tests/tiers/deep.sh
source tests/system/parts.sh

usage() {
    cat <<END
usage: ./test.sh                            one build and the quick tests; needs no root
       ./test.sh all                        also the analyzers, the linters and the searches that CI requires; needs no root
       ./test.sh STAGE...                   only these stages
       ./test.sh setup [TIER...]            installs the Debian packages that the tiers below need; needs root
       ./test.sh daemons [STAGE...]         real daemons, the keeper and fencing; as root, on an idle machine
       ./test.sh system [next | PART...]    real systems and other products; as root
       ./test.sh deep [next | PART...]      long searches with fresh seeds

"next" runs the part whose last pass is oldest according to $record_file. Without "next" or a part, the tier runs for hours.
"./test.sh TIER --help" describes the stages or parts of a tier. Options of "system" and "deep", before the parts:
  --programs FOLDER    build nothing, and test the programs in this folder, such as .build/native. Such runs can overlap.
  --resume             leave out the xunit tests and the mutants that passed in the part's last, failed run

END
    printf '%s\n' "stages: ${gate_stages[*]}" "daemons: ${daemons_stages[*]}" "system: ${system_parts[*]}" "deep: ${deep_parts[*]}" |
        fmt -s -w 132
}

# describe_tier TIER
describe_tier() {
    case $1 in
        daemons) describe_parts daemons tests/tiers/daemons.sh "${daemons_stages[@]}" ;;
        system) describe_parts system tests/system/parts.sh "${system_parts[@]}" ;;
        deep) describe_parts deep tests/tiers/deep.sh "${deep_parts[@]}" ;;
        *)
            usage
            printf '\nThe stages of ./test.sh:\n' && describe_parts gate tests/tiers/gate.sh "${quick_stages[@]}" &&
                printf '\n./test.sh all adds:\n' && describe_parts gate tests/tiers/gate.sh "${thorough_stages[@]}" &&
                printf '\nOnly on request:\n' && describe_parts gate tests/tiers/gate.sh fuzz
            ;;
    esac
}

# check_names KIND "KNOWN..." NAME...
check_names() {
    local name
    for name in "${@:3}"; do
        [[ " $2 " != *" $name "* ]] || continue
        { echo "unknown $1: $name"; usage; } >&2
        exit 64
    done
}

[[ " $* " != *' -h '* && " $* " != *' --help '* ]] || { describe_tier "$1"; exit; }

export MEMBERSHIP_NO_WATCHDOG=1
export PATH=$PATH:$PWD/.build/tools/usr/bin
if [[ -z ${HOME:-} || ! -w ${HOME:-/nonexistent} ]]; then
    export HOME=$PWD/.build/home
    mkdir -p "$HOME"
fi

case ${1:-} in
    setup)
        check_names tier 'daemons system deep' "${@:2}"
        run_setup "${@:2}"
        ;;
    daemons)
        check_names stage "${daemons_stages[*]}" "${@:2}"
        run_daemons "${@:2}"
        ;;
    system | deep)
        tier=$1 known="$1_parts[*]"
        shift
        while [[ ${1:-} == --resume || ${1:-} == --programs ]]; do
            if [[ $1 == --resume ]]; then is_resumed=true; else use_programs "${2:-}" && shift; fi
            shift
        done
        [[ $* == next ]] || check_names part "${!known}" "$@"
        run_slow_tier "$tier" "$@"
        ;;
    *)
        [[ $* == all ]] || check_names stage "${gate_stages[*]}" "$@"
        run_gate "$@"
        ;;
esac
