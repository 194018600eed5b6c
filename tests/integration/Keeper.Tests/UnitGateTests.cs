using Membership.Keeper.Systemd;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests that systemd starts an exclusive unit only when the cluster allows it.</summary>
public class UnitGateTests
{
    private const string Service = "[Service]\nExecStart=/bin/sleep 1000\n[Install]\nWantedBy=default.target\n";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);
    private static readonly KeeperCommand.AddScanTarget Db = new("db", "systemd", """{"unit":"db.service"}""");
    private static readonly ClusterUnit Exclusive = new("db.service", IsExclusive: true, MayRunHere: true);

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Start_by_hand_is_skipped_and_needs_no_note_until_the_unit_is_given_back()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        systemd.AddUnit("db.socket", "[Socket]\nListenStream=/run/db.sock\n");
        Assert.Equal(0, systemd.Systemctl("enable", "db.service").Code);
        Assert.Equal(0, systemd.Systemctl("start", "db.socket").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await SendAsync(daemon, [Exclusive]);
        await WaitForGateAsync(systemd, "db", isPresent: true);

        Assert.False(StartsByHand(systemd, "db"));
        Assert.Contains("cluster-allows-start/db.service", systemd.Systemctl("status", "--full", "db").Output, StringComparison.Ordinal);
        Assert.Empty((await daemon.ScanAsync(1, Db)).Remarks ?? []);

        await SendAsync(daemon, [Exclusive with { IsExclusive = false }]);
        await WaitForGateAsync(systemd, "db", isPresent: false);
        Assert.True(StartsByHand(systemd, "db"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Gate_that_was_deleted_is_restored_at_the_next_probe()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SendAsync(daemon, [Exclusive]);
        await WaitForGateAsync(systemd, "db", isPresent: true);

        Assert.Equal(0, systemd.Systemctl("revert", "db.service").Code);
        await WaitForGateAsync(systemd, "db", isPresent: false);
        await daemon.ScanAsync(1, Db);

        await WaitForGateAsync(systemd, "db", isPresent: true);
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Running_unit_can_be_restarted_under_a_new_gate_and_without_its_keeper_but_not_after_its_stop()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.StartResourceAsync(Db.Name, 1, Db.Settings, type: Db.Type);
            await first.WaitForRunningAsync(1);
            var process = Show(systemd, "db", "MainPID");
            await SendAsync(first, [Exclusive]);
            await WaitForGateAsync(systemd, "db", isPresent: true);
            Assert.Equal(process, Show(systemd, "db", "MainPID"));
        }

        await keeper.KillKeeperAsync();
        Assert.True(StartsByHand(systemd, "db"));
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        Assert.True(StartsByHand(systemd, "db"));

        await daemon.StopResourceAsync(Db.Name, 1);
        await daemon.WaitForStoppedAsync(1);
        Assert.False(StartsByHand(systemd, "db"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Permission_of_a_run_or_a_hold_ends_with_the_lease()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        systemd.AddUnit("held.service", Service);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SendAsync(daemon, [Exclusive, Exclusive with { Unit = "held.service" }], allowed: ["held.service"]);
        await daemon.StartResourceAsync(Db.Name, 1, Db.Settings, type: Db.Type);
        await daemon.WaitForRunningAsync(1);
        Assert.True(StartsByHand(systemd, "held"));

        keeper.GrantLease(TimeSpan.Zero);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.False(StartsByHand(systemd, "db"));
        await Eventually.HoldsAsync("the end of the hold's permit", WaitTimeout, () =>
            systemd.Systemctl("reset-failed").Code == 0 && !StartsByHand(systemd, "held"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Run_on_hold_allows_a_start_by_hand_unless_a_copy_runs_elsewhere()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SendAsync(daemon, [Exclusive]);
        await daemon.StartResourceAsync(Db.Name, 1, Db.Settings, type: Db.Type);
        await daemon.WaitForRunningAsync(1);
        await daemon.Connection.SendAsync(new KeeperCommand.SetHold(Db.Name, 1, true), CancellationToken.None);
        await daemon.ScanAsync(1);
        Assert.Equal(0, systemd.Systemctl("stop", "db").Code);
        Assert.True(StartsByHand(systemd, "db"));

        await SendAsync(daemon, [Exclusive], denied: [Exclusive.Unit]);
        await daemon.ScanAsync(2);

        Assert.False(StartsByHand(systemd, "db"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Gate_covers_the_parts_of_a_grouping_unit_until_one_becomes_a_resource_itself()
    {
        const string Part = "db@main.service";
        using var systemd = await PrivateSystemd.StartAsync(
            "db.service", $"[Unit]\nWants={Part} helper.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n");
        systemd.AddUnit("db@.service", $"[Unit]\nPartOf=db.service\nBefore=db.service\n{Service}");
        systemd.AddUnit("helper.service", Service);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await SendAsync(daemon, [Exclusive]);
        await WaitForGateAsync(systemd, Part, isPresent: true);

        Assert.False(StartsByHand(systemd, "db"));
        Assert.False(StartsByHand(systemd, Part));
        Assert.True(StartsByHand(systemd, "helper"));

        await daemon.StartResourceAsync(Db.Name, 1, Db.Settings, type: Db.Type);
        await daemon.WaitForRunningAsync(1);
        Assert.Equal("active", Show(systemd, Part, "ActiveState"));
        await daemon.StopResourceAsync(Db.Name, 1);
        await daemon.WaitForStoppedAsync(1);

        await SendAsync(daemon, [Exclusive, new ClusterUnit(Part, IsExclusive: false, MayRunHere: true)]);
        await daemon.StartResourceAsync("main", 2, $$"""{"unit":"{{Part}}"}""", type: Db.Type);
        await daemon.WaitForRunningAsync(2);
        Assert.Equal("active", Show(systemd, Part, "ActiveState"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Gate_covers_the_real_name_of_an_alias_and_a_unit_that_is_installed_later()
    {
        using var systemd = await PrivateSystemd.StartAsync("real.service", $"{Service}Alias=db.service\n");
        Assert.Equal(0, systemd.Systemctl("enable", "real.service").Code);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await SendAsync(daemon, [Exclusive with { Unit = "later.service" }, Exclusive with { Unit = "template@.service" }, Exclusive]);
        await WaitForGateAsync(systemd, "real", isPresent: true);
        systemd.AddUnit("later.service", Service);

        Assert.False(StartsByHand(systemd, "real"));
        Assert.False(StartsByHand(systemd, "later"));
        await daemon.StartResourceAsync(Db.Name, 1, Db.Settings, type: Db.Type);
        await daemon.WaitForRunningAsync(1);
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Excluded_node_has_a_gate_unless_it_was_already_running_the_unit_for_itself()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        systemd.AddUnit("own.service", Service);
        systemd.AddUnit("new.service", Service);
        Assert.True(StartsByHand(systemd, "own"));
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        ClusterUnit[] excluded = [new("own.service", IsExclusive: true, MayRunHere: false), Exclusive with { MayRunHere = false }];
        await SendAsync(daemon, excluded);
        await WaitForGateAsync(systemd, "db", isPresent: true);
        Assert.Equal(0, systemd.Systemctl("stop", "own").Code);

        await SendAsync(daemon, [.. excluded, Exclusive with { Unit = "new.service" }]);
        await WaitForGateAsync(systemd, "new", isPresent: true);

        Assert.False(StartsByHand(systemd, "db"));
        Assert.True(StartsByHand(systemd, "own"));
    }

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Next_keeper_keeps_a_gate_until_a_daemon_lists_the_units_without_it()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", Service);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await SendAsync(first, [Exclusive], allowed: [Exclusive.Unit]);
            await WaitForGateAsync(systemd, "db", isPresent: true);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.ScanAsync(1);
        Assert.False(StartsByHand(systemd, "db"));

        await SendAsync(daemon, []);
        await WaitForGateAsync(systemd, "db", isPresent: false);
        Assert.True(StartsByHand(systemd, "db"));
    }

    [Fact]
    public async Task Part_that_two_resources_share_belongs_to_neither()
    {
        ClusterUnit[] units = [Exclusive, Exclusive with { Unit = "web.service" }];
        static string Describe(string unit) => unit is "shared.service"
            ? $"Id={unit}\nActiveState=inactive"
            : $"Id={unit}\nActiveState=inactive\nConsistsOf=shared.service\nWants=shared.service";

        var members = await UnitGroups.FindMembersAsync(
            units, static names => Task.FromResult<string?>(string.Join("\n\n", names.Select(Describe))));

        Assert.Equal(["db.service", "web.service"], members?.Select(static member => member.Unit));
        Assert.Null(await UnitGroups.FindMembersAsync(units, static _ => Task.FromResult<string?>(null)));
    }

    private static async Task SendAsync(
        FakeDaemonConnection daemon, ClusterUnit[] units, string[]? allowed = null, string[]? denied = null) =>
        await daemon.Connection.SendAsync(new KeeperCommand.SetUnitGates(units, allowed ?? [], denied ?? []), CancellationToken.None);

    private static Task WaitForGateAsync(PrivateSystemd systemd, string unit, bool isPresent) => Eventually.HoldsAsync(
        $"systemd {(isPresent ? "load" : "unload")} the gate of {unit}", WaitTimeout,
        () => Show(systemd, unit, "DropInPaths").Contains("zz-membership-gate", StringComparison.Ordinal) == isPresent);

    /// <summary>A skipped start must succeed, or it would fail the upgrade of a package.</summary>
    private static bool StartsByHand(PrivateSystemd systemd, string unit)
    {
        Assert.Equal(0, systemd.Systemctl("restart", unit).Code);
        return Show(systemd, unit, "ActiveState") == "active";
    }

    private static string Show(PrivateSystemd systemd, string unit, string property) =>
        systemd.Systemctl("show", $"--property={property}", "--value", unit).Output.Trim();
}
