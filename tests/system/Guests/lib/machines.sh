# shellcheck shell=bash
# Creates guests, runs commands in them, and injects faults. README.md describes their hardware.
# All state is in the folder $LAB. The caller must be in a network and PID namespace of its own, whose end removes the guests.

# create_guests NAME...: creates and boots the guests, which are named n1 to n9.
create_guests() {
    local guest network
    ip link set lo up
    for network in 0 1 2; do
        ip link add "br$network" address "02:00:00:00:0$network:fe" type bridge mcast_snooping 0
        ip address add "10.0.$network.254/24" dev "br$network"
        ip link set "br$network" up
    done
    truncate -s 512M "$LAB/shared.img"
    : >"$LAB/events"
    socat TCP-LISTEN:7001,bind=10.0.0.254,fork,reuseaddr "EXEC:$GUESTS/power-switch.sh" </dev/null >>"$LAB/power-switch.log" 2>&1 &
    for guest; do
        create_disks "$guest"
        for network in 0 1 2; do
            ip tuntap add "$guest-$network" mode tap
            ip link set "$guest-$network" master "br$network" up
        done
        power_on "$guest"
    done
    await_boot "$@"
}

create_disks() {
    local files=$LAB/$1.files id
    mkdir -p "$files"/{upper/etc,work}
    echo "$1" >"$files/upper/etc/hostname"
    printf '%032x\n' "${1#n}" >"$files/upper/etc/machine-id"
    { echo '127.0.0.1 localhost'; for id in {1..9}; do echo "10.0.0.$id n$id"; done; } >"$files/upper/etc/hosts"
    mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$files" "$LAB/$1.root.img" 512M >/dev/null
    rm -r "$files"
    truncate -s 64M "$LAB/$1.private.img"
}

await_boot() {
    local guest
    for guest; do command_limit=10 await "$guest has booted" on "$guest" true; done
}

# on GUEST SCRIPT: runs a bash script under "set -e", prints its output and returns its exit code.
# Returns 124 after $command_limit seconds, and 255 if the guest does not answer.
on() {
    # shellcheck disable=SC2016  # expanded by the inner shell
    timeout "${command_limit:-300}" bash -c '
        exec 3<>"/dev/tcp/10.0.2.${1#n}/7000" && printf "%q\n" "$2" >&3 || exit 255
        while IFS= read -r line <&3; do
            [[ $line == *$3* ]] || { printf "%s\n" "$line"; continue; }
            printf %s "${line%$3*}"
            exit "${line##*$3}"
        done
        exit 255' on "$1" "$2" $'\036'
}

# on_each "GUEST..." SCRIPT: runs the script on several guests at the same time.
on_each() {
    local guest job jobs=() code=0
    for guest in $1; do
        on "$guest" "$2" &
        jobs+=($!)
    done
    for job in "${jobs[@]}"; do wait "$job" || code=$?; done
    return "$code"
}

# put "GUEST..." PATH [MODE]: writes standard input to a file, and flushes it. For small files only.
put() { on_each "$1" "base64 -d <<<'$(base64 -w 0)' | install -D -m ${3:-644} /dev/stdin '$2'; sync '$2'"; }

# --- Power

# Appends a line to the one log that orders the events of all guests.
record() { echo "$(date +%T) $*" >>"$LAB/events"; }

is_on() { [[ -e $LAB/$1.on ]]; }

power_on() {
    ! is_on "$1" || return 0
    rm -f "$LAB/$1.pid"
    touch "$LAB/$1.on"
    record "$1 power on"
    (run_guest "$1" </dev/null >/dev/null 2>>"$LAB/$1.qemu.log" &)
    until [[ -s $LAB/$1.pid ]]; do
        is_on "$1" || fail "QEMU did not start: $(<"$LAB/$1.qemu.log")"
        sleep 0.05
    done
}

# The guest loses whatever it has not written to a disk. Returns once QEMU has exited.
power_off() {
    is_on "$1" || return 0
    kill -KILL "$(<"$LAB/$1.pid")"
    while is_on "$1"; do sleep 0.05; done
}

run_guest() {
    local line
    set +e
    run_qemu "$1" | while IFS= read -r line; do printf '%(%T)T %s kernel %s\n' -1 "$1" "${line%$'\r'}" >>"$LAB/events"; done
    record "$1 power off"
    rm "$LAB/$1.on"
}

run_qemu() {
    local guest=$1 id=${1#n} network disk=if=none,format=raw,cache=unsafe
    local processor=(-accel 'tcg,tb-size=512' -cpu 'Westmere,+rdrand') cards=()
    [[ $GUESTS_ACCELERATOR != kvm ]] || processor=(-accel kvm -cpu host)
    for network in 0 1 2; do
        cards+=(-netdev "tap,id=eth$network,ifname=$guest-$network,script=no,downscript=no,vhost=off"
            -device "virtio-net-pci,netdev=eth$network,mac=02:00:00:00:0$network:0$id,romfile=")
    done
    qemu-system-x86_64 "${processor[@]}" -machine q35,sata=off,smbus=off,i8042=off -m 1024 -nodefaults -no-user-config -display none \
        -pidfile "$LAB/$guest.pid" -monitor "unix:$LAB/$guest.monitor,server=on,wait=off" -serial file:/dev/stdout \
        -chardev "file,id=journal,path=$LAB/$guest.journal,append=on" -device virtio-serial-pci -device virtconsole,chardev=journal \
        -kernel "$GUESTS_IMAGE/vmlinux" -initrd "$GUESTS_IMAGE/initramfs" \
        -append "console=ttyS0 quiet net.ifnames=0 mitigations=off cryptomgr.notests apparmor=0 selinux=0 audit=0 nowatchdog \
            no_timer_check tsc=reliable init_on_alloc=0 systemd.log_target=journal GUEST_ID=$id" \
        -drive "$disk,id=debian,file=$GUESTS_IMAGE/root.img,readonly=on" -device virtio-blk-pci,drive=debian \
        -drive "$disk,id=product,file=$GUESTS_PRODUCT,readonly=on" -device virtio-blk-pci,drive=product \
        -drive "$disk,id=root,file=$LAB/$guest.root.img" -device virtio-blk-pci,drive=root \
        -drive "$disk,id=private,file=$LAB/$guest.private.img" -device virtio-blk-pci,drive=private,serial=private \
        -drive "$disk,id=shared,file=$LAB/shared.img,file.locking=off" -device virtio-blk-pci,drive=shared,serial=shared,share-rw=on \
        -device i6300esb -action watchdog=reset "${cards[@]}"
}

# The guest's clock keeps running while it is frozen.
freeze() { kill -STOP "$(<"$LAB/$1.pid")"; record "$1 frozen"; }
thaw() { record "$1 thawed"; kill -CONT "$(<"$LAB/$1.pid")"; }

# monitor GUEST COMMAND: sends a command to QEMU, such as "stop" and "cont" (the guest's clock stands still) or "set_link eth0 off".
monitor() { socat - "UNIX-CONNECT:$LAB/$1.monitor" <<<"$2" >/dev/null; }

# While the power switch is broken, it closes connections without an answer.
break_power_switch() { touch "$LAB/power-switch.broken"; }
repair_power_switch() { rm "$LAB/power-switch.broken"; }

# --- Network. NETWORK is 0 or 1. The guests keep their carrier.

# unplug GUEST NETWORK: the guest reaches nothing on that network.
unplug() { ip link set "$1-$2" nomaster; record "$1 unplugged from network $2"; }
plug() { record "$1 plugged into network $2"; ip link set "$1-$2" master "br$2"; }

# isolate NETWORK on|off GUEST...: these guests cannot reach each other, but still reach the host and the power switch.
isolate() {
    local guest
    for guest in "${@:3}"; do ip link set "$guest-$1" type bridge_slave isolated "$2"; done
    record "${*:3} isolation $2 on network $1"
}

# --- Events

# A position in the event log, for count_events.
event_mark() { wc -l <"$LAB/events"; }

# count_events MARK PATTERN: prints the number of events after the mark that match the extended regular expression.
count_events() { awk -v mark="$1" -v pattern="$2" 'NR > mark && $0 ~ pattern { count++ } END { print count + 0 }' "$LAB/events"; }

# has_event MARK PATTERN [COUNT]
has_event() { (($(count_events "$1" "$2") >= ${3:-1})); }
