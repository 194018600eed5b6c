# shellcheck shell=bash
# Assertions. Tests run under "set -e", so any command that fails also fails the test.

wait_limit=300     # seconds; turns a hang into a failure

fail() {
    echo "failure: $*" >&2
    exit 1
}

note() { echo "$(date +%T) $*"; }

# await DESCRIPTION COMMAND...: polls until the command succeeds.
await() {
    local deadline=$((SECONDS + wait_limit)) output
    until output=$("${@:2}" 2>&1); do
        ((SECONDS < deadline)) || fail "timed out waiting until $1; last output: $output"
        sleep 1
    done
    note "$1"
}

# refute DESCRIPTION COMMAND...: fails if the command succeeds. "set -e" ignores a command that is negated with "!".
refute() { ! ("${@:2}") || fail "$1"; }

# expect_equal DESCRIPTION EXPECTED ACTUAL
expect_equal() { [[ $2 == "$3" ]] || fail "$1: expected \"$2\", but got \"$3\""; }
