# shellcheck shell=bash
# shellcheck disable=SC2154  # tests/tiers sets "programs" and "results"
# shellcheck disable=SC2034  # tests/tiers reads "system_parts" and "hang_limit"
# The parts of "./test.sh system": slow tests with real daemons, network namespaces, systemd, a browser and the Debian package.
# tests/tiers/slow.sh runs them. Each part is a stage that takes at most 20 minutes on two cores, not counting the compilation of the
# native programs and the first build of the guests' image.
#
# To add a part, write a function system_NAME and append NAME to system_parts. The comment above the function is the part's description,
# which "./test.sh system --help" prints. If the part runs xunit tests, add their filter to system_filters: the part "cluster" runs every
# test with [Trait("Depth", "system")] that no other part selects, so no such test is left out.

system_parts=(owners python-faults client-faults cluster quorum configuration fencing diagnosis migration differential routers pacemaker
    corosync browser agents containers databases postgresql-manual postgresql-pool balancer balancer-layouts balancer-firewalls
    install upgrade package native network-recipes guests guest-storage guest-nfs guest-drbd guest-drbd-witness
    guest-drbd-procedures guest-drbd-settings guest-gfs2 guest-ocfs2 guest-serial-ipvs rpm distributed-lock host-names scale stand-in
    debian-13 guest-gfs2-pacemaker year lab aspnet shared-state state ties host-addresses patch-day ansible alerts generative
    generative-mutant release hosts manual-setup patch-day-12 host-addresses-12 generative-12)

# A part selects the tests whose full name contains one of these strings.
declare -A system_filters=(
    [quorum]='EndToEnd.QuorumPartitionTests EndToEnd.WitnessTests EndToEnd.TwoNodeDocumentTests'
    [configuration]='EndToEnd.Managed. EndToEnd.Setup. EndToEnd.NodeListChangeTests'
    [fencing]='EndToEnd.Fencing EndToEnd.ConfirmDownTests EndToEnd.Watchdog EndToEnd.MaintenanceTests EndToEnd.MountTests'
    [diagnosis]='EndToEnd.Diagnosis.'
    [migration]='EndToEnd.MovingTests'
    [differential]='EndToEnd.Differential.'
    [routers]='EndToEnd.Routers.'
    [pacemaker]='EndToEnd.PacemakerMigrationTests Daemon.Tests.Pacemaker.'
    [corosync]='EndToEnd.Corosync.'
    [generative]='EndToEnd.Generative.'
    [shared-state]='EndToEnd.SharedState.CursorTests'
    [state]='SharedState.CounterTests SharedState.SessionTests LargeStateTests FrozenInstanceTests CleanStopTests'
    [ties]='EndToEnd.Ties. EndToEnd.WitnessCommandTests'
    [hosts]='EndToEnd.Hosts.'
    [manual-setup]='EndToEnd.ManualSetup.'
    [lab]='EndToEnd.LabTests'
    [host-addresses]='EndToEnd.HostAddresses.'
    [patch-day]='EndToEnd.PatchDay.'
    [ansible]='EndToEnd.Ansible.'
    [alerts]='EndToEnd.Alerts.'
    [host-names]='EndToEnd.HostNames.'
    [install]='Samples.Tests.Installation. Packages.Tests.InstallTests'
    [browser]='EndToEnd.Browser.'
    [agents]='EndToEnd.Agents. Cli.Tests.ResourceAgentsTests'
    [network-recipes]='EndToEnd.NetworkRecipes.'
    [containers]='EndToEnd.Containers.'
    [databases]='Databases.PostgresTests PostgresRecoveryTests PostgresPowerCutTests PostgresSettingsTests Databases.RedisTests'
    [postgresql-manual]='EndToEnd.Databases.PostgresManualTests EndToEnd.Databases.PostgresUpgradeTests'
    [postgresql-pool]='EndToEnd.Databases.ConnectionPoolTests'
    [distributed-lock]='DistributedLock.Tests.'
    [aspnet]='EndToEnd.AspNet. Packages.Tests.AspNetRecipeTests'
    [upgrade]='EndToEnd.RollingUpgradeTests'
    [package]='Packages.Tests.Debian.DebianPackageTests'
    [year]='Packages.Tests.Debian.TutorialTests Packages.Tests.Debian.YearTests'
    [stand-in]='Packages.Tests.Debian.StandInTests'
    [debian-13]='Packages.Tests.Debian.Debian13Tests'
)

# The parts that run the native programs build those themselves, and need nothing else.
prepare_system() {
    hang_limit=25min    # the package test compiles native programs, and the generative test plays for about 15 minutes
    [[ $* =~ ^((guests|guest-[a-z0-9-]+|rpm|scale|release)\ ?)+$ ]] || prepare_daemon_tests
}

# run_system_tests FILTER PROJECT_PATTERN
run_system_tests() {
    local projects
    mapfile -t projects < <(list_projects "$2")
    run_projects "Depth=system&$1" "${projects[@]}"
}

# run_system_part PART PROJECT_PATTERN
run_system_part() {
    local name names filter=''
    read -ra names <<<"${system_filters[$1]}"
    for name in "${names[@]}"; do filter+="|FullyQualifiedName~$name"; done
    run_system_tests "(${filter#|})" "$2"
}

# The Python client while daemons freeze, crash and restart.
system_python-faults() { daemons_python; }

# A .NET and a Python client with three endpoints, while each daemon is silent, frozen, isolated, killed and restarted.
system_client-faults() {
    if ((EUID != 0)); then
        echo "skipped: this test creates namespaces, which needs root"
        echo "0 passed, 0 failed, 1 skipped"
        return 0
    fi
    DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")} one_test bench/clients/run.py membership
}

# Prints "KIND/PROJECT NAMESPACE.FILE" for each source file with system tests.
list_system_test_files() {
    local file
    grep -rl --include='*.cs' 'Trait("Depth", "system")' tests | while read -r file; do
        echo "$(cut -d/ -f2,3 <<<"$file") $(sed -n 's/^namespace \(.*\);$/\1/p' "$file").$(basename "$file" .cs)"
    done
}

# Failover, locks, packet loss, remote clients, the manual's examples, and every system test that belongs to no other part.
system_cluster() {
    local name names projects filter=''
    read -ra names <<<"${system_filters[*]}"
    for name in "${names[@]}"; do filter+="&FullyQualifiedName!~$name"; done
    # A project in which no test runs counts as failed, so omit those whose system tests all belong to other parts.
    projects=$(list_system_test_files | grep -vFf <(printf '%s\n' "${names[@]}") | cut -d ' ' -f1 | sort -u | paste -sd '|')
    run_system_tests "${filter#&}" "^tests/($projects)/"
}

# Each quorum mode and the witness through partitions.
system_quorum() { run_lab_part quorum; }

# Joining nodes, applying and repairing a managed configuration, and key rotation.
system_configuration() { run_lab_part configuration; }

# Fence devices that fail, are slow or report a false result; watchdogs; and clean stops, holds and services started by hand, which must
# fence nobody.
system_fencing() { run_lab_part fencing; }

# Breaks a running cluster in many ways, and checks that mbr status names the fault and that its advice repairs it.
system_diagnosis() { run_lab_part diagnosis; }

# Takes over from Debian's heartbeat, keepalived and ucarp while they serve.
system_migration() { run_lab_part migration; }

# keepalived and heartbeat beside the unedited imports of their files, through the same faults. Compares who serves and which
# scripts were called.
system_differential() { run_lab_part differential; }

# VRRP and CARP against Debian's keepalived and ucarp, virtual MAC addresses and routes.
system_routers() { run_lab_part routers; }

# Compares imported configurations with crm_simulate, takes over from Debian's Pacemaker while it serves, and goes back.
# MEMBERSHIP_CIB_DIR adds a folder of CIBs.
system_pacemaker() {
    tests/system/unpack-packages.sh pacemaker || echo "could not unpack Pacemaker: the tests that need it are skipped"
    run_lab_part pacemaker '^tests/(system/EndToEnd|integration/Daemon.Tests)/'
}

# Debian's corosync libraries and tools on membership-corosync, where their output must equal that on corosync; misbehaving clients; and
# Pacemaker with fencing through five faults.
system_corosync() { run_lab_part corosync; }

# A leader's cursor through the loss of each node.
system_shared-state() { run_system_part shared-state '^tests/system/EndToEnd/'; }

# A replicated dictionary and sessions in ASP.NET processes, side by side under the faults that MEMBERSHIP_TEST_SEED draws for
# MEMBERSHIP_FAULT_MINUTES (2). Then sessions under clean stops for as long, the parking of a full cache, the snapshots of 200 MiB of
# state, and the reads of a cache beside a frozen instance.
system_state() {
    local test logs=()
    tests/system/Upgrade/earlier-sdk.sh 96492a37 || return 1
    echo "seed ${MEMBERSHIP_TEST_SEED:-1}; the steps appear in .build/state/*/steps"
    rm -rf .build/state
    (run_state_test CounterTests & run_state_test SessionTests; wait)
    run_state_test CleanStopTests
    run_state_test LargeStateTests
    run_state_test FrozenInstanceTests
    for test in .build/state/*; do
        logs+=("$test/log")
        cat "$test/steps" "$test/log"
    done
    add_up "${logs[@]}" | tee .build/state/summary
    grep -q ' 0 failed' .build/state/summary
}

# run_state_test NAME: has a folder of its own for the results, so that several can run at once.
run_state_test() {
    local results=$PWD/.build/state/$1
    mkdir -p "$results" && touch "$results/steps"
    MEMBERSHIP_PROGRESS=$results/steps run_system_tests "FullyQualifiedName~SharedState.$1" '^tests/system/EndToEnd/' >"$results/log"
}

# Host names in links, through DNS outages, wrong answers and changed addresses.
system_host-names() { run_system_part host-names '^tests/system/EndToEnd/'; }

# The web page in Chromium, at desktop and phone width: read-only, in the demo, and through its packaged unit in the lab. Leaves
# screenshots in .build/page. With REWRITE=1, also updates docs/images/page.png.
system_browser() { run_lab_part browser; }

# Debian's OCF agents with their real programs.
system_agents() { run_lab_part agents '^tests/(system/EndToEnd|integration/Cli.Tests)/'; }

# The firewall pair with Debian's conntrackd, and a link that is as slow as a serial line.
system_network-recipes() { run_lab_part network-recipes; }

# Containers under podman and systemd-nspawn, also through a reboot; and nodes that run in the project's own image.
system_containers() { run_lab_part containers; }

# run_lab_part PART [PROJECT_PATTERN]: builds the lab's image first, so that no test waits for it.
run_lab_part() {
    tests/system/Lab/image.sh >/dev/null || echo "could not build the image of the lab"
    run_system_part "$1" "${2:-^tests/system/EndToEnd/}"
}

# The cables, power switches and confinement of the lab itself (tests/system/Lab): Debian hosts with systemd and real services.
system_lab() { run_lab_part lab; }

# Each cable and each path of a pair, of a pair with a witness and of three nodes, compared with mbr whatif. The tables appear
# in .build/ties. Also the restart of a daemon whose peer is absent.
system_ties() { run_lab_part ties; }

# Virtual IPs while systemd-networkd or NetworkManager removes and restores the host's own addresses.
system_host-addresses() { run_lab_part host-addresses; }

# needrestart, package upgrades and reboots.
system_patch-day() { run_lab_part patch-day; }

# The part host-addresses on Debian 12.
system_host-addresses-12() { MEMBERSHIP_LAB_DEBIAN=12 system_host-addresses; }

# The part patch-day on Debian 12.
system_patch-day-12() { MEMBERSHIP_LAB_DEBIAN=12 system_patch-day; }

# The part generative on Debian 12.
system_generative-12() { MEMBERSHIP_LAB_DEBIAN=12 system_generative; }

# A systemd that hangs on a frozen unit, OpenSSL's FIPS mode, and a virtual IP in front of a dead nginx.
system_hosts() { run_lab_part hosts; }

# The manual's procedures for an unmanaged cluster, with a check for split brain after each command.
system_manual-setup() { run_lab_part manual-setup; }

# Debian's Ansible builds, changes and repairs a cluster with the packaged role.
system_ansible() { run_lab_part ansible; }

# Power losses of the owner and of the sender of alerts reach a webhook, a command and a mailbox. A service that keeps
# crashing is one incident, also in Alertmanager.
system_alerts() {
    tests/system/unpack-packages.sh alertmanager || echo "could not unpack prometheus-alertmanager"
    run_lab_part alerts
}

# Real services through the faults and operations that MEMBERSHIP_TEST_SEED draws, for MEMBERSHIP_FAULT_MINUTES. See
# tests/system/EndToEnd/Generative/README.md.
system_generative() { prepare_generative && run_generative "${programs:-$PWD/.build/native}"; }

prepare_generative() { tests/system/Lab/image.sh >/dev/null && { [[ -n $programs ]] || packaging/debian/build.sh --programs; }; }

# run_generative PROGRAM_FOLDER
# The programs are the native ones, because a daemon that compiles its code as it starts can outlast the grace on a busy host.
run_generative() {
    echo "the steps appear in $results/generative.steps"
    MEMBERSHIP_PROGRESS=$results/generative.steps MBR=$1/mbr/mbr MEMBERSHIPD=$1/membershipd/membershipd \
        run_system_part generative '^tests/system/EndToEnd/'
}

# The generative test must notice a keeper that kills its resources at the end of a lease.
system_generative-mutant() {
    local tree=.build/generative-mutant
    prepare_generative && rm -rf "$tree" && mkdir -p "$tree/programs" || return 1
    git ls-files -z -- src ':(glob)*' | xargs -0 cp --parents -t "$tree"
    patch -s -p1 -d "$tree" <tests/system/EndToEnd/Generative/kill-at-lease-end.patch || return 1
    dotnet build "$tree/src/Failover/Keeper" -c Release -o "$tree/programs/membership-keeper" -p:RunAnalyzers=false -v quiet || return 1
    ln -s "${programs:-$PWD/.build/native}"/{mbr,membershipd} "$tree/programs" || return 1
    run_generative "$PWD/$tree/programs" >"$tree/log" 2>&1
    if grep -m 1 'failed in round.* without a cause' "$tree/log"; then
        echo "1 passed, 0 failed, 0 skipped"
    else
        echo "the planted fault was not found: see $tree/log" && echo "0 passed, 1 failed, 0 skipped" && return 1
    fi
}

# Debian's PostgreSQL through each kind of fault, including damaged WAL, full disks and an administrator's changes, while clients write;
# and Redis with roles through its OCF agent. MEMBERSHIP_FAULT_ROUNDS sets the number of faults.
system_databases() { run_lab_part databases; }

# PostgreSQL's parameters, backups, recovery and upgrades as the manual describes them. With micromamba, also version 14 and the newest
# one from conda-forge. Also the rolling upgrade from 0.3.0 under a running database, with the build that the part "upgrade" uses.
system_postgresql-manual() {
    tests/system/unpack-postgresql.sh 14 newest || echo "could not install the other versions of PostgreSQL: their tests are skipped"
    bash -c '. tests/system/Upgrade/builds.sh && find_build 96492a37' >/dev/null || echo "could not build 0.3.0: its test is skipped"
    run_lab_part postgresql-manual
}

# pgbench through PgBouncer across ten switchovers and restarts.
system_postgresql-pool() { run_lab_part postgresql-pool; }

# DistributedLock's documented behaviour on real daemons and, as a control, on its own provider with Debian's Redis.
system_distributed-lock() {
    local project='^tests/integration/DistributedLock.Tests/'
    if tests/system/unpack-packages.sh databases; then
        run_system_part distributed-lock "$project"
    else
        echo "could not unpack Redis: the control is skipped"
        run_system_tests 'FullyQualifiedName!~RedisBehaviourTests' "$project"
    fi
}

# The behaviour suites of Membership.AspNetCore with Debian's Redis as the control, the recipe's program from the packages and with
# Native AOT, the sample shop in Chromium through a power loss, and sessions through reboots of all hosts.
system_aspnet() {
    local code=0 logs=(.build/aspnet-control.log)
    with_redis run_projects 'Depth!=system' tests/integration/AspNetCore.Tests/*.csproj | tee "${logs[-1]}" || code=1
    logs+=(.build/aspnet-recipe.log)
    run_lab_part aspnet '^tests/(system/EndToEnd|integration/Packages.Tests)/' | tee "${logs[-1]}" || code=1
    add_up "${logs[@]}"
    return "$code"
}

# with_redis COMMAND...: runs a command or function while MEMBERSHIP_TEST_REDIS names Debian's Redis on a free loopback port.
with_redis() (
    local unpacked=$PWD/.build/debian/databases/usr folder port libraries server
    tests/system/unpack-packages.sh databases && folder=$(mktemp -d) || exit 1
    port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])') || exit 1
    libraries=("$unpacked"/lib/*-linux-*)
    LD_LIBRARY_PATH=${libraries[0]} "$unpacked/bin/redis-server" --bind 127.0.0.1 --port "$port" --save '' --dir "$folder" >"$folder/log" &
    server=$!
    trap 'kill "$server"; wait "$server"; rm -rf "$folder"' EXIT
    until grep -qs 'Ready to accept' "$folder/log"; do
        kill -0 "$server" || { cat "$folder/log"; exit 1; }
        sleep 0.1
    done
    MEMBERSHIP_TEST_REDIS=127.0.0.1:$port "$@"
)

# Load balancing in network namespaces, through drains, failed servers, a frozen director, and a power loss under 1,000 connections.
system_balancer() { tests/system/Balancer/run.sh; }

# Nodes that both balance and serve, clients on the nodes, source NAT, and a balancer with a thousand servers.
system_balancer-layouts() { tests/system/Balancer/layouts.sh; }

# Balancers and a virtual MAC address beside Debian's ufw and firewalld, through a reload of each.
system_balancer-firewalls() { tests/system/Balancer/firewalls.sh; }

# Debian guests under QEMU (tests/system/Guests), and a libvirt domain that fails over between them.
system_guests() { tests/system/Guests/run.sh machines virtual-machines; }

# PPP over a null-modem cable between the guests, and IPVS under keepalived --check.
system_guest-serial-ipvs() { tests/system/Guests/run.sh serial-ipvs; }

# LVM and ext4 on the guests' shared disk, through power loss, partitions, a freeze and failed stops.
system_guest-storage() { tests/system/Guests/run.sh shared-storage; }

# The guests as NFS servers and NFS clients.
system_guest-nfs() { tests/system/Guests/run.sh nfs-server nfs-client; }

# DRBD's kernel module through each kind of fault, on a pair of guests with fence devices.
system_guest-drbd() { tests/system/Guests/run.sh drbd-pair; }

# DRBD's kernel module through each kind of fault, on a pair of guests with a witness.
system_guest-drbd-witness() { tests/system/Guests/run.sh drbd-witness; }

# The manual's repairs of a failed disk and of a split brain, and its container on DRBD.
system_guest-drbd-procedures() { tests/system/Guests/run.sh drbd-procedures; }

# DRBD after a live change of its protocol, with options that differ, with unrelated data, and after a restart.
system_guest-drbd-settings() { tests/system/Guests/run.sh drbd-settings; }

# GFS2 on dlm_controld and lvmlockd, with a writer on each guest.
system_guest-gfs2() { tests/system/Guests/run.sh gfs2; }

# GFS2 under Pacemaker on membership-corosync, with a writer on each guest.
system_guest-gfs2-pacemaker() { tests/system/Guests/run.sh gfs2-pacemaker; }

# OCFS2 on dlm_controld, with a writer on each guest.
system_guest-ocfs2() { tests/system/Guests/run.sh ocfs2; }

# Builds the Debian package, and installs, upgrades and removes it on three Debian systems without .NET. Moves a running Pacemaker cluster
# to membership-corosync and back.
system_package() { run_system_part package '^tests/integration/Packages.Tests/'; }

# The tutorial pages in sequence, and a year of changes and reboots, typed from the manual on hosts with the real package.
system_year() { run_system_part year '^tests/integration/Packages.Tests/'; }

# One operator's script under systemd, on corosync and on the bridge. Pacemaker must do the same on both.
system_stand-in() { run_system_part stand-in '^tests/integration/Packages.Tests/'; }

# On Debian 13: the package, OCF agents with roles, the shims, and the change of Pacemaker to the bridge and back.
system_debian-13() { run_system_part debian-13 '^tests/integration/Packages.Tests/'; }

# The development daemon, client credentials, and the manual's lock examples with installed packages, also on .NET 8.
system_install() { run_system_part install '^tests/integration/(Samples|Packages).Tests/'; }

# The rpm packages have the files of the Debian packages, and their scriptlets act alike on installation, upgrade and removal.
system_rpm() { packaging/debian/build.sh && tests/system/Packages/rpm.sh .build/debian; }

# packaging/release.sh builds each package once with its checksum, and a cluster of 0.3.0 upgrades from the apt repository
# without a failed request. It keeps a replicated dictionary and its checkpoints.
system_release() { one_test check_release; }

check_release() (
    GNUPGHOME=$(mktemp -d) && export GNUPGHOME || exit 1
    trap 'gpgconf --kill all; rm -rf "$GNUPGHOME"' EXIT
    gpg --batch --quiet --passphrase '' --quick-generate-key 'Test key' ed25519 sign 1d || exit 1
    packaging/release.sh --despite-stale-tests --sign 'Test key' || exit 1
    tests/system/Packages/apt-upgrade.sh .build/release/apt 96492a37 || exit 1
    cd .build/release && sha256sum --check --strict --quiet SHA256SUMS || exit 1
    diff <(cut -c 67- SHA256SUMS | sed -E 's/[-_.][0-9].*\.(deb|rpm|gz|nupkg|whl)$/ \1/' | LC_ALL=C sort) - <<END
Membership.AspNetCore nupkg
Membership.Client nupkg
Membership.DistributedLock nupkg
Membership.Testing nupkg
membership deb
membership gz
membership rpm
membership-corosync deb
membership-corosync rpm
membership-dbgsym deb
membership-debuginfo rpm
membership_client whl
END
)

# The quick tests with real daemons and with third-party gRPC clients, against the native programs of the package.
system_native() {
    packaging/debian/build.sh --programs || return 1
    MBR=$PWD/.build/native/mbr/mbr MEMBERSHIPD=$PWD/.build/native/membershipd/membershipd run_projects 'Depth!=system' \
        tests/system/EndToEnd/*.csproj tests/integration/Grpc.Tests/*.csproj
}

# 32 native daemons form a ring. Each kill or freeze removes exactly that node, and restarts no resource of another.
system_scale() {
    packaging/debian/build.sh --programs || return 1
    bench/scale/run.sh membership 32
    case $? in
        0) echo "1 passed, 0 failed, 0 skipped" ;;
        77) echo "0 passed, 0 failed, 1 skipped" ;;
        *) echo "0 passed, 1 failed, 0 skipped" && return 1 ;;
    esac
}

# Failure sequences in which an exclusive resource could get a second owner, such as a database on two nodes with a witness that are never
# up together.
system_owners() {
    local script scripts=(tests/system/SplitBrain/*.sh) failures=0
    if ((EUID != 0)); then
        echo "skipped: these scripts create namespaces, which needs root"
        echo "0 passed, 0 failed, ${#scripts[@]} skipped"
        return 0
    fi
    for script in "${scripts[@]}"; do
        DOTNET_ROOT=${DOTNET_ROOT:-$(dirname "$(readlink -f "$(command -v dotnet)")")} "$script" && continue
        echo "FAILED $script"
        failures=$((failures + 1))
    done
    echo "$((${#scripts[@]} - failures)) passed, $failures failed, 0 skipped"
    ((failures == 0))
}

# Rolling upgrades from 0.3.0, managed and unmanaged, also under systemd; mixed daemons, keepers and witnesses; stopped clusters of earlier
# protocol versions; and the refusal of older daemons. Builds 0.3.0 from the git history, unless MEMBERSHIP_BUILD_96492a37 names an
# existing build.
system_upgrade() {
    local code=0 logs=(.build/upgrade.log)
    tests/system/Upgrade/run.sh | tee "${logs[-1]}" || code=1
    # These tests use the build that run.sh has just made.
    logs+=(.build/upgrade-systemd.log)
    run_lab_part upgrade | tee "${logs[-1]}" || code=1
    add_up "${logs[@]}"
    return "$code"
}
