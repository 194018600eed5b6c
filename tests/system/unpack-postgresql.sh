#!/usr/bin/env bash
# Installs other versions of PostgreSQL from conda-forge below .build, as sets of packages like those of unpack-packages.sh.
#   unpack-postgresql.sh VERSION...      a major version, or "newest"; needs micromamba
#
# The set postgresql-VERSION has the programs where Debian would have them. Its file "packages" contains the major version.
set -euo pipefail

build=$(readlink -m "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../.build")

unpack() {
    local set=$build/debian/postgresql-$1 prefix=/usr/lib/conda/postgresql-$1 package=postgresql major bin program
    [[ ! -e $set/packages ]] || return 0
    [[ $1 == newest ]] || package+="=$1"
    rm -rf "$set"
    # The user postgres may be unable to read the checkout, so the programs use the path at which a test host mounts them.
    micromamba create --yes --quiet --prefix "$set$prefix" --relocate-prefix "$prefix" --channel conda-forge "$package"
    major=$("$set$prefix/bin/postgres" --version | grep -oE '[0-9]+' | head -n 1)
    bin=$set/usr/lib/postgresql/$major/bin
    mkdir -p "$bin"
    for program in "$set$prefix"/bin/{initdb,postgres,pg_*}; do ln -s "${program#"$set"}" "$bin/"; done

    # Debian's server has its socket there, and this client would look in /tmp. Debian's tools change only their effective user.
    # shellcheck disable=SC2016  # the script expands the variable
    printf '#!/bin/sh -p\nPGHOST=${PGHOST:-/var/run/postgresql} exec %q "$@"\n' "$prefix/bin/psql" >"$bin/psql"
    chmod +x "$bin/psql"
    echo "$major" >"$set/packages"
}

command -v micromamba >/dev/null || { echo "cannot install PostgreSQL $*: that needs micromamba" >&2; exit 69; }
for version; do unpack "$version"; done
