#!/usr/bin/env bash
# Three hosts of the lab upgrade with apt from a signed repository, while a client sends requests to their virtual IP. Needs root.
#   apt-upgrade.sh REPOSITORY EARLIER_COMMIT
# A checkpoint and the replicated dictionary of an application on the earlier SDK must keep their contents.
set -euo pipefail
repository=$(realpath "$1") earlier=$2
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
version=$(sed -n '/^Version: /{s///p;q}' "$repository/Packages")
export LAB=apt$$
cd "$here/../../.."

lab() { "$here/../Lab/lab.sh" "$@"; }
fail() { echo "FAILED: $1" >&2; exit 1; }

# await HOST SCRIPT
await() {
    local deadline=$((SECONDS + 120))
    until lab run "$1" "$2" >/dev/null 2>&1; do
        ((SECONDS < deadline)) || { lab run "$1" "$2" || true; fail "timed out on $1: $2"; }
        sleep 0.5
    done
}

await_health() {
    local host
    for host in n1 n2 n3; do await "$host" 'mbr check quorum && mbr check resources'; done
}

start_application() {
    local host output=.build/earlier-sdk/$earlier/tests/support/StateApplication/bin/Release/net10.0
    tests/system/Upgrade/earlier-sdk.sh "$earlier"
    for host in n1 n2 n3; do
        tar -C "$output" -c . | lab run "$host" 'mkdir /opt/state && tar -C /opt/state -x'
        lab run "$host" 'systemd-run --quiet --unit state /usr/share/dotnet/dotnet /opt/state/Membership.StateApplication.dll \
            --urls http://127.0.0.1:5000 --state counters'
    done
    for host in n1 n2 n3; do await "$host" 'curl -fs --noproxy 127.0.0.1 127.0.0.1:5000/ready'; done
}

# write_state HOST KEY
write_state() {
    await "$1" "curl -fs -X POST --noproxy 127.0.0.1 127.0.0.1:5000/add/$2"
    lab run "$1" "mbr checkpoint put upgrade-$2 value-$2" >/dev/null
}

# check_state KEY...
check_state() {
    local host key found
    for host in n1 n2 n3; do
        found=$(lab run "$host" 'curl -fsS -X POST --noproxy 127.0.0.1 127.0.0.1:5000/entries' | sort)
        [[ $found == "$(for key; do echo "$key=$key"; done)" ]] || fail "the dictionary on $host contains: $found"
        for key; do
            found=$(lab run "$host" "mbr checkpoint get upgrade-$key")
            [[ $found == "value-$key" ]] || fail "the checkpoint upgrade-$key on $host contains: $found"
        done
    done
    echo "the dictionary and the checkpoints have kept their $# values"
}

work=$(mktemp -d)
trap 'rm -rf "$work"; lab down' EXIT
lab up --release "$earlier" --owner $$
lab cluster <<END
resources:
  - { name: web-ip, type: ip, address: 10.0.0.100/24, prefer: n2 }
  - { name: web, type: systemd, unit: nginx, with: web-ip }
END
await_health
start_application
write_state n1 0

tar -C "$repository" -c . | lab run n3 'mkdir /srv/apt && tar -C /srv/apt -x'
lab run n3 "echo 'pid /run/apt.pid; events {} http { server { listen 8080; root /srv; } }' >/srv/apt.conf
    systemd-run --quiet --service-type=forking nginx -c /srv/apt.conf"
for host in n1 n2 n3; do
    lab run "$host" 'curl -fsS -o /etc/apt/keyrings/membership.asc http://10.0.0.3:8080/apt/membership.asc &&
        echo "deb [signed-by=/etc/apt/keyrings/membership.asc] http://10.0.0.3:8080/apt ./" >/etc/apt/sources.list.d/membership.list'
done

lab run n3 'sed -i.signed "s/^Label: .*/Label: Altered/" /srv/apt/InRelease'
if lab run n1 'apt-get update --error-on=any' >"$work/altered" 2>&1 || ! grep -qE 'BADSIG|has been manipulated' "$work/altered"; then
    fail "apt did not refuse an altered index: $(cat "$work/altered")"
fi
lab run n3 'mv /srv/apt/InRelease.signed /srv/apt/InRelease'

await client 'curl -fs --max-time 5 10.0.0.100'
touch "$work/running"
lab run client "while [ -e $work/running ]; do curl -s -o /dev/null -w '%{http_code}\n' --max-time 1 10.0.0.100 || true; sleep 0.05; done" \
    >"$work/requests" &
for host in n1 n2 n3; do
    lab run "$host" 'apt-get update -qq --error-on=any && apt-get upgrade -qq'
    await "$host" "mbr status --json | grep -F '\"version\":\"$version\"'"
    await_health
    write_state "$host" "${host#n}"
done
await n1 "mbr status | grep -w HEALTHY"
rm "$work/running"
wait $!

[[ $(sort -u "$work/requests") == 200 ]] || fail "the client got these status codes: $(sort "$work/requests" | uniq -c)"
check_state 0 1 2 3
[[ -z $(lab power-log) ]] || fail "a host was fenced: $(lab power-log)"
echo "three hosts upgraded to $version, and all $(wc -l <"$work/requests") requests succeeded"
