# shellcheck shell=bash
# shellcheck disable=SC2154  # stages.sh sets "results"
# Runs xunit projects. Every project in tests/*/* with <IsTestProject>true</IsTestProject> is found automatically.

hang_limit=6min    # a project that finishes no test for this long is stopped and has failed
time_limit=''      # seconds for a whole project, instead of the hang limit, which names the test but slows down each one
projects_at_once=1
narrow_filter=''   # a function that is given a project, and prints a condition to add to its filter
passes=''          # a folder with the tests of this part that have passed, and are not run again

# list_projects PATTERN [DEPTH]: the test projects whose path matches, optionally only those that contain tests of this depth.
list_projects() {
    local project
    grep -l '<IsTestProject>true' tests/*/*/*.csproj | grep -E "$1" | while read -r project; do
        if [[ -z ${2:-} ]] || project_contains "$project" "Trait(\"Depth\", \"$2\")"; then echo "$project"; fi
    done
}

project_contains() { grep -rqF --include='*.cs' --exclude-dir={bin,obj} "$2" "$(dirname "$1")"; }

# run_projects FILTER PROJECT...: a stage that runs the tests which match the filter. A project in which no test runs has failed.
run_projects() (
    local project summaries=()
    (($# > 1)) || { echo "no project has tests for $1"; exit 1; }
    for project in "${@:2}"; do
        (($(jobs -rp | wc -l) < projects_at_once)) || wait -n
        summaries+=("$results/$(basename "$project" .csproj).summary")
        rm -f "${summaries[-1]}"    # an earlier stage may have run other tests of this project
        run_project "$1${narrow_filter:+$("$narrow_filter" "$project")}" "$project" &
    done
    wait
    add_up "${summaries[@]}"
)

# list_passed TRX: prints the method of each passed test, unless another case of that method has not passed.
list_passed() {
    sed -n 's/.*<UnitTestResult .* testName="\([^"(]*\).* outcome="\([A-Za-z]*\)".*/\1 \2/p' "$1" |
        awk '$2 == "Passed" { names[NR] = $1; next } { bad[$1] } END { for (row in names) if (!(names[row] in bad)) print names[row] }'
}

# run_project FILTER PROJECT: run in a shell of its own, whose processor time is then that of the project.
run_project() {
    local name trx code total executed ok failed times started=$SECONDS filter=$1 memory=/dev/null earlier=0
    name=$(basename "$2" .csproj)
    trx=$results/$name.trx
    rm -f "$trx"
    [[ -z $passes ]] || memory=$passes/$name.$(cksum <<<"$1" | cut -d ' ' -f 1)
    if [[ -s $memory ]]; then
        earlier=$(wc -l <"$memory")
        filter="($1)$(sort -u "$memory" | sed 's/^/\&FullyQualifiedName!=/' | tr -d '\n')"
    fi
    local limit=(--blame-hang --blame-hang-timeout "$hang_limit" --blame-hang-dump-type mini)
    [[ -z $time_limit ]] || limit=(-- "RunConfiguration.TestSessionTimeout=${time_limit}000")
    dotnet test "$(dirname "$2")/bin/Release/net10.0/$name.dll" --filter "$filter" --logger "trx;LogFileName=$trx" \
        --logger 'console;verbosity=minimal' --results-directory "$results" "${limit[@]}" >"$results/$name.log" 2>&1
    code=$?
    read -ra times <"/proc/$BASHPID/stat"
    read -r total executed ok < <(sed -n 's/.*<Counters total="\([0-9]*\)" executed="\([0-9]*\)" passed="\([0-9]*\)".*/\1 \2 \3/p' "$trx")
    list_passed "$trx" >>"$memory"
    failed=$((executed - ok))
    ((ok += earlier, executed += earlier, total += earlier))
    if ((code != 0 || failed > 0 || total == 0)); then
        cat "$results/$name.log"
        ((total > 0)) || echo "FAILED $name: no test ran"
        ((failed > 0)) || failed=1
    fi
    echo "$((ok)) passed, $failed failed, $((total - executed)) skipped" >"$results/$name.summary"
    printf '  %-36s %5d passed, %d failed, %d skipped in %d s (%d s of processor time)\n' "$name" $((ok)) "$failed" \
        $((total - executed)) $((SECONDS - started)) $(((times[15] + times[16]) / $(getconf CLK_TCK)))
}
