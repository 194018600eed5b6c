#!/usr/bin/env bash
# Runs the tests of one suite in order, and appends the name of each that passes to $LAB/passed. run.sh starts it in new namespaces.
# A test begins where the one before it ended, so the first failure ends the suite.
set -uo pipefail

# shellcheck source=lib/all.sh
source "$GUESTS/lib/all.sh"
suite=$1
tests=()
after_each_test() { :; }
# shellcheck source=/dev/null
source "$GUESTS/suites/$suite.sh"

: >"$LAB/passed"
for test in set_up "${tests[@]}"; do
    started=$SECONDS
    # Not in a condition, where bash would ignore "set -e".
    (
        set -eE
        trap 'echo "failed at ${BASH_SOURCE[0]##*/}:$LINENO: $BASH_COMMAND"' ERR
        "$test"
        after_each_test
    ) </dev/null >"$LAB/$test.log" 2>&1
    code=$?
    if ((code != 0)); then
        echo "FAILED $suite: $test"
        tail -n 40 "$LAB/$test.log"
        tail -n 30 "$LAB/events" "$LAB"/*.journal
        exit 1
    fi
    [[ $test == set_up ]] || echo "$test" >>"$LAB/passed"
    echo "  $suite: $test ($((SECONDS - started)) s)"
done
