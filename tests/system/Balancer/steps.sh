# shellcheck shell=bash
# What the balancer's test scripts share. The caller lists its tests in $tests, defines set_up and test_NAME, and calls run_tests.

(($# == 0)) || tests=("$@")
if ((EUID != 0)) || ! hash nft python3; then
    echo "skipped: these tests need root, nftables and python3"
    echo "0 passed, 0 failed, ${#tests[@]} skipped"
    exit 0
fi
# shellcheck source=lab.sh
. "$(dirname "${BASH_SOURCE[0]}")/lab.sh"
traffic=$root/tests/system/Balancer/traffic.py

# example LANGUAGE NUMBER: prints a code block of the manual. Blocks that name a host or a file in their first line do not count.
example() {
    awk -v start="\`\`\`$1" -v wanted="$2" '
        /^```/ { is_first = $0 == start; inside = 0; next }
        is_first { is_first = 0; inside = !/^# (On |File \/)/ && ++seen == wanted }
        inside' "$root/docs/recipes/load-balancing.md"
}

# prints PATTERN COMMAND...: the whole output must match.
prints() {
    local output
    output=$("${@:2}" 2>&1) || output+=" exit $?"
    [[ $output =~ ^$1$ ]] || { echo "${*:2}: expected '$1', got '$output'"; return 1; }
}

ask() { at client python3 "$traffic" "$@"; }

# from ADDRESS COMMAND...: the client uses this source address.
from() { SOURCE=$1 "${@:2}"; }

count_connections() { mbr balancer show "$1" --json | grep -o '"connections":[0-9]*' | awk -F: '{ sum += $2 } END { print sum }'; }
all_applied() { mbr balancer show --json >shown && grep -q '"applied":true' shown && ! grep '"applied":false' shown; }
route_via() { ip -n "$1" route add default via "10.0.$2.$3" && ip -n "$1" route add default via "fd00:$2::$3"; }

# Opens connections, which last until the test ends, and stores their servers in $opened.
hold() {
    coproc ask hold "$@"
    exec 3>&"${COPROC[1]}" 4<&"${COPROC[0]}"
    opened=$(survivors)
    prints '(s[0-9]+=[0-9]+ ?)+' echo "$opened"
}
survivors() { echo >&3 && head -1 <&4; }
hang_up() { signal client TERM; }

run_tests() {
    local step code passed=0 failed=0
    for step in set_up "${tests[@]/#/test_}"; do
        (set -e; "$step") >step.out 2>&1
        code=$?
        hang_up
        if ((code == 0)); then
            echo "passed $step"
            passed=$((passed + 1))
        else
            echo "FAILED $step"
            tail -n 12 step.out n?.log
            failed=$((failed + 1))
            [[ $step != set_up ]] || break
        fi
    done
    echo "$passed passed, $failed failed, 0 skipped"
    ((failed == 0))
}
