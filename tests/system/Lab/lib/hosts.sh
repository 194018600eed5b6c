# shellcheck shell=bash
# shellcheck disable=SC2154  # lab.sh sets the variables of the lab
# Boots and kills hosts, and runs commands on them.

# No process of a host has the capabilities to set the clock, load a module or a kernel, or create a device such as the watchdog.
confine=(setpriv
    --bounding-set '-sys_boot,-sys_time,-sys_module,-sys_rawio,-mknod,-syslog,-wake_alarm,-audit_control,-audit_read,-mac_admin'
    env --ignore-environment PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin MEMBERSHIP_NO_WATCHDOG=1)

is_host() { [[ " ${hosts[*]} " == *" $1 "* ]]; }

require_host() { is_host "$1" || fail "there is no host \"$1\". The lab has: ${hosts[*]}"; }

number_of() {
    local index
    for index in "${!hosts[@]}"; do [[ ${hosts[index]} != "$1" ]] || echo $((index + 1)); done
}

# with_lock FUNCTION HOST ARGUMENT...: the operator, the fence device and a reboot may all act on one host at once.
with_lock() {
    {
        flock 9
        "$@" 9>&-
    } 9>"$lab/hosts/$2/lock"
}

# Runs a function in a process that lasts until the lab is removed.
in_background() { setsid --fork "$here/lab.sh" background "$@" </dev/null >>"$lab/console" 2>&1; }

in_cgroup() (
    echo "$BASHPID" >"$1/cgroup.procs"
    exec "${@:2}"
)

is_empty() { ! grep -qs 'populated 1' "$1/cgroup.events"; }

is_running() { ! is_empty "$cgroup/host-$1"; }

remove_cgroup() {
    [[ -d $1 ]] || return 0
    echo 1 >"$1/cgroup.kill"
    await 60 is_empty "$1"
    find "$1" -depth -type d -delete
}

set_frozen() { [[ ! -d $cgroup/host-$1 ]] || echo "$2" >"$cgroup/host-$1/cgroup.freeze"; }

boot() {
    if is_running "$1" || ! is_outlet_on "$1"; then return 0; fi
    crash "$1"
    mkdir "$cgroup/host-$1"
    cat /proc/sys/kernel/random/uuid >"$lab/hosts/$1/boot-id"
    connect "$1" "$(number_of "$1")"
    in_background run_host "$1"
    await 60 test -L "$lab/hosts/$1/init"
}

run_host() {
    in_cgroup "$cgroup/host-$1" nsenter --net="/run/netns/lab-$LAB.$1" unshare --mount --uts --ipc --pid --cgroup --fork \
        "$here/boot.sh" "$lab" "$1" "${layer:+$layer:}$root" "${confine[@]}" container=lab /usr/lib/systemd/systemd ||
        echo "$1 ended with code $?"
    with_lock finish_shutdown "$1"
}

# rescue HOST SCRIPT
rescue() {
    local code=0
    ! is_running "$1" || fail "$1 is running"
    unshare --net --mount --uts --ipc --pid --cgroup --fork \
        "$here/boot.sh" "$lab" "$1" "${layer:+$layer:}$root" "${confine[@]}" bash -eo pipefail -c "$2" || code=$?
    rm -f "$lab/hosts/$1/init"
    return "$code"
}

finish_shutdown() {
    if is_running "$1"; then return 0; fi
    if [[ -e $lab/hosts/$1/disk/.reboot ]]; then boot "$1"; else crash "$1"; fi
}

# The host freezes first, so that it cannot react to the loss of its cables, and its peers see no connection close.
crash() {
    set_frozen "$1" 1
    disconnect "$1"
    remove_cgroup "$cgroup/host-$1"
    rm -f "$lab/hosts/$1/init" "$lab/hosts/$1/disk/.reboot"
}

has_booted() { [[ $(enter "$1" timeout 10 systemctl is-system-running --wait 2>&1) =~ ^(running|degraded)$ ]]; }

wait_for_boot() {
    (await 60 test -S "$lab/hosts/$1/init/root/run/systemd/private") || fail "$1 does not boot: $(<"$lab/console")"
    await 180 has_booted "$1"
}

has_left_boot() { [[ $(<"$lab/hosts/$1/boot-id") != "$2" ]] || ! is_outlet_on "$1"; }

reboot_host() {
    local id
    id=$(<"$lab/hosts/$1/boot-id")
    enter "$1" systemctl reboot
    await 1200 has_left_boot "$1" "$id"
    is_outlet_on "$1" || fail "$1 was switched off during its reboot: $(<"$lab/power.log")"
    wait_for_boot "$1"
}

# enter HOST COMMAND...
enter() {
    local init
    if is_host "$1"; then
        init=$(readlink "$lab/hosts/$1/init") || fail "$1 is off"
        in_cgroup "$cgroup/host-$1/init.scope" nsenter --target "${init##*/}" --mount --uts --ipc --net --pid --cgroup \
            "${confine[@]}" HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive env --chdir /root "${@:2}"
    else
        is_connected "$1" || require_host "$1"
        in_cgroup "$cgroup/background" ip netns exec "lab-$LAB.$1" "${confine[@]}" LANG=C.UTF-8 "${@:2}"
    fi
}
