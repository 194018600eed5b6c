# shellcheck shell=bash
# Runs stages and adds up their results.
#
# A stage is a command that returns non-zero if it failed. Its last line is "N passed, N failed, N skipped". Its output is kept in
# .build/stage-NAME.log.

results=$PWD/.build/test-results
passed=0 failed=0 skipped=0 failures=()

# begin_run DEPTH SEED: tests read both from the environment. A seed that the caller has set wins.
begin_run() {
    export MEMBERSHIP_TEST_DEPTH=$1 MEMBERSHIP_TEST_SEED=${MEMBERSHIP_TEST_SEED:-$2}
    [[ $MEMBERSHIP_TEST_SEED =~ ^[0-9]{1,9}$ ]] || { echo "MEMBERSHIP_TEST_SEED must be a number of at most nine digits" >&2; exit 64; }
    rm -rf "$results"
    mkdir -p "$results" || exit 73
    echo "== MEMBERSHIP_TEST_SEED=$MEMBERSHIP_TEST_SEED"
}

# run_stage NAME COMMAND...: prints the output and logs it. count_stage reads the result, so this may run in the background.
run_stage() {
    local name=$1 started=$SECONDS code pipe reader
    exec {pipe}> >(tee ".build/stage-$name.log")
    reader=$!
    "${@:2}" >&"$pipe" 2>&1 {pipe}>&-    # a process that outlives its test must not inherit the pipe and keep it open
    code=$?
    exec {pipe}>&-
    wait "$reader"    # the summary line must be in the file
    echo "$code $((SECONDS - started))" >".build/stage-$name.end"
}

# Prints "PASSED FAILED SKIPPED" of the stage $1. A stage without a summary line, or with a non-zero exit code, has failed.
read_stage() {
    local code seconds p f s
    read -r code seconds <".build/stage-$1.end"
    read -r p f s < <(tail -n 1 ".build/stage-$1.log" | sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed, \([0-9]*\) skipped$/\1 \2 \3/p')
    [[ -n $s ]] || p=0 f=1 s=0
    [[ $code == 0 ]] || ((f > 0)) || f=1
    echo "$p $f $s"
}

# Adds the result of the stage $1 to the totals. Returns false if it failed.
count_stage() {
    local seconds p f s
    read -r _ seconds <".build/stage-$1.end"
    read -r p f s < <(read_stage "$1")
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    printf '== %s: %s after %d s\n' "$1" "$( ((f == 0)) && echo ok || echo FAILED)" "$seconds"
    ((f == 0)) || failures+=("$1")
    ((f == 0))
}

# show_stage NAME COMMAND...: runs and counts a stage in the foreground.
show_stage() {
    printf '== %s (at %d:%02d)\n' "$1" $((SECONDS / 60)) $((SECONDS % 60))
    run_stage "$@"
    count_stage "$1"
}

# Prints and counts the stage $1, which has run in the background.
collect_stage() {
    cat ".build/stage-$1.log"
    count_stage "$1"
}

# uncounted COMMAND...: makes a stage of a command that runs no tests.
uncounted() { "$@" && echo "0 passed, 0 failed, 0 skipped"; }

# one_test COMMAND...: makes a stage of a command that counts as one test.
one_test() {
    "$@" || { echo "0 passed, 1 failed, 0 skipped"; return 1; }
    echo "1 passed, 0 failed, 0 skipped"
}

# Prints the sum of the summary lines of several logs. A log without one counts as a failure.
add_up() {
    tail -qn 1 "$@" | awk -v logs=$# '
        / passed, .* failed, .* skipped$/ { p += $1; f += $3; s += $5; n++ }
        END { if (n < logs) f++; printf "%d passed, %d failed, %d skipped\n", p, f, s }'
}

# end_run [NOTE]: repeats the failures, because often only the end of a long log is read, and prints the totals.
end_run() {
    local stage
    for stage in "${failures[@]}"; do
        echo "== failed in $stage (.build/stage-$stage.log):"
        grep -E -A 6 '^ *(Failed|FAILED|failed) ' ".build/stage-$stage.log" | cut -c 1-300 | head -n 40
    done
    (($# == 0)) || echo "== $1"
    printf '== all stages: %d min %d s\n' $((SECONDS / 60)) $((SECONDS % 60))
    echo "$passed passed, $failed failed, $skipped skipped"
    ((failed == 0))
}
