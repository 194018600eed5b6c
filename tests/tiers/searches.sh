# shellcheck shell=bash
# The searches that the default tier runs briefly and the deep tier runs at length. Each failure prints the command that replays it.

# explore OPTION...: first the canaries, which test the explorer itself, then the regression traces and the suites.
explore() {
    local runner=(dotnet tests/coyote/Runner/bin/Release/net10.0/Membership.Exploration.dll) code=0
    "${runner[@]}" --canary | tee .build/explorer-canary.log || code=1
    echo "explorer: $* --seed $MEMBERSHIP_TEST_SEED"
    "${runner[@]}" "$@" --seed "$MEMBERSHIP_TEST_SEED" --jobs "$(nproc)" | tee .build/explorer-suites.log |
        grep --line-buffered -vE '^  ([a-z]+[0-9]* +[0-9]+ iterations|(not )?exhausted)' || code=1    # these details stay in the log
    add_up .build/explorer-canary.log .build/explorer-suites.log
    return "$code"
}

# fuzz OPTION...: counts one test for each target. A void target has failed.
fuzz() {
    local log=.build/fuzz.log code well failed void
    dotnet tests/tools/Fuzz/bin/Release/net10.0/Membership.Fuzz.dll "$@" --jobs "$(nproc)" --seed "$MEMBERSHIP_TEST_SEED" \
        --keep .build/fuzz-failures | tee "$log"
    code=$?
    read -r well failed void < <(sed -n '$s/.*, \([0-9]*\) targets well, \([0-9]*\) failed, \([0-9]*\) void$/\1 \2 \3/p' "$log") || return 1
    echo "$well passed, $((failed + void)) failed, 0 skipped"
    return "$code"
}
