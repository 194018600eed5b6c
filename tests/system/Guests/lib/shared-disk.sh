# shellcheck shell=bash
# Observes the file system on the shared disk, or on /dev/drbd0, without asking the product.
#
# The kernel logs when it has mounted an ext4 file system, and when it releases the last mount of it in any namespace. The host receives
# these lines on the serial consoles. A guest counts as having the file system from the first line until the second, or until its QEMU
# process has exited. The guests' other file systems are not on device-mapper devices.

# The first logical volume starts at LVM's default offset.
shared_volume() { echo "$LAB/shared.img?offset=$((1024 * 1024))"; }

# Prints "twice: EVENT" for each mount while another guest had the file system, and then the guests that have it now.
replay_mounts() {
    awk '
        /kernel .*EXT4-fs \((dm-[0-9]+|drbd0)\): mounted filesystem/ {
            for (guest in mounted) if (guest != $2) print "twice: " $0
            mounted[$2] = 1
        }
        /kernel .*EXT4-fs \((dm-[0-9]+|drbd0)\): unmounting filesystem/ || ($3 == "power" && $4 == "off") { delete mounted[$2] }
        END { for (guest in mounted) print guest }' "$LAB/events"
}

mounted_on() { replay_mounts | sed '/^twice/d' | sort | paste -sd ' '; }

is_mounted_on() { expect_equal "the guests with the file system" "$1" "$(mounted_on)"; }

expect_never_mounted_twice() {
    refute "the file system was mounted twice" grep '^twice' <<<"$(replay_mounts)"
    refute "a kernel found the file system damaged" grep -a 'EXT4-fs error' "$LAB/events"
}

# expect_released GUEST: the guest has neither an active logical volume nor the virtual IP.
expect_released() {
    expect_equal "the volumes of $1" 'No devices found' "$(on "$1" 'dmsetup ls')"
    expect_equal "the virtual IP of $1" '' "$(on "$1" 'ip -oneline address show to 10.0.0.100')"
}

# Sets $owner to the node that has the file system, $peer to the other node, and $mark to the end of the event log.
# shellcheck disable=SC2034  # read by the suites
begin_fault() {
    owner=$(mounted_on)
    [[ $owner == n[12] ]] || fail "expected one node with the file system, but got \"$owner\""
    peer=$(peer_of "$owner")
    mark=$(event_mark)
}

# The file system must be unmounted. The host checks it, with no guest involved.
expect_clean_file_system() {
    is_mounted_on ''
    refute "the file system was not unmounted cleanly" grep needs_recovery <<<"$(dumpe2fs -h "$(shared_volume)" 2>&1)"
    e2fsck -fn "$(shared_volume)"
}

# expect_no_missing_write PATH: every line of $LAB/acknowledged is in this file of the unmounted file system.
expect_no_missing_write() {
    debugfs -R "cat $1" "$(shared_volume)" >"$LAB/stored" 2>/dev/null
    expect_acknowledged_writes_in "$LAB/stored"
}

# expect_acknowledged_writes_in FILE [ACKNOWLEDGED]: while the client runs, pass a copy of its file that is older than FILE.
expect_acknowledged_writes_in() {
    local acknowledged=${2:-$LAB/acknowledged}
    [[ -s $acknowledged ]] || fail "no write was acknowledged"
    expect_equal "acknowledged writes that are missing" '' \
        "$(awk 'FILENAME == ARGV[1] { stored[$0]; next } !($0 in stored) && ++missing <= 20' "$1" "$acknowledged")"
    note "all $(wc -l <"$acknowledged") acknowledged writes are stored"
}

# --- The writer: record-server in a guest, and record-client on the host

# install_writer "GUEST..." FILE: installs app.service, which appends records to the file.
install_writer() {
    put "$1" /etc/systemd/system/app.service <<UNIT
[Service]
ExecStart=/usr/local/sbin/record-server $2
UNIT
}

# start_client ADDRESS: sends records to the writer until the suite ends.
start_client() {
    : >"$LAB/acknowledged"
    "$GUESTS/record-client.py" "$1" </dev/null >>"$LAB/acknowledged" 2>"$LAB/record-client.log" &
}

# await_writes GUEST: waits until the writer on this guest has acknowledged 5 more records.
await_writes() { await "$1 acknowledges writes" has_acknowledged "$1" $(($(count_acknowledged "$1") + 5)); }

has_acknowledged() { (($(count_acknowledged "$1") >= $2)); }

count_acknowledged() { awk -v guest="$1" '$2 == guest { count++ } END { print count + 0 }' "$LAB/acknowledged"; }
