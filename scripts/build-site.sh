#!/usr/bin/env bash
# Builds the manual as a site with search that works from file://, and prints the path of its first page.
#   scripts/build-site.sh [FOLDER]      into .build/site, or into that folder, which must be new or empty
# The site is in FOLDER/html, and the same pages as Markdown are in FOLDER/markdown.
# The first build installs the libraries of the search into .build/site-libraries, with npm.
# If a link or an anchor is broken, both are still written, and the exit code is 65.
set -euo pipefail

root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
if (($# > 1)) || [[ ${1:-} == -* ]]; then
    echo "usage: scripts/build-site.sh [FOLDER]" >&2
    exit 64
fi
for program in hugo python3 npm; do
    command -v "$program" >/dev/null && continue
    echo "cannot build the manual, because $program is not installed. Install it as root: apt install $program" >&2
    exit 69
done

out=${1:-$root/.build/site}
if [[ -z ${1:-} ]]; then
    rm -rf "$out"
elif [[ -e $out && -n $(ls -A "$out") ]]; then
    echo "cannot build the manual in $out, because it is not an empty folder. Remove it, or name another folder." >&2
    exit 73
fi
exec python3 -B "$root/scripts/site/build.py" "$root" "$out"
