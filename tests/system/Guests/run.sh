#!/usr/bin/env bash
# Runs test suites in Debian guests under QEMU, as root. README.md describes the guests and how to write a suite.
#   run.sh [SUITE...]      the names of files in suites/, without ".sh"; default: all
# MBR and MEMBERSHIPD name other executables than the package's native ones. GUESTS_ACCELERATOR=tcg forces software emulation.
# Last line: "N passed, N failed, N skipped". Exit 0 unless a test failed.
set -uo pipefail

GUESTS=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
root=$(readlink -f "$GUESTS/../../..")
build=$root/.build/guests
results=$root/.build/test-results/guests
export GUESTS GUESTS_IMAGE=$build/image GUESTS_PRODUCT=$build/product.img GUESTS_ACCELERATOR PATH=$PATH:/usr/sbin:/sbin

# Prints why this host cannot run guests, or nothing.
describe_missing() {
    local program
    ((EUID == 0)) || { echo "the guests' networks need root"; return; }
    [[ $(uname -m) == x86_64 ]] || { echo "the guests run this host's .NET runtime, so the host must be x86-64"; return; }
    for program in apt-get as debugfs gcc ip ld mmdebstrap python3 qemu-system-x86_64 socat unshare xz; do
        command -v "$program" >/dev/null || { echo "$program is not installed"; return; }
    done
    unshare --net --pid --fork --mount-proc ip tuntap add probe mode tap 2>/dev/null ||
        echo "this environment allows no namespaces or tap devices"
}

# /dev/kvm alone proves nothing: nested hypervisors such as PVM provide it, but run only kernels that are built for them.
# Without a root file system the kernel panics once it has started, which ends QEMU.
can_use_kvm() {
    [[ -w /dev/kvm ]] && grep -qwE 'vmx|svm' /proc/cpuinfo &&
        [[ $(timeout 10 qemu-system-x86_64 -accel kvm -cpu host -m 256 -nodefaults -display none -no-reboot -serial stdio \
            -kernel "$GUESTS_IMAGE/vmlinux" -append 'console=ttyS0 quiet panic=-1' </dev/null 2>&1) == *'Unable to mount root'* ]]
}

count_tests() {
    local suite
    for suite; do bash -c 'source "$0"; printf "%s\n" "${tests[@]}"' "$GUESTS/suites/$suite.sh"; done | wc -l
}

skip() {
    echo "skipped: $1"
    echo "0 passed, 0 failed, $(count_tests "${suites[@]}") skipped"
    exit 0
}

give_up() {
    echo "FAILED $1"
    echo "0 passed, 1 failed, 0 skipped"
    exit 1
}

# The end of the PID namespace ends the guests, also if this script is killed. The logs are kept, and the disks are not.
run_suite() {
    local lab code
    lab=$(mktemp -d -t guests.XXXXXX)
    LAB=$lab setpriv --pdeathsig KILL unshare --net --pid --fork --kill-child --mount-proc "$GUESTS/run-suite.sh" "$1"
    code=$?
    rm -rf "$lab"/*.{img,api,monitor} "${results:?}/$1"
    mv "$lab" "$results/$1"
    ((code == 0)) || echo "the logs of the guests are in ${results#"$root"/}/$1"
    return "$code"
}

suites=("$@")
((${#suites[@]})) || mapfile -t suites < <(basename -s .sh "$GUESTS"/suites/*.sh)
for suite in "${suites[@]}"; do
    [[ -f $GUESTS/suites/$suite.sh ]] || { echo "unknown suite: $suite" >&2; exit 64; }
done

missing=$(describe_missing)
[[ -z $missing ]] || skip "$missing"
"$GUESTS/build-image.sh" "$GUESTS_IMAGE"
case $? in
    0) ;;
    69) skip "Debian's packages are not available" ;;
    *) give_up "to build the guest image" ;;
esac
[[ -n ${MBR:-} && -n ${MEMBERSHIPD:-} ]] || "$root/packaging/debian/build.sh" --programs || give_up "to build the product"
export MBR=${MBR:-$root/.build/native/mbr/mbr} MEMBERSHIPD=${MEMBERSHIPD:-$root/.build/native/membershipd/membershipd}
export MEMBERSHIP_COROSYNC=${MEMBERSHIP_COROSYNC:-$root/.build/native/membership-corosync/membership-corosync}
export DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")}
"$GUESTS/build-product.sh" "$GUESTS_PRODUCT" || give_up "to copy the product"
if [[ -z ${GUESTS_ACCELERATOR:-} ]]; then
    if can_use_kvm; then GUESTS_ACCELERATOR=kvm; else GUESTS_ACCELERATOR=tcg; fi
fi
echo "guests run with the accelerator $GUESTS_ACCELERATOR"

mkdir -p "$results"
passed=0 failed=0
for suite in "${suites[@]}"; do
    run_suite "$suite" || failed=$((failed + 1))
    passed=$((passed + $(wc -l <"$results/$suite/passed")))
done
echo "$passed passed, $failed failed, $(($(count_tests "${suites[@]}") - passed - failed)) skipped"
((failed == 0))
