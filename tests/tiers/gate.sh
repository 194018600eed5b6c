# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154  # these variables are shared with test.sh and the other scripts of this folder
# "./test.sh" and "./test.sh all": one build, and every test without a Depth trait. The seeds are fixed.
#
# The stages run side by side and keep all processors busy. No test here may need root, an installed package or a short real timeout.

quick_stages=(tests traces mutants scripts)
thorough_stages=(analyzers format lint explore search)
gate_stages=("${quick_stages[@]}" "${thorough_stages[@]}" fuzz)
gate_filter='Depth!=daemons&Depth!=system'

run_gate() {
    local left_out='real leases, the keeper and fencing (./test.sh daemons), real systems (system), searches with fresh seeds (deep)'
    begin_run commit 1
    export DOTNET_TC_CallCountThreshold=0x400    # most code of the tests runs too briefly to be worth optimizing
    case $* in
        '')
            time_limit=900 run_side_by_side build 'mutants scripts' traces
            left_out="analyzers, linters and long searches (./test.sh all), $left_out"
            ;;
        all) run_side_by_side analyzers 'format lint mutants scripts' 'explore search' ;;    # explore replays the traces too
        *) run_gate_stages "$@" ;;
    esac
    end_run "left out: $left_out"
}

run_gate_stages() {
    local stage
    if [[ " $* " == *' analyzers '* ]]; then
        show_stage analyzers gate_analyzers || return
    elif [[ ! $* =~ ^((lint|format|mutants|scripts)\ ?)+$ ]]; then
        show_stage build gate_build || return
    fi
    for stage; do [[ $stage == analyzers ]] || show_stage "$stage" "gate_$stage"; done
}

# run_side_by_side BUILD_STAGE "STAGE..." "STAGE...": runs the first stages beside the build, and the others beside the tests.
run_side_by_side() {
    local stage beside=$2
    run_in_background "$2"
    if show_stage "$1" "gate_$1"; then
        beside+=" $3"
        run_in_background "$3"
        show_stage tests gate_tests
    fi
    wait
    for stage in $beside; do collect_stage "$stage"; done
}

# run_in_background "STAGE..."
run_in_background() {
    local stage
    for stage in $1; do run_stage "$stage" "gate_$stage"; done >/dev/null &
}

# Prints the projects that have tests for this tier. The slowest come first.
list_gate_projects() {
    local project
    for project in $(list_projects '^tests/(tools|coyote)/') $(list_projects '^tests/(integration|system|unit)/'); do
        project_contains "$project" 'assembly: AssemblyTrait("Depth"' || echo "$project"
    done
}

gate_build() {
    local projects
    mapfile -t projects < <(list_gate_projects)
    uncounted build_projects "${projects[@]}" tests/coyote/Runner/Membership.Exploration.csproj
}

# The unit tests, the integration tests that run in one process, the simulator's scenarios, and a short Coyote search of partitions.
gate_tests() {
    local projects projects_at_once narrow_filter=without_long_searches
    projects_at_once=$(nproc)
    mapfile -t projects < <(list_gate_projects)
    run_projects "$gate_filter" "${projects[@]}"
}

# The explorer's canaries and regression traces.
gate_traces() { explore --suite "$(awk '/^[a-z]/ { print $1 }' tests/coyote/regressions.txt | paste -sd ,)" --iterations 1 --exhaust 0; }

# Builds the whole solution with the analyzers for C#, whose warnings are errors. The other stages then use this build.
gate_analyzers() { RunAnalyzers=true one_test build_solution; }

# The linters for shell, Python and JavaScript.
gate_lint() { scripts/lint.sh; }

# Every regression trace and every suite of the explorer. The exhaustive suites are only sampled: the stage "search" completes
# those of two nodes, and the deep tier all of them.
gate_explore() { explore --iterations 8 --exhaust 0; }

# The long searches among the xunit tests: Coyote's other clusters, the simulator's seeds, and random and exhaustive histories.
gate_search() {
    local project projects=() narrow_filter=only_long_searches results=$results/search
    mkdir -p "$results"
    for project in $(list_gate_projects); do
        [[ -z ${long_searches[${project%/*}]:-} ]] || projects+=("$project")
    done
    run_projects "$gate_filter" "${projects[@]}"
}

# Checks that each mutant still applies. The deep tier checks that it is detected.
gate_mutants() { one_test check_mutants; }

check_mutants() {
    tests/tools/ActivitySearch/mutants/run.sh --check && tests/coyote/mutants/run.sh --check &&
        patch --dry-run -s -p1 <tests/system/EndToEnd/Generative/kill-at-lease-end.patch
}

# The scripts of tests/tiers themselves.
gate_scripts() { tests/tiers/test-tiers.sh; }

# A million inputs for the parsers. The tests already run the corpus and the property tests of every parser, and the deep tier a longer campaign.
gate_fuzz() { fuzz --executions 1000000; }

# The layout of C# code.
gate_format() { one_test dotnet format whitespace . --folder --verify-no-changes --exclude .build '**/obj'; }
