using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// Tests a keeper that runs as a systemd unit. It must distinguish a stop from a restart, although systemd sends SIGTERM for both.
/// </summary>
public class KeeperAsSystemdUnitTests
{
    private const string Unit = "keeper.service";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Theory]
    [InlineData("0::/system.slice/keeper.service", "keeper.service")]
    [InlineData("0::/system.slice/keeper.service/membership-12-3", "keeper.service")]   // while the keeper starts a program
    [InlineData("0::/user.slice/user-0.slice/user@0.service/app.slice/keeper.service/membership-12-3", "keeper.service")]
    [InlineData("4:memory:/\n1:name=systemd:/system.slice/keeper.service\n0::/", "keeper.service")]
    [InlineData("0::/user.slice/user-0.slice/session-1.scope", null)]
    public void Keeper_finds_its_unit_from_its_cgroup_or_a_child_cgroup(string cgroups, string? unit) =>
        Assert.Equal(unit, UnitJobQuery.FindUnit(cgroups.Split('\n')));

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Keeper_unit_restart_keeps_resources_running_and_unit_stop_hands_them_over_first()
    {
        using var systemd = await PrivateSystemd.StartAsync("db.service", "[Service]\nExecStart=/bin/true\nRestart=on-failure\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await keeper.TerminateKeeperAsync();
        systemd.AddUnit(Unit, $"[Service]\nType=exec\nExecStart={keeper.CommandLine}\nKillMode=process\nTimeoutStopSec=60\n");
        Assert.Equal(0, systemd.Systemctl("start", Unit).Code);
        await using (var daemon = await keeper.ConnectDaemonWhenListeningAsync())
        {
            await daemon.StartShellProcessAsync("web", 1, "exec sleep 1000");
            await daemon.WaitForRunningAsync(1);
        }

        var processId = Assert.Single(keeper.ListResourceProcesses());
        Assert.Equal(0, systemd.Systemctl("restart", Unit).Code);
        await using var nextDaemon = await keeper.ConnectDaemonWhenListeningAsync();
        Assert.Equal([processId], keeper.ListResourceProcesses());
        string GetRestartSetting() => systemd.Systemctl("show", "--property=Restart", "--value", "db").Output.Trim();
        await nextDaemon.ScanUnmanagedResourcesAsync(1, new KeeperCommand.AddScanTarget("db", "systemd", """{"unit":"db.service"}"""));
        await Eventually.HoldsAsync("systemd load the drop-in for db", WaitTimeout, () => GetRestartSetting() == "no");

        Assert.Equal(0, systemd.Systemctl("stop", "--no-block", Unit).Code);
        await nextDaemon.WaitForEventAsync<KeeperEvent.Leaving>();
        // Keeps running until the daemon stops it, so that the handover is orderly.
        Assert.Equal([processId], keeper.ListResourceProcesses());
        await nextDaemon.StopResourceAsync("web", 1);
        await nextDaemon.WaitForStoppedAsync(1);
        await Eventually.HoldsAsync("the keeper exit", WaitTimeout, () => nextDaemon.IsDisconnected);
        Assert.Equal("on-failure", GetRestartSetting());
    }
}
