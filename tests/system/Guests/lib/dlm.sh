# shellcheck shell=bash
# shellcheck disable=SC2154  # cluster.sh sets nodes
# A cluster file system at /srv/data, on which both guests count in one file. Their journals tell the host what was acknowledged.

start_counters() {
    put "$nodes" /etc/systemd/system/counter.service <<<$'[Service]\nExecStart=/usr/local/sbin/count-under-lock /srv/data/count'
    type_block yaml $'  - { name: counter, type: systemd, unit: counter, copies: all, with_copy: data, check: 1m }\n'
    on n1 'mbr config apply --yes'
    await_counting n1 n2
}

list_counted() { sed -nE 's/.*counted ([0-9]+ n[12]).*/\1/p' "$LAB/$1.journal"; }
has_counted() { (($(list_counted "$1" | wc -l) >= $2)); }

# await_counting GUEST...: waits for two more records, because the first may have been written before the call.
await_counting() {
    local guest
    for guest; do await "$guest writes" has_counted "$guest" $(($(list_counted "$guest" | wc -l) + 2)); done
}

# Without mutual exclusion or a coherent cache, a number would appear twice.
expect_complete_count() {
    local acknowledged file
    acknowledged=$(list_counted n1; list_counted n2)
    file=$(on n1 'flock /srv/data/count cat /srv/data/count')
    expect_equal "the records out of sequence" '' "$(awk '$1 != NR' <<<"$file")"
    expect_equal "the lost records" '' "$(comm -23 <(sort <<<"$acknowledged") <(sort <<<"$file"))"
}

# await_recovery LOST: the peer goes on, and then the lost node returns.
await_recovery() {
    await_counting "$(peer_of "$1")" "$1"
    await_rejoin "$1"
    expect_complete_count
}

has_open_request() { [[ $(mbr_at "$1" status --json) == *"fence-requested:$(peer_of "$1")"* ]]; }

# lose_power_with_a_lock PATTERN: n1 recovers only after the power switch has answered. Its kernel then logs the pattern.
lose_power_with_a_lock() {
    local mark
    on n2 'exec 4>>/srv/data/held; flock 4; sleep infinity </dev/null >/dev/null 2>&1 &'
    expect_equal "the result of flock on n1" 75 "$(on n1 'flock --nonblock -E 75 /srv/data/held true || echo $?')"
    mark=$(event_mark)
    break_power_switch
    power_off n2
    await "n1 reports that dlm waits for fencing" has_open_request n1
    refute "n1 recovered the journal without proof" has_event "$mark" "n1 kernel .*$1"
    repair_power_switch
    await "n1 has recovered the journal" has_event "$mark" "n1 kernel .*$1"
    on n1 'flock /srv/data/held true'
    await_counting n1
    power_on n2
    await_recovery n2
}
