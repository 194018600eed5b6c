# shellcheck shell=bash
# The searches that the default tier runs briefly and the deep tier runs at length. Each failure prints the command that replays it.

# The xunit tests that the stage "search" runs instead of the stage "tests", by project. Each word is a part of a test's full name.
declare -A long_searches=(
    [tests/tools/Simulation]='SimulationTests.Workload_violates SimulationTests.Text_of_a_plan_repeats SimulationTests.Random_seeds
        SoakTests.'
    [tests/coyote/Cluster]='SuiteTests.Permanent_link_failure SuiteTests.Duplicate_delivery SuiteTests.Every_offered_action
        SuiteTests.Two_quorate_partitions IdealTests.Exhaustive_search'
    [tests/coyote/Partitions]='PartitionTests.Five_nodes PartitionTests.Even_split PartitionTests.Tie_breaker PartitionTests.Pair_with
        PartitionTests.Replicas_ PartitionTests.Caches_ PartitionTests.One_failure ReplicaSearchTests.'
    [tests/tools/ActivitySearch]='ActivitySearchTests.No_history'
    [tests/tools/Fuzz]='PropertyTests.Arbitrary_bytes'
    [tests/integration/Daemon.Tests]='IncidentTests.Ten_minutes_of_crashes'
    [tests/unit/Dlm.Tests]='ModelTests.Lock_table_matches'
    [tests/unit/Failover.Tests]='RandomEventOrderTests. DecisionLogTests.Log_drops_the_oldest RetryTests.Retry_delay_stays'
    [tests/unit/Quorum.Tests]='TruthTableTests. FileHistoryTests.With_differing_files HistoryTests.Random_histories'
)

# without_long_searches PROJECT and only_long_searches PROJECT print complementary conditions for a test filter.
without_long_searches() {
    local name
    for name in ${long_searches[${1%/*}]:-}; do printf '&FullyQualifiedName!~%s' "$name"; done
}

only_long_searches() {
    local name names=''
    for name in ${long_searches[${1%/*}]}; do names+="|FullyQualifiedName~$name"; done
    printf '&(%s)' "${names#|}"
}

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
