# shellcheck shell=bash
# shellcheck disable=SC2154  # slow.sh sets "programs"
# Builds what the tests run, and unpacks their third-party tools into .build. Nothing here changes the system.

# build_locked ARGUMENT...: restores and builds. The launcher writes to the same folders, and takes the same lock.
build_locked() {
    { flock 9 && run_msbuild -restore -v:quiet "$@" 9>&-; } 9>>.build/lock
}

build_solution() { build_locked Membership.sln; }

# build_projects PROJECT...: builds these projects of the solution and their references, as one graph.
build_projects() {
    local list
    list=$(printf '"%s",' "$@")
    echo "{ \"solution\": { \"path\": \"../Membership.sln\", \"projects\": [${list%,}] } }" >.build/projects.slnf
    build_locked .build/projects.slnf
}

# The tests with real daemons also need the SDK's build for .NET 8, and the precompiled programs behind ./mbr and ./membershipd.
build_for_daemons() {
    build_solution &&
        dotnet build src/DistributedLock -c Release -p:ClientFramework=net8.0 -nodeReuse:false -clp:NoSummary -v quiet &&
        scripts/launch.sh --build-only
}

# Builds, unless the caller has named the programs, and meanwhile unpacks the tools. Returns false if the build failed.
prepare_daemon_tests() {
    local code
    [[ -z $programs ]] || { unpack_tools; return; }
    run_stage tools uncounted unpack_tools >/dev/null &
    show_stage build uncounted build_for_daemons
    code=$?
    wait
    collect_stage tools
    return "$code"
}

unpack_tools() {
    unpack_promtool || echo "could not unpack promtool from the package prometheus: its tests are skipped"
    tests/system/unpack-packages.sh agents || echo "could not unpack resource-agents: the tests of Debian's OCF agents are skipped"
    install_interop_packages || echo "could not install grpc-js: the tests of third-party gRPC clients are skipped"
    [[ $MEMBERSHIP_TEST_DEPTH != system ]] || tests/system/unpack-packages.sh legacy ||
        echo "could not unpack heartbeat, keepalived and ucarp: the tests of migrations from them are skipped"
}

# The gRPC implementation for tests/integration/Grpc.Tests and the browser driver, in the versions of their lock file.
install_interop_packages() {
    local from=tests/integration/Grpc.Tests/Interop to=.build/interop
    command -v npm >/dev/null || return 1
    cmp -s "$from/package-lock.json" "$to/installed" && return 0
    mkdir -p "$to" && cp "$from/package.json" "$from/package-lock.json" "$to/" &&
        npm ci --prefix "$to" --ignore-scripts --omit=dev --no-audit --no-fund --loglevel=error &&
        cp "$from/package-lock.json" "$to/installed"
}

# Installing Debian's prometheus would start a server.
unpack_promtool() {
    command -v promtool >/dev/null && return 0
    mkdir -p .build/tools &&
        (cd .build/tools && apt-get download -qq -o APT::Sandbox::User=root prometheus && dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb)
}
