#!/usr/bin/env bash
# Packs the files below a folder into a tarball that is safe to unpack into /.
#   packaging/debian/tarball.sh FOLDER TARBALL SECONDS_SINCE_1970
# The tarball has no directory entries. For such an entry, tar replaces a symbolic link (/usr/sbin on Fedora 42 and later)
# with an empty directory, and overwrites the owner and mode of an existing directory.
set -euo pipefail

find "$1" ! -type d -printf './%P\0' | LC_ALL=C sort -z |
    tar --create --gzip --file "$2" --directory "$1" --owner=0 --group=0 --mode=go=rX --mtime="@$3" --no-recursion --null --files-from -
