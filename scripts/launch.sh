#!/usr/bin/env bash
# Builds Release once, under a lock, whenever the sources are newer than the last build; then becomes the program.
#   scripts/launch.sh mbr|membershipd [ARGUMENT...]      what ./mbr and ./membershipd call
#   scripts/launch.sh --build-only                       build if needed, run nothing
#
# Layout under .build/ (ignored by git):
#   current -> gen-N      the newest build; a build never writes into a directory a running program may have open
#   gen-N/mbr, gen-N/membershipd, gen-N/membership-keeper, gen-N/membership-page, gen-N/stamp    no source in the build is newer than the stamp
#   precompiled/          the ReadyToRun images of the newest build, named after the digest of their assembly
#   lock                  held by this script and by test.sh while they build, because both use the projects' bin/ and obj/
set -euo pipefail

root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
build=$root/.build
generations_kept=3

say() { printf '%s\n' "membership: $*" >&2; }

# A file or folder that went into the build and changed after it began; empty when the build is current.
newer_source() {
    [[ -e $build/current/stamp ]] || { echo "no build yet"; return; }
    find "$root/src" "$root/proto" "$root"/Directory.*.props "$root"/Directory.*.targets "$root/global.json" \
        "$root/BannedSymbols.Core.txt" "$root/.editorconfig" "$root"/scripts/launch.* \
        \( -name bin -o -name obj \) -prune -o \
        \( -type d -o -name '*.cs' -o -name '*proj' -o -name '*.proto' -o -name '*.props' -o -name '*.targets' -o -name '*.json' \
           -o -name '*.html' -o -name '*.css' -o -name '*.js' -o -name '*.svg' -o -name '*.txt' -o -name '*.sh' -o -name .editorconfig \) \
        -newer "$build/current/stamp" -print -quit
}

# Folders change when bin/ or obj/ appear in them; compare contents, not only times, before calling a build stale.
source_digest() {
    (cd "$root" && find src proto Directory.*.props Directory.*.targets global.json BannedSymbols.Core.txt .editorconfig scripts/launch.* \
        \( -name bin -o -name obj \) -prune -o -type f ! -name 'packages.lock.json' ! -name '*.tmp' -print0 | LC_ALL=C sort -z | xargs -0 sha256sum | sha256sum | cut -c1-64)
}

# An environment without a (writable) home directory gets one below .build/, for the SDK's and NuGet's own files.
lend_home() {
    if [[ -z ${HOME:-} || ! -w ${HOME:-/nonexistent} ]]; then
        export HOME=$build/home DOTNET_CLI_HOME=$build/home NUGET_PACKAGES=${NUGET_PACKAGES:-$build/home/packages}
        mkdir -p "$HOME"
    fi
}

# Builds the programs into the folder $1. Where the ReadyToRun compiler cannot be restored, they are not precompiled.
publish() (
    local options=("$root/scripts/launch.proj" -v:minimal)
    source "$root/scripts/build-settings.sh"
    if ! run_msbuild "${options[@]}" -t:Restore; then
        echo "trying again without the ReadyToRun compiler"
        options+=(-p:Precompile=false -restore)
    fi
    run_msbuild "${options[@]}" -t:CollectPrograms -p:Destination="$1" || return 1
    [[ ! -e $1/precompiler ]] || precompile "$1"
)

# Replaces each assembly below the folder $1 by its ReadyToRun image, which starts three times as fast. The programs share most
# assemblies, and most do not change between builds, so an image is compiled only if no assembly with the same digest has one.
precompile() {
    local cache=$build/precompiled compiler assembly image frameworks
    local -A images=() is_used=()
    compiler=$(<"$1/precompiler") && rm "$1/precompiler"
    frameworks=(-r "$(framework_folder Microsoft.NETCore.App)/*.dll" -r "$(framework_folder Microsoft.AspNetCore.App)/*.dll")
    mkdir -p "$cache"
    while read -r _ assembly; do
        image=$cache/$({ echo "$compiler" && cat "$assembly"; } | sha256sum | cut -c1-64)
        if [[ ! -e $image && -z ${is_used[$image]:-} ]]; then
            (($(jobs -rp | wc -l) < $(nproc))) || wait -n
            # One thread for each of several assemblies is faster than several threads for one.
            DOTNET_gcServer=0 "$compiler" "$assembly" -O --parallelism 1 -r "${assembly%/*}/*.dll" "${frameworks[@]}" -o "$image.dll" &&
                mv "$image.dll" "$image" &
        fi
        images[$assembly]=$image is_used[$image]=1
    done < <(find "$1" -name '*.dll' -printf '%s %p\n' | sort -rn)    # the largest first, so that the processors finish together
    wait
    for assembly in "${!images[@]}"; do cp "${images[$assembly]}" "$assembly" || return 1; done
    for image in "$cache"/*; do [[ -n ${is_used[$image]:-} ]] || rm "$image"; done
}

# framework_folder NAME: the newest installed version of a shared framework.
framework_folder() { dotnet --list-runtimes | sed -n "s|^$1 \(10\.[^ ]*\) \[\(.*\)\]$|\2/\1|p" | tail -n 1; }

build_generation() {
    local number next started=$SECONDS digest
    touch "$build/stamp.new"    # what changes from here on is newer than this build
    digest=$(source_digest)
    if [[ -e $build/current/digest && $(<"$build/current/digest") == "$digest" ]]; then
        mv "$build/stamp.new" "$build/current/stamp"
        return
    fi
    command -v dotnet >/dev/null || { say "the .NET SDK is not installed (no 'dotnet' in PATH); see README.md, \"Build and test\""; exit 69; }
    lend_home
    number=$(find "$build" -maxdepth 1 -name 'gen-*' -printf '%f\n' | sed 's/gen-//' | sort -n | tail -1)
    next=$build/gen-$((${number:-0} + 1))
    mkdir -p "$next"
    mv "$build/stamp.new" "$next/stamp"
    say "building (once, about two minutes; log: ${build#"$PWD"/}/build.log) ..."
    if ! publish "$next" >"$build/build.log" 2>&1 9>&-; then
        rm -rf "$next"
        cat "$build/build.log" >&2
        say "the build failed; its log is above"
        exit 70
    fi
    echo "$digest" >"$next/digest"
    touch "$build/stamp.new"    # the build itself has changed the folders in which it made bin/ and obj/
    [[ $(source_digest) != "$digest" ]] || mv "$build/stamp.new" "$next/stamp"
    ln -sfn "$(basename "$next")" "$build/current.new"
    mv -T "$build/current.new" "$build/current"
    say "built in $((SECONDS - started)) s"
    find "$build" -maxdepth 1 -name 'gen-*' -printf '%f\n' | sed 's/gen-//' | sort -n | head -n -"$generations_kept" |
        while read -r old; do rm -rf "$build/gen-$old"; done
}

ensure_built() {
    [[ -n $(newer_source) ]] || return 0
    if ! mkdir -p "$build" 2>/dev/null || [[ ! -w $build ]]; then
        if [[ -e $build/current/stamp ]]; then
            say "sources are newer than the build, but $build cannot be written: running the older build"
            return 0
        fi
        say "nothing is built yet and $build cannot be written: run ./mbr once as a user who may write there"
        exit 73
    fi
    exec 9>>"$build/lock"
    if ! flock -n 9; then
        say "waiting for another build ..."
        flock 9
    fi
    if [[ -n $(newer_source) ]]; then build_generation; fi
    exec 9>&-
}

ensure_built
[[ ${1:-} == --build-only ]] && exit 0
program=${1:?usage: scripts/launch.sh mbr|membershipd [ARGUMENT...]}
shift
if [[ -z ${DOTNET_ROOT:-} ]] && dotnet=$(command -v dotnet); then
    DOTNET_ROOT=$(dirname "$(readlink -f "$dotnet")")
    export DOTNET_ROOT
fi
exec "$build/current/$program/$program" "$@"
