using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests that systemd's file descriptor store keeps the watchdog open while the keeper's unit restarts.</summary>
[Trait("Depth", "daemons")]
public class WatchdogDescriptorStoreTests
{
    private const string Unit = "keeper.service";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [SystemdFact]
    public async Task Watchdog_stays_armed_across_a_keeper_restart_and_is_disarmed_when_the_unit_stops()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        await using var keeper = await StartUnitAsync(systemd);
        var watchdog = new FakeWatchdogDevice(keeper);
        await using (var daemon = await keeper.ConnectDaemonWhenListeningAsync())
            Assert.Equal(10_000, (await daemon.ConfigureWatchdogAsync(watchdog.Path, isTrusted: true)).WatchdogMs);

        string GetMainPid() => systemd.Systemctl("show", "--property=MainPID", Unit).Output;
        var killed = GetMainPid();
        Assert.Equal(0, systemd.Systemctl("kill", "--signal=KILL", Unit).Code);
        await Eventually.HoldsAsync("the keeper exit", WaitTimeout, () => GetMainPid() != killed);
        await using var nextDaemon = await keeper.ConnectDaemonWhenListeningAsync();

        Assert.Equal(10_000, (await nextDaemon.WaitForEventAsync<KeeperEvent.Inventory>()).WatchdogMs);
        Assert.Equal(10_000, (await nextDaemon.ConfigureWatchdogAsync(watchdog.Path, isTrusted: true)).WatchdogMs);
        await watchdog.WaitUntilFedAsync();

        Assert.Equal(0, systemd.Systemctl("stop", Unit).Code);
        Assert.True(watchdog.IsDisarmed);
    }

    [SystemdFact]
    public async Task Watchdog_stays_armed_if_the_keeper_exits_while_an_exclusive_resource_runs()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        await using var keeper = await StartUnitAsync(systemd);
        var watchdog = new FakeWatchdogDevice(keeper);
        await using var daemon = await keeper.ConnectDaemonWhenListeningAsync();
        await daemon.ConfigureWatchdogAsync(watchdog.Path);
        await daemon.StartDiskResourceAsync(await keeper.WriteExecutableAsync("disk", FakeWatchdogDevice.DiskScript), isExclusive: true);
        await daemon.WaitForRunningAsync(1);

        Assert.Equal(0, systemd.Systemctl("stop", "--no-block", Unit).Code);
        await daemon.WaitForEventAsync<KeeperEvent.Leaving>();
        await daemon.Connection.SendAsync(new KeeperCommand.Leave(), CancellationToken.None);
        await Eventually.HoldsAsync("the keeper exit", WaitTimeout, () => daemon.IsDisconnected);

        await watchdog.WaitUntilFeedingStopsAsync();
    }

    [SystemdFact]
    public async Task Keeper_retries_until_systemd_confirms_that_it_stores_the_watchdog_descriptor()
    {
        using var systemd = await PrivateSystemd.StartAsync("other.service", "[Service]\nExecStart=/bin/true\n");
        await using var keeper = await StartUnitAsync(systemd);
        var watchdog = new FakeWatchdogDevice(keeper);
        await using var daemon = await keeper.ConnectDaemonWhenListeningAsync();
        void Run(params string[] command) => ExternalCommand.Run(systemd.WrapperCommand[0], [.. systemd.WrapperCommand[1..], .. command]);
        Run("mount", "--bind", "/bin/false", "/usr/bin/systemctl");   // affects only the mount namespace of this private systemd

        var unconfirmed = await daemon.ConfigureWatchdogAsync(watchdog.Path, isTrusted: true);
        Run("umount", "--lazy", "/usr/bin/systemctl");

        Assert.Equal(0, unconfirmed.WatchdogMs);
        Assert.Contains("; retrying", unconfirmed.Reason, StringComparison.Ordinal);
        await daemon.WaitForEventAsync<KeeperEvent.WatchdogStatus>(static keeperEvent => keeperEvent.WatchdogMs == 10_000);
        Assert.Equal(0, systemd.Systemctl("stop", Unit).Code);
    }

    private static async Task<KeeperHarness> StartUnitAsync(PrivateSystemd systemd)
    {
        var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand, useFakeWatchdog: true);
        await keeper.TerminateKeeperAsync();
        systemd.AddUnit(
            Unit,
            $"[Service]\nType=exec\nExecStart={keeper.CommandLine}\nKillMode=process\nRestart=always\nRestartSec=100ms\nNotifyAccess=main\n"
            + $"FileDescriptorStoreMax=1\n");
        Assert.Equal(0, systemd.Systemctl("start", Unit).Code);
        return keeper;
    }
}
