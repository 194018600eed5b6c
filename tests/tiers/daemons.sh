# shellcheck shell=bash
# "./test.sh daemons": the tests with [Trait("Depth", "daemons")], the Python client and the documentation site.
#
# These tests have real leases, so one project runs at a time and nothing runs beside it.

daemons_stages=(integration keeper end-to-end python site)

run_daemons() {
    local stage
    (($#)) || set -- "${daemons_stages[@]}"
    begin_run commit 1
    if [[ $* == site ]] || prepare_daemon_tests; then
        # The programs are precompiled and short-lived. They would spend a sixth of their time on compiling hot code again.
        export DOTNET_TC_CallCounting=0
        for stage; do show_stage "$stage" "daemons_$stage"; done
    fi
    describe_gaps daemons
    end_run
}

# run_daemon_projects PATTERN [EXCLUDED_PATTERN]
run_daemon_projects() {
    local projects
    mapfile -t projects < <(list_projects "$1" daemons | grep -vE "${2:-^$}")
    run_projects 'Depth=daemons&Depth!=system' "${projects[@]}"
}

# The daemon, mbr, the SDK, the samples and the packages: every project that the next two stages do not run.
daemons_integration() { run_daemon_projects . '/(Keeper\.Tests|EndToEnd)/'; }

# The keeper with real processes, addresses and mounts. The mount tests need loop devices and e2fsprogs; those of XFS and btrfs are
# skipped without xfsprogs and btrfs-progs.
daemons_keeper() {
    MEMBERSHIP_KEEPER_ASSEMBLY=$PWD/.build/current/membership-keeper/membership-keeper.dll run_daemon_projects '/Keeper\.Tests/'
}

# Real daemons in network namespaces, with partitions, packet loss, pauses and crashes.
daemons_end-to-end() { run_daemon_projects /EndToEnd/; }

# clients/python, with Debian's Python and gRPC.
daemons_python() {
    if ! /usr/bin/python3 -c 'import grpc, google.protobuf' 2>/dev/null || ! command -v protoc >/dev/null; then
        echo "skipped: these tests need the Debian packages python3-grpcio, python3-protobuf, protobuf-compiler and libprotobuf-dev"
        echo "0 passed, 0 failed, 1 skipped"
        return 0
    fi
    /usr/bin/python3 clients/python/tests/run.py
}

# Builds the documentation site, which fails on a broken link. It is in this tier because it needs an installed package.
daemons_site() {
    if ! command -v hugo >/dev/null || ! command -v python3 >/dev/null || ! command -v npm >/dev/null; then
        echo "skipped: these tests need the Debian packages hugo, python3 and npm"
        echo "0 passed, 0 failed, 1 skipped"
        return 0
    fi
    python3 tests/integration/Site/test_site.py
}
