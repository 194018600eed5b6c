#!/usr/bin/env bash
# Tests the ways from release 0.3.0 to this tree with real daemons. Each scenario has its own network and process namespaces.
#   tests/system/Upgrade/run.sh [PATTERN]      runs the scenarios that match the regular expression; default: all
# Needs root, nft, and that release in the history of this clone. Builds it once, in .build/earlier. The variable
# MEMBERSHIP_BUILD_96492a37 names an existing build instead: the folder that holds mbr/, membershipd/ and membership-keeper/.
# MEMBERSHIPD names another daemon under test, in such a folder. Last line: "N passed, N failed, N skipped".
set -uo pipefail
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
cd "$here/../../.." || exit 74

release=96492a37

# Each scenario is a script and its options.
scenarios=(rolling managed join "mixed old" "mixed new" "package restarts" "package waits")
for version in 5 6; do scenarios+=("stop-all $version" "refusal $version old-first" "refusal $version new-first"); done
for topology in three-nodes two-node witness; do scenarios+=("outdated $topology"); done

# shellcheck source=builds.sh
. "$here/builds.sh"

skip() {
    echo "skipped: $1"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
}

if ((EUID != 0)) || ! command -v nft >/dev/null; then skip "this test needs root and nft"; fi
old=$(find_build "$release")
case $? in
    0) ;;
    2) skip "commit $release is not in the history of this clone" ;;
    *) exit 1 ;;
esac
if [[ -n ${MEMBERSHIPD:-} ]]; then
    new=$(realpath "$(dirname "$MEMBERSHIPD")/..")
else
    scripts/launch.sh --build-only || exit 1
    new=$PWD/.build/current
fi

passed=0 failed=0
for scenario in "${scenarios[@]}"; do
    [[ $scenario =~ ${1:-.} ]] || continue
    read -ra words <<<"$scenario"
    echo "== $scenario"
    if timeout --foreground -s KILL 300 unshare --net --pid --mount-proc --kill-child -- \
        "$here/${words[0]}.sh" "$old" "$new" "${words[@]:1}"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
    fi
done
echo "$passed passed, $failed failed, 0 skipped"
((failed == 0 && passed > 0))
