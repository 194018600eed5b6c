#!/usr/bin/env bash
# Plants each bug of this folder into a copy of the tree, one copy for each processor, and runs the tests that must find it.
#   tests/coyote/mutants/run.sh [--cpu SECONDS] [--base SEED] [--shard K/N] [--finder FINDER] [--passes FOLDER] [--check] [NAME...]
#
#   --cpu SECONDS   processor time a finder may spend on one bug (default 60; four times that for all but the explorer)
#   --base SEED     fresh seeds are drawn from this one (default: drawn from the system, printed)
#   --shard K/N     only the K-th of N equal shares of the mutants
#   --finder FINDER only this finder looks: for the mutants that name it, or for those given as NAME
#   --passes FOLDER notes each pass in this folder, and does not repeat those that it has already
#   --check         only whether each bug still applies and names a finder; nobody looks for it
#   NAME            only bugs whose file name begins so (01, 07-safe, ...)
#
# The first line of a bug names who should find it, cheapest first, for example:
#   # finder: unit:tests/unit/Quorum.Tests simulator
#   simulator[:WORK[:MODE]] fresh seeds of tests/tools/Simulation, with these workloads and this quorum mode if they are given
#   unit:PROJECT[:NAME]     the tests of a project, or those of it whose full name contains NAME
#   explorer:SUITE          that suite of the project's explorer
#   coyote[:TEST]           the tests of tests/coyote/Partitions, or that one; the trace of a find must replay in a new process
# A bug without such a line is refused. The control, each finder on the tree as it is (where it could go on for ever, for a
# quarter of the time), must find nothing; a seed that fails without the bug too counts for no row.
#
# Prints a table in Markdown: bug, who found it, by what, after how much processor time; then "N passed, N failed, N skipped".
# Exit code: 0 all found, 1 some not found or the control failed, 64 usage, 70 a bug no longer applies or builds, or names no finder that exists.
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
root=$(readlink -f "$here/../../..")
cpu=60
base=$(od -An -N5 -tu8 /dev/urandom | tr -d ' ')
check=no
shard=1 shards=1
only=()
forced=
passes=

usage() { sed -n '2,23s/^# \{0,1\}//p' "$0" >&2; exit 64; }

while (($#)); do
    case "$1" in
        --cpu) [[ ${2:-} =~ ^[0-9]+$ ]] || usage; cpu=$2; shift 2 ;;
        --base) [[ ${2:-} =~ ^[0-9]+$ ]] || usage; base=$2; shift 2 ;;
        --shard)
            [[ ${2:-} =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] && ((BASH_REMATCH[1] <= BASH_REMATCH[2])) || usage
            shard=${BASH_REMATCH[1]} shards=${BASH_REMATCH[2]}; shift 2 ;;
        --finder) [[ ${2:-} ]] || usage; forced=$2; shift 2 ;;
        --passes) [[ -d ${2:-} ]] || usage; passes=$(readlink -f "$2"); shift 2 ;;
        --check) check=yes; shift ;;
        -*) usage ;;
        *) only+=("$1"); shift ;;
    esac
done

export MEMBERSHIP_TEST_DEPTH=deep   # randomized tests run all their seeds
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
scratch=$(mktemp -d)
trap 'summarize; rm -rf "$scratch"' EXIT
cd "$scratch"
touch results    # a line "passed" or "failed" for each control and each bug
ended=0

count() {
    echo "$1" >> "$scratch/results"
    [[ $1 != passed || ! $passes || ! ${task:-} ]] || touch "$passes/$task"
}

# In a worker, this ends only that worker.
broken() {
    echo "$*" >&2
    [[ ! -e build.log ]] || cat build.log >&2
    count failed
    exit 70
}

summarize() { echo "$(grep -c passed "$scratch/results") passed, $(grep -c failed "$scratch/results") failed, 0 skipped"; }

# Builds what a bug is in, alone, and puts it beside the finder: a bug changes the inside of one assembly.
plant() {
    local source=$1 finder=$2/bin/Release/net10.0 project assembly
    project=$(ls "$source"/*.csproj)
    assembly=$(sed -n 's#.*<AssemblyName>\(.*\)</AssemblyName>.*#\1#p' "$project")
    nice dotnet build "$source" -c Release --no-restore --no-dependencies -clp:ErrorsOnly -nodeReuse:false -p:RunAnalyzers=false -p:TreatWarningsAsErrors=false > build.log 2>&1 || return 1
    cp "$source/bin/Release/net10.0/${assembly:-$(basename "$project" .csproj)}".{dll,pdb} "$finder/"
}

# Prints the folders of the projects that a patch changes.
patched_projects() {
    local path
    sed -n 's#^+++ b/\(\S*\).*#\1#p' "$1" | while read -r path; do
        until [[ $path == . ]] || compgen -G "$path/*.csproj" >/dev/null; do path=$(dirname "$path"); done
        echo "$path"
    done | sort -u
}

# The finder without any bug again.
restore() { cp -r "control/$1/bin" "$1/"; }

project_of() {
    case "$1" in
        simulator | simulator:*) echo tests/tools/Simulation ;;
        unit:*) cut -d: -f2 <<< "$1" ;;
        explorer:*) echo tests/coyote/Runner ;;
        coyote | coyote:*) echo tests/coyote/Partitions ;;
        *) return 1 ;;
    esac
}

# Runs a command for at most so many seconds of processor; its output is in run.log, what it spent in `spent`, its exit code in `ended`.
timed() {
    local limit=$1 TIMEFORMAT='%U %S'
    shift
    ended=0
    { time (ulimit -t "$limit"; nice "$@" > run.log 2>&1 || exit $?) ; } 2> time.log || ended=$?
    spent=$(awk 'END { printf "%.1f", $1 + $2 }' time.log)
}

simulation=bin/Release/net10.0/Membership.Simulation.dll
explorer=bin/Release/net10.0/Membership.Exploration.dll
skipped=0

# Fresh seeds until one fails or the time is spent. The limit of the shell ends a run that makes time stand still unnoticed.
simulate() {
    local limit=$((4 * cpu)) left total=0 seed workloads quorum    # some bugs need 30 s on average, and a search ends at its first find
    [[ $1 != control/* ]] || limit=$cpu
    left=$limit
    IFS=: read -r _ workloads quorum <<< "$2"
    local options=(${workloads:+--workloads "$workloads"} ${quorum:+--quorum "$quorum"})
    while :; do
        timed $((2 * limit + 60)) dotnet "$1/$simulation" "${options[@]}" --base "$base" --skip "$skipped" --cpu "$left" --failures 1
        total=$(awk -v a="$total" -v b="$spent" 'BEGIN { printf "%.1f", a + b }')
        left=$(awk -v a="$limit" -v b="$total" 'BEGIN { print (a > b ? int(a - b) : 0) }')
        spent=$total
        [[ $(grep -m1 '^FAILED seed' run.log || true) =~ ^FAILED\ seed\ ([0-9]+):\ ([^:]+):\ (.*) ]] || return 1
        seed=${BASH_REMATCH[1]} what="${BASH_REMATCH[2]}: ${BASH_REMATCH[3]} (seed $seed)"
        [[ $1 != control/* ]] || { skipped+=,$seed; return 0; }
        nice dotnet "control/tests/tools/Simulation/$simulation" "${options[@]}" --seed "$seed" > control.log 2>&1 && return 0
        skipped+=,$seed
        ((left > 0)) || return 1
    done
}

unit() {
    local project filter
    IFS=: read -r _ project filter <<< "$1"
    timed $((4 * cpu)) dotnet test "$project/bin/Release/net10.0/$(basename "$project"/*.csproj .csproj).dll" --nologo ${filter:+--filter "FullyQualifiedName~$filter"} --logger "console;verbosity=minimal" -- xUnit.StopOnFail=true
    what=$(grep -m1 -oP '^\s*(\[xUnit.*\]\s+)?(Failed )?\K[\w.]+(?=.*\[(FAIL|[<0-9].*s)\])' run.log | sed 's/.*\.//; s/_/ /g' || true)
    # StopOnFail can crash the test host before it has named the failed test. The summary then says "Passed!", so the exit code decides.
    if [[ ! $what ]] && { ((ended != 0)) || ! grep -q '^Passed!' run.log; }; then
        what=$(grep -m1 -E 'aborted|crash|killed|invariant' run.log || echo "the tests did not end")
    fi
    [[ $what ]]
}

# Until something fails or the limit of the shell ends it.
explore() {
    timed "$cpu" dotnet "tests/coyote/Runner/$explorer" --suite "${1#explorer:}" --iterations 100000000 --seed "$base" --jobs 1 --no-shrink
    case $ended in
        0 | 1) [[ -s run.log ]] || broken "$1 said nothing" ;;
        137 | 152) ;;   # the limit ended it: it says what it found when it has found something
        *) broken "$1 did not look (exit code $ended): $(cat run.log)" ;;
    esac
    what=$(sed -n 's/^  FAILED \(.*\)/\1/p' run.log | sed '1!d; s/ \[.*//')
    [[ $what ]]
}

# One round of the tests after another, each with the next seed, until Coyote reports a bug or the time is spent.
coyote() {
    local test=${1#coyote} seed=$((base % 1000000000)) total=0 limit=$((4 * cpu)) trace
    local run=(dotnet test tests/coyote/Partitions/bin/Release/net10.0/Membership.Partitions.dll --logger 'console;verbosity=minimal')
    [[ $2 != control/* ]] || limit=$cpu
    while ((${total%.*} < limit)); do
        timed unlimited env MEMBERSHIP_TEST_SEED=$((seed++)) "${run[@]}" --filter "PartitionTests.${test#:}"
        total=$(awk -v a="$total" -v b="$spent" 'BEGIN { printf "%.1f", a + b }')
        spent=$total
        grep -q '^Passed!' run.log && continue
        [[ $(< run.log) =~ (MEMBERSHIP_COYOTE_TRACE=[^ ]+)[^-]*--filter\ ([A-Za-z_]+) ]] || broken "$1 did not look: $(cat run.log)"
        trace=${BASH_REMATCH[1]} test=${BASH_REMATCH[2]} what=$(grep -m1 -oP 'Bug: \K.*' run.log)
        env "$trace" "${run[@]}" --filter "$test" > replay.log 2>&1 || true
        grep -qF "Bug: $what" replay.log || broken "the trace of \"$what\" does not replay: $(cat replay.log)"
        return 0
    done
    return 1
}

# Lets one finder look for the bug that is planted.
ask() {
    what=""
    case "$1" in
        simulator | simulator:*) simulate "${2:-tests/tools/Simulation}" "$1" ;;
        unit:*) unit "$1" ;;
        explorer:*) explore "$1" ;;
        coyote | coyote:*) coyote "$1" "${2:-}" ;;
    esac
}

row() { echo "| $1 | $2 | $(cut -c1-220 <<< "${3//|/\\|}") | $4 |"; }

wanted() {
    ((${#only[@]})) || { [[ $(head -n 1 "$here/$1.patch") == *"$forced"* ]]; return; }
    local name
    for name in "${only[@]}"; do [[ $1 == "$name"* ]] && return 0; done
    return 1
}

# With --finder, a mutant's own finder of that kind is preferred, because it names the test that is most likely to succeed.
finders_of() {
    local named
    named=$(sed -n '1s/^# finder: *//p' "$1")
    if [[ $forced ]]; then grep -oE "\\b$forced\\S*" <<< "$named" || echo "$forced"; else echo "$named"; fi
}

bugs=()
for patch in "$here"/*.patch; do
    if wanted "$(basename "$patch" .patch)"; then bugs+=("$patch"); fi
done

# Mutants with the same finder go into the same share, where they have one control and one build.
mapfile -t bugs < <(for patch in "${bugs[@]}"; do printf '%s\t%s\n' "$(finders_of "$patch")" "$patch"; done | LC_ALL=C sort |
    awk -F '\t' -v count=${#bugs[@]} -v shard="$shard" -v shards="$shards" 'int((NR - 1) * shards / count) + 1 == shard { print $2 }')
((${#bugs[@]})) || broken "no mutant matches"

for patch in "${bugs[@]}"; do
    [[ $(finders_of "$patch") ]] || broken "$(basename "$patch") names nobody who should find it: its first line must be \"# finder: ...\""
done

if [[ $check == yes ]]; then
    for patch in "${bugs[@]}"; do
        patch -d "$root" --dry-run -p1 -s -F0 < "$patch" || broken "$(basename "$patch" .patch) no longer applies; renew it"
    done
    echo "${#bugs[@]} bugs can be planted"
    count passed
    exit 0
fi

# The control: a finder on the tree as it is.
run_control() {
    local cpu=$cpu
    [[ $1 == unit:* ]] || cpu=$(((cpu + 3) / 4))   # tests run to their end
    if ask "$1" "control/$(project_of "$1")"; then
        row "none (control)" "$1" "$what" "$spent"
        count failed
        touch "$scratch/unreliable"
    else
        row "none (control)" "nobody ($1)" - "$spent"
        count passed
    fi
}

run_mutant() {
    local name finder project source found='' tried=''
    name=$(basename "$1" .patch)
    patch -p1 -s -F0 < "$1" || broken "$name no longer applies; renew it"
    for finder in $(finders_of "$1"); do
        project=$(project_of "$finder")
        for source in $(patched_projects "$1"); do plant "$source" "$project" || broken "$name does not build"; done
        if ask "$finder"; then found=$finder; fi
        restore "$project"
        [[ ! $found ]] || break
        tried+="${tried:+, }$finder $spent s"
    done
    if [[ $found ]]; then
        row "$name" "$found" "$what" "$spent"
        count passed
    else
        row "$name" "**nobody**" "$tried" "$spent"
        count failed
    fi
    patch -R -p1 -s -F0 < "$1"
}

# run_task NAME COMMAND...: runs the command, unless another worker has claimed the task, or it has passed in an earlier run.
run_task() {
    local task=${1//\//-}
    mkdir "$scratch/claimed-$task" 2>/dev/null || return 0
    if [[ $passes && -e $passes/$task ]]; then count passed; else "${@:2}"; fi
}

# work FOLDER: runs the tasks that no other worker has claimed, in its own copy of the tree.
work() {
    local finder patch
    cp -a control "$1"
    cd "$1"
    ln -s ../control control
    for finder in $finders; do run_task "$finder" run_control "$finder"; done
    for patch in "${bugs[@]}"; do run_task "${patch##*/}" run_mutant "$patch"; done
}

# The finders are built in the checkout, where that is usually done already. The copy has their output and that of the product, so that
# only the assembly with the bug is compiled again.
finders=$(for patch in "${bugs[@]}"; do finders_of "$patch"; done | tr ' ' '\n' | sort -u)
projects=$(for finder in $finders; do project_of "$finder" || broken "unknown finder $finder"; done | sort -u)
for project in $projects; do
    dotnet build "$root/$project" -c Release -clp:ErrorsOnly -nodeReuse:false > build.log 2>&1 || broken "$project does not build"
done
mkdir control
# shellcheck disable=SC2086  # one project in each word
(cd "$root" && cp -a --parents .editorconfig global.json Directory.* BannedSymbols.Core.txt LICENSE README.md src proto packaging docs \
    tests/support $projects "$scratch/control")

echo "seeds drawn from $base; at most $cpu s of processor time for an explorer, and $((4 * cpu)) s for the other finders"
echo
echo "| planted bug | found by | first violation | processor, s |"
echo "|---|---|---|---|"

workers=() code=0
for worker in $(seq "$(nproc)"); do
    work "worker-$worker" &
    workers+=($!)
done
for worker in "${workers[@]}"; do wait "$worker" || code=70; done
echo

# A finder that fails without a bug finds every bug, so those passes prove nothing.
if [[ $passes ]] && { [[ -e unreliable ]] || ((code != 0)); }; then rm -f "$passes"/*.patch; fi
((code == 0)) || exit "$code"
(($(wc -l < results) == $(wc -w <<< "$finders") + ${#bugs[@]})) || broken "some controls or bugs have no result"
! grep -q failed results
