using System.Diagnostics;
using Membership.Namespaces;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests who is notified of a lost lock and when, and how a client may reuse a cached lock.</summary>
public sealed class LockLossTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Disposing_a_client_cancels_Lost_before_it_closes_the_lock_session()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var held = await AcquireAsync(client, call, "orders", 7);
        var closed = call.WaitForCloseAsync();
        var (wasHeld, wasClosed) = (true, true);
        await using var ending = held.Lost.Register(() => (wasHeld, wasClosed) = (held.IsHeld, closed.IsCompleted));

        await client.DisposeAsync();
        Assert.Equal((false, false), (wasHeld, wasClosed));
        Assert.True(await closed);
    }

    [Fact]
    public async Task Slow_Lost_callback_does_not_delay_the_loss_notification_of_other_locks()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var (slow, quick, released) = (await AcquireAsync(client, call, "slow", 7), await AcquireAsync(client, call, "quick", 8),
            await AcquireAsync(client, call, "given back", 9));
        using var mayFinish = new ManualResetEventSlim();
        await using var writing = slow.Lost.Register(() => mayFinish.Wait(TestTimeout));
        var releasedToken = released.Lost;
        await released.DisposeAsync();
        call.Abort();

        await WaitForLossAsync(quick.Lost);
        Assert.Equal((true, false), (slow.Lost.IsCancellationRequested, releasedToken.IsCancellationRequested));
        mayFinish.Set();
    }

    [Fact]
    public async Task With_a_custom_clock_every_Lost_token_is_cancelled_as_soon_as_the_lease_expires()
    {
        var time = new FakeTimeProvider();
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient(options => options with { TimeProvider = time });
        var call = await OpenSessionAsync(daemon, client);
        CancellationToken[] lost = [(await AcquireAsync(client, call, "a", 7)).Lost, (await AcquireAsync(client, call, "b", 8)).Lost];
        call.LeaseDuration = null;

        time.Advance(daemon.Locks.LeaseDuration);

        Assert.All(lost, token => Assert.True(token.IsCancellationRequested));
    }

    [Fact]
    public async Task Exception_from_a_Lost_callback_is_reported_as_a_tracing_span()
    {
        var thrown = new IOException(Guid.NewGuid().ToString());
        var reported = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == ClientTelemetry.Name,
            Sample = (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = span =>
            {
                if (span.StatusDescription?.Contains(thrown.Message, StringComparison.Ordinal) == true) reported.SetResult();
            },
        };
        ActivitySource.AddActivityListener(listener);
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var held = await AcquireAsync(client, call, "orders", 7);
        await using var failing = held.Lost.Register(() => throw thrown);

        call.Abort();

        await reported.Task.WaitAsync(TestTimeout);
        Assert.False(held.IsHeld);
    }

    [Fact]
    public async Task Lock_set_still_reports_a_loss_after_one_of_its_locks_was_released()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var acquiring = client.Locks.AcquireAsync(["a", "b"]);
        foreach (var one in (await call.NextRequestAsync()).AcquireAll.Locks) await call.GrantAsync(new HoldRequest { Acquire = one }, 7);
        var both = await acquiring.WaitAsync(TestTimeout);
        var lost = both.Lost;
        await both["a"].DisposeAsync();
        Assert.False(lost.IsCancellationRequested);
        call.Abort();
        await WaitForLossAsync(lost);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Expired_lease_aborts_the_session_instead_of_closing_it_gracefully()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.LeaseDuration = TimeSpan.FromSeconds(1);
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var held = await AcquireAsync(client, call, "orders", 7);
        call.LeaseDuration = null;
        await WaitForLossAsync(held.Lost);
        Assert.False(await call.WaitForCloseAsync());
    }

    [Fact]
    public async Task Cached_lock_gets_a_higher_token_on_each_acquire_and_is_released_when_tokens_run_out()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        foreach (var (grant, acquisitionLimit) in ((ulong, uint)[])[(1024, 3), (2048, 1), (3072, 0)])
        {
            await using (var held = await AcquireAsync(client, call, "orders", grant, acquisitionLimit))
                Assert.Equal(grant, held.FencingToken);
            for (var acquisition = 1U; acquisition < acquisitionLimit; acquisition++)
            {
                await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
                Assert.Equal(grant + acquisition, held.FencingToken);
            }

            Assert.NotNull((await call.NextRequestAsync()).Release);
        }
    }

    [Fact]
    public async Task Cached_reader_lock_is_reacquired_with_the_same_fencing_token()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var acquiring = client.Locks.AcquireReaderAsync("orders");
        await call.GrantAsync(await call.NextRequestAsync(), 7);
        await (await acquiring.WaitAsync(TestTimeout)).DisposeAsync();
        Assert.Equal(7UL, (await client.Locks.AcquireReaderAsync("orders").WaitAsync(TestTimeout)).FencingToken);
    }

    [Fact]
    public async Task Lock_value_rejected_by_a_daemon_limit_is_resent_and_the_lock_stays_held()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.LeaseDuration = TimeSpan.FromSeconds(1);
        await using var client = daemon.CreateClient();
        var call = await OpenSessionAsync(daemon, client);
        var held = await AcquireAsync(client, call, "orders", 7);
        held.Write([1]);
        await call.RejectAsync(await call.NextRequestAsync(), LockRefusal.Limit);

        Assert.Equal(1, Assert.Single((await call.NextRequestAsync()).Write.Value));
        Assert.True(held.IsHeld);
        await held.DisposeAsync();
        Assert.NotNull((await call.NextRequestAsync()).Release);
    }

    [Theory]
    [InlineData("returns")]
    [InlineData("throws")]
    public async Task Leader_that_lost_its_lock_is_reelected_whether_its_work_returned_or_threw(string how)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var tokens = new List<ulong>();
        var leading = client.Locks.ElectAsync("scheduler", async (held, cancellationToken) =>
        {
            tokens.Add(held.FencingToken);
            if (tokens.Count == 2) return;
            await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (how == "throws") throw new IOException("a cancelled call may throw an exception like this");
        });
        for (var token = 7UL; token <= 8; token++)
        {
            var call = await daemon.Locks.Calls.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);
            await call.GrantAsync(await call.NextRequestAsync(), token);
            if (token == 7) call.Abort();
        }

        await leading.WaitAsync(TestTimeout);
        Assert.Equal([7, 8], tokens);
    }

    [Fact]
    public async Task Exception_from_a_leader_that_still_holds_the_lock_reaches_the_caller()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.CreateClient();
        var leading = client.Locks.ElectAsync("scheduler", static (_, _) => throw new IOException("the leader failed"));
        var call = await daemon.Locks.Calls.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);
        await call.GrantAsync(await call.NextRequestAsync(), 7);
        Assert.Equal("the leader failed", (await Assert.ThrowsAsync<IOException>(() => leading.WaitAsync(TestTimeout))).Message);
    }

    [Fact]
    public async Task Disposing_a_client_does_not_release_its_locks_while_a_Lost_callback_is_still_running()
    {
        var time = new FakeTimeProvider();
        await using var daemon = await FakeDaemon.StartAsync();
        var client = daemon.CreateClient(options => options with { TimeProvider = time });
        var call = await OpenSessionAsync(daemon, client);
        var held = await AcquireAsync(client, call, "orders", 7);
        using var isDone = new ManualResetEventSlim();
        await using var working = held.Lost.Register(() => isDone.Wait(TestTimeout));

        var disposing = client.DisposeAsync().AsTask();
        await Eventually.HoldsAsync("the disposal gives up on the callback", TestTimeout, () =>
        {
            time.Advance(daemon.Locks.LeaseDuration);
            return disposing.IsCompleted;
        }, static () => "");
        await disposing;
        var wasGraceful = await call.WaitForCloseAsync();
        isDone.Set();

        Assert.False(wasGraceful);
    }

    /// <summary>Opens the call that carries all of the client's locks, by making a request that is rejected.</summary>
    private static async Task<FakeLockSession> OpenSessionAsync(FakeDaemon daemon, MembershipClient client)
    {
        var trying = client.Locks.TryAcquireAsync("first");
        var call = await daemon.Locks.Calls.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);
        await call.RejectAsync(await call.NextRequestAsync(), LockRefusal.Busy);
        Assert.Null(await trying.WaitAsync(TestTimeout));
        return call;
    }

    private static async Task<HeldLock> AcquireAsync(
        MembershipClient client, FakeLockSession call, string name, ulong token, uint acquisitionLimit = 0)
    {
        var acquiring = client.Locks.AcquireAsync(name);
        var request = await call.NextRequestAsync();
        Assert.Equal(name, request.Acquire.Name);
        await call.GrantAsync(request, token, acquisitionLimit);
        return await acquiring.WaitAsync(TestTimeout);
    }

    private static async Task WaitForLossAsync(CancellationToken lost)
    {
        var cancelled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var registration = lost.Register(cancelled.SetResult);
        await cancelled.Task.WaitAsync(TestTimeout, CancellationToken.None);
    }
}
