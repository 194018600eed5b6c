# Two builds in turns, for benchmarks that are scripts; source it after daemons.sh, with root set.
#
#   builds_find DIR       builds this clone and what judges, and finds the programs of both; DIR is the other clone
#   builds_order ROUND    who is measured in a round, counted from 1: each comes first, second and last equally often
#   builds_use SERIES     MBR and MEMBERSHIPD name the programs of beforeA, beforeB or now
#   builds_judge ROUNDS   reads results (see bench/lib/Program.cs) and writes which rows are slower; fails when one is

BUILDS_JUDGE=$root/bench/lib/bin/Release/net10.0/Membership.Bench.dll

builds_find() {
    dotnet build "$root/bench/lib" -c Release -v quiet -clp:NoSummary >&2
    "$root/scripts/launch.sh" --build-only
    builds_older=$(dotnet "$BUILDS_JUDGE" programs "$1") || exit
    builds_newer=$(dotnet "$BUILDS_JUDGE" programs "$root") || exit
    # The caller may name other programs, such as the native ones.
    [ "$MEMBERSHIPD" = "$root/membershipd" ] || builds_newer=$MEMBERSHIPD$'\n'${builds_newer#*$'\n'}
    [ "$MBR" = "$root/mbr" ] || builds_newer=${builds_newer%$'\n'*}$'\n'$MBR
    export DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")}     # the launchers would find it
}

builds_order() {
    local twice=(beforeA now beforeB beforeA now)
    echo "${twice[@]:($1 - 1) % 3:3}"
}

builds_use() {
    { read -r MEMBERSHIPD; read -r MBR; } <<< "$([ "$1" = now ] && echo "$builds_newer" || echo "$builds_older")"
}

builds_judge() {
    dotnet "$BUILDS_JUDGE" judge "$1"
}
