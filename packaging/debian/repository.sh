#!/usr/bin/env bash
# Writes a signed, flat apt repository, which any web server can serve.
#   packaging/debian/repository.sh KEY FOLDER PACKAGE...
# KEY names a secret key in the caller's GnuPG keyring, and FOLDER must not exist. Needs dpkg-dev and gnupg.
set -euo pipefail

(($# >= 3)) || { echo "usage: repository.sh KEY FOLDER PACKAGE..." >&2; exit 64; }
key=$1 out=$(realpath -m "$2")
[[ ! -e $out ]] || { echo "repository.sh: $out already exists" >&2; exit 73; }

work=$(mktemp -d "$out.partial-XXXXXX")
trap 'rm -rf "$work"' EXIT
cp -t "$work" -- "${@:3}"
cd "$work"

dpkg-scanpackages --multiversion . >Packages
gzip -9nk Packages
{
    printf 'Origin: Membership\nLabel: Membership\nDate: %s\nSHA256:\n' "$(date --utc --rfc-email)"
    for index in Packages Packages.gz; do
        echo " $(sha256sum "$index" | cut -c 1-64) $(stat -c %s "$index") $index"
    done
} >Release
gpg --local-user "$key" --digest-algo SHA512 --output InRelease --clearsign Release
gpg --armor --export-options export-minimal --export -- "$key" >membership.asc

chmod -R u=rwX,go=rX .
mv -T "$work" "$out"
