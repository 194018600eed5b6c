using Membership.Namespaces;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests how long a client's lock lease lasts when daemons respond slowly. The tests advance the clock manually.</summary>
public sealed class LockLeaseTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(1);
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task Client_renews_its_lease_before_migrating_and_has_the_full_lease_for_the_migration()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        (daemon.Locks.LeaseDuration, other.Locks.LeaseDuration) = (Lease, Lease);
        await using var client = daemon.CreateClient(
            options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}", TimeProvider = _time });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        await call.GrantAsync(request, 7);
        var held = await acquiring.WaitAsync(TestTimeout);

        _time.Advance(Lease / 10);   // The next lease renewal is not due yet.
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        var next = await NextCallAsync(other);
        Assert.NotNull((await next.NextRequestAsync()).Resume);
        await Eventually.HoldsAsync("a renewed lease", () => held.RemainingLease > Lease * 0.95);
        _time.Advance(Lease * 0.95);
        Assert.True(held.IsHeld);

        await next.GrantAsync(request, 7);
        await next.WriteAsync(new HoldResponse { Resumed = new LockResumed() });
        await Eventually.HoldsAsync("a full lease from the new daemon", () => held.RemainingLease == Lease);
        Assert.False(held.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task Previous_daemon_cannot_extend_the_lease_for_renewals_sent_after_the_migration_began()
    {
        await using var daemon = await FakeDaemon.StartAsync();
        await using var other = await daemon.StartSpareAsync();
        (daemon.Locks.LeaseDuration, other.Locks.LeaseDuration) = (Lease, Lease);
        await using var client = daemon.CreateClient(
            options => options with { Endpoint = $"{daemon.SocketPath},{other.SocketPath}", TimeProvider = _time });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        await call.GrantAsync(await call.NextRequestAsync(), 7);
        var held = await acquiring.WaitAsync(TestTimeout);
        await call.WriteAsync(new HoldResponse { Leaving = new LockLeaving() });
        Assert.NotNull((await (await NextCallAsync(other)).NextRequestAsync()).Resume);

        var before = (ulong)_time.GetTimestamp();
        _time.Advance(Lease / 2);
        await call.GrantLeaseAsync((ulong)_time.GetTimestamp(), Lease);
        await call.GrantLeaseAsync(before, Lease * 1.1);   // Its effect shows that the first response was processed.
        await Eventually.HoldsAsync("the lease from the second response", () => held.RemainingLease == Lease * 0.6);
    }

    [Theory]
    [InlineData(0.6)]
    [InlineData(0.95)]
    [InlineData(2)]   // The client was frozen while it waited.
    public async Task Lock_is_not_returned_to_the_caller_on_a_mostly_expired_lease(double elapsedLeases)
    {
        await using var daemon = await FakeDaemon.StartAsync();
        daemon.Locks.LeaseDuration = TimeSpan.Zero;
        await using var client = daemon.CreateClient(options => options with { TimeProvider = _time });
        var acquiring = client.Locks.AcquireAsync("orders");
        var call = await NextCallAsync(daemon);
        var request = await call.NextRequestAsync();
        (call.LeaseDuration, var first) = (null, (ulong)_time.GetTimestamp());
        _time.Advance(Lease * elapsedLeases);
        await call.GrantLeaseAsync(first, Lease);
        await call.GrantAsync(request, 7);
        await call.NotifyWantedAsync(request);
        Assert.NotNull((await call.NextRequestAsync()).Use);   // This request shows that the client has processed the grant.
        Assert.False(acquiring.IsCompleted);

        await call.GrantLeaseAsync((ulong)_time.GetTimestamp(), Lease);
        Assert.Equal(Lease, (await acquiring.WaitAsync(TestTimeout)).RemainingLease);
    }

    private static async Task<FakeLockSession> NextCallAsync(FakeDaemon daemon) =>
        await daemon.Locks.Calls.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout);
}
