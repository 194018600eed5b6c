using System.Diagnostics;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that the keeper enforces lease expiry, whatever state the daemon is in.</summary>
[Collection(nameof(RealTimeWindows))]
public class LeaseTests
{
    private const string IgnoresTerm = "trap '' TERM; (trap '' TERM; setsid sleep 1000 &); while :; do sleep 0.02; done";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public void Suspension_of_the_host_shortens_the_lease_and_counts_as_an_expiry()
    {
        const long Hour = 3600_000_000_000;
        var (path, slept) = (Path.GetTempFileName(), 5 * Hour);
        LeasePage.Create(path).Dispose();
        using var page = LeasePage.Open(path, new SleepMeter(() => LeasePage.MonotonicNowNs + slept));
        File.Delete(path);
        page.WriteDeadline(LeasePage.MonotonicNowNs + (2 * Hour));
        var count = page.ExpiryCount;

        slept += Hour;
        Assert.InRange(page.ReadDeadline() - LeasePage.MonotonicNowNs, Hour / 2, 3 * Hour / 2);
        slept += 2 * Hour;
        Assert.True(page.ReadDeadline() < LeasePage.MonotonicNowNs);

        page.WriteDeadline(LeasePage.UnlimitedDeadline);
        slept += Hour;
        Assert.Equal((count + 1, LeasePage.UnlimitedDeadline), (page.ExpiryCount, page.ReadDeadline()));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Superseded_process_is_killed_in_the_middle_of_its_orderly_stop()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var (ready, stopping) = (Path.Combine(keeper.Directory, "ready"), Path.Combine(keeper.Directory, "stopping"));
        await daemon.StartShellProcessAsync(
            "db", 1, $"trap 'touch {stopping}' TERM; touch {ready}; while :; do sleep 0.02; done", stopTimeoutMs: 3_600_000);
        await Eventually.HoldsAsync("the process run", WaitTimeout, () => File.Exists(ready));
        await daemon.StopResourceAsync("db", 1);
        await Eventually.HoldsAsync("the stop begin", WaitTimeout, () => File.Exists(stopping));

        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.Stop("db", 1, 0) { IsSuperseded = true }, default));

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Lease_expiry_kills_all_resources_without_the_daemon_and_renewal_does_not_restart_them()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("one", 1, IgnoresTerm, stopTimeoutMs: 60_000);
        await daemon.StartShellProcessAsync("two", 2, IgnoresTerm, stopTimeoutMs: 60_000);
        await daemon.WaitForRunningAsync(1);
        await daemon.WaitForRunningAsync(2);

        var sinceGrant = Stopwatch.StartNew();
        keeper.GrantLease(TimeSpan.FromMilliseconds(500));
        var stopped = await daemon.WaitForStoppedAsync(1);
        await daemon.WaitForStoppedAsync(2);

        Assert.True(stopped is { Failed: true, LeaseEnded: true });
        Assert.True(sinceGrant.ElapsedMilliseconds >= 499);
        Assert.Empty(keeper.ListResourceProcesses());

        keeper.GrantLease(TimeSpan.FromMinutes(1));
        await daemon.StartShellProcessAsync("one", 1, IgnoresTerm);
        await Eventually.HoldsAsync("the repeated old start be rejected", WaitTimeout, () =>
            daemon.Events.OfType<KeeperEvent.Stopped>().Count(keeperEvent => keeperEvent.StartNumber == 1) == 2);
        await daemon.StartShellProcessAsync("one", 3, IgnoresTerm);
        await daemon.WaitForRunningAsync(3);

        Assert.Single(daemon.Events.OfType<KeeperEvent.Running>(), keeperEvent => keeperEvent.StartNumber == 1);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Resources_keep_running_without_a_daemon_connection_while_the_lease_is_renewed()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, IgnoresTerm);
        await daemon.WaitForRunningAsync(1);
        await daemon.DisposeAsync();
        var processes = keeper.ListResourceProcesses().Count;

        await using (keeper.KeepRenewingLease(TimeSpan.FromSeconds(2)))
        {
            await KeeperHarness.WaitForDeadlineAsync(keeper.Lease.ReadDeadline());
            await KeeperHarness.WaitForDeadlineAsync(keeper.Lease.ReadDeadline());
        }

        keeper.GrantLease(TimeSpan.FromMinutes(1));
        await using var nextDaemon = await keeper.ConnectDaemonAsync();

        Assert.Equal(RunState.Running, Assert.Single((await nextDaemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources).State);
        Assert.InRange(processes, 1, 5);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Start_after_lease_expiry_is_rejected()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        keeper.Lease.WriteDeadline(0);

        await daemon.StartShellProcessAsync("web", 1, IgnoresTerm);

        Assert.True(await daemon.WaitForStoppedAsync(1) is { Failed: true, LeaseEnded: true });
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Start_issued_under_an_expired_lease_is_rejected_even_if_a_new_lease_is_valid()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.Connection.SendAsync(
            new KeeperCommand.Start("web", 1, "process", """{"command":["/bin/sleep","1000"]}""", 1000, keeper.Lease.ExpiryCount - 1),
            CancellationToken.None);

        Assert.True(await daemon.WaitForStoppedAsync(1) is { Failed: true, LeaseEnded: true });
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Brief_lease_expiry_stops_resources_even_if_renewed_before_the_keeper_notices()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, IgnoresTerm);
        await daemon.WaitForRunningAsync(1);

        keeper.Lease.WriteDeadline(0);
        keeper.GrantLease(TimeSpan.FromMinutes(1));

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Lease_expiry_cuts_a_slow_stop_short()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, IgnoresTerm, stopTimeoutMs: 600_000);
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web", 1);
        await daemon.ScanAsync(1);   // the scan result proves that the stop has begun before the lease expires

        keeper.GrantLease(TimeSpan.FromMilliseconds(300));

        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public void Lease_page_keeps_its_value_when_reopened_and_counts_late_renewals()
    {
        var path = Path.GetTempFileName();
        using var writer = LeasePage.Create(path);
        using var reader = LeasePage.Open(path);

        writer.WriteDeadline(LeasePage.MonotonicNowNs + 60_000_000_000);
        var first = reader.ExpiryCount;
        writer.WriteDeadline(LeasePage.MonotonicNowNs + 70_000_000_000);
        using var reopened = LeasePage.Create(path);

        Assert.Equal(1, first);
        Assert.Equal(1, reader.ExpiryCount);
        Assert.Equal(writer.ReadDeadline(), reader.ReadDeadline());
        Assert.Equal(writer.ReadDeadline(), reopened.ReadDeadline());
        File.Delete(path);
    }

    [Fact]
    public void Lease_renewal_takes_effect_only_after_the_writer_confirms_that_it_was_in_time()
    {
        var path = Path.GetTempFileName();
        using var page = LeasePage.Create(path);
        page.WriteDeadline(LeasePage.MonotonicNowNs + 60_000_000_000);
        var previousExpiry = LeasePage.MonotonicNowNs - 1;

        // Simulates a writer that froze in the middle of a renewal: the page holds the new expiry, the previous expiry and the
        // "unconfirmed" flag.
        using (var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            file.Position = 32;
            file.Write(BitConverter.GetBytes(previousExpiry));
            file.Write(BitConverter.GetBytes(1L));
        }

        Assert.Equal(previousExpiry, page.ReadDeadline());
        var expiryCount = page.ExpiryCount;
        page.WriteDeadline(LeasePage.MonotonicNowNs + 60_000_000_000);
        Assert.Equal(expiryCount + 1, page.ExpiryCount);
        Assert.True(page.ReadDeadline() > LeasePage.MonotonicNowNs);
        File.Delete(path);
    }
}
