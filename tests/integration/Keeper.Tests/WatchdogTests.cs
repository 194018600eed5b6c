using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests watchdog self-fencing: when the keeper feeds the watchdog, and when it lets the watchdog reset the host.</summary>
public class WatchdogTests
{
    private static readonly WatchdogTraits Good = new("iTCO_wdt", IsAlarmOnly: false, OutlivesClose: true, IsNoWayOut: false);

    [Theory]
    [InlineData("timer 1", 10)]
    [InlineData("timer 12", 12)]
    public async Task It_is_armed_with_the_shortest_time_that_suits_and_fed_but_proves_nothing_where_nobody_keeps_it_open(string driver, int seconds)
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        await using var daemon = await keeper.GreetAsync();
        var watchdog = new WatchdogFile(keeper, driver);

        var guarded = await daemon.GuardAsync(watchdog.Path);

        Assert.Equal(0, guarded.WatchdogMs);
        Assert.StartsWith($"{watchdog.Path} (timer) resets this host {seconds} s after it was last fed; other nodes cannot rely on it for self-fencing: nothing keeps the device open", guarded.Reason, StringComparison.Ordinal);
        await watchdog.IsFedAsync();
    }

    [Fact]
    public async Task One_that_could_not_wait_for_the_next_keeper_is_left_alone()
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        await using var daemon = await keeper.GreetAsync();
        var watchdog = new WatchdogFile(keeper, "timer 1000");
        await File.AppendAllTextAsync(watchdog.Path, "time 5\n");

        var guarded = await daemon.GuardAsync(watchdog.Path);

        Assert.Contains("does not support a timeout of 10 s", guarded.Reason, StringComparison.Ordinal);
        Assert.True(watchdog.IsDisarmed);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [InlineData(null)]   // an older daemon, which does not send this field, started the resource
    public async Task After_the_lease_it_is_fed_only_with_nothing_exclusive_left_also_by_a_keeper_that_did_not_start_it(bool? isExclusive)
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        var disk = await keeper.WriteAsync("disk", WatchdogFile.Disk);
        await using (var first = await keeper.GreetAsync())
        {
            await first.StartDiskAsync(disk, isExclusive);
            await first.RunsAsync(1);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.GreetAsync();
        var watchdog = new WatchdogFile(keeper);
        await daemon.GuardAsync(watchdog.Path);
        await watchdog.IsFedAsync();

        await File.WriteAllTextAsync($"{disk}.busy", "");
        keeper.Lease.Write(0);
        if (isExclusive is false) await watchdog.IsFedAsync();
        else await watchdog.StarvesAsync();

        File.Delete($"{disk}.busy");
        await daemon.StoppedAsync(1);
        await watchdog.IsFedAsync();
    }

    [Fact]
    public async Task What_is_exclusive_only_since_it_runs_starves_it_too_also_under_the_next_keeper()
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        var disk = await keeper.WriteAsync("disk", WatchdogFile.Disk);
        await using (var first = await keeper.GreetAsync())
        {
            await first.StartDiskAsync(disk, isExclusive: false);
            await first.RunsAsync(1);
            await first.StartDiskAsync(disk, isExclusive: true);
            await first.LookAsync(1);   // the scan result proves that the keeper has processed the earlier commands
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.GreetAsync();
        Assert.True((await daemon.SeeAsync<KeeperEvent.Inventory>()).Resources.Single().Exclusive);
        var watchdog = new WatchdogFile(keeper);
        await daemon.GuardAsync(watchdog.Path);
        await watchdog.IsFedAsync();

        await File.WriteAllTextAsync($"{disk}.busy", "");
        keeper.Lease.Write(0);
        await watchdog.StarvesAsync();
        File.Delete($"{disk}.busy");
    }

    [Fact]
    public async Task A_frozen_keeper_feeds_nothing()
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        await using var daemon = await keeper.GreetAsync();
        var watchdog = new WatchdogFile(keeper);
        await daemon.GuardAsync(watchdog.Path);
        await watchdog.IsFedAsync();

        Command.Run("kill", "-STOP", $"{keeper.Id}");
        await watchdog.StarvesAsync();

        Command.Run("kill", "-CONT", $"{keeper.Id}");
        await watchdog.IsFedAsync();
    }

    [Fact]
    public async Task One_that_is_not_wanted_any_more_is_disarmed_when_nothing_exclusive_is_left()
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        await using var daemon = await keeper.GreetAsync();
        var (one, other) = (new WatchdogFile(keeper), new WatchdogFile(keeper));
        await daemon.GuardAsync(one.Path);
        await daemon.StartDiskAsync(await keeper.WriteAsync("disk", WatchdogFile.Disk), isExclusive: true);
        await daemon.RunsAsync(1);

        await daemon.Link.SendAsync(new KeeperCommand.ConfigureWatchdog(other.Path, false), CancellationToken.None);
        await daemon.SeeAsync<KeeperEvent.WatchdogStatus>(told => told.Reason == $"{one.Path} stays armed until all exclusive resources on this node have stopped");
        await one.IsFedAsync();
        await daemon.StopAsync("disk", 1);

        await one.IsDisarmedAsync();
        await other.IsFedAsync();
        await daemon.Link.SendAsync(new KeeperCommand.ConfigureWatchdog(null, false), CancellationToken.None);
        await other.IsDisarmedAsync();
        Assert.Equal(0, (await daemon.SeeAsync<KeeperEvent.WatchdogStatus>(static told => told.Reason == "no watchdog is armed on this node")).WatchdogMs);
    }

    [Fact]
    public async Task One_that_another_program_has_is_armed_as_soon_as_that_lets_it_go()
    {
        await using var keeper = await KeeperRun.StartAsync(isWatched: true);
        await using var second = await KeeperRun.StartAsync(isWatched: true);
        var watchdog = new WatchdogFile(keeper);
        await using (var daemon = await second.GreetAsync()) await daemon.GuardAsync(watchdog.Path);

        await using var late = await keeper.GreetAsync();
        Assert.Contains("in use by another program", (await late.GuardAsync(watchdog.Path)).Reason, StringComparison.Ordinal);
        Assert.Equal(0, await second.TerminateKeeperAsync());

        await late.SeeAsync<KeeperEvent.WatchdogStatus>(static told => told.Reason.Contains("resets this host 10 s", StringComparison.Ordinal));
        await watchdog.IsFedAsync();
    }

    [Fact]
    public void It_proves_something_only_where_it_certainly_resets_a_machine_that_nobody_pauses()
    {
        var time = WatchdogEligibility.TimeoutMin;
        string? Against(WatchdogTraits traits, bool isKept = true, string? pausedBy = null, bool isTrusted = false) => WatchdogEligibility.GetIneligibleReason(traits, time, isKept, pausedBy, isTrusted);
        var software = Good with { Identity = "Software Watchdog" };

        Assert.Null(Against(Good));
        Assert.Contains("softdog", Against(software), StringComparison.Ordinal);
        Assert.Contains("can be paused together with its watchdog (kvm)", Against(Good, pausedBy: "kvm"), StringComparison.Ordinal);
        Assert.Null(Against(software, pausedBy: "kvm", isTrusted: true));

        Assert.Contains("alarm", Against(Good with { IsAlarmOnly = true }, isTrusted: true), StringComparison.Ordinal);
        Assert.Contains("stops it when the keeper dies", Against(Good with { OutlivesClose = false }, isTrusted: true), StringComparison.Ordinal);
        Assert.Contains("FileDescriptorStoreMax=", Against(Good, isKept: false, isTrusted: true), StringComparison.Ordinal);
        Assert.Contains("below 10 s", WatchdogEligibility.GetIneligibleReason(Good, time - TimeSpan.FromSeconds(1), isStored: true, hypervisor: null, isTrusted: true), StringComparison.Ordinal);
    }

    /// <summary>Uses a device path that exists on no host, so even a broken safeguard could not arm a real watchdog.</summary>
    [Fact]
    public void Tests_and_what_they_start_open_no_real_one()
    {
        var refusal = Assert.Throws<ResourceException>(static () => new KernelWatchdogProvider().Open("/dev/watchdog-of-no-machine"));

        Assert.Equal("/dev/watchdog-of-no-machine was not opened because MEMBERSHIP_NO_WATCHDOG is set in the keeper's environment", refusal.Message);
    }

    [Fact]
    public void What_is_no_watchdog_is_not_taken_for_one()
    {
        var refusal = Assert.Throws<ResourceException>(static () => KernelWatchdog.FromDescriptor(FileCalls.Open("/dev/null", FileCalls.ReadWrite | FileCalls.CloseOnExec, 0)));

        Assert.StartsWith("/dev/null is not a watchdog device: ", refusal.Message, StringComparison.Ordinal);
    }
}
