using System.Globalization;
using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.PatchDay;

/// <summary>Upgrades, restarts and reboots on hosts with systemd and apt, with the default timing. None of them is a failure.</summary>
[Trait("Depth", "system")]
public sealed class PatchDayTests(ITestOutputHelper output)
{
    private const string WebResources = """
          - { name: web-ip, type: ip, address: 10.0.0.100/24, prefer: n2 }
          - { name: web, type: systemd, unit: nginx, with: web-ip, health: { http: "http://127.0.0.1/" } }
        """;

    /// <summary>The keeper's first query reads dpkg's database before dpkg has finished unpacking, and its journal afterwards.</summary>
    private const string SlowDownPackageQueries = """
        echo 'DPkg::Pre-Invoke { "mkdir -p /run/earlier/updates && cp /var/lib/dpkg/status /run/earlier"; };' >/etc/apt/apt.conf.d/earlier
        mv /usr/bin/dpkg-query /usr/bin/dpkg-query.real
        install /dev/stdin /usr/bin/dpkg-query <<'END'
        #!/bin/bash
        is_unpacked() { grep -qx 'Status: install ok unpacked' /var/lib/dpkg/status; }
        if [[ $* != *'${Package} ${Depends}'* || -e /run/queried ]] || is_unpacked; then exec dpkg-query.real "$@"; fi
        touch /run/queried
        until is_unpacked; do sleep 0.05; done
        exec dpkg-query.real --admindir=/run/earlier "$@"
        END
        """;

    private static readonly TimeSpan BeyondRestartLease = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan BeyondDefaultTimeouts = TimeSpan.FromSeconds(100);

    [LabFact]
    public async Task Needrestart_after_an_upgrade_of_libc_moves_and_fences_nothing()
    {
        var rounds = int.Parse(Environment.GetEnvironmentVariable("MEMBERSHIP_FAULT_ROUNDS") ?? "1", CultureInfo.InvariantCulture);
        using var lab = new DebianLab(output.WriteLine);
        var before = await StartAsync(lab);

        foreach (var host in Enumerable.Repeat(lab.Names, rounds).SelectMany(static names => names))
        {
            var daemon = lab.Run(host, "systemctl show --property=InvocationID membershipd");
            lab.Run(host, "apt-get install --reinstall libc6 && needrestart -l -r a");

            Assert.NotEqual(daemon, lab.Run(host, "systemctl show --property=InvocationID membershipd"));
            await AssertUndisturbedAsync(lab, before);
        }
    }

    [LabFact]
    public async Task Needrestart_on_the_last_node_of_a_pair_leaves_the_database_alone()
    {
        const string ShowProcesses = "systemctl show --property=MainPID mariadb membershipd";
        using var lab = new DebianLab(output.WriteLine, hosts: 2);
        await StartAsync(lab, otherResources: "");
        lab.Run("n2", "systemctl stop membershipd");
        lab.Crash("n2");
        lab.WriteFile("n1", "/etc/needrestart/conf.d/database.conf", "$nrconf{override_rc}{qr(^mariadb)} = 0;\n");
        var before = lab.Run("n1", ShowProcesses).Split('\n', StringSplitOptions.RemoveEmptyEntries);

        lab.Run("n1", "apt-get install --reinstall libc6 && needrestart -l -r a");

        await lab.WaitUntilAsync("n1", "{ mbr check quorum || true; } | grep 'quorate=1'");
        await lab.WaitUntilRunningAsync("db-ip", "n1");
        var after = lab.Run("n1", ShowProcesses).Split('\n', StringSplitOptions.RemoveEmptyEntries);
        Assert.Equal(before[0], after[0]);
        Assert.NotEqual(before[1], after[1]);
        Assert.True(lab.HasAddress("n1", "10.0.0.110"));
    }

    [LabFact]
    public async Task Daemon_and_keeper_restart_in_any_order_and_beside_a_slow_service()
    {
        using var lab = new DebianLab(output.WriteLine);
        var before = await StartAsync(lab);
        lab.SlowDownMariaDb(BeyondRestartLease, TimeSpan.Zero);
        // The keeper is then certainly gone when the daemon gets its signal, and its start is queued behind the daemon's stop.
        const string DelayBothStops = """
            mkdir -p /run/systemd/system/{membershipd,membership-keeper}.service.d && cd /run/systemd/system
            printf '[Service]\nExecStop=/bin/sleep 1\n' >membership-keeper.service.d/late.conf
            printf '[Service]\nExecStop=/bin/sleep 2\n' >membershipd.service.d/late.conf
            systemctl daemon-reload
            """;
        string[] restarts =
        [
            "systemctl restart membershipd membership-keeper",
            "systemctl restart membershipd && systemctl restart membership-keeper",
            "systemctl restart membership-keeper && systemctl restart membershipd",
            "systemctl restart mariadb membership-keeper membershipd",
            $"{DelayBothStops}\nsystemctl restart membership-keeper membershipd",
        ];

        foreach (var restart in restarts)
        {
            lab.Run("n1", restart);
            await AssertUndisturbedAsync(lab, before);
        }
    }

    [LabFact]
    public async Task Crash_of_the_daemon_during_a_slow_start_fences_nothing()
    {
        using var lab = new DebianLab(output.WriteLine);
        await StartAsync(lab);
        await lab.WaitUntilAsync("n1", "systemctl show --property=Before mariadb | grep membership");
        lab.SlowDownMariaDb(BeyondRestartLease, TimeSpan.Zero);
        lab.Run("n1", "systemctl restart --no-block mariadb");
        await lab.WaitUntilAsync("n1", "systemctl show --property=ActiveState mariadb | grep =activating");

        lab.Run("n1", "systemctl kill --signal=KILL membershipd");

        await lab.WaitUntilAsync("n1", "systemctl show --property=NRestarts membershipd | grep =1 && systemctl is-active membershipd");
        Assert.Equal("activating", lab.Execute("n1", "systemctl is-active mariadb").Output.Trim());
        await lab.WaitUntilRunningAsync("db-ip", "n1");
        Assert.Empty(lab.ReadFencings());
    }

    [LabFact]
    public async Task Package_that_stops_its_unit_is_left_to_finish_and_the_unit_is_started_once()
    {
        using var lab = new DebianLab(output.WriteLine);
        var before = await StartAsync(lab);
        lab.WriteFile(
            "n1", "/run/systemd/system/mariadb.service.d/record.conf",
            "[Service]\nExecStartPre=+/bin/sh -c 'dpkg-query --status mariadb-server | grep ^Status: >>/run/starts'\n");
        lab.Run("n1", SlowDownPackageQueries);

        lab.Run("n1", "systemctl daemon-reload && apt-get install --reinstall mariadb-server membership");
        lab.Run("n2", "apt-get install --reinstall nginx mariadb-server");

        await AssertUndisturbedAsync(lab, before);
        Assert.Equal("Status: install ok installed", lab.Run("n1", "cat /run/starts").Trim());
    }

    [LabFact]
    public async Task Unit_starts_neither_by_hand_nor_by_its_package_nor_by_the_cluster_without_its_mount()
    {
        using var lab = new DebianLab(output.WriteLine);
        await StartAsync(lab);
        await lab.WaitUntilAsync("n2", "systemctl show --property=Restart mariadb | grep =no && systemctl cat mariadb | grep ExecCond");

        lab.Run("n2", "systemctl enable mariadb && apt-get install --reinstall mariadb-server && systemctl start mariadb");
        Assert.Equal("inactive", lab.Execute("n2", "systemctl is-active mariadb").Output.Trim());

        // The lazy unmount succeeds although the service is running, and the mount's next check is seconds away.
        lab.WriteFile(
            "n1", "/run/systemd/system/mariadb.service.d/record.conf",
            "[Service]\nExecStartPre=+/bin/sh -c 'mountpoint /var/lib/mysql >>/run/starts'\n");
        lab.Run("n1", "systemctl daemon-reload && umount --lazy /var/lib/mysql && systemctl stop mariadb");

        await lab.WaitUntilAsync("n1", "test -s /run/starts && mariadb -e 'select 1'");
        Assert.Equal("/var/lib/mysql is a mountpoint", lab.Run("n1", "cat /run/starts").Trim());
        Assert.Empty(lab.ReadFencings());
    }

    [LabFact]
    public async Task Grouping_unit_follows_the_upgrade_of_its_parts_but_does_not_wait_for_an_unrelated_package()
    {
        using var lab = new DebianLab(output.WriteLine);
        lab.Run("n1", "echo auto | tee /etc/postgresql/*/main/start.conf && systemctl daemon-reload");
        var before = await StartAsync(lab, "  - { name: pg, type: systemd, unit: postgresql, with: data }");

        lab.Run("n1", $"apt-get install --reinstall postgresql-{DebianLab.PostgresVersion} membership");
        await lab.WaitUntilAsync("n1", "pg_isready");
        await AssertUndisturbedAsync(lab, before);

        // This package cannot finish unless the cluster starts PostgreSQL meanwhile.
        lab.WriteFile("n1", "/srv/other/DEBIAN/control", "Package: other\nVersion: 1\nArchitecture: all\n");
        lab.WriteFile(
            "n1", "/srv/other/DEBIAN/postinst", "#!/bin/sh -e\nsystemctl stop 'postgresql@*'\nuntil pg_isready; do sleep 1; done\n");
        lab.Run("n1", "dpkg-deb --build /srv/other && timeout 60 dpkg --install /srv/other.deb");
    }

    [LabFact]
    public async Task Reboot_honours_the_timeouts_of_the_unit_and_of_the_configuration()
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 2);
        foreach (var host in lab.Names)
        {
            lab.WriteFile(
                host, "/etc/systemd/system/app.service",
                "[Service]\nExecStart=/bin/sleep 1d\n"
                + $"ExecStop=/bin/sh -c 'sleep {BeyondDefaultTimeouts.TotalSeconds}; touch /lab/stopped'\n");
        }

        await StartAsync(lab, "  - { name: app, type: systemd, unit: app, with: data, exclusive: true, stop_timeout: 5m }");
        await lab.WaitUntilAsync("n1", "systemctl show --property=TimeoutStopUSec app | grep =5min");
        lab.SlowDownMariaDb(TimeSpan.FromSeconds(70), BeyondDefaultTimeouts);

        lab.Reboot("n1");

        await lab.WaitUntilRunningAsync("db-ip", "n2");
        Assert.Empty(lab.ReadFencings());
        Assert.Contains("Shutdown complete", lab.ReadJournal("n1", "-u", "mariadb"), StringComparison.Ordinal);
        Assert.True(File.Exists(Path.Combine(lab.SharedDirectory, "stopped")));
        Assert.DoesNotContain("timed out", lab.ReadJournal("n2", "-u", "membership-keeper"), StringComparison.Ordinal);
    }

    [LabFact]
    public async Task Node_that_a_reinstallation_has_left_disabled_is_reported()
    {
        using var lab = new DebianLab(output.WriteLine);
        lab.StartCluster($"resources:\n{WebResources}\n");
        Assert.DoesNotContain("is not running", lab.Run("n3", "apt-get install --reinstall membership"), StringComparison.Ordinal);

        var reinstallation = lab.Run("n3", "apt-get remove --yes membership && apt-get install membership");

        Assert.Contains("systemctl enable --now membershipd", reinstallation, StringComparison.Ordinal);
        Assert.Matches("warning +boot", lab.Execute("n3", "systemctl start membershipd; mbr doctor").Output);
        Assert.Matches("ok +boot", lab.Execute("n3", "systemctl enable membershipd; mbr doctor").Output);
    }

    private static async Task<string> StartAsync(DebianLab lab, string otherResources = WebResources)
    {
        lab.StartCluster($"resources:\n{DebianLab.MariaDbResources}\n{otherResources}\n");
        await lab.WaitUntilRunningAsync("db-ip", "n1");
        return await ReadSettledStartsAsync(lab);
    }

    private static async Task AssertUndisturbedAsync(DebianLab lab, string before)
    {
        Assert.Empty(lab.ReadFencings());
        Assert.Equal(before, await ReadSettledStartsAsync(lab));
        Assert.Empty(lab.ReadFencings());
    }

    /// <summary>Returns the start numbers of all resources, once they run. Any restart or move by the cluster changes one.</summary>
    private static async Task<string> ReadSettledStartsAsync(DebianLab lab)
    {
        await lab.WaitUntilAsync("n1", "mariadb -e 'select 1'");
        foreach (var host in lab.Names) await lab.WaitUntilAsync(host, "mbr check quorum --warn 0 && mbr check resources");
        return lab.Run("n1", """mbr resource list --json | grep -o '"hold":[0-9]*'""");
    }
}
