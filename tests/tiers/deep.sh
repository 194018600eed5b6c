# shellcheck shell=bash
# The parts of "./test.sh deep": long searches from a fresh seed. Each part takes at most 20 minutes on two cores, including the build.
#
# Most searches run for a fixed time, so a faster machine searches more. Repeat a part to search further.

mutant_shards=12
deep_parts=(fuzz activity simulator simulator-resources simulator-data explore coyote exhaustive unit-seeds soak model activity-mutants)
for ((shard = 1; shard <= mutant_shards; shard++)); do deep_parts+=("mutants-$shard"); done

# The model checker needs no build, and the mutants are built in a copy of the tree.
prepare_deep() { [[ $* =~ ^((model|activity-mutants|mutants-[0-9]+)\ ?)+$ ]] || show_stage build uncounted build_solution; }

simulate() {
    echo "simulator: $* --base $MEMBERSHIP_TEST_SEED"
    DOTNET_GCHeapHardLimit=0x180000000 dotnet tests/tools/Simulation/bin/Release/net10.0/Membership.Simulation.dll "$@" \
        --base "$MEMBERSHIP_TEST_SEED" --jobs "$(nproc)"
}

# simulate_mixes MINUTES MIX...: one campaign of this length for each mix of faults. Each campaign counts as one test.
simulate_mixes() {
    local mix options failed=0
    for mix in "${@:2}"; do
        read -ra options <<<"$mix"
        simulate --minutes "$1" "${options[@]}" || failed=$((failed + 1))
    done
    echo "$(($# - 1 - failed)) passed, $failed failed, 0 skipped"
    ((failed == 0))
}

deep_simulator() { simulate_mixes 5 '--nodes 5' '--nodes 3 --contention'; }
deep_simulator-resources() { simulate_mixes 3 '--fencing --services' '--owners --placement --readiness --sets' --ride-through --hiccups \
  --edits '--edits --faults' --mounts; }
deep_simulator-data() { simulate_mixes 3 --copies --checkpoints --applies '--nodes 3 --lock-restarts' '--nodes 3 --chosen-leases'; }

# Six virtual hours with faults that nobody repairs.
deep_soak() { one_test simulate --soak 6h --seeds 20; }

# Every suite of the project's explorer.
deep_explore() { explore --seconds 4; }

# The partition tests on Microsoft Coyote, with many times their usual iterations.
deep_coyote() {
    hang_limit=20min MEMBERSHIP_COYOTE_ROUNDS=${MEMBERSHIP_COYOTE_ROUNDS:-12} \
        run_projects PartitionTests tests/coyote/Partitions/Membership.Partitions.csproj
}

# Runs every exhaustive suite to completion.
deep_exhaustive() { explore --iterations 1; }

# The unit tests and the tests of the tools. Those that draw seeds use the fresh one, and some draw more of them in this tier.
deep_unit-seeds() {
    local projects
    mapfile -t projects < <(list_projects '^tests/(unit|tools|coyote/Cluster)/')
    run_projects 'Depth!=daemons&Depth!=system' "${projects[@]}"
}

# A count, because a time limit leaves the slowest targets void on a busy machine.
deep_fuzz() { fuzz --executions 10000000; }

# The full search of the resource model.
deep_activity() { one_test dotnet tests/tools/ActivitySearch/bin/Release/net10.0/Membership.ActivitySearch.dll; }

# The ring's membership protocol in Promela. Counts one test for each property and each inserted fault.
deep_model() { docs/internals/protocol/model/check.sh .build/model deep; }

deep_activity-mutants() { tests/tools/ActivitySearch/mutants/run.sh; }
deep_mutants() { tests/coyote/mutants/run.sh --shard "$1/$mutant_shards" --base "$MEMBERSHIP_TEST_SEED"; }
