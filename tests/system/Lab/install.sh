#!/usr/bin/env bash
# Runs once for each lab, in a chroot of the file system that its hosts have in common.
#   install.sh networkd|NetworkManager
set -euo pipefail
[[ -d /lab && ! -e /proc/self ]] || { echo "install.sh is run by lab.sh up" >&2; exit 64; }

# These units would act on the kernel of the real machine, or start work at a random time.
systemctl mask timers.target getty.target e2scrub_reap.service proc-sys-fs-binfmt_misc.automount sys-kernel-{config,debug,tracing}.mount \
    systemd-{modules-load,sysctl,binfmt,pstore,random-seed,timesyncd}.service systemd-journald-audit.socket

if [[ $1 == networkd ]]; then
    [[ ! -x /usr/sbin/NetworkManager ]] || systemctl disable NetworkManager
    systemctl enable systemd-networkd
fi
systemctl add-wants multi-user.target network-online.target

# The hosts trust each other, as those of one operator do.
install -d -m 700 /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
printf 'StrictHostKeyChecking no\nLogLevel ERROR\n' >/root/.ssh/config

[[ -d /var/local/packages ]] || exit 0
cd /var/local/packages
for package in *.deb; do
    # apt would decode the escaped colon of an epoch.
    ln -s "$package" "${package%%_*}.deb"
    dpkg-deb --field "$package"
    printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %s\n\n' \
        "${package%%_*}" "$(stat -c %s "$package")" "$(openssl sha256 -r "$package" | cut -c 1-64)"
done >Packages
echo 'deb [trusted=yes] file:/var/local/packages ./' >/etc/apt/sources.list
rm -f /etc/apt/sources.list.d/*
apt-get update
dpkg --install membership.deb

# Debian enables each service that it installs.
services=(nginx mariadb postgresql pgbouncer keepalived heartbeat logd apache2 apache-htcacheclean slapd named redis-server rsync conntrackd
    corosync pacemaker dlm sbd podman{,-auto-update,-clean-transient,-restart} netavark-{dhcp-proxy,firewalld-reload})
for service in "${services[@]}"; do rm -f /etc/systemd/system/*.{wants,requires}/"$service".{service,socket}; done
for link in /etc/rc?.d/S*; do mv "$link" "${link/.d\/S/.d/K}"; done
echo manual | tee /etc/postgresql/*/main/start.conf
