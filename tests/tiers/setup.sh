# shellcheck shell=bash
# shellcheck disable=SC2034  # the arrays TIER_needs are read by name
# "./test.sh setup": the only command that installs system packages.

# Each entry is PROOF:PACKAGE. The proof that a package or an equivalent is present is a program, a file, or a module of Debian's Python.
daemons_needs=(node:nodejs npm:npm ip:iproute2 tc:iproute2 nft:nftables tcpdump:tcpdump ps:procps unshare:util-linux flock:util-linux
    systemctl:systemd protoc:protobuf-compiler /usr/include/google/protobuf/descriptor.proto:libprotobuf-dev
    python=google.protobuf:python3-protobuf python=grpc:python3-grpcio python=jsonschema:python3-jsonschema hugo:hugo python3:python3)
system_needs=("${daemons_needs[@]}" gcc:gcc debootstrap:debootstrap chromium:chromium rpmbuild:rpm qemu-system-x86_64:qemu-system-x86
    mmdebstrap:mmdebstrap socat:socat debugfs:e2fsprogs xz:xz-utils python=ensurepip:python3-venv python=pip:python3-pip
    python=wheel:python3-wheel python=gevent:python3-gevent python=eventlet:python3-eventlet python=gunicorn:python3-gunicorn
    python=celery:python3-celery gpg-agent:gnupg dpkg-scanpackages:dpkg-dev)
deep_needs=(spin:spin gcc:gcc patch:patch)

# Prints the missing packages among these entries, on one line.
list_missing() {
    local entry proof
    for entry; do
        proof=${entry%:*}
        case $proof in
            /*) [[ -e $proof ]] ;;
            python=*) /usr/bin/python3 -c "import ${proof#*=}" 2>/dev/null ;;
            *) PATH=$PATH:/usr/sbin:/sbin command -v "$proof" >/dev/null ;;
        esac || echo "${entry##*:}"
    done | sort -u | paste -sd ' '
}

# Prints a sentence if the tier $1 will skip tests on this machine.
describe_gaps() {
    local -n needs=$1_needs
    local missing
    missing=$(list_missing "${needs[@]}")
    [[ -z $missing ]] || echo "== tests that need these packages are skipped: $missing. Run ./test.sh setup as root."
    [[ $1 == deep ]] || ((EUID == 0)) || echo "== tests that need root are skipped"
}

# run_setup [TIER...]
run_setup() {
    local missing tier entries all=()
    (($#)) || set -- daemons system deep
    for tier; do
        entries="${tier}_needs[@]"
        all+=("${!entries}")
    done
    read -ra missing < <(list_missing "${all[@]}")
    if ! command -v apt-get >/dev/null; then
        ((${#missing[@]} == 0)) || { echo "apt-get is not available. Install the equivalents of: ${missing[*]}" >&2; return 69; }
    elif ((EUID != 0)); then
        ((${#missing[@]} == 0)) || { echo "setup needs root to install: ${missing[*]}" >&2; return 77; }
    else
        apt-get update -qq || return 69    # also when nothing is missing, because the tiers download packages to unpack them
        if ((${#missing[@]})); then
            echo "installing: ${missing[*]}"
            DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null || return 69
        fi
    fi
    echo "all packages are installed for: $*"
}
