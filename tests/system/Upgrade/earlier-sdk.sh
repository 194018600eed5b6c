#!/usr/bin/env bash
# Builds today's tests/support/StateApplication on the SDK of an earlier commit, in .build/earlier-sdk/COMMIT.
set -euo pipefail
cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../.."
(($# == 1)) || { echo "usage: earlier-sdk.sh COMMIT" >&2; exit 64; }
tree=.build/earlier-sdk/$1 application=tests/support/StateApplication

if [[ ! -e $tree/unpacked ]]; then
    mkdir -p "$tree/$application"
    git archive "$1" src proto ':(glob)*' | tar -x -C "$tree"
    touch "$tree/unpacked"
fi
rm -f "$tree/$application"/*.cs
cp -p "$application"/*.cs "$application"/*.csproj "$tree/$application"
dotnet build "$tree/$application" -c Release -p:RunAnalyzers=false -nodeReuse:false -clp:NoSummary -v quiet
