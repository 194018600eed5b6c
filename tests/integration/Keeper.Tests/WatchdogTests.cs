using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests watchdog self-fencing: when the keeper feeds the watchdog, and when it lets the watchdog reset the host.</summary>
public class WatchdogTests
{
    private static readonly WatchdogTraits HardwareWatchdog = new("iTCO_wdt", IsAlarmOnly: false, OutlivesClose: true, IsNoWayOut: false);

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("timer 1", 10)]
    [InlineData("timer 12", 12)]
    public async Task Watchdog_uses_the_shortest_valid_timeout_but_needs_a_descriptor_store_for_self_fencing(string driver, int seconds)
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var watchdog = new FakeWatchdogDevice(keeper, driver);

        var status = await daemon.ConfigureWatchdogAsync(watchdog.Path);

        Assert.Equal(0, status.WatchdogMs);
        Assert.StartsWith(
            $"{watchdog.Path} (timer) resets this host {seconds} s after it was last fed; other nodes cannot rely on it for self-fencing: "
            + $"nothing keeps the device open",
            status.Reason, StringComparison.Ordinal);
        await watchdog.WaitUntilFedAsync();
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Watchdog_whose_timeout_is_too_short_for_a_keeper_restart_is_disarmed()
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var watchdog = new FakeWatchdogDevice(keeper, "timer 1000");
        await File.AppendAllTextAsync(watchdog.Path, "time 5\n");

        var status = await daemon.ConfigureWatchdogAsync(watchdog.Path);

        Assert.Contains("does not support a timeout of 10 s", status.Reason, StringComparison.Ordinal);
        Assert.True(watchdog.IsDisarmed);
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData(true)]
    [InlineData(false)]
    [InlineData(null)]   // a hold that an earlier release has saved may lack this field
    public async Task After_lease_expiry_the_watchdog_is_fed_only_if_no_adopted_exclusive_resource_remains(bool? isExclusive)
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        var disk = await keeper.WriteExecutableAsync("disk", FakeWatchdogDevice.DiskScript);
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.StartDiskResourceAsync(disk, isExclusive);
            await first.WaitForRunningAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var watchdog = new FakeWatchdogDevice(keeper);
        await daemon.ConfigureWatchdogAsync(watchdog.Path);
        await watchdog.WaitUntilFedAsync();

        await File.WriteAllTextAsync($"{disk}.busy", "");
        keeper.Lease.WriteDeadline(0);
        if (isExclusive is false) await watchdog.WaitUntilFedAsync();
        else await watchdog.WaitUntilFeedingStopsAsync();

        File.Delete($"{disk}.busy");
        await daemon.WaitForStoppedAsync(1);
        await watchdog.WaitUntilFedAsync();
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Resource_made_exclusive_while_running_ends_watchdog_feeding_even_after_a_keeper_restart()
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        var disk = await keeper.WriteExecutableAsync("disk", FakeWatchdogDevice.DiskScript);
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.StartDiskResourceAsync(disk, isExclusive: false);
            await first.WaitForRunningAsync(1);
            await first.StartDiskResourceAsync(disk, isExclusive: true);
            await first.ScanUnmanagedResourcesAsync(1);   // the scan result proves that the keeper has processed the earlier commands
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        Assert.True((await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources.Single().Exclusive);
        var watchdog = new FakeWatchdogDevice(keeper);
        await daemon.ConfigureWatchdogAsync(watchdog.Path);
        await watchdog.WaitUntilFedAsync();

        await File.WriteAllTextAsync($"{disk}.busy", "");
        keeper.Lease.WriteDeadline(0);
        await watchdog.WaitUntilFeedingStopsAsync();
        File.Delete($"{disk}.busy");
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Frozen_keeper_does_not_feed_the_watchdog()
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var watchdog = new FakeWatchdogDevice(keeper);
        await daemon.ConfigureWatchdogAsync(watchdog.Path);
        await watchdog.WaitUntilFedAsync();

        ExternalCommand.Run("kill", "-STOP", $"{keeper.ProcessId}");
        await watchdog.WaitUntilFeedingStopsAsync();

        ExternalCommand.Run("kill", "-CONT", $"{keeper.ProcessId}");
        await watchdog.WaitUntilFedAsync();
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Deconfigured_watchdog_is_disarmed_only_after_exclusive_resources_have_stopped()
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var (one, other) = (new FakeWatchdogDevice(keeper), new FakeWatchdogDevice(keeper));
        await daemon.ConfigureWatchdogAsync(one.Path);
        await daemon.StartDiskResourceAsync(await keeper.WriteExecutableAsync("disk", FakeWatchdogDevice.DiskScript), isExclusive: true);
        await daemon.WaitForRunningAsync(1);

        await daemon.Connection.SendAsync(new KeeperCommand.ConfigureWatchdog(other.Path, false), CancellationToken.None);
        await daemon.WaitForEventAsync<KeeperEvent.WatchdogStatus>(
            keeperEvent => keeperEvent.Reason == $"{one.Path} stays armed until all exclusive resources on this node have stopped");
        await one.WaitUntilFedAsync();
        await daemon.StopResourceAsync("disk", 1);

        await one.WaitUntilDisarmedAsync();
        await other.WaitUntilFedAsync();
        await daemon.Connection.SendAsync(new KeeperCommand.ConfigureWatchdog(null, false), CancellationToken.None);
        await other.WaitUntilDisarmedAsync();
        Assert.Equal(
            0,
            (await daemon.WaitForEventAsync<KeeperEvent.WatchdogStatus>(
                static keeperEvent => keeperEvent.Reason == "no watchdog is armed on this node")).WatchdogMs);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Busy_watchdog_is_armed_once_the_other_program_releases_it()
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var second = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        var watchdog = new FakeWatchdogDevice(keeper);
        await using (var daemon = await second.ConnectDaemonAsync()) await daemon.ConfigureWatchdogAsync(watchdog.Path);

        await using var lateDaemon = await keeper.ConnectDaemonAsync();
        Assert.Contains(
            "in use by another program", (await lateDaemon.ConfigureWatchdogAsync(watchdog.Path)).Reason, StringComparison.Ordinal);
        Assert.Equal(0, await second.TerminateKeeperAsync());

        await lateDaemon.WaitForEventAsync<KeeperEvent.WatchdogStatus>(
            static keeperEvent => keeperEvent.Reason.Contains("resets this host 10 s", StringComparison.Ordinal));
        await watchdog.WaitUntilFedAsync();
    }

    [Fact]
    public void Watchdog_is_eligible_for_self_fencing_only_if_it_reliably_resets_the_host()
    {
        var time = WatchdogEligibility.TimeoutMin;
        string? GetIneligibleReason(WatchdogTraits traits, bool isStored = true, string? hypervisor = null, bool isTrusted = false) =>
            WatchdogEligibility.GetIneligibleReason(traits, time, isStored, hypervisor, isTrusted);
        var software = HardwareWatchdog with { Identity = "Software Watchdog" };

        Assert.Null(GetIneligibleReason(HardwareWatchdog));
        Assert.Contains("softdog", GetIneligibleReason(software), StringComparison.Ordinal);
        Assert.Contains(
            "can be paused together with its watchdog (kvm)", GetIneligibleReason(HardwareWatchdog, hypervisor: "kvm"),
            StringComparison.Ordinal);
        Assert.Null(GetIneligibleReason(software, hypervisor: "kvm", isTrusted: true));

        Assert.Contains(
            "alarm", GetIneligibleReason(HardwareWatchdog with { IsAlarmOnly = true }, isTrusted: true), StringComparison.Ordinal);
        Assert.Contains(
            "stops it when the keeper dies", GetIneligibleReason(HardwareWatchdog with { OutlivesClose = false }, isTrusted: true),
            StringComparison.Ordinal);
        Assert.Contains(
            "FileDescriptorStoreMax=", GetIneligibleReason(HardwareWatchdog, isStored: false, isTrusted: true), StringComparison.Ordinal);
        Assert.Contains(
            "below 10 s",
            WatchdogEligibility.GetIneligibleReason(
                HardwareWatchdog, time - TimeSpan.FromSeconds(1), isStored: true, hypervisor: null, isTrusted: true),
            StringComparison.Ordinal);
    }

    /// <summary>Uses a device path that exists on no host, so even a broken safeguard could not arm a real watchdog.</summary>
    [Fact]
    public void Test_environment_prevents_opening_a_real_watchdog()
    {
        var exception = Assert.Throws<ResourceException>(static () => new KernelWatchdogProvider().Open("/dev/watchdog-of-no-machine"));

        Assert.Equal(
            "/dev/watchdog-of-no-machine was not opened because MEMBERSHIP_NO_WATCHDOG is set in the keeper's environment",
            exception.Message);
    }

    [Fact]
    public void Device_that_is_not_a_watchdog_is_rejected()
    {
        var exception = Assert.Throws<ResourceException>(
            static () => KernelWatchdog.FromDescriptor(FileCalls.Open("/dev/null", FileCalls.ReadWrite | FileCalls.CloseOnExec, 0)));

        Assert.StartsWith("/dev/null is not a watchdog device: ", exception.Message, StringComparison.Ordinal);
    }
}
