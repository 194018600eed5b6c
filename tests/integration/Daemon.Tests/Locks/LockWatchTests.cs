using Grpc.Core;
using Membership.V1;

namespace Membership.Daemon.Tests.Locks;

/// <summary>Tests WatchLock with real ring threads.</summary>
public sealed class LockWatchTests
{
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Watch_reports_a_holder_on_another_node_and_its_release()
    {
        await using var daemons = await InProcessCluster.StartAsync(2);
        using var limit = new CancellationTokenSource(InProcessCluster.WaitTimeout);
        using var here = daemons[0].OpenChannel();
        using var there = daemons[1].OpenChannel();
        using var watch = new LockService.LockServiceClient(here).WatchLock(new WatchLockRequest { Name = "orders" });
        Assert.True(await watch.ResponseStream.MoveNext(limit.Token));
        Assert.Empty(watch.ResponseStream.Current.Locks);
        using var session = new LockService.LockServiceClient(there).Hold();

        await session.RequestStream.WriteAsync(new HoldRequest { Acquire = new LockAcquire { Request = 1, Name = "orders" } });
        var held = ReadUntilAsync(static state => state.Locks is [{ Holders: [{ Node: 2, Token: > 0 }] }]);
        do await session.RequestStream.WriteAsync(new HoldRequest { Ask = new LockAsk() });
        while (await session.ResponseStream.MoveNext(limit.Token) && !held.IsCompleted);
        await held;
        await session.RequestStream.WriteAsync(new HoldRequest { Close = new LockClose() });

        await ReadUntilAsync(static state => state is { Quorate: true, Locks: [] });

        async Task ReadUntilAsync(Func<ListLocksResponse, bool> condition)
        {
            do Assert.True(await watch.ResponseStream.MoveNext(limit.Token));
            while (!condition(watch.ResponseStream.Current));
        }
    }

    [Fact]
    public async Task Watch_without_a_name_is_rejected()
    {
        await using var daemons = await InProcessCluster.StartAsync(1);
        using var channel = daemons[0].OpenChannel();

        using var watch = new LockService.LockServiceClient(channel).WatchLock(new WatchLockRequest());

        var refused = await Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext());
        Assert.Equal(StatusCode.InvalidArgument, refused.StatusCode);
    }
}
