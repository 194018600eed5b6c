#!/usr/bin/env bash
# Tests the ways from an earlier release to this tree with real daemons. Each scenario has its own network and process namespaces.
#   tests/system/Upgrade/run.sh [PATTERN]      runs the scenarios that match the regular expression; default: all
# Needs root, nft, and the releases in the history of this clone. Builds them once, in .build/earlier. A variable such as
# MEMBERSHIP_BUILD_4b542a6b names an existing build instead: the folder that holds mbr/, membershipd/ and membership-keeper/.
# MEMBERSHIPD names another daemon under test, in such a folder. Last line: "N passed, N failed, N skipped".
set -uo pipefail
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
cd "$here/../../.." || exit 74

# Each scenario is a script, a commit and the script's options. e68b6136 is release 0.2.0, 4b542a6b is release 0.1.0, and the other
# commits are older builds.
scenarios=("rolling e68b6136 6" "managed e68b6136 6" "package e68b6136 restarts" "three-releases 4b542a6b e68b6136")
scenarios+=("rolling 4b542a6b 5" "managed 4b542a6b 5" "before-switch 4b542a6b f49aff1" "package 4b542a6b restarts")
for release in f49aff1 cafea3b a2ae137; do scenarios+=("stop-all $release" "package $release waits"); done
for release in f49aff1 cafea3b; do
    for topology in three-nodes two-node witness; do
        scenarios+=("refusal $release $topology old-first" "refusal $release $topology new-first")
    done
done

# shellcheck source=builds.sh
. "$here/builds.sh"

if ((EUID != 0)) || ! command -v nft >/dev/null; then
    echo "skipped: this test needs root and nft"
    echo "0 passed, 0 failed, 1 skipped"
    exit 0
fi
if [[ -n ${MEMBERSHIPD:-} ]]; then
    new=$(realpath "$(dirname "$MEMBERSHIPD")/..")
else
    scripts/launch.sh --build-only || exit 1
    new=$PWD/.build/current
fi

passed=0 failed=0 skipped=0
for scenario in "${scenarios[@]}"; do
    [[ $scenario =~ ${1:-.} ]] || continue
    read -r script release options <<<"$scenario"
    read -ra arguments <<<"$options"
    echo "== $scenario"
    old=$(find_build "$release")
    code=$?
    if ((code == 0)) && [[ $script == before-switch || $script == three-releases ]]; then
        release=$options
        arguments[0]=$(find_build "$release")
        code=$?
    fi
    if ((code == 2)); then
        echo "skipped: commit $release is not in the history of this clone"
        skipped=$((skipped + 1))
    elif ((code == 0)) &&
        timeout --foreground -s KILL 300 unshare --net --pid --mount-proc --kill-child -- \
            "$here/$script.sh" "$old" "$new" "${arguments[@]}"; then
        passed=$((passed + 1))
    else
        failed=$((failed + 1))
    fi
done
echo "$passed passed, $failed failed, $skipped skipped"
((failed == 0 && passed + skipped > 0))
