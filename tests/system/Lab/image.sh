#!/usr/bin/env bash
# Prints the folder of the Debian system that the lab's hosts boot, and builds it first if this script has changed. Needs mmdebstrap.
# Settings belong in host/, which needs no new image.
set -euo pipefail

recipe=$(readlink -f "${BASH_SOURCE[0]}")
images=$(readlink -m "${MEMBERSHIP_LAB_IMAGES:-${recipe%/*}/../../../.build/lab}")
image=$images/image-$(sha256sum <"$recipe" | cut -c 1-12)

packages=(
    systemd systemd-sysv dbus libpam-systemd network-manager openssh-server openssh-client needrestart
    iproute2 iputils-ping iputils-arping nftables tcpdump socat curl procps psmisc kmod e2fsprogs less nano jq python3
    nginx mariadb-server postgresql pgbouncer ansible-core dma keepalived heartbeat
)
# The hosts can reinstall these without a network.
export REINSTALLABLE='libc6 libssl3 nginx nginx-common mariadb-server mariadb-server-core postgresql-15'

build() {
    command -v mmdebstrap >/dev/null || { echo "the lab's image needs mmdebstrap (apt install mmdebstrap)"; exit 69; }
    rm -rf --one-file-system "$image.partial"
    # shellcheck disable=SC2016  # mmdebstrap's shell expands the variables
    mmdebstrap --variant=apt --dpkgopt=force-unsafe-io --include="${packages[*]}" --skip=essential/unlink \
        --setup-hook='mkdir -p "$1/etc/mysql/conf.d" "$1/var/local/packages"' \
        --setup-hook='printf "[mysqld]\ninnodb_log_file_size=8M\ninnodb_use_native_aio=0\n" >"$1/etc/mysql/conf.d/small.cnf"' \
        --customize-hook='for name in $REINSTALLABLE; do cp "$1/var/cache/apt/archives/$name"_*.deb "$1/var/local/packages"; done' \
        bookworm "$image.partial"
    mv "$image.partial" "$image"
}

mkdir -p "$images"
exec 9>"$images/lock"
flock 9
[[ -d $image ]] || build >&2 9>&-
echo "$image"
