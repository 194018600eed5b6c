# shellcheck shell=bash
# The record of the commit at which each part of the slow tiers last passed.

record_file=tests/last-passed.txt

# oldest_part TIER PART...: prints the part whose last pass is oldest. Parts that have never passed come first, in the order given.
oldest_part() {
    local part
    for part in "${@:2}"; do
        echo "$(awk -v tier="$1" -v part="$part" '$1 == tier && $2 == part { time = $3 } END { print time ? time : 0 }' "$record_file") $part"
    done | LC_ALL=C sort -s -k 1,1 | awk 'NR == 1 { print $2 }'
}

# Prints the commit under test. The suffix "+" means that the tree has other changes than those of the record.
describe_commit() {
    local commit
    if [[ ! -e .git ]] || ! commit=$(git rev-parse --short=8 HEAD 2>/dev/null); then echo unknown; return; fi
    [[ -z $(git status --porcelain -- . ":!$record_file") ]] || commit+=+
    echo "$commit"
}

# record_pass TIER PART COMMIT SECONDS PASSED SKIPPED
record_pass() (
    exec 9>.build/record.lock && flock 9 || exit
    {
        grep '^#' "$record_file"
        {
            awk -v tier="$1" -v part="$2" '/^[^#]/ && !($1 == tier && $2 == part)' "$record_file"
            printf '%-7s %-21s %s  %-9s %7d %7d %7d\n' "$1" "$2" "$(date -u +%FT%TZ)" "$3" $((($4 + 59) / 60)) "$5" "$6"
        } | LC_ALL=C sort
    } >"$record_file.new" && mv "$record_file.new" "$record_file"
)

# list_stale_parts TIME TIER PART...: prints the parts without a pass since that time, which has the record's format.
list_stale_parts() {
    local part
    for part in "${@:3}"; do
        awk -v since="$1" -v tier="$2" -v part="$part" '
            $1 == tier && $2 == part { time = $3 }
            END { if (time < since) print tier, part, time ? time : "never" }' "$record_file"
    done
}
