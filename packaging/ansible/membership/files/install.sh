#!/bin/sh
# Installs a package, given by its name or by the absolute path of its file.
set -eu

if command -v apt-get >/dev/null; then
    # An unrelated repository may be unreachable. The installation fails if it needs that one.
    apt-get --quiet update </dev/null || true
    DEBIAN_FRONTEND=noninteractive apt-get --quiet --yes --option DPkg::Lock::Timeout=300 install "$1" </dev/null
elif command -v dnf >/dev/null; then
    dnf --assumeyes install "$1" </dev/null
else
    echo "this host has neither apt-get nor dnf: install the package before the role runs" >&2
    exit 69
fi
