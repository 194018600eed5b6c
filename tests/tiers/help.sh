# shellcheck shell=bash
# Prints the stages and parts of a tier. The description of NAME is the comment directly above the function TIER_NAME.

# describe_parts TIER FILE NAME...: fails if a name has no description. NAME-1, NAME-2 and so on may share the function TIER_NAME.
describe_parts() {
    awk -v tier="$1" -v names="${*:3}" '
        /^# shellcheck/ { next }
        /^# / { comment = comment substr($0, 2); next }
        match($0, "^" tier "_[a-z0-9-]+\\(\\)") { described[substr($0, length(tier) + 2, RLENGTH - length(tier) - 3)] = comment }
        { comment = "" }
        END {
            count = split(names, list, " ")
            for (i = 1; i <= count; i++) {
                name = label = list[i]
                if (!(name in described) && sub(/-[0-9]+$/, "", name)) {
                    while (list[i + 1] ~ "^" name "-[0-9]+$") i++
                    if (list[i] != label) label = label " to " substr(list[i], length(name) + 2)
                }
                if (described[name] == "") { print "no comment describes " tier "_" name >"/dev/stderr"; code = 1 }
                line = sprintf("  %-22s", label)
                words = split(described[name], word, " ")
                for (w = 1; w <= words; w++) {
                    if (length(line word[w]) >= 120) { print line; line = sprintf("%24s", "") }
                    line = line " " word[w]
                }
                print line
            }
            exit code
        }' "$2"
}
