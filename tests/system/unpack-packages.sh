#!/usr/bin/env bash
# Unpacks sets of Debian packages into .build/debian/SET, together with the dependencies that this host lacks.
#   unpack-packages.sh SET...      needs root; a set that is already complete is left alone
#
# Installing the packages would start their services on this host. Tests instead mount .build/debian/SET/usr over /usr in a mount
# namespace of their own. No maintainer script runs, so a test creates the accounts and data directories that it needs.
set -euo pipefail

declare -A sets=(
    [agents]='resource-agents'
    [alertmanager]='prometheus-alertmanager'
    [host-firewalls]='ufw firewalld iptables dbus-daemon'
    [haproxy]='haproxy apache2-utils'
    [databases]='postgresql-15 pgbackrest redis-server redis-tools'
    [legacy]='heartbeat keepalived ucarp'
    [pacemaker]='pacemaker pacemaker-cli-utils corosync crmsh resource-agents'
    [peers]='heartbeat keepalived ucarp pacemaker pacemaker-cli-utils corosync libcpg-dev resource-agents etcd-server redis-server zookeeper
        nginx-light curl jq kmod xfsprogs'
)
base=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../.build/debian

unpack() {
    local to=$base/$1 work=$base/$1.partial packages archive folder
    [[ ! -e $to/packages || $(<"$to/packages") != "${sets[$1]}" ]] || return 0
    read -ra packages <<<"${sets[$1]//$'\n'/ }"
    # Ubuntu has split this package.
    ! grep -qx ID=ubuntu /etc/os-release || packages=("${packages[@]/%resource-agents/resource-agents-extra}")
    rm -rf "$to" "$work"
    mkdir -p "$work/archives/partial"
    # Nothing outside $work is written, so another apt-get may run at the same time.
    apt-get install -y -qq --download-only --reinstall --no-install-recommends -o Debug::NoLocking=1 -o APT::Sandbox::User=root \
        -o Dir::Cache::archives="$work/archives/" "${packages[@]}" >/dev/null
    for archive in "$work"/archives/*.deb; do dpkg-deb -x "$archive" "$work"; done
    # On the host these folders are links into /usr.
    for folder in bin sbin lib lib64; do
        [[ -d $work/$folder ]] || continue
        mkdir -p "$work/usr/$folder"
        cp -a "$work/$folder/." "$work/usr/$folder/"
        rm -r "${work:?}/$folder"
    done
    rm -r "$work/archives"
    echo "${sets[$1]}" >"$work/packages"
    mv "$work" "$to"
}

for set in "${@:-}"; do
    [[ -n $set && -n ${sets[$set]:-} ]] || { echo "usage: unpack-packages.sh SET...   (sets: ${!sets[*]})" >&2; exit 64; }
done
if ((EUID != 0)) || ! command -v apt-get >/dev/null; then
    echo "cannot unpack $*: that needs root and apt-get" >&2
    exit 69
fi
mkdir -p "$base"
base=$(readlink -f "$base")
for set in "$@"; do unpack "$set"; done
