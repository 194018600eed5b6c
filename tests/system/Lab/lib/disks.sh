# shellcheck shell=bash
# shellcheck disable=SC2154  # lab.sh sets the variables of the lab
# A host's root file system has three layers: the image, a layer that the lab's hosts have in common, and the host's own disk.

# create_common_layer NETWORK_SERVICE CHECKOUT PROGRAMS
create_common_layer() {
    local common=$lab/common host
    mkdir -p "$common"/{lab,var/log/journal} "$lab"/{work,root}
    cp -r "$here/host/base/." "$common"
    : >"$common/etc/resolv.conf"
    {
        printf '127.0.0.1 localhost\n::1 localhost\n'
        for host in "${hosts[@]}"; do echo "${ipv4_prefixes[0]}$(number_of "$host") $host"; done
    } >"$common/etc/hosts"
    if ! $is_plain; then
        cp -r "$here/host/services/." "$common"
        install -D "$repository/tests/support/StandIns/fence_standin" "$common/usr/sbin/fence_lab"
        "$here/package.sh" "$2" "$3" "$common/var/local/packages"
        if command -v dotnet >/dev/null; then ln -s "$(dirname "$(realpath "$(command -v dotnet)")")" "$lab/dotnet"; fi
    fi
    # shellcheck disable=SC2016  # the inner shell expands the variables
    unshare --mount --net bash -ec '
        mount -t overlay -o "lowerdir=$2,upperdir=$1/common,workdir=$1/work,volatile" overlay "$1/root"
        exec chroot "$1/root" "${@:3}"' _ "$lab" "$root" "${confine[@]}" bash -c "$(<"$here/install.sh")" install.sh "$1" \
        >"$lab/install.log" 2>&1 || fail "the installation failed: $(<"$lab/install.log")"
}

# create_host_disk HOST NETWORK_SERVICE
create_host_disk() {
    local disk=$lab/hosts/$1/disk index
    mkdir -p "$disk/etc" "$lab/hosts/$1"/{root,devices}
    echo "$1" >"$disk/etc/hostname"
    tr -d - </proc/sys/kernel/random/uuid >"$disk/etc/machine-id"
    for index in "${!nics[@]}"; do "configure_$2" "$disk" "$index" "$(number_of "$1")"; done
}

# Each host has its own loop device on each image, and so its own cache, as on a storage network.
create_shared_disks() {
    local data=$root/var/lib/mysql host name device
    truncate --size 256M "$lab"/shared-{db,files}.img
    mkfs.ext4 -q -d "$data" -E "root_owner=$(stat -c %u:%g "$data")" "$lab/shared-db.img"
    mkfs.ext4 -q "$lab/shared-files.img"
    for host in "${hosts[@]}"; do
        for name in shared-db shared-files; do
            device=$(losetup --find --show "$lab/$name.img")
            ln -s "$device" "$lab/hosts/$host/devices/$name"
        done
    done
}
