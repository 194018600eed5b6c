# shellcheck shell=bash
# shellcheck disable=SC2154  # lab.sh sets the variables of the lab
# The switched power strip. The hosts control it with tests/support/StandIns/fence_standin, whose hooks send their requests here.

strip=$lab/shared/power-strip

create_power_strip() {
    local host
    mkdir "$strip"
    mkfifo "$strip/requests"
    : >"$lab/power.log"
    for host in "${hosts[@]}"; do
        echo on >"$strip/power.$host"
        install "$here/outlet-hook.sh" "$strip/on-off.$host"
        install "$here/outlet-hook.sh" "$strip/on-on.$host"
    done
    in_background serve_power_strip
    [[ -z $owner ]] || in_background follow_owner
}

serve_power_strip() {
    local host state requester
    while read -r host state requester; do with_lock switch_outlet "$host" "$state" "$requester" & done <>"$strip/requests"
}

follow_owner() {
    tail --pid="$owner" --follow /dev/null
    down
}

is_outlet_on() { [[ $(<"$strip/power.$1") != off ]]; }

# switch_outlet HOST on|off REQUESTER
switch_outlet() {
    echo "$(date --utc +%FT%T.%3NZ) $1 $2 by $3" >>"$lab/power.log"
    [[ $2 == on ]] || crash "$1"
    echo "$2" >"$strip/next.$1"
    mv "$strip/next.$1" "$strip/power.$1"
    [[ $2 == off ]] || boot "$1"
}
