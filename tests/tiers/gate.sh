# shellcheck shell=bash
# "./test.sh": one build, the linters, and every test without a Depth trait. The seeds are fixed.
#
# The stages run side by side and keep all processors busy. No test here may need root, an installed package or a short real timeout.

# shellcheck disable=SC2034  # read by test.sh
gate_stages=(lint format tests explore mutants scripts)

run_gate() {
    begin_run commit 1
    export DOTNET_TC_CallCountThreshold=0x400    # most code of the tests runs too briefly to be worth optimizing
    if (($#)); then run_gate_stages "$@"; else run_whole_gate; fi
    end_run 'left out: real leases, the keeper and fencing (./test.sh daemons), real systems (system), long searches (deep)'
}

run_gate_stages() {
    local stage
    [[ $* =~ ^((lint|format|mutants|scripts)\ ?)+$ ]] || show_stage build uncounted build_solution || return
    for stage; do show_stage "$stage" "gate_$stage"; done
}

run_whole_gate() {
    local stage beside=(format lint mutants scripts)
    run_in_background "${beside[@]}"
    if show_stage build uncounted build_solution; then
        beside+=(explore)
        run_in_background explore
        show_stage tests gate_tests
    fi
    wait
    for stage in "${beside[@]}"; do collect_stage "$stage"; done
}

run_in_background() {
    local stage
    for stage; do run_stage "$stage" "gate_$stage"; done >/dev/null &
}

# The unit tests, the simulator's seeds, the Coyote tests, and the integration tests that run in one process.
gate_tests() {
    local project projects=() projects_at_once
    # shellcheck disable=SC2034  # read by run_projects
    projects_at_once=$(nproc)
    # The searches take longest, so they start first.
    for project in $(list_projects '^tests/(tools|coyote)/') $(list_projects '^tests/(integration|system|unit)/'); do
        project_contains "$project" 'assembly: AssemblyTrait("Depth"' || projects+=("$project")
    done
    run_projects 'Depth!=daemons&Depth!=system' "${projects[@]}"
}

# The linters for shell, Python and JavaScript. The build runs the analyzers for C#.
gate_lint() { scripts/lint.sh; }

# Every regression trace and every suite of the explorer. The exhaustive suites are only sampled: IdealTests completes
# those of two nodes, and the deep tier all of them.
gate_explore() { explore --iterations 8 --exhaust 0; }

# Checks that each mutant still applies. The deep tier checks that it is detected.
gate_mutants() { one_test check_mutants; }

check_mutants() {
    tests/tools/ActivitySearch/mutants/run.sh --check && tests/coyote/mutants/run.sh --check &&
        patch --dry-run -s -p1 <tests/system/EndToEnd/Generative/kill-at-lease-end.patch
}

# The scripts of tests/tiers themselves.
gate_scripts() { tests/tiers/test-tiers.sh; }

# Only on request: the tests already run the corpus and the property tests of every parser, and the deep tier a longer campaign.
gate_fuzz() { fuzz --executions 1000000; }

# The layout of C# code. This needs no build, so it runs beside that.
gate_format() { one_test dotnet format whitespace . --folder --verify-no-changes --exclude .build '**/obj'; }
