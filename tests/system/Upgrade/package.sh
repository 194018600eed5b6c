#!/usr/bin/env bash
# Runs the package's postinst script beside a running daemon of an earlier release, with stand-ins for systemd's commands.
#   package.sh OLD NEW restarts|waits
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

upgrade_package() {
    PATH=$lab/bin:$new/mbr:$PATH MBR_SOCKET=$lab/n1.sock sh "$(dirname "$0")/../../../packaging/debian/postinst" configure 0.1.1 \
        >"$lab/postinst.log" 2>&1
}

mount -t tmpfs none /run || fail "a private /run"
mkdir -p /run/systemd/system "$lab/bin"
for command in systemctl deb-systemd-invoke; do
    printf '#!/bin/sh\necho "$*" >>%s/calls.log\n' "$lab" | install /dev/stdin "$lab/bin/$command"
done
configure 1 lan '{ mode: majority }' 'prefer: n1'
start "$old" 1
await "the old node runs the resource" runs_on 1 n1
if [[ $3 == restarts ]]; then await "the old node uses a supported protocol version" reports 1 '"rules":[56],' quorum status; fi

assert "the package is upgraded" upgrade_package

if [[ $3 == waits ]]; then
    assert "nothing was restarted" not grep -F restart "$lab/calls.log"
    assert "the script says why" grep -F 'protocol version below 5' "$lab/postinst.log"
    stop 1
    assert "the package is upgraded on the stopped node" upgrade_package
fi
assert "running units are restarted" grep -Fx 'try-restart membershipd.service' "$lab/calls.log"
