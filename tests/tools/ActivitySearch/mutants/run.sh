#!/usr/bin/env bash
# Removes one clause at a time from a temporary copy of src/Failover/Placement/Activity, and checks that the short search fails.
#   tests/tools/ActivitySearch/mutants/run.sh [--check] [NAME...]
#
#   --check   only check that each patch still applies
#   NAME      only the patches whose file name begins so (01, 07-unmanaged, ...)
#
# The first line of a patch names the scenarios that must fail, for example "# finder: disks/Witness".
# Exit code: 0 all mutants were found, 1 one survived, 64 usage, 70 a patch does not apply or build, or the control failed.
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
root=$(readlink -f "$here/../../../..")
project=tests/tools/ActivitySearch
output=bin/Release/net10.0

check=no
[[ ${1:-} != --check ]] || { check=yes; shift; }
patches=()
for name in "${@:-}"; do
    compgen -G "$here/$name*.patch" > /dev/null || { sed -n '2,9s/^# \{0,1\}//p' "$0" >&2; exit 64; }
    patches+=("$here/$name"*.patch)
done

broken() {
    echo "$*" >&2
    echo "0 passed, 1 failed, 0 skipped"
    exit 70
}

for patch in "${patches[@]}"; do
    patch -d "$root" --dry-run -p1 -s -F0 < "$patch" || broken "$(basename "$patch") no longer applies; renew it"
done
[[ $check == no ]] || { echo "${#patches[@]} patches apply"; echo "1 passed, 0 failed, 0 skipped"; exit 0; }

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
tar -c -C "$root" --exclude=bin --exclude=obj .editorconfig global.json Directory.Build.props Directory.Build.targets \
    Directory.Packages.props BannedSymbols.Core.txt src tests/support "$project" | tar -x -C "$scratch"
cd "$scratch"

build() {
    nice dotnet build "$@" -c Release -clp:ErrorsOnly -nodeReuse:false -p:RunAnalyzers=false -p:TreatWarningsAsErrors=false \
        > build.log 2>&1 || broken "$1 does not build: $(cat build.log)"
}

# Runs the finders of the given patches.
search() {
    local finders
    read -ra finders <<< "$(sed -n 's/^# finder: *//p' "$@" | tr '\n' ' ')"
    nice dotnet "$project/$output/Membership.ActivitySearch.dll" --short --first "${finders[@]}" > search.log 2>&1
}

build "$project"
search "${patches[@]}" || broken "the search fails without a mutant: $(cat search.log)"

passed=0 failed=0
for patch in "${patches[@]}"; do
    patch -p1 -s -F0 < "$patch"
    build src/Quorum --no-restore --no-dependencies
    cp "src/Quorum/$output"/Membership.Quorum.{dll,pdb} "$project/$output/"
    build src/Failover/Placement --no-restore --no-dependencies
    cp "src/Failover/Placement/$output"/Membership.Failover.{dll,pdb} "$project/$output/"
    search "$patch" || true
    if finding=$(grep -m1 -oP '^FAILED \K.*' search.log); then
        passed=$((passed + 1))
    else
        finding="SURVIVED"
        failed=$((failed + 1))
    fi
    echo "$(basename "$patch" .patch): $finding"
    patch -R -p1 -s -F0 < "$patch"
done
echo "$passed passed, $failed failed, 0 skipped"
((failed == 0))
