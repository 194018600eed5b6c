using System.Globalization;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests maintenance: the keeper reports failures of a resource that an operator put on hold, but does not act on them.</summary>
[Trait("Depth", "daemons")]
public class MaintenanceTests
{
    private const string Unit = "web.service";
    private const int NeverMs = 3_600_000;

    /// <summary>A service that is running while a file exists next to its script. Each start and stop is logged.</summary>
    private const string Script = """
        #!/bin/sh
        case "$1" in
            start) echo start >>"$0.calls"; [ -e "$0.broken" ] || touch "$0.up" ;;
            stop) echo stop >>"$0.calls"; rm -f "$0.up" ;;
            status) [ -e "$0.up" ] || exit 3 ;;
        esac
        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Service_that_is_restarted_by_hand_is_reported_and_the_end_of_the_lease_stops_the_new_copy()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await StartScriptInMaintenanceAsync(keeper, daemon);

        File.Delete($"{script}.up");
        await WaitForProblemAsync(daemon, Trouble.StoppedOnHold);
        ExternalCommand.Run(script, "start");
        await WaitForRecoveryAsync(daemon);
        Assert.Equal(["start", "start"], await File.ReadAllLinesAsync($"{script}.calls"));

        keeper.Lease.WriteDeadline(0);
        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.False(File.Exists($"{script}.up"));
    }

    [Fact]
    public async Task Script_that_was_stopped_and_replaced_during_maintenance_needs_no_stop()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await StartScriptInMaintenanceAsync(keeper, daemon, NeverMs);
        File.Delete($"{script}.up");
        File.Move(script, $"{script}2");

        var active = new KeeperCommand.AddScanTarget("web", "script", $$"""{"script":"{{script}}2"}""");
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.SetHold("web", 1, false, active), CancellationToken.None));
        await daemon.StopResourceAsync("web", 1);

        Assert.Contains("its stop action was not run", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Release_triggers_a_check_that_is_acted_on()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await StartScriptInMaintenanceAsync(keeper, daemon, NeverMs);
        File.Delete($"{script}.up");

        await SetMaintenanceAsync(daemon, false);

        Assert.True((await daemon.WaitForStoppedAsync(1)).Failed);
    }

    [Fact]
    public async Task Missing_script_is_a_failing_check_and_a_stop_command_still_stops()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await StartScriptInMaintenanceAsync(keeper, daemon);

        File.Move(script, $"{script}.old");
        await WaitForProblemAsync(daemon, Trouble.CheckFailsOnHold);
        File.Move($"{script}.old", script);
        await daemon.StopResourceAsync("web", 1);

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.False(File.Exists($"{script}.up"));
    }

    [Fact]
    public async Task Maintenance_survives_a_keeper_restart()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await StartScriptInMaintenanceAsync(keeper, daemon, NeverMs);
        await keeper.KillKeeperAsync();
        File.Delete($"{script}.up");

        await keeper.StartKeeperAsync();
        await using var next = await keeper.ConnectDaemonAsync();

        var inventory = await next.WaitForEventAsync<KeeperEvent.Inventory>();
        Assert.True(inventory is { Resources: [{ IsOnHold: true }] });
        await WaitForProblemAsync(next, Trouble.StoppedOnHold);
    }

    [Fact]
    public async Task Process_is_kept_while_its_check_fails_but_has_ended_when_it_exits()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var (sick, pid) = (Path.Combine(keeper.Directory, "sick"), Path.Combine(keeper.Directory, "pid"));
        await daemon.StartShellProcessAsync(
            "web", 1, $"echo $$ >{pid}; exec sleep 1000",
            $$""","check":["/bin/sh","-c","test -s {{pid}} -a ! -e {{sick}}"],"check_interval_ms":50""");
        await daemon.WaitForRunningAsync(1);
        await SetMaintenanceAsync(daemon, true);

        await File.WriteAllTextAsync(sick, "");
        await WaitForProblemAsync(daemon, Trouble.CheckFailsOnHold);
        _ = ProcessCalls.Kill(int.Parse(await File.ReadAllTextAsync(pid), CultureInfo.InvariantCulture), ProcessCalls.SignalKill);

        Assert.Contains("killed by signal 9", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Service_that_does_not_become_healthy_after_its_start_is_kept()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", Script);
        await File.WriteAllTextAsync($"{script}.broken", "");

        await daemon.StartResourceAsync(
            "web", 1, $$"""{"script":"{{script}}","check_interval_ms":50,"start_timeout_ms":2000}""", type: "script");
        await SetMaintenanceAsync(daemon, true);

        await WaitForProblemAsync(daemon, Trouble.StoppedOnHold);
        await File.WriteAllTextAsync($"{script}.up", "");
        await WaitForRecoveryAsync(daemon);
    }

    [SystemdFact]
    public async Task Unit_that_is_started_by_hand_under_a_restarted_keeper_is_stopped_at_the_end_of_the_lease()
    {
        using var systemd = await PrivateSystemd.StartAsync(Unit, "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var first = await keeper.ConnectDaemonAsync();
        await first.StartResourceAsync("web", 1, $$"""{"unit":"{{Unit}}","check_interval_ms":50}""", type: "systemd");
        await first.WaitForRunningAsync(1);
        await SetMaintenanceAsync(first, true);
        Assert.Equal(0, systemd.Systemctl("stop", Unit).Code);
        await WaitForProblemAsync(first, Trouble.StoppedOnHold);
        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await WaitForProblemAsync(daemon, Trouble.StoppedOnHold);

        Assert.Equal(0, systemd.Systemctl("start", Unit).Code);
        await WaitForRecoveryAsync(daemon);
        keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.NotEqual(0, systemd.Systemctl("is-active", Unit).Code);
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    [InlineData(TwoHostNetwork.VirtualIPv6)]
    public async Task Address_that_is_removed_by_hand_is_not_restored_and_fails_at_the_release(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await RemoveAddressInMaintenanceAsync(network, daemon, address);

        await SetMaintenanceAsync(daemon, false);

        Assert.Contains("during maintenance", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.False(network.HasAddress(address));
    }

    [NetworkTheory]
    [InlineData(TwoHostNetwork.VirtualIPv4)]
    public async Task Address_that_is_added_again_with_another_prefix_is_removed_at_the_end_of_the_lease(string address)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await RemoveAddressInMaintenanceAsync(network, daemon, address);
        var host = address.Split('/')[0];

        network.RunIpCommand(1, "address", "add", $"{host}/32", "dev", "l0");
        await WaitForRecoveryAsync(daemon);
        keeper.Lease.WriteDeadline(0);

        await daemon.WaitForStoppedAsync(1);
        Assert.DoesNotContain(host, network.RunProgramOnKeeperHost("ip", "address"), StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Held_address_steps_behind_the_hosts_own()
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartVirtualIpAsync(1, TwoHostNetwork.VirtualIPv4);
        await daemon.WaitForRunningAsync(1);
        await SetMaintenanceAsync(daemon, true);

        network.RunIpCommand(1, "address", "delete", "10.98.0.1/24", "dev", "l0");
        network.RunIpCommand(1, "address", "add", "10.98.0.1/24", "dev", "l0");

        await Eventually.HoldsAsync("the host's own source address", TimeSpan.FromSeconds(20), () =>
            network.RunIpCommand(1, "route").Contains("src 10.98.0.1 ", StringComparison.Ordinal));
    }

    private static async Task RemoveAddressInMaintenanceAsync(TwoHostNetwork network, FakeDaemonConnection daemon, string address)
    {
        await daemon.StartVirtualIpAsync(1, address);
        await daemon.WaitForRunningAsync(1);
        await SetMaintenanceAsync(daemon, true);
        network.RunIpCommand(1, "address", "delete", address, "dev", "l0");
        await WaitForProblemAsync(daemon, Trouble.StoppedOnHold);
    }

    private static async Task<string> StartScriptInMaintenanceAsync(KeeperHarness keeper, FakeDaemonConnection daemon, int intervalMs = 50)
    {
        var script = await keeper.WriteExecutableAsync("service", Script);
        await daemon.StartResourceAsync("web", 1, $$"""{"script":"{{script}}","check_interval_ms":{{intervalMs}}}""", type: "script");
        await daemon.WaitForRunningAsync(1);
        await SetMaintenanceAsync(daemon, true);
        return script;
    }

    /// <summary>Sends the command, which has no response, and a scan whose response shows that it has been executed.</summary>
    private static async Task SetMaintenanceAsync(FakeDaemonConnection daemon, bool inMaintenance)
    {
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.SetHold("web", 1, inMaintenance), CancellationToken.None));
        await daemon.ScanAsync((ulong)daemon.Events.Count);
    }

    private static Task<KeeperEvent.Troubled> WaitForProblemAsync(FakeDaemonConnection daemon, Trouble problem) =>
        daemon.WaitForEventAsync<KeeperEvent.Troubled>(troubled => troubled.Trouble == problem);

    private static Task WaitForRecoveryAsync(FakeDaemonConnection daemon) =>
        Eventually.HoldsAsync(
            "the keeper report the resource as running again", WaitTimeout,
            () => daemon.Events.Last(static each => each is not KeeperEvent.ScanResult) is KeeperEvent.Running,
            () => string.Join("; ", daemon.Events));
}
