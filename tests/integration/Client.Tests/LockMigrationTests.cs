using Grpc.Core;
using Membership.Grpc.Unix;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.Client.Tests;

/// <summary>Tests lock sessions that migrate between the daemons of a real cluster, over streams and over unary calls.</summary>
[Trait("Depth", "daemons")]
public sealed class LockMigrationTests(LockMigrationTests.SharedClusterFixture fixture)
    : IClassFixture<LockMigrationTests.SharedClusterFixture>
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);
    private readonly LoopbackCluster _cluster = fixture.Cluster;

    [Fact]
    public async Task Client_keeps_its_lock_during_a_rolling_restart_of_the_daemons()
    {
        await using var client = MembershipClient.Create(
            $"{_cluster.GetSocketPath(1)},{_cluster.GetSocketPath(2)},{_cluster.GetSocketPath(3)}");
        await using var other = MembershipClient.Create(_cluster.GetSocketPath(3));
        await using var held = await client.Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        for (var node = 1; node <= 2; node++)
        {
            _cluster.Daemon(node).Terminate();
            Assert.Equal(0, await _cluster.Daemon(node).WaitForExitAsync(TestTimeout));
            Assert.True(held.IsHeld, _cluster.Log);
            _cluster.Start(node);
            await _cluster.WaitForQuorateViewAsync();
        }

        Assert.Null(await other.Locks.TryAcquireAsync("orders").WaitAsync(TestTimeout));
        Assert.Equal((true, false), (held.IsHeld, held.Lost.IsCancellationRequested));
    }

    [Fact]
    public async Task Lock_acquired_by_a_unary_call_can_be_extended_and_released_on_another_node()
    {
        using var first = UnixChannel.Open(_cluster.GetSocketPath(1));
        using var second = UnixChannel.Open(_cluster.GetSocketPath(2));
        var (here, there) = (new LockService.LockServiceClient(first), new LockService.LockServiceClient(second));
        var acquired = await here.TryLockAsync(new TryLockRequest { Name = "orders" });
        Assert.True(acquired is { Granted.Token: > 0, RunMs: > 0 });
        var refused = await there.TryLockAsync(new TryLockRequest { Name = "orders", WaitMs = 50 });
        Assert.Equal((LockRefusal.Busy, null), (refused.Refused.Reason, refused.Granted));

        var extended = await there.ExtendLocksAsync(new ExtendLocksRequest { Session = acquired.Session });
        Assert.True(extended.RunMs > 0);
        var waiting = here.TryLockAsync(new TryLockRequest { Name = "orders", WaitMs = 20_000 });
        await there.UnlockAsync(new UnlockRequest { Session = extended.Session, Request = acquired.Request });
        Assert.True((await waiting).Granted.Token > acquired.Granted.Token);

        var invalid = await Assert.ThrowsAsync<RpcException>(
            async () => await here.ExtendLocksAsync(new ExtendLocksRequest { Session = "mine" }));
        Assert.Equal(StatusCode.InvalidArgument, invalid.StatusCode);
        await there.UnlockAsync(new UnlockRequest { Session = extended.Session });
        var aborted = await Assert.ThrowsAsync<RpcException>(
            async () => await here.ExtendLocksAsync(new ExtendLocksRequest { Session = extended.Session }));
        Assert.Equal(StatusCode.Aborted, aborted.StatusCode);
    }

    [Fact]
    public async Task Unary_session_without_locks_can_be_reused_for_a_later_request()
    {
        using var channel = UnixChannel.Open(_cluster.GetSocketPath(1));
        var service = new LockService.LockServiceClient(channel);
        var other = await service.TryLockAsync(new TryLockRequest { Name = "again" });
        // The daemon keeps no session for a rejected request.
        var refused = await service.TryLockAsync(new TryLockRequest { Name = "again" });
        Assert.Equal(LockRefusal.Busy, refused.Refused.Reason);
        await service.UnlockAsync(new UnlockRequest { Session = other.Session });

        var acquired = await service.TryLockAsync(new TryLockRequest { Session = refused.Session, Name = "again", Request = 77 });
        Assert.Equal((77UL, true), (acquired.Request, acquired.Granted is not null));
        var twice = await Assert.ThrowsAsync<RpcException>(
            async () => await service.TryLockAsync(new TryLockRequest { Session = refused.Session, Name = "more", Request = 77 }));
        Assert.Equal(StatusCode.InvalidArgument, twice.StatusCode);
        await service.UnlockAsync(new UnlockRequest { Session = refused.Session, Request = 77 });
        Assert.NotNull((await service.TryLockAsync(new TryLockRequest { Session = refused.Session, Name = "again" })).Granted);
        await service.UnlockAsync(new UnlockRequest { Session = refused.Session });
    }

    [Fact]
    public async Task Waiting_in_a_unary_call_does_not_renew_the_lease_of_locks_already_held()
    {
        using var channel = UnixChannel.Open(_cluster.GetSocketPath(1));
        var service = new LockService.LockServiceClient(channel);
        var other = await service.TryLockAsync(new TryLockRequest { Name = "b" });
        var holder = await service.TryLockAsync(new TryLockRequest { Name = "a" });
        // This session holds no lock, so it may keep waiting.
        var behind = service.TryLockAsync(new TryLockRequest { Name = "b", WaitMs = 600_000 });

        // The client acts as if frozen. Without the lease check it would wait for ten minutes while holding its other lock.
        var silent = await service.TryLockAsync(new TryLockRequest { Session = holder.Session, Name = "b", WaitMs = 600_000 });
        Assert.Contains("ExtendLocks", silent.Refused.Message, StringComparison.Ordinal);
        Assert.False(behind.ResponseAsync.IsCompleted);
        foreach (var session in (string[])[holder.Session, other.Session])
            await service.UnlockAsync(new UnlockRequest { Session = session });
        var waited = await behind;
        Assert.InRange(waited.LeftMs, 1U, waited.RunMs - 1000);   // The wait used up at least a second of the lease.
        await service.UnlockAsync(new UnlockRequest { Session = waited.Session });
    }

    // Node 2 holds the first call until it has quorum. The second call must not find the session before node 2 has learned that the session
    // brought no locks.
    [Fact]
    public async Task Session_of_a_lost_node_cannot_obtain_a_lease_by_sending_requests_to_another_node()
    {
        using var first = UnixChannel.Open(_cluster.GetSocketPath(1));
        using var second = UnixChannel.Open(_cluster.GetSocketPath(2));
        var (here, there) = (new LockService.LockServiceClient(first), new LockService.LockServiceClient(second));
        var acquired = await here.TryLockAsync(new TryLockRequest { Name = "lost" });
        _cluster.Kill(1);
        _cluster.Kill(3);

        var extended = there.ExtendLocksAsync(new ExtendLocksRequest { Session = acquired.Session });
        var more = there.TryLockAsync(new TryLockRequest { Session = acquired.Session, Name = "more", WaitMs = 600_000 });
        _cluster.Start(3);

        Assert.Equal(
            StatusCode.Aborted, (await Assert.ThrowsAsync<RpcException>(async () => await extended).WaitAsync(TestTimeout)).StatusCode);
        await Assert.ThrowsAsync<RpcException>(async () => await more).WaitAsync(TestTimeout);
        _cluster.Start(1);
        await _cluster.WaitForQuorateViewAsync();
    }

    [Fact]
    public async Task Unlock_by_request_id_releases_the_lock_of_a_unary_call_cancelled_at_any_moment()
    {
        using var channel = UnixChannel.Open(_cluster.GetSocketPath(1));
        var service = new LockService.LockServiceClient(channel);
        var session = (await service.TryLockAsync(new TryLockRequest { Name = "kept" })).Session;
        // Simulates an unlock that overtakes the cancelled call.
        await service.UnlockAsync(new UnlockRequest { Session = session, Request = 7 });
        Assert.Equal(
            LockRefusal.Invalid,
            (await service.TryLockAsync(new TryLockRequest { Session = session, Name = "given up", Request = 7 })).Refused.Reason);

        var random = new Random(1);
        for (var request = 100UL; request < 300; request++)
        {
            using var cancellation = new CancellationTokenSource();
            using var call = service.TryLockAsync(
                new TryLockRequest { Session = session, Name = $"given up {request}", Request = request },
                cancellationToken: cancellation.Token);
            for (var turns = random.Next(100); turns > 0; turns--) await Task.Yield();
            await cancellation.CancelAsync();
            await Task.WhenAny(call.ResponseAsync);
            await service.UnlockAsync(new UnlockRequest { Session = session, Request = request });
        }

        await Eventually.HoldsAsync("the release of all abandoned locks", TestTimeout, async () =>
        {
            // Keeps the session alive, so a leaked lock would stay held.
            await service.ExtendLocksAsync(new ExtendLocksRequest { Session = session });
            return !(await service.ListLocksAsync(new ListLocksRequest { After = "given" })).Locks
                .Any(static one => one.Name.StartsWith("given up", StringComparison.Ordinal));
        });
        await service.UnlockAsync(new UnlockRequest { Session = session });
    }

    /// <summary>One cluster shared by all tests of this class. Each test restores the cluster to its initial state.</summary>
    public sealed class SharedClusterFixture : IAsyncLifetime, IAsyncDisposable
    {
        internal LoopbackCluster Cluster { get; } = new(timing: "wan");   // Long leases leave time to migrate on a busy host.

        public Task InitializeAsync() => Cluster.StartAllAsync();

        public ValueTask DisposeAsync() => Cluster.DisposeAsync();

        Task IAsyncLifetime.DisposeAsync() => DisposeAsync().AsTask();
    }
}
