#!/usr/bin/env bash
# Runs the package's postinst script beside a running daemon of 0.3.0, with stand-ins for systemd's commands.
#   package.sh OLD NEW restarts|waits
# shellcheck source=lab.sh
source "$(dirname "$0")/lab.sh"

upgrade_package() {
    : >"$lab/calls.log"
    PATH=$lab/bin:$new/mbr:$PATH MBR_SOCKET=$lab/n1.sock sh "$(dirname "$0")/../../../packaging/debian/postinst" configure 0.3.1 \
        >"$lab/postinst.log" 2>&1
}

# assert_restarts SITUATION
assert_restarts() {
    assert "the package is upgraded $1" upgrade_package
    assert "running units are restarted" diff <(grep -F restart "$lab/calls.log") \
        <(printf 'try-restart %s.service\n' membership{d,-keeper,-witness,-page})
}

# assert_waits SITUATION REASON
assert_waits() {
    assert "the package is upgraded $1" upgrade_package
    assert "nothing was restarted" not grep -F restart "$lab/calls.log"
    assert "the script says why" grep -F "nothing was restarted, because $2" "$lab/postinst.log"
}

# rewrite_output SED_SCRIPT: the script gets an altered output of mbr.
rewrite_output() { printf '#!/bin/sh\n%s/mbr/mbr "$@" | sed %s\n' "$new" "'$1'" | install /dev/stdin "$lab/bin/mbr"; }

mount -t tmpfs none /run || fail "a private /run"
mkdir -p /run/systemd/system "$lab/bin"
for command in systemctl deb-systemd-invoke systemd-sysusers; do
    install /dev/stdin "$lab/bin/$command" <<END
#!/bin/sh
echo "\$*" >>$lab/calls.log
[ "\$*" != 'show --value --property MainPID membershipd.service' ] || cat $lab/main-pid
END
done

if [[ $3 == waits ]]; then
    restore 6 'prefer: n1'
    start "$old" 1 2
    echo "${pids[1]}" >"$lab/main-pid"
    await "the old nodes run the resource" runs_on 1 'n.'
    assert_waits "under protocol version 6" 'the running cluster uses protocol version 6'

    start "$old" 3
    await "the absent voter lets the cluster switch" uses_version 1 "$old_version"
    assert_restarts "after the switch"

    stop 1
    assert_waits "beside a daemon that does not answer" 'the running daemon did not report its state'
    echo 0 >"$lab/main-pid"
    assert_restarts "without a running daemon"
    exit
fi

assert "the witness starts" start_witness "$new"
configure 2 lan "$witness_quorum" 'prefer: n1'
start_keeper "$new" 1
start "$old" 1 2
echo "${pids[1]}" >"$lab/main-pid"
await "the old nodes use protocol version $old_version" uses_version 1 "$old_version"
await "the old node reports the release of the witness" reports 1 'the witness 0\.4\.' status
await "the old node reports the release of its keeper" reports 1 'runs version 0\.4\.' status
assert_restarts "beside a witness and a keeper that are upgraded already"

# These are the words of a daemon of 0.3.0 for programs that this test does not build.
rewrite_output 's/the witness 0\.4\.[0-9]*/the witness 0.2.0 or older/g'
assert_waits "beside an older witness" 'the witness is older than 0.3.0'
rewrite_output 's/runs version 0\.4\./runs version 0.2./g'
assert_waits "beside an older keeper" 'a keeper is older than 0.3.0'
rewrite_output 's/"rules":[0-9]*/"rules":0/'
assert_waits "beside a daemon without protocol versions" 'the running cluster uses protocol version 0'
