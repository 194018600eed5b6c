#!/usr/bin/env bash
# Prints the release number, which Directory.Build.props defines for all programs and packages.
set -euo pipefail
grep -oP '(?<=<Version>)\d+\.\d+\.\d+(?=</Version>)' "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../Directory.Build.props"
