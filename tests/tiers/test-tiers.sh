#!/usr/bin/env bash
# Tests the scripts of this folder on a made-up slow tier, in a temporary git repository.
set -uo pipefail
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Runs the tier, whose parts print the files of their names, and leaves its output in the file "output".
run() (
    source "$here/stages.sh"
    source "$here/record.sh"
    source "$here/slow.sh"
    # shellcheck disable=SC2034  # read by run_slow_tier
    sample_parts=(first second share-1)
    # shellcheck disable=SC2329,SC2317  # called by name
    {
        prepare_sample() { :; }
        describe_gaps() { :; }
        sample_first() { cat first; }
        sample_second() { cat second && [[ ! -e crash ]]; }
        sample_share() { cat "share-$1"; }
    }
    run_slow_tier sample "$@" >output
)

recorded() { awk '/^sample/ { print $2 }' tests/last-passed.txt | paste -sd ' '; }
field_of() { awk -v part="$1" -v field="$2" '$2 == part { print $field }' tests/last-passed.txt; }
commit() { git add . && git -c user.name=test -c user.email=test@example.invalid -c commit.gpgsign=false commit -qm test; }

next_runs_each_part_that_never_passed() {
    run next && [[ $(recorded) == first ]] && run next && [[ $(recorded) == 'first second' ]] && run next &&
        [[ $(recorded) == 'first second share-1' ]]
}

next_runs_the_oldest_part_and_replaces_only_its_line() {
    printf '%s\n' 'sample first 2020-03-01T00:00:00Z a' 'sample second 2020-01-01T00:00:00Z b' 'sample share-1 2020-02-01T00:00:00Z c' \
        'other third 2010-01-01T00:00:00Z d' >>tests/last-passed.txt
    run next && [[ $(cut -c 1 tests/last-passed.txt | paste -sd '') == '#osss' && $(field_of first 4)$(field_of share-1 4) == ac ]] &&
        [[ $(field_of second 4) == "$(git rev-parse --short=8 HEAD)" ]]
}

uncommitted_changes_are_marked() { echo >>changed && run first && [[ $(field_of first 4) == *+ ]]; }

failed_part_is_not_recorded_and_the_others_still_run() {
    echo '3 passed, 1 failed, 0 skipped' >first
    ! run && [[ $(recorded) == 'second share-1' && $(tail -n 1 output) == '7 passed, 1 failed, 0 skipped' ]]
}

part_that_exits_with_an_error_has_failed() { touch crash && ! run second && [[ -z $(recorded) ]]; }

part_without_a_summary_has_failed() { echo 'no totals' >first && ! run first && [[ -z $(recorded) ]]; }

part_that_skips_everything_has_failed() { echo '0 passed, 0 failed, 4 skipped' >first && ! run first && [[ -z $(recorded) ]]; }

resumed_part_runs_only_the_tests_that_have_not_passed_and_is_marked() (
    source "$here/stages.sh"
    source "$here/record.sh"
    source "$here/slow.sh"
    source "$here/projects.sh"
    # shellcheck disable=SC2329,SC2317  # called by name
    {
        prepare_sample() { :; }
        describe_gaps() { :; }
        sample_first() { run_projects Depth=x Fake.csproj; }
        dotnet() { echo "$4" >.build/filter && cp .build/trx "$results/Fake.trx"; }
    }
    row() { echo "<UnitTestResult id=\"1\" testName=\"$1\" outcome=\"$2\" />"; }
    mkdir .build
    { row A.One Passed && row 'A.Two(x: 1)' Passed && row 'A.Two(x: 2)' Failed; } >.build/trx
    echo '<Counters total="3" executed="3" passed="2" />' >>.build/trx
    ! (run_slow_tier sample first >output) || return
    { row 'A.Two(x: 1)' Passed && row 'A.Two(x: 2)' Passed && echo '<Counters total="2" executed="2" passed="2" />'; } >.build/trx
    is_resumed=true run_slow_tier sample first >output && [[ $(<.build/filter) == '(Depth=x)&FullyQualifiedName!=A.One' ]] &&
        [[ $(field_of first 4) == *'~' && $(field_of first 6) == 3 ]]
)

stale_parts_are_those_without_a_recent_pass() (
    source "$here/record.sh"
    printf '%s\n' 'sample first 2020-03-01T00:00:00Z a' 'sample second 2020-01-01T00:00:00Z b' >>tests/last-passed.txt
    list_stale_parts 2020-02-01T00:00:00Z sample first second third >output
    [[ $(<output) == $'sample second 2020-01-01T00:00:00Z\nsample third never' ]]
)

help_prints_the_comment_above_each_part_and_fails_without_one() (
    source "$here/help.sh"
    printf '%s\n' '# Not this.' '' '# One' '# two.' 'sample_a-1() {' '}' '# Shared.' 'sample_share() { :; }' 'sample_bare() { :; }' >parts
    describe_parts sample parts a-1 share-1 share-2 >output && [[ $(tr -s ' \n' ' ' <output) == ' a-1 One two. share-1 to 2 Shared. ' ]] &&
        ! describe_parts sample parts bare >output 2>&1
)

long_searches_run_in_the_stage_search_and_only_there() (
    source "$here/stages.sh"
    source "$here/projects.sh"
    source "$here/searches.sh"
    source "$here/gate.sh"
    long_searches=([tests/tools/Long]='A.One B.')
    # shellcheck disable=SC2329,SC2317  # called by name
    {
        list_gate_projects() { printf '%s\n' tests/tools/Long/Long.csproj tests/unit/Short/Short.csproj; }
        run_project() { echo "${2##*/} ${1#"$gate_filter"}" >>filters; }
        add_up() { sort filters && rm filters; }
    }
    gate_tests >output && [[ $(<output) == $'Long.csproj &FullyQualifiedName!~A.One&FullyQualifiedName!~B.\nShort.csproj ' ]] &&
        gate_search >output && [[ $(<output) == 'Long.csproj &(FullyQualifiedName~A.One|FullyQualifiedName~B.)' ]]
)

every_project_with_long_searches_is_one_of_the_gate() (
    cd "$here/../.." || return
    source "$here/projects.sh"
    source "$here/searches.sh"
    source "$here/gate.sh"
    listed=$(list_gate_projects)
    for folder in "${!long_searches[@]}"; do [[ $listed == *"$folder/"* ]] || return; done
)

every_real_part_has_a_description() {
    local tier
    for tier in gate daemons system deep; do "$here/../../test.sh" "$tier" --help 2>output >/dev/null || return; done
}

passed=0 failed=0
for test in next_runs_each_part_that_never_passed next_runs_the_oldest_part_and_replaces_only_its_line uncommitted_changes_are_marked \
    failed_part_is_not_recorded_and_the_others_still_run part_that_exits_with_an_error_has_failed part_without_a_summary_has_failed \
    part_that_skips_everything_has_failed help_prints_the_comment_above_each_part_and_fails_without_one \
    every_real_part_has_a_description resumed_part_runs_only_the_tests_that_have_not_passed_and_is_marked \
    stale_parts_are_those_without_a_recent_pass long_searches_run_in_the_stage_search_and_only_there \
    every_project_with_long_searches_is_one_of_the_gate; do
    mkdir -p "$scratch/$test/tests" && cd "$scratch/$test" || exit 73
    echo '# header' >tests/last-passed.txt
    printf '%s\n' .build output >.gitignore
    echo '2 passed, 0 failed, 0 skipped' | tee first second >share-1
    if git init -q && commit && "$test"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
        echo "FAILED $test"
        cat output tests/last-passed.txt
    fi
done
echo "$passed passed, $failed failed, 0 skipped"
((failed == 0))
