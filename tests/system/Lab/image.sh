#!/usr/bin/env bash
# Prints the folder of the Debian system that the lab's hosts boot, and builds it first if this script has changed. Needs mmdebstrap.
# MEMBERSHIP_LAB_DEBIAN selects the release: 13 (default) or 12. Settings belong in host/, which needs no new image.
set -euo pipefail

release=${MEMBERSHIP_LAB_DEBIAN:-13}
recipe=$(readlink -f "${BASH_SOURCE[0]}")
images=$(readlink -m "${MEMBERSHIP_LAB_IMAGES:-${recipe%/*}/../../../.build/lab}")
image=$images/debian-$release-$(sha256sum <"$recipe" | cut -c 1-12)

packages=(
    systemd systemd-sysv dbus libpam-systemd network-manager openssh-server openssh-client needrestart ca-certificates
    iproute2 iputils-ping iputils-arping nftables tcpdump socat curl procps psmisc kmod e2fsprogs less nano jq python3
    nginx mariadb-server postgresql pgbouncer ansible-core dma keepalived heartbeat
)
# The hosts can install or reinstall these without a network.
offered='libc6 nginx nginx-common mariadb-server mariadb-server-core'
case $release in
    12)
        suite=bookworm offered+=' libssl3 postgresql-15'
        ;;
    13)
        # Postfix is not installed, because it would replace dma.
        suite=trixie offered+=' libssl3t64 postgresql-17 postfix libnsl2 libtlsrpt0'
        packages+=(
            resource-agents apache2 slapd ldap-utils bind9 bind9-dnsutils bind9-host rsync wget cpio pgbackrest redis-server redis-tools
            conntrack conntrackd ucarp podman crun netavark aardvark-dns systemd-container busybox-static openssl-provider-fips
            pacemaker pacemaker-cli-utils corosync crmsh dlm-controld sbd
            gcc libc6-dev libcpg-dev libquorum-dev libvotequorum-dev libcmap-dev libcfg-dev libcorosync-common-dev libqb-dev
        )
        ;;
    *) echo "MEMBERSHIP_LAB_DEBIAN must be 12 or 13" >&2 && exit 64 ;;
esac

build() {
    command -v mmdebstrap >/dev/null || { echo "the lab's image needs mmdebstrap (apt install mmdebstrap)"; exit 69; }
    rm -rf --one-file-system "$image.partial"
    # shellcheck disable=SC2016  # mmdebstrap's shell expands the variables
    OFFERED=$offered mmdebstrap --variant=apt --dpkgopt=force-unsafe-io --include="${packages[*]}" \
        --setup-hook='mkdir -p "$1/etc/mysql/conf.d" "$1/var/local/packages"' \
        --setup-hook='printf "[mysqld]\ninnodb_log_file_size=8M\ninnodb_use_native_aio=0\n" >"$1/etc/mysql/conf.d/small.cnf"' \
        --customize-hook='cd "$1/var/local/packages" && APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get download $OFFERED' \
        "$suite" "$image.partial"
    mv "$image.partial" "$image"
}

mkdir -p "$images"
exec 9>"$image.lock"
flock 9
[[ -d $image ]] || build >&2 9>&-
echo "$image"
