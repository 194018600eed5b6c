using System.Diagnostics;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Checks that the keeper enforces lease expiry, whatever state the daemon is in.</summary>
public class LeaseTests
{
    private const string IgnoresTerm = "trap '' TERM; (trap '' TERM; setsid sleep 1000 &); while :; do sleep 0.02; done";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task When_the_lease_ends_under_a_silent_daemon_everything_is_killed_and_stays_so()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("one", 1, IgnoresTerm, stopTimeoutMs: 60_000);
        await daemon.StartScriptAsync("two", 2, IgnoresTerm, stopTimeoutMs: 60_000);
        await daemon.RunsAsync(1);
        await daemon.RunsAsync(2);

        keeper.Grant(TimeSpan.FromMilliseconds(500));
        var granted = Stopwatch.StartNew();
        var stopped = await daemon.StoppedAsync(1);
        await daemon.StoppedAsync(2);

        Assert.True(stopped is { Failed: true, LeaseEnded: true });
        Assert.True(granted.ElapsedMilliseconds >= 499);
        Assert.Empty(keeper.Marked());

        keeper.Grant(TimeSpan.FromMinutes(1));
        await daemon.StartScriptAsync("one", 1, IgnoresTerm);
        await Eventually.HoldsAsync("the repeated old start be rejected", Deadline, () => daemon.Told.OfType<KeeperEvent.Stopped>().Count(told => told.Hold == 1) == 2);
        await daemon.StartScriptAsync("one", 3, IgnoresTerm);
        await daemon.RunsAsync(3);

        Assert.Single(daemon.Told.OfType<KeeperEvent.Running>(), told => told.Hold == 1);
    }

    [Fact]
    public async Task While_the_lease_is_renewed_everything_goes_on_also_without_a_connection()
    {
        await using var keeper = await KeeperRun.StartAsync();
        var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, IgnoresTerm);
        await daemon.RunsAsync(1);
        await daemon.DisposeAsync();
        var processes = keeper.Marked().Count;

        var renewed = Stopwatch.StartNew();
        while (renewed.ElapsedMilliseconds < 2_000)
        {
            keeper.Grant(TimeSpan.FromMilliseconds(700));
            await Task.Delay(50);
        }

        keeper.Grant(TimeSpan.FromMinutes(1));
        await using var later = await keeper.GreetAsync();

        Assert.Equal(HeldState.Running, Assert.Single((await later.SeeAsync<KeeperEvent.Inventory>()).Resources).State);
        Assert.InRange(processes, 1, 5);
    }

    [Fact]
    public async Task A_start_after_the_end_is_refused()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        keeper.Lease.Write(0);

        await daemon.StartScriptAsync("web", 1, IgnoresTerm);

        Assert.True(await daemon.StoppedAsync(1) is { Failed: true, LeaseEnded: true });
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_start_that_is_read_after_the_lease_by_which_it_was_given_is_refused_though_there_is_another_one()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.Link.SendAsync(new KeeperCommand.Start("web", 1, "process", """{"command":["/bin/sleep","1000"]}""", 1000, keeper.Lease.ExpiryCount - 1), CancellationToken.None);

        Assert.True(await daemon.StoppedAsync(1) is { Failed: true, LeaseEnded: true });
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_lease_that_was_over_while_the_keeper_slept_has_ended_although_it_was_renewed()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, IgnoresTerm);
        await daemon.RunsAsync(1);

        keeper.Lease.Write(0);
        keeper.Grant(TimeSpan.FromMinutes(1));

        Assert.True((await daemon.StoppedAsync(1)).LeaseEnded);
    }

    [Fact]
    public async Task A_stop_that_takes_its_time_is_cut_short_by_the_end()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, IgnoresTerm, stopTimeoutMs: 600_000);
        await daemon.RunsAsync(1);
        await daemon.StopAsync("web", 1);

        keeper.Grant(TimeSpan.FromMilliseconds(300));

        Assert.False((await daemon.StoppedAsync(1)).Failed);
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public void What_the_lease_has_ended_is_not_left_to_the_next_keeper_as_something_that_runs()
    {
        static (HoldRecord, long) Held(HeldState state, long breaks) => (new HoldRecord("web", 1, "process", "{}", 1000, state, Trace: null), breaks);

        Assert.Equal(1, HoldFile.Create([Held(HeldState.Running, 1), Held(HeldState.Starting, 2)], handledExpiries: 2).Breaks);
        Assert.Equal(2, HoldFile.Create([Held(HeldState.Stopping, 1), Held(HeldState.Running, 2)], handledExpiries: 2).Breaks);   // a stopping resource is stopped in any case
        Assert.Equal(2, HoldFile.Create([], handledExpiries: 2).Breaks);
    }

    [Fact]
    public void A_page_keeps_its_value_and_counts_renewals_that_came_too_late()
    {
        var path = Path.GetTempFileName();
        using var written = LeasePage.Create(path);
        using var read = LeasePage.Open(path);

        written.Write(LeasePage.Now + 60_000_000_000);
        var first = read.ExpiryCount;
        written.Write(LeasePage.Now + 70_000_000_000);
        using var again = LeasePage.Create(path);

        Assert.Equal(1, first);
        Assert.Equal(1, read.ExpiryCount);
        Assert.Equal(written.Read(), read.Read());
        Assert.Equal(written.Read(), again.Read());
        File.Delete(path);
    }

    [Fact]
    public void A_new_end_counts_when_its_writer_has_seen_that_it_came_in_time()
    {
        var path = Path.GetTempFileName();
        using var page = LeasePage.Create(path);
        page.Write(LeasePage.Now + 60_000_000_000);
        var earlier = LeasePage.Now - 1;

        // Simulates a writer that froze in the middle of a renewal: the page holds the new expiry, the previous expiry and the "unconfirmed" flag.
        using (var file = new FileStream(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            file.Position = 32;
            file.Write(BitConverter.GetBytes(earlier));
            file.Write(BitConverter.GetBytes(1L));
        }

        Assert.Equal(earlier, page.Read());
        var breaks = page.ExpiryCount;
        page.Write(LeasePage.Now + 60_000_000_000);
        Assert.Equal(breaks + 1, page.ExpiryCount);
        Assert.True(page.Read() > LeasePage.Now);
        File.Delete(path);
    }
}
