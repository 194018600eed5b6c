# shellcheck shell=bash
# The parts of "./test.sh deep": long searches from a fresh seed. Each part takes at most 20 minutes on two cores, including the build.
#
# Most searches run for a fixed time, so a faster machine searches more. Repeat a part to search further.

mutant_shards=12
deep_parts=(fuzz activity simulator explore coyote exhaustive unit-seeds soak model activity-mutants)
for ((shard = 1; shard <= mutant_shards; shard++)); do deep_parts+=("mutants-$shard"); done

# The model checker needs no build, and the scripts of the mutants build what they need.
prepare_deep() { [[ $* =~ ^((model|activity-mutants|mutants-[0-9]+)\ ?)+$ ]] || show_stage build uncounted build_solution; }

simulate() {
    echo "simulator: $* --base $MEMBERSHIP_TEST_SEED"
    DOTNET_GCHeapHardLimit=0x180000000 dotnet tests/tools/Simulation/bin/Release/net10.0/Membership.Simulation.dll "$@" \
        --base "$MEMBERSHIP_TEST_SEED" --jobs "$(nproc)"
}

# Simulated clusters with all workloads, in one process under coverlet, for MEMBERSHIP_SIMULATOR_CPU processor seconds. Then lists the
# methods that no run has reached.
deep_simulator() {
    local copy=.build/simulator collector status=0
    collector=$(dotnet msbuild tests/tools/Simulation -getProperty:PkgCoverlet_Collector)/build/net10.0

    # Coverlet rewrites the assemblies, so it gets a copy.
    rm -rf "$copy" && mkdir -p "$copy" && cp -r tests/tools/Simulation/bin/Release/net10.0 "$copy/bin"
    MEMBERSHIP_SIMULATOR_CPU=${MEMBERSHIP_SIMULATOR_CPU:-1500} DOTNET_TieredPGO=1 DOTNET_GCHeapHardLimit=0x180000000 \
        dotnet test "$copy/bin/Membership.Simulation.dll" --filter SimulationTests.Random_seeds --logger 'console;verbosity=detailed' \
        --test-adapter-path "$collector" --settings tests/tools/Simulation/Coverage/coverlet.runsettings \
        --results-directory "$copy/results" || status=1
    one_test print_unreached "$status" "$copy"/results/*/coverage.json
}

# print_unreached STATUS FILE: fails if the campaign has ended with that status, or has reached too little.
print_unreached() { dotnet tests/tools/Simulation/bin/Release/net10.0/Membership.Simulation.dll --unreached "$2" && return "$1"; }

# Twenty simulated runs of six virtual hours, with faults that nobody repairs.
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

# Ten million inputs for the parsers. The limit is a count, because a time limit leaves the slowest targets void on a busy machine.
deep_fuzz() { fuzz --executions 10000000; }

# The full search of the resource model.
deep_activity() { one_test dotnet tests/tools/ActivitySearch/bin/Release/net10.0/Membership.ActivitySearch.dll; }

# The ring's membership protocol in Promela. Counts one test for each property and each inserted fault.
deep_model() { docs/internals/protocol/model/check.sh .build/model deep; }

# The search of the resource model must detect a bug in each of the model's safety rules.
deep_activity-mutants() { tests/tools/ActivitySearch/mutants/run.sh; }

# Each mutant in tests/coyote/mutants must be detected by the test that it names. Each part takes a share of the mutants.
# shellcheck disable=SC2154  # slow.sh sets "passes"
deep_mutants() { tests/coyote/mutants/run.sh --shard "$1/$mutant_shards" --base "$MEMBERSHIP_TEST_SEED" --passes "$passes"; }
