using Membership.Daemon.Tests;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests how long a client's lock lease lasts when daemons respond slowly. The tests advance the clock manually.</summary>
public sealed class LockTimeTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(1);
    private readonly HandTime _time = new();

    [Fact]
    public async Task A_program_has_all_of_its_time_for_the_way_to_another_daemon()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await FakeDaemon.StartAsync();
        (daemon.Locks.Time, other.Locks.Time) = (Lease, Lease);
        await using var client = daemon.Client(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}", TimeProvider = _time });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        await call.GrantAsync(asked, 7);
        var held = await acquiring.WaitAsync(Patience);

        _time.Pass(Lease / 10);   // The next lease renewal is not due yet.
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        var next = await NextCallAsync(other);
        Assert.NotNull((await next.NextAsync()).Resume);
        await UntilAsync(() => held.RemainingLease > Lease * 0.95);
        _time.Pass(Lease * 0.95);
        Assert.True(held.IsHeld);

        await next.GrantAsync(asked, 7);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        await UntilAsync(() => held.RemainingLease == Lease);
        Assert.False(held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task What_the_former_daemon_answers_to_later_questions_counts_no_more()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await FakeDaemon.StartAsync();
        (daemon.Locks.Time, other.Locks.Time) = (Lease, Lease);
        await using var client = daemon.Client(options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}", TimeProvider = _time });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextAsync(), 7);
        var held = await acquiring.WaitAsync(Patience);
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        Assert.NotNull((await (await NextCallAsync(other)).NextAsync()).Resume);

        var before = (ulong)_time.GetTimestamp();
        _time.Pass(Lease / 2);
        await call.GiveTimeAsync((ulong)_time.GetTimestamp(), Lease);
        await call.GiveTimeAsync(before, Lease * 1.1);   // Its effect shows that the first response was processed.
        await UntilAsync(() => held.RemainingLease == Lease * 0.6);
    }

    [Theory]
    [InlineData(0.6)]
    [InlineData(0.95)]
    [InlineData(2)]   // The client was frozen while it waited.
    public async Task A_lock_is_not_handed_out_with_what_an_old_answer_has_left(double passed)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.Time = TimeSpan.Zero;
        await using var client = daemon.Client(options => options with { TimeProvider = _time });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var asked = await call.NextAsync();
        (call.Time, var first) = (null, (ulong)_time.GetTimestamp());
        _time.Pass(Lease * passed);
        await call.GiveTimeAsync(first, Lease);
        await call.GrantAsync(asked, 7);
        await call.WantAsync(asked);
        Assert.NotNull((await call.NextAsync()).Use);   // This request shows that the client has processed the grant.
        Assert.False(acquiring.IsCompleted);

        await call.GiveTimeAsync((ulong)_time.GetTimestamp(), Lease);
        Assert.Equal(Lease, (await acquiring.WaitAsync(Patience)).RemainingLease);
    }

    private static async Task<LockCall> NextCallAsync(FakeDaemon daemon) => await daemon.Locks.Programs.Reader.ReadAsync().AsTask().WaitAsync(Patience);

    private static async Task UntilAsync(Func<bool> isSo)
    {
        using var limit = new CancellationTokenSource(Patience);
        while (!isSo()) await Task.Delay(1, limit.Token);
    }
}
