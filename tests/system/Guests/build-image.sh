#!/usr/bin/env bash
# Builds the guests' kernel, initramfs and root file system from Debian's packages, unless they are up to date. Run as root.
#   build-image.sh FOLDER
# Exit code 69 means that the packages are not available, and the last line gives the reason.
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
image=$(readlink -m "${1:?usage: build-image.sh FOLDER}")
work=$image.work
root=$work/root

download_kernel() {
    local package
    package=$(apt-cache depends linux-image-amd64 | awk '/Depends:/ && !found++ { print $2 }')
    [[ -n $package ]] && (cd "$work" && apt-get download -qq -o APT::Sandbox::User=root "$package")
}

# mmdebstrap runs the maintainer scripts in a private mount namespace, and lets them start no service.
install_packages() {
    # shellcheck disable=SC2016  # the fields are expanded by apt-get
    apt-get indextargets --format 'deb $(REPO_URI) $(CODENAME) main' 'Origin: Debian' 'Identifier: Packages' | sort -u >"$work/sources.list"
    unshare --mount mmdebstrap --quiet --mode=root --variant=essential --include="$(grep '^[a-z]' "$here/packages.txt" | paste -sd ,)" \
        --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/'{doc,info,locale,man}'/*' \
        "$(awk 'NR == 1 { print $3 }' "$work/sources.list" | cut -d- -f1)" "$root" "$work/sources.list"
}

# The kernel is unpacked and not installed, because its package would bring an initramfs generator.
unpack_kernel() {
    dpkg-deb --fsys-tarfile "$work"/linux-image-*.deb | tar -x -C "$root" --keep-directory-symlink \
        --exclude=kernel/{sound,drivers/{gpu,iio,infiniband,media,staging,usb,net/{ethernet,wireless}}}
    version=$(ls "$root/lib/modules")
    chroot "$root" depmod "$version"
    # QEMU boots the uncompressed kernel directly, which saves seconds of emulated xz. The offsets are those of the x86 boot protocol.
    local file=$root/boot/vmlinuz-$version sectors offset length
    sectors=$(od -An -tu1 -j $((0x1f1)) -N 1 "$file")
    read -r offset length < <(od -An -tu4 -j $((0x248)) -N 8 "$file")
    dd if="$file" iflag=skip_bytes,count_bytes skip=$((512 * (sectors + 1) + offset)) count=$((length - 4)) bs=1M status=none |
        xz --decompress >"$work/image/vmlinux"
}

make_initramfs() {
    local folder=$root/initramfs module
    mkdir -p "$folder"/{bin,dev,modules,base,product,own,new}
    cp "$root/bin/busybox" "$folder/bin/"
    cp "$here/initramfs-init" "$folder/init"
    chroot "$root" modprobe --set-version "$version" --show-depends --all crc32c_generic virtio_{pci,blk,net,console} ext4 overlay |
        awk '$1 == "insmod" && !seen[$2]++ && $2 !~ /crc32c-intel/ { print $2 }' |
        while read -r module; do
            cp "$root$module" "$folder/modules/"
            basename "$module"
        done >"$folder/modules.order"
    chroot "$root" sh -c 'cd /initramfs && find . | busybox cpio -o -H newc 2>/dev/null' >"$work/image/initramfs"
    rm -r "$folder"
}

# The tests start the services that they need. Sockets stay enabled.
disable_services() {
    rm -f "$root"/etc/systemd/system/{multi-user,getty,timers,remote-fs}.target.wants/* "$root"/etc/{hostname,resolv.conf,apt/sources.list}
    rm -rf "$root"/etc/rc?.d "$root"/etc/apt/sources.list.d/*
}

mkdir -p "$(dirname "$image")"
exec 9>"$image.lock"
flock 9
digest=$(cat "$here"/{build-image.sh,packages.txt,initramfs-init} | sha256sum)
[[ ! -e $image/digest || $(<"$image/digest") != "$digest" ]] || exit 0

echo "building the guest image (once, a few minutes) ..."
rm -rf --one-file-system "$work"
mkdir -p "$work/image"
download_kernel || { echo "cannot download Debian's package linux-image-amd64"; exit 69; }
install_packages
unpack_kernel
make_initramfs
disable_services
mke2fs -q -t ext4 -O ^has_journal -d "$root" "$work/image/root.img" "$(($(du -sm "$root" | cut -f1) * 5 / 4))M" >/dev/null
echo "$digest" >"$work/image/digest"
rm -rf "$image"
mv "$work/image" "$image"
rm -rf --one-file-system "$work"
