using Membership.Keeper.Systemd;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the systemd drop-ins that the keeper writes for units that the cluster manages.</summary>
public class DropInTests
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private static readonly KeeperCommand.AddScanTarget Db = new("db", "systemd", """{"unit":"db.service"}""");

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Managed_units_get_restart_disabled_and_boot_or_timer_activation_is_reported()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            "db.service", "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\n[Install]\nWantedBy=default.target\n");
        systemd.AddUnit("db.timer", "[Timer]\nOnActiveSec=1h\n");
        systemd.AddUnit("other.service", "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\n");
        Assert.Equal(0, systemd.Systemctl("enable", "db.service").Code);
        Assert.Equal(0, systemd.Systemctl("start", "db.timer").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string GetRestartSetting(string unit) => systemd.Systemctl("show", "--property=Restart", "--value", unit).Output.Trim();

        await daemon.ScanUnmanagedResourcesAsync(1, Db);
        await Eventually.HoldsAsync("systemd load the drop-in", WaitTimeout, () => GetRestartSetting("db") == "no", () => keeper.Log);
        Assert.Equal("always", GetRestartSetting("other"));
        Assert.Equal(
            [
                new ScanWarning(
                    "db", "starts-by-itself", "unit db.service is enabled to start at boot, but only the cluster may start it",
                    "systemctl disable db.service"),
                new ScanWarning(
                    "db", "starts-by-itself", "unit db.service is also triggered by db.timer, but only the cluster may start it",
                    "systemctl disable --now db.timer"),
            ],
            daemon.Events.OfType<KeeperEvent.ScanResult>().Single().Remarks!);

        // The keeper removes the drop-in once the unit has been absent from two scans.
        var number = 1UL;
        await Eventually.HoldsAsync("systemd unload the drop-in", WaitTimeout, async () =>
        {
            await daemon.ScanUnmanagedResourcesAsync(++number);
            return GetRestartSetting("db") == "always";
        });
    }

    [SystemdTheory]
    [Trait("Depth", "daemons")]
    [InlineData("After=membershipd.service", "db.service after membershipd.service")]
    [InlineData("After=multi-user.target", "db.service after multi-user.target after membershipd.service")]
    [InlineData(@"After=my\x2dapp.service", @"db.service after my\x2dapp.service after multi-user.target after membershipd.service")]
    public async Task A_unit_that_starts_after_the_daemon_is_reported_and_not_ordered_before_it(string order, string chain)
    {
        const string Service = "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\n";
        using var systemd = await PrivateSystemd.StartAsync("db.service", $"[Unit]\n{order}\n{Service}");
        systemd.AddUnit("membershipd.service", Service);
        systemd.AddUnit("web.service", Service);
        systemd.AddUnit(@"my\x2dapp.service", $"[Unit]\nAfter=multi-user.target\n{Service}");
        // The target is ordered after the daemon only implicitly.
        systemd.AddUnit("multi-user.target", "[Unit]\nWants=membershipd.service\n");
        Assert.Equal(0, systemd.Systemctl("start", "multi-user.target").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string Show(string unit, string property) => systemd.Systemctl("show", $"--property={property}", "--value", unit).Output.Trim();

        await daemon.ScanUnmanagedResourcesAsync(1, Db, new KeeperCommand.AddScanTarget("web", "systemd", """{"unit":"web.service"}"""));

        await keeper.WaitForLogAsync($"({chain})");
        await Eventually.HoldsAsync("both drop-ins", WaitTimeout, () => Show("db", "Restart") == "no" && Show("web", "Restart") == "no");
        Assert.DoesNotContain("membershipd.service", Show("db", "Before"), StringComparison.Ordinal);
        Assert.Contains("membershipd.service", Show("web", "Before"), StringComparison.Ordinal);
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Order_of_an_earlier_release_is_replaced_so_that_the_daemon_restarts_during_a_slow_start()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nType=oneshot\nExecStart=/bin/sleep 1000\n");
        systemd.AddUnit(OwnUnits.ResourcesTarget, "[Unit]\n");
        systemd.AddUnit(
            OwnUnits.Daemon,
            $"[Unit]\nWants={OwnUnits.ResourcesTarget}\nAfter={OwnUnits.ResourcesTarget}\n"
            + "[Service]\nExecStart=/bin/sleep 1000\nRestart=on-failure\nRestartSec=0\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        string Show(string unit, string property) => systemd.Systemctl("show", $"--property={property}", "--value", unit).Output.Trim();
        var scans = 0UL;
        Task WaitForOrderAsync(string successor, params KeeperCommand.AddScanTarget[] targets) =>
            Eventually.HoldsAsync($"the order before {successor}", WaitTimeout, async () =>
            {
                await daemon.ScanAsync(++scans, targets);
                return Show("db", "Before").Split(' ').Contains(successor);
            });
        await WaitForOrderAsync(OwnUnits.Daemon, Db);

        Assert.Equal(0, systemd.Systemctl("start", OwnUnits.Daemon).Code);
        await WaitForOrderAsync(OwnUnits.ResourcesTarget, Db, new("web", "systemd", """{"unit":"web.service"}"""));
        Assert.Equal(0, systemd.Systemctl("start", "--no-block", "db").Code);
        var crashed = Show(OwnUnits.Daemon, "MainPID");
        Assert.Equal(0, systemd.Systemctl("kill", "--signal=KILL", OwnUnits.Daemon).Code);

        await Eventually.HoldsAsync(
            "the daemon restart", WaitTimeout, () => Show(OwnUnits.Daemon, "MainPID") is not "0" and var pid && pid != crashed);
        Assert.Equal("activating", Show("db", "ActiveState"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Start_by_hand_is_skipped_without_the_mount_and_an_outdated_condition_stops_no_start_of_the_cluster()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.WatchReadinessAsync(new KeeperCommand.AddReadinessTarget(Db.Name, Db.Type, Db.Settings) { MountPoints = ["/a 5%"] });
        await daemon.ScanAsync(1, Db);
        await Eventually.HoldsAsync(
            "systemd load the drop-in", WaitTimeout,
            () => systemd.Systemctl("show", "--property=Restart", "db").Output.Trim() == "Restart=no");

        Assert.Equal(0, systemd.Systemctl("start", "db").Code);
        Assert.Equal("inactive", systemd.Systemctl("is-active", "db").Output.Trim());

        await daemon.Connection.SendAsync(
            new KeeperCommand.Start(Db.Name, 1, Db.Type, Db.Settings, 1000) { MountPoints = ["/proc"] }, CancellationToken.None);
        await daemon.WaitForRunningAsync(1);
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Mount_point_that_a_hold_has_deferred_does_not_prevent_a_restart_by_hand()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var target = new KeeperCommand.AddReadinessTarget(Db.Name, Db.Type, Db.Settings) { MountPoints = ["/proc"] };
        await daemon.WatchReadinessAsync(target);
        await daemon.ScanAsync(1, Db);
        await daemon.Connection.SendAsync(
            new KeeperCommand.Start(Db.Name, 1, Db.Type, Db.Settings, 1000) { MountPoints = ["/proc"] }, CancellationToken.None);
        await daemon.WaitForRunningAsync(1);
        await daemon.Connection.SendAsync(new KeeperCommand.SetHold(Db.Name, 1, true), CancellationToken.None);

        await daemon.WatchReadinessAsync(target with { MountPoints = ["/deferred"], StopTimeoutMs = 3_600_000 });
        await daemon.ScanAsync(2, Db);
        await Eventually.HoldsAsync(
            "systemd load the drop-in", WaitTimeout,
            () => systemd.Systemctl("show", "--property=TimeoutStopUSec", "db").Output.Contains("=1h", StringComparison.Ordinal));

        Assert.Equal(0, systemd.Systemctl("restart", "db").Code);
        Assert.Equal("active", systemd.Systemctl("is-active", "db").Output.Trim());
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Generated_unit_that_starts_at_boot_is_reported_with_its_source()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        systemd.AddGenerator("""
            printf '[Unit]\nSourcePath=/run/db.container\n[Service]\nExecStart=/bin/true\n' >"$1/db.service"
            mkdir "$1/default.target.wants" && ln -s ../db.service "$1/default.target.wants"
            """);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();

        var warning = Assert.Single((await daemon.ScanAsync(1, Db)).Remarks ?? []);

        Assert.Equal(
            ("starts-by-itself", "sed -i /^WantedBy=/d /run/db.container && systemctl daemon-reload"), (warning.Kind, warning.Command));
    }

    [Fact]
    public void Mount_condition_leaves_the_file_system_alone_and_matches_the_escapes_of_the_mount_table() =>
        Assert.Equal(
            """ExecCondition=+/bin/grep -qF " /a\\040\"b\\134c%%$$ " /proc/1/mounts""",
            MountConditions.Format(["/a \"b\\c%$"]).Split('\n').Single(static line => line is not ("" or ['#', ..])));

    [Fact]
    public void Mount_conditions_are_read_back_and_omit_paths_that_would_break_their_line() =>
        Assert.Equal(["/a", "/a b%n"], MountConditions.Parse(MountConditions.Format(["/a", "/a b%n", "/b\nUser=x", "/c\\", "/d "])));

    [Fact]
    public async Task Unit_order_is_unknown_if_any_systemd_query_gets_no_response()
    {
        var responses = new Queue<string?>(["Id=db.service\nAfter=multi-user.target\n\nId=membershipd.service\nAfter=\n", null]);

        Assert.Null(await SystemdUnitOrdering.ReadAsync(
            ["db.service"], "membershipd.service", _ => Task.FromResult(responses.Dequeue())));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task At_shutdown_a_managed_unit_keeps_running_until_the_daemon_stops_it()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            "db.service", "[Unit]\nPartOf=all.target\n[Service]\nExecStart=/bin/sleep 1000\n");
        systemd.AddUnit("all.target", "[Unit]\n");
        systemd.AddUnit(
            "membershipd.service",
            "[Unit]\nPartOf=all.target\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n"
            + "ExecStop=/bin/sh -c 'while test ! -e /run/done; do sleep 0.1; done'\n");
        Assert.Equal(0, systemd.Systemctl("start", "all.target", "membershipd").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync(Db.Name, 1, Db.Settings, type: Db.Type);
        await daemon.WaitForRunningAsync(1);
        await daemon.ScanUnmanagedResourcesAsync(1);
        await Eventually.HoldsAsync(
            "systemd load the drop-in", WaitTimeout,
            () => systemd.Systemctl("show", "--property=Before", "db").Output.Contains("membershipd.service", StringComparison.Ordinal),
            () => keeper.Log);

        Assert.Equal(0, systemd.Systemctl("stop", "--no-block", "all.target").Code);
        await Eventually.HoldsAsync("the daemon's unit begin to stop", WaitTimeout, () =>
            systemd.Systemctl("is-active", "membershipd").Output.Trim() == "deactivating");
        Assert.Equal("active", systemd.Systemctl("is-active", "db").Output.Trim());

        await daemon.StopResourceAsync("db", 1);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        ExternalCommand.Run(systemd.WrapperCommand[0], [.. systemd.WrapperCommand[1..], "touch", "/run/done"]);
    }
}
