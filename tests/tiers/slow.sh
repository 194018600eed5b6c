# shellcheck shell=bash
# shellcheck disable=SC2154  # record.sh sets "record_file"
# "./test.sh system" and "./test.sh deep": runs parts of a slow tier, and records each pass.
#
# A tier has an array TIER_parts, a function TIER_PART for each part, and a function prepare_TIER that builds what the given parts need.
# The part NAME-3 may instead be the function TIER_NAME with the argument 3.

programs='' is_resumed=false

# use_programs FOLDER
use_programs() {
    [[ -x $1/mbr/mbr && -x $1/membershipd/membershipd ]] || { echo "--programs needs a folder such as .build/native" >&2; exit 64; }
    programs=$(realpath "$1")
    export MBR=$programs/mbr/mbr MEMBERSHIPD=$programs/membershipd/membershipd
    [[ ! -d $programs/membership-corosync ]] || export MEMBERSHIP_COROSYNC=$programs/membership-corosync/membership-corosync
}

run_slow_tier() {
    local tier=$1 part commit mark started
    local -n all_parts=$1_parts
    shift
    (($#)) || set -- "${all_parts[@]}"
    if [[ $1 == next ]]; then
        set -- "$(oldest_part "$tier" "${all_parts[@]}")"
        echo "== the $tier part whose last pass is oldest: $1"
    fi
    commit=$(describe_commit)
    [[ -z $programs ]] || results+=-$1
    begin_run "$tier" "$([[ $tier == deep ]] && echo $((SRANDOM % 1000000000)) || echo 1)"
    if "prepare_$tier" "$@"; then
        for part; do
            passes=$PWD/.build/passes/$tier-$part mark='' started=$SECONDS
            if $is_resumed && [[ -d $passes ]]; then mark='~'; else rm -rf "$passes"; fi
            mkdir -p "$passes"
            if show_stage "$part" run_part "$tier" "$part"; then
                record_part "$tier" "$part" "$commit$mark"
                rm -r "$passes"
            elif [[ -z $mark ]]; then
                echo $((SECONDS - started)) >"$passes/seconds"
            fi
        done
    fi
    describe_gaps "$tier"
    end_run
}

run_part() { if declare -F "$1_$2" >/dev/null; then "$1_$2"; else "$1_${2%-*}" "${2##*-}"; fi; }

# record_part TIER PART COMMIT. A part that skipped all its tests has not passed.
record_part() {
    local seconds p s
    read -r _ seconds <".build/stage-$2.end"
    [[ ! -e $passes/seconds ]] || seconds=$(<"$passes/seconds")    # the time of the whole part
    read -r p _ s < <(read_stage "$2")
    if ((p == 0)); then
        echo "== $2 is not recorded and counts as failed, because none of its tests ran"
        failed=$((failed + 1))
    elif record_pass "$1" "$2" "$3" "$seconds" "$p" "$s"; then
        echo "== recorded in $record_file"
    else
        echo "== $2 passed, but $record_file cannot be written"
        failed=$((failed + 1))
    fi
}
