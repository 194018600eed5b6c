using System.Diagnostics;
using Membership.Daemon.Tests;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests who is notified of a lost lock and when, and how a client may reuse a cached lock.</summary>
public sealed class LockLossTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Disposing_a_client_ends_all_work_before_its_daemon_hears_of_it()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var held = await HoldAsync(client, call, "orders", 7);
        var hasHeard = call.GoneAsync();
        var (wasHeld, wasFree) = (true, true);
        await using var ending = held.Lost.Register(() => (wasHeld, wasFree) = (held.IsHeld, hasHeard.IsCompleted));

        await client.DisposeAsync();
        Assert.Equal((false, false), (wasHeld, wasFree));
        Assert.True(await hasHeard);
    }

    [Fact]
    public async Task Who_is_slow_to_hear_of_a_loss_does_not_keep_it_from_others()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var (slow, quick, givenBack) = (await HoldAsync(client, call, "slow", 7), await HoldAsync(client, call, "quick", 8), await HoldAsync(client, call, "given back", 9));
        using var isThrough = new ManualResetEventSlim();
        await using var writing = slow.Lost.Register(() => isThrough.Wait(Patience));
        var past = givenBack.Lost;
        await givenBack.DisposeAsync();
        call.Break();

        await HearAsync(quick.Lost);
        Assert.Equal((true, false), (slow.Lost.IsCancellationRequested, past.IsCancellationRequested));
        isThrough.Set();
    }

    [Fact]
    public async Task With_a_custom_clock_every_token_is_cancelled_as_soon_as_the_lease_has_passed()
    {
        var time = new HandTime();
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client(options => options with { TimeProvider = time });
        var call = await FirstCallAsync(daemon, client);
        CancellationToken[] lost = [(await HoldAsync(client, call, "a", 7)).Lost, (await HoldAsync(client, call, "b", 8)).Lost];
        call.Time = null;

        time.Pass(daemon.Locks.Time);

        Assert.All(lost, token => Assert.True(token.IsCancellationRequested));
    }

    [Fact]
    public async Task An_exception_from_a_callback_on_lost_is_reported_as_a_span()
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
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var held = await HoldAsync(client, call, "orders", 7);
        await using var failing = held.Lost.Register(() => throw thrown);

        call.Break();

        await reported.Task.WaitAsync(Patience);
        Assert.False(held.IsHeld);
    }

    [Fact]
    public async Task Several_locks_say_that_they_are_lost_as_long_as_one_of_them_is_held()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var acquiring = client.Locks.AcquireAsync(["a", "b"]);
        foreach (var one in (await call.NextAsync()).AcquireAll.Locks) await call.GrantAsync(new HoldRequest { Acquire = one }, 7);
        var both = await acquiring.WaitAsync(Patience);
        var lost = both.Lost;
        await both["a"].DisposeAsync();
        Assert.False(lost.IsCancellationRequested);
        call.Break();
        await HearAsync(lost);
    }

    [Fact]
    public async Task A_daemon_does_not_take_a_loss_for_an_end_in_good_order()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.Time = TimeSpan.FromMilliseconds(200);
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var held = await HoldAsync(client, call, "orders", 7);
        call.Time = null;
        await HearAsync(held.Lost);
        Assert.False(await call.GoneAsync());
    }

    [Fact]
    public async Task Each_taking_of_a_kept_lock_has_a_higher_token_and_without_room_for_one_it_is_asked_for_anew()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        foreach (var (grant, takings) in ((ulong, uint)[])[(1024, 3), (2048, 1), (3072, 0)])
        {
            await using (var held = await HoldAsync(client, call, "orders", grant, takings)) Assert.Equal(grant, held.FencingToken);
            for (var taking = 1U; taking < takings; taking++)
            {
                await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(Patience);
                Assert.Equal(grant + taking, held.FencingToken);
            }

            Assert.NotNull((await call.NextAsync()).Release);
        }
    }

    [Fact]
    public async Task A_kept_lock_of_a_reader_needs_no_higher_token()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var acquiring = client.Locks.AcquireReaderAsync("orders");
        await call.GrantAsync(await call.NextAsync(), 7);
        await (await acquiring.WaitAsync(Patience)).DisposeAsync();
        Assert.Equal(7UL, (await client.Locks.AcquireReaderAsync("orders").WaitAsync(Patience)).FencingToken);
    }

    [Fact]
    public async Task A_value_that_the_daemon_had_no_room_for_is_said_again_and_the_lock_is_held_still()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.Time = TimeSpan.FromSeconds(1);
        await using var client = daemon.Client();
        var call = await FirstCallAsync(daemon, client);
        var held = await HoldAsync(client, call, "orders", 7);
        held.Write([1]);
        await call.RefuseAsync(await call.NextAsync(), LockRefusal.Limit);

        Assert.Equal(1, Assert.Single((await call.NextAsync()).Write.Value));
        Assert.True(held.IsHeld);
        await held.DisposeAsync();
        Assert.NotNull((await call.NextAsync()).Release);
    }

    [Theory]
    [InlineData("returns")]
    [InlineData("throws")]
    public async Task Who_led_when_the_lock_was_lost_leads_again_however_the_work_ended(string how)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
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
            var call = await daemon.Locks.Programs.Reader.ReadAsync().AsTask().WaitAsync(Patience);
            await call.GrantAsync(await call.NextAsync(), token);
            if (token == 7) call.Break();
        }

        await leading.WaitAsync(Patience);
        Assert.Equal([7, 8], tokens);
    }

    [Fact]
    public async Task A_leader_that_fails_with_the_lock_in_its_hands_says_so()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var client = daemon.Client();
        var leading = client.Locks.ElectAsync("scheduler", static (_, _) => throw new IOException("the leader failed"));
        var call = await daemon.Locks.Programs.Reader.ReadAsync().AsTask().WaitAsync(Patience);
        await call.GrantAsync(await call.NextAsync(), 7);
        Assert.Equal("the leader failed", (await Assert.ThrowsAsync<IOException>(() => leading.WaitAsync(Patience))).Message);
    }

    [Fact]
    public async Task Locks_under_which_somebody_works_still_are_not_given_back_by_disposing()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        var client = daemon.Client(options => options with { CallTimeout = TimeSpan.FromSeconds(1) });
        var call = await FirstCallAsync(daemon, client);
        var held = await HoldAsync(client, call, "orders", 7);
        using var isDone = new ManualResetEventSlim();
        await using var working = held.Lost.Register(() => isDone.Wait(Patience));

        await client.DisposeAsync();
        var wasInOrder = await call.GoneAsync();
        isDone.Set();

        Assert.False(wasInOrder);
    }

    /// <summary>Opens the call that carries all of the client's locks, by making a request that is rejected.</summary>
    private static async Task<LockCall> FirstCallAsync(FakeDaemon daemon, MembershipClient client)
    {
        var trying = client.Locks.TryAcquireAsync("first");
        var call = await daemon.Locks.Programs.Reader.ReadAsync().AsTask().WaitAsync(Patience);
        await call.RefuseAsync(await call.NextAsync(), LockRefusal.Busy);
        Assert.Null(await trying.WaitAsync(Patience));
        return call;
    }

    private static async Task<HeldLock> HoldAsync(MembershipClient client, LockCall call, string name, ulong token, uint takings = 0)
    {
        var acquiring = client.Locks.AcquireAsync(name);
        var asked = await call.NextAsync();
        Assert.Equal(name, asked.Acquire.Name);
        await call.GrantAsync(asked, token, takings);
        return await acquiring.WaitAsync(Patience);
    }

    private static async Task HearAsync(CancellationToken lost)
    {
        var heard = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var hearing = lost.Register(heard.SetResult);
        await heard.Task.WaitAsync(Patience, CancellationToken.None);
    }
}
