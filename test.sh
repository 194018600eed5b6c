#!/usr/bin/env bash
# Builds everything and runs all tests. Last line: "N passed, N failed, N skipped". Exit 0 only when all is well.
#   ./test.sh                    everything that guards a commit, in about 30 minutes on two cores; the target is 25
#   ./test.sh STAGE...           only these stages, after an incremental build
#   ./test.sh system [PART...]   the slow tests on real systems (tests/system/parts.sh), as root; several hours in all
#   ./test.sh deep               the long searches, for hours; writes docs/test-report.md
# Stages and tests read the mode from MEMBERSHIP_TEST_DEPTH: commit, system or deep.
#
# To add tests: an xunit project below tests/ with <IsTestProject>true</IsTestProject> that is in Membership.sln is found by itself; its name does not count.
# A test with [Trait("Depth", "system")] runs only in "./test.sh system".
# To add another stage: write a function stage_NAME that prints what it likes and, as its LAST line, "N passed, N failed, N skipped"
# (for work that is not counted: 0 0 0), returns non-zero when it failed, and append NAME to `searches` or name it at the end of this file.
set -uo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" || exit 74

# Beside the tests, one after the other, in the processor time that those leave over: nothing here may depend on how long something takes, or set a variable for others.
searches=(lint cores mutants)
last_searches=(explore coyote campaign fuzz)   # the first beside the others: what it searches to the end takes one processor only
campaign_seeds=120                    # of five nodes, some 3 simulated hours; deep runs have 220
explore_iterations=30                 # schedules of each suite of tests/coyote, with the exhaustive ones at least 20 000 in all
explore_exhaust=200000                # longer exhaustive searches run to their end in deep runs only
coyote_iterations=5                   # of each suite again, on Microsoft Coyote
fuzz_executions=1000000               # inputs, shared by all parsers
hang_limit=6min                       # a test project that says nothing for so long is stopped and has failed
results=$PWD/.build/test-results
daemons='^tests/system/EndToEnd/'             # test projects of real daemons in network namespaces
keeper='^tests/integration/Keeper\.Tests/'    # those of the keeper, which mostly wait
cores='^tests/(unit|tools|coyote)/'           # those whose time is virtual
starters='^tests/(system|integration/(Cli|Keeper|Packages|Samples)\.Tests)/'   # those that start many programs for a few seconds each
soak_seeds=20 soak_time=6h            # the soak stage; the default suite has a short version in tests/tools/Simulation
test_filter='Depth!=system'

# shellcheck source=tests/system/parts.sh
source tests/system/parts.sh

depth=commit stages=("$@")
case "${1:-}" in
    system) depth=system stages=("${@:2}"); ((${#stages[@]})) || stages=("${system_parts[@]}") ;;
    deep) depth=deep stages=("${@:2}"); ((${#stages[@]})) || stages=(model mutants explore coyote campaign soak fuzz proof) ;;
esac
[[ $depth != system ]] || hang_limit=20min     # the package test compiles native programs
[[ $depth != deep ]] || campaign_seeds=10000 explore_iterations=16000 explore_exhaust=1000000000 coyote_iterations=400 fuzz_executions=200000000

# The seed is a hash of the committed sources: a commit has the same verdict everywhere, and a change to the docs does not alter it.
# Deep runs, and trees without git, take the time instead.
sources=$([[ $depth == deep ]] || git ls-tree -r HEAD -- src proto tests 2>/dev/null | grep -v '\.md$')
if [[ -n $sources ]]; then MEMBERSHIP_TEST_SEED=$((16#$(sha256sum <<<"$sources" | cut -c1-7))); else MEMBERSHIP_TEST_SEED=$(date +%s); fi
export MEMBERSHIP_TEST_SEED
export MEMBERSHIP_TEST_DEPTH=$depth MEMBERSHIP_NO_WATCHDOG=1 DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1
# Hot code is compiled a second time at once, not with counters in it first: most of these processes end before that pays, and Coyote takes half as long.
export DOTNET_TieredPGO=0
export PATH=$PATH:$PWD/.build/tools/usr/bin
if [[ -z ${HOME:-} || ! -w ${HOME:-/nonexistent} ]]; then
    export HOME=$PWD/.build/home
    mkdir -p "$HOME"
fi

# Programs that tests call, and the Debian package of each. Only root can install; without them the tests that need them are skipped.
stage_packages() {
    local missing=() pair programs=(node:nodejs npm:npm ip:iproute2 tc:iproute2 nft:nftables tcpdump:tcpdump ps:procps unshare:util-linux flock:util-linux systemctl:systemd protoc:protobuf-compiler)
    [[ $depth == system ]] && programs+=(gcc:gcc debootstrap:debootstrap chromium:chromium rpmbuild:rpm)
    [[ " ${stages[*]}" == *" guest"* ]] && programs+=(qemu-system-x86_64:qemu-system-x86 mmdebstrap:mmdebstrap socat:socat debugfs:e2fsprogs xz:xz-utils)
    [[ " ${stages[*]} " == *" model "* ]] && programs+=(spin:spin gcc:gcc)
    for pair in "${programs[@]}"; do
        command -v "${pair%%:*}" >/dev/null || [[ " ${missing[*]:-} " == *" ${pair##*:} "* ]] || missing+=("${pair##*:}")
    done
    /usr/bin/python3 -c 'import google.protobuf' 2>/dev/null || missing+=(python3-protobuf)
    /usr/bin/python3 -c 'import grpc' 2>/dev/null || missing+=(python3-grpcio)
    if [[ " ${stages[*]} " == *" install "* ]]; then
        /usr/bin/python3 -c 'import ensurepip, pip, wheel' 2>/dev/null || missing+=(python3-venv python3-pip python3-wheel)
    fi
    /usr/bin/python3 -c 'import jsonschema' 2>/dev/null || missing+=(python3-jsonschema)
    [[ -e /usr/include/google/protobuf/descriptor.proto ]] || missing+=(libprotobuf-dev)
    if ((${#missing[@]})); then
        if ((EUID != 0)); then
            echo "missing (install as root: apt-get install ${missing[*]})"
        elif ! command -v apt-get >/dev/null; then
            echo "missing and no apt-get here: ${missing[*]}"
        else
            export DEBIAN_FRONTEND=noninteractive
            { apt-get update -qq && apt-get install -y -qq --no-install-recommends "${missing[@]}"; } || echo "could not install: ${missing[*]}"
        fi
    fi
    unpack_promtool
    tests/system/unpack-packages.sh agents || echo "could not unpack resource-agents: tests of Debian's OCF agents are skipped"
    [[ $depth != system ]] || unpack_old_programs
    interop_packages || echo "could not install grpc-js: tests of foreign gRPC clients are skipped"
    echo "0 passed, 0 failed, 0 skipped"
}

# The foreign gRPC implementation of tests/integration/Grpc.Tests and what drives a browser, in the versions of their lock file.
interop_packages() {
    local from=tests/integration/Grpc.Tests/Interop to=.build/interop
    command -v npm >/dev/null || return 1
    cmp -s "$from/package-lock.json" "$to/installed" && return 0
    mkdir -p "$to" && cp "$from/package.json" "$from/package-lock.json" "$to/" &&
        npm ci --prefix "$to" --ignore-scripts --omit=dev --no-audit --no-fund --loglevel=error && cp "$from/package-lock.json" "$to/installed"
}

# promtool alone out of Debian's prometheus: installing the package would start a server.
unpack_promtool() {
    if command -v promtool >/dev/null || ! command -v apt-get >/dev/null; then return; fi
    mkdir -p .build/tools
    (cd .build/tools && apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . && rm -f prometheus_*.deb) >/dev/null || echo "could not unpack promtool from package prometheus"
}

# The programs that operators come from. Installing them would start their services on this machine; tests lay them over /usr of machines of their own.
unpack_old_programs() {
    local to=$PWD/.build/old part
    if ((EUID != 0)) || [[ -e $to/usr/sbin/ucarp ]] || ! command -v apt-get >/dev/null; then return; fi
    mkdir -p "$to/archives/partial"
    { apt-get install -y -qq --download-only --no-install-recommends -o Dir::Cache::archives="$to/archives/" heartbeat keepalived ucarp &&
        for part in "$to"/archives/*.deb; do dpkg-deb -x "$part" "$to" || return; done; } >/dev/null || echo "could not unpack heartbeat, keepalived and ucarp: tests of moving from them are skipped"
    for part in bin sbin lib; do [[ ! -d $to/$part ]] || cp -a "$to/$part/." "$to/usr/$part/"; done
    rm -rf "$to/archives"
}

stage_restore() {
    dotnet restore Membership.sln --locked-mode -nodeReuse:false -v quiet || return 1
    echo "0 passed, 0 failed, 0 skipped"
}

stage_build() {
    dotnet build Membership.sln -c Release --no-restore -nodeReuse:false -clp:NoSummary -v quiet || return 1
    dotnet build src/DistributedLock -c Release -p:ClientFramework=net8.0 -nodeReuse:false -clp:NoSummary -v quiet || return 1
    echo "0 passed, 0 failed, 0 skipped"
}

# What the build and tests/unit/Repo.Tests see each time, as the formatter itself sees it.
stage_format() {
    dotnet format Membership.sln --verify-no-changes --no-restore || return 1
    echo "0 passed, 0 failed, 0 skipped"
}

# What ./mbr and ./membershipd run: tests that start daemons and the demo use these programs.
stage_launchers() {
    scripts/launch.sh --build-only || return 1
    echo "0 passed, 0 failed, 0 skipped"
}

# "name passed failed skipped" of one trx file.
read_counters() {
    sed -n 's/.*<Counters total="\([0-9]*\)" executed="\([0-9]*\)" passed="\([0-9]*\)".*/\1 \2 \3/p' "$1" | tail -1
}

run_test_project() {
    local project=$1 name trx counters code total executed ok before after
    name=$(basename "$project" .csproj)
    trx=$results/$name.trx
    rm -f "$trx"     # an earlier stage may have run other tests of this project
    # Their programs come compiled, and would spend a sixth of their time on compiling again what they will not run much longer.
    [[ $depth == system || ! $project =~ $starters ]] || local -x DOTNET_TC_CallCounting=0
    read -ra before <"/proc/$BASHPID/stat"
    dotnet test "$(dirname "$project")/bin/Release/net10.0/$name.dll" --filter "$test_filter" --logger "trx;LogFileName=$trx" --logger "console;verbosity=minimal" \
        --results-directory "$results" --blame-hang --blame-hang-timeout "$hang_limit" >"$results/$name.log" 2>&1
    code=$?
    read -ra after <"/proc/$BASHPID/stat"
    counters=$([[ -e $trx ]] && read_counters "$trx")
    read -r total executed ok <<<"${counters:-0 0 0}"
    local failed=$((executed - ok)) skipped=$((total - executed))
    if ((code != 0 || failed > 0 || total == 0)); then
        cat "$results/$name.log"
        if ((total == 0)); then echo "$name: no test ran"; fi
        if ((failed == 0)); then failed=1; fi
    fi
    printf '  %-40s %5d passed, %d failed, %d skipped, %d s of processor\n' "$name" "$ok" "$failed" "$skipped" \
        $(((after[15] + after[16] - before[15] - before[16]) / $(getconf CLK_TCK)))     # of all that it started and waited for
    passed_sum=$((passed_sum + ok)) failed_sum=$((failed_sum + failed)) skipped_sum=$((skipped_sum + skipped))
}

# Runs the test projects whose path grep lets through with these options. A shell of its own: what other stages took is not counted.
run_test_projects() (
    passed_sum=0 failed_sum=0 skipped_sum=0
    for project in $(grep -l '<IsTestProject>true' tests/*/*/*.csproj | grep "$@"); do run_test_project "$project"; done
    echo "$passed_sum passed, $failed_sum failed, $skipped_sum skipped"
    ((failed_sum == 0))
)

stage_tests() { run_test_projects -Ev "$daemons|$keeper|$cores"; }
stage_daemons() { run_test_projects -E "$daemons"; }
stage_keeper() { MEMBERSHIP_KEEPER_ASSEMBLY=$PWD/.build/current/membership-keeper/membership-keeper.dll run_test_projects -E "$keeper"; }
stage_cores() { run_test_projects -E "$cores"; }

# clients/python, with Debian's Python and gRPC.
stage_python() {
    if ! /usr/bin/python3 -c 'import grpc, google.protobuf' 2>/dev/null || ! command -v protoc >/dev/null; then
        echo "skipped: install the Debian packages python3-grpcio, python3-protobuf, protobuf-compiler and libprotobuf-dev"
        echo "0 passed, 0 failed, 1 skipped"
        return 0
    fi
    DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")} DOTNET_TC_CallCounting=0 /usr/bin/python3 clients/python/tests/run.py
}

# shellcheck, ruff, mypy, eslint and tsc.
stage_lint() { scripts/lint.sh; }

# A failing seed prints the command that replays it. The campaign counts as one test.
stage_campaign() {
    echo "simulator: $campaign_seeds seeds from base $MEMBERSHIP_TEST_SEED"
    if DOTNET_GCHeapHardLimit=0x180000000 dotnet tests/tools/Simulation/bin/Release/net10.0/Membership.Simulation.dll --seeds "$campaign_seeds" --base "$MEMBERSHIP_TEST_SEED" --jobs "$(nproc)"; then
        echo "1 passed, 0 failed, 0 skipped"
    else
        echo "0 passed, 1 failed, 0 skipped"
        return 1
    fi
}

# Long runs in virtual time with faults that nobody repairs. Counts as one test.
stage_soak() {
    dotnet tests/tools/Simulation/bin/Release/net10.0/Membership.Simulation.dll --soak "$soak_time" --seeds "$soak_seeds" --base "$MEMBERSHIP_TEST_SEED" --jobs "$(nproc)" ||
        { echo "0 passed, 1 failed, 0 skipped"; return 1; }
    echo "1 passed, 0 failed, 0 skipped"
}

# The alarm itself, schedules that once failed, fresh ones of every suite.
stage_explore() { explore explore membership "$explore_iterations"; }

# The same suites and the same alarm on an engine that others wrote: a fault of ours would hide in none of them.
stage_coyote() { explore coyote coyote "$coyote_iterations"; }

# explore STAGE ENGINE ITERATIONS
explore() {
    local runner=tests/coyote/Runner/bin/Release/net10.0/Membership.Exploration.dll canary suites
    dotnet "$runner" --canary --explorer "$2" >".build/$1-canary.log"
    canary=$?
    cat ".build/$1-canary.log"
    echo "explorer $2: $3 schedules of each suite from seed $MEMBERSHIP_TEST_SEED"
    dotnet "$runner" --explorer "$2" --iterations "$3" --exhaust "$explore_exhaust" --seed "$MEMBERSHIP_TEST_SEED" --jobs "$(nproc)" >".build/$1-suites.log"
    suites=$?
    grep -vE '^  [a-z]+[0-9]* +[0-9]+ iterations ' ".build/$1-suites.log"    # without the share of each strategy, unless it is wanted
    add_up ".build/$1-canary.log" ".build/$1-suites.log"
    ((canary == 0 && suites == 0))
}

# Whoever should find the planted bugs must; between deep runs they are kept fit to be planted.
stage_mutants() {
    local activity=tests/tools/ActivitySearch/mutants/run.sh
    if [[ $depth == deep ]]; then "$activity"; else "$activity" --check; fi || return
    if [[ $depth == deep ]]; then tests/coyote/mutants/run.sh --cpu 60; else tests/coyote/mutants/run.sh --check; fi
}

# The totals of the deep run go into docs/test-report.md, between its two marks; all that was said stays in the logs of the stages.
stage_proof() {
    local out=.build/proof.md
    {
        printf '%s, commit `%s`, by `./test.sh deep` on %s cores (%s), %s GiB of memory, %s:\n\n' "$(date -u +%Y-%m-%d)" "$(git rev-parse --short HEAD)" "$(nproc)" \
            "$(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -n 1)" "$(awk '/^MemTotal/ { printf "%.0f", $2 / 1048576 }' /proc/meminfo)" "$(uname -s -r | cut -d- -f1)"
        printf '| search | total | failed |\n|---|---|---|\n'
        proof_row simulator campaign "$(grep -E '^(runs|simulated) ' .build/stage-campaign.log | paste -sd ';' | sed 's/;/; /')"
        proof_row explorer explore "$(grep ' distinct schedules$' .build/stage-explore.log)"
        proof_row 'the same suites on Microsoft Coyote' coyote "$(grep ' distinct schedules$' .build/stage-coyote.log)"
        proof_row 'soak runs' soak "$soak_seeds of $soak_time each"
        proof_row fuzzer fuzz "$(sed -n 's/^fuzzer: \(.*executions in\)/\1/p' .build/stage-fuzz.log)"
        proof_row mutants mutants "$(grep -c '^| [0-9]' .build/stage-mutants.log) mutants, $(grep -c '^| none (control)' .build/stage-mutants.log) controls without one"
    } >"$out"
    awk -v new="$out" '/^<!-- deep run: end -->/ { skip = 0 } !skip { print } /^<!-- deep run: begin -->/ { while ((getline line < new) > 0) print line; skip = 1 }' docs/test-report.md >.build/proof-new.md &&
        grep -q '^<!-- deep run: end -->' .build/proof-new.md && cp .build/proof-new.md docs/test-report.md || return 1
    echo "0 passed, 0 failed, 0 skipped"
}

# proof_row NAME STAGE TOTAL
proof_row() {
    printf '| %s | %s | %s |\n' "$1" "$3" "$(tail -n 1 ".build/stage-$2.log" | sed -n 's/.* passed, \([0-9]*\) failed, .*/\1/p')"
}

# The sum of the summary lines of several programs.
add_up() {
    tail -qn 1 "$@" | awk -v programs=$# '/ passed, .* failed, .* skipped$/ { p += $1; f += $3; s += $5; n++ } END { if (n < programs) f++; printf "%d passed, %d failed, %d skipped\n", p, f, s }'
}

# Fresh inputs against every parser; a failing one is kept and the command printed that runs it again. Counts one test per target.
stage_fuzz() {
    local out=.build/fuzz.log well failed void code
    dotnet tests/tools/Fuzz/bin/Release/net10.0/Membership.Fuzz.dll --executions "$fuzz_executions" --jobs "$(nproc)" --seed "$MEMBERSHIP_TEST_SEED" --keep .build/fuzz-failures | tee "$out"
    code=${PIPESTATUS[0]}
    read -r well failed void <<<"$(tail -n 1 "$out" | sed -n 's/.*, \([0-9]*\) targets well, \([0-9]*\) failed, \([0-9]*\) void$/\1 \2 \3/p')"
    echo "${well:-0} passed, $((${failed:-0} + ${void:-0} + (${#well} == 0))) failed, 0 skipped"
    return "$code"
}

# The ring's membership protocol in Promela, every order of events (docs/protocol/model/README.md). Counts one test per property and planted fault.
stage_model() {
    if ! command -v spin >/dev/null || ! command -v gcc >/dev/null; then
        echo "skipped: spin or gcc is not here (Debian packages spin and gcc)"
        echo "0 passed, 0 failed, 1 skipped"
        return 0
    fi
    docs/protocol/model/check.sh .build/model deep
}

# Runs stage $1, whose output goes through a pipe into its log and, unless $2 is "quietly", to the screen.
run_stage() {
    local stage_started=$SECONDS code pipe reader
    exec {pipe}> >(if [[ ${2:-} == quietly ]]; then cat >".build/stage-$1.log"; else tee ".build/stage-$1.log"; fi)
    reader=$!
    "stage_$1" >&"$pipe" 2>&1 {pipe}>&-     # a process that outlives its test must not inherit the pipe and keep it open
    code=$?
    exec {pipe}>&-
    wait "$reader"     # the summary line must be in the file
    echo "$code $((SECONDS - stage_started))" >".build/stage-$1.end"
}

# Adds up what stage $1 says of itself in its last line; false when it failed.
count_stage() {
    local code seconds p f s
    read -r code seconds <".build/stage-$1.end"
    read -r p f s <<<"$(tail -n 1 ".build/stage-$1.log" | sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed, \([0-9]*\) skipped$/\1 \2 \3/p')"
    if [[ -z ${s:-} ]]; then p=0 f=1 s=0; fi
    if ((code != 0 && f == 0)); then f=1; fi
    passed=$((passed + p)) failed=$((failed + f)) skipped=$((skipped + s))
    printf '== %s: %s after %d s\n' "$1" "$( ((f == 0)) && echo ok || echo FAILED)" "$seconds"
    ((f == 0)) || failures+=("$1")
    ((f == 0))
}

# What failed, once more where it is seen first: of a long run often only the end is read.
name_failures() {
    local stage
    for stage in "${failures[@]}"; do
        echo "== failed in $stage:"
        grep -E -A 6 '^ *(Failed|FAILED|failed) ' ".build/stage-$stage.log" | cut -c 1-300 | head -n 40
    done
}

# Runs stage $1 for all to see; false when it failed.
show_stage() {
    printf '== %s (at %d:%02d)\n' "$1" $(((SECONDS - started) / 60)) $(((SECONDS - started) % 60))
    run_stage "$1"
    count_stage "$1"
}

search() {
    local stage
    chrt --idle --pid 0 "$BASHPID"
    for stage in "${searches[@]}"; do run_stage "$stage" quietly; done
    run_stage "${last_searches[0]}" quietly &
    for stage in "${last_searches[@]:1}"; do run_stage "$stage" quietly; done
    wait
}

usage() {
    echo "usage: ./test.sh [STAGE...] | system [PART...] | deep [STAGE...]"
    echo "stages: $(compgen -A function stage_ | cut -c 7- | grep -vxFf <(printf '%s\n' "${system_parts[@]}") | paste -sd ' ')"
    echo "parts:  ${system_parts[*]}"
}

for stage in "${stages[@]}"; do
    if [[ $stage == -h || $stage == --help ]]; then usage; exit 0; fi
    if [[ " ${system_parts[*]} " == *" $stage "* ]]; then [[ $depth == system ]]; else [[ $depth != system ]] && declare -F "stage_$stage" >/dev/null; fi ||
        { echo "unknown $([[ $depth == system ]] && echo part || echo stage): $stage"; usage; exit 64; } >&2
done

passed=0 failed=0 skipped=0 started=$SECONDS failures=()
mkdir -p .build
rm -rf .build/stage-* "$results"
mkdir -p "$results"
run_stage packages quietly &     # the build needs none of them
[[ ${stages[*]} == lint ]] || { show_stage restore && show_stage build; }
built=$?
wait
cat .build/stage-packages.log
count_stage packages
if ((built != 0)); then
    :     # all that follows would only repeat the same error
elif ((${#stages[@]})); then
    [[ $depth != system && ! " ${stages[*]} " =~ \ (tests|daemons|keeper|python)\  ]] || show_stage launchers
    for stage in "${stages[@]}"; do
        [[ $stage =~ ^(packages|restore|build)$ ]] || show_stage "$stage"     # those three have just run
    done
else
    echo "== beside all that follows: ${searches[*]} ${last_searches[*]}"
    search &
    show_stage launchers
    # Only one project starts clusters at a time. On two cores, several at once miss their timeouts and use twice the processor time.
    run_stage keeper quietly &
    show_stage daemons
    show_stage tests
    show_stage python
    wait
    for stage in keeper "${searches[@]}" "${last_searches[@]}"; do
        cat ".build/stage-$stage.log"
        count_stage "$stage"
    done
fi
if ((passed == 0 && failed == 0 && ${#stages[@]} == 0)); then
    echo "no test ran"
    failed=1
fi
name_failures
printf '== all stages: %d min %d s\n' $(((SECONDS - started) / 60)) $(((SECONDS - started) % 60))
echo "$passed passed, $failed failed, $skipped skipped"
((failed == 0))
