using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

public sealed class LockTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Minority_partition_loses_its_lock_before_the_majority_acquires_it()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var held = await cluster.Client(1).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        Assert.Null(await cluster.Client(2).Locks.TryAcquireAsync("orders").WaitAsync(TestTimeout));
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(10));
        Assert.True(held.IsHeld);

        cluster.Partition([1], [2, 3]);
        await cluster.SettleAsync();
        var next = await cluster.Client(2).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        await cluster.AdvanceAsync(TimeSpan.Zero);

        Assert.Equal((false, true), (held.IsHeld, next.IsHeld));
        Assert.True(next.FencingToken > held.FencingToken);
    }

    [Fact]
    public async Task Waiter_gets_the_lock_when_it_is_released_or_the_holding_client_is_disposed()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var first = await cluster.Client(1).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        var second = cluster.Client(2).Locks.AcquireAsync("orders");
        await WaitForWaitersAsync(cluster, 1);
        Assert.False(second.IsCompleted);
        await first.DisposeAsync();
        await second.WaitAsync(TestTimeout);

        var third = cluster.Client(3).Locks.AcquireAsync("orders");
        await WaitForWaitersAsync(cluster, 1);
        await cluster.Client(2).DisposeAsync();
        Assert.True((await third.WaitAsync(TestTimeout)).IsHeld);
    }

    [Fact]
    public async Task Several_locks_are_acquired_atomically_and_a_deadlocking_request_is_rejected()
    {
        await using var cluster = await TestCluster.StartAsync(2);
        await using (var both = await cluster.Client(1).Locks.AcquireAsync(["a", "b"]).WaitAsync(TestTimeout))
        {
            both["a"].Write("10.0.0.7"u8);
            Assert.Null(await cluster.Client(2).Locks.TryAcquireAsync(["b", "c"]).WaitAsync(TestTimeout));
        }

        var a = await cluster.Client(1).Locks.AcquireAsync("a").WaitAsync(TestTimeout);
        var b = await cluster.Client(2).Locks.AcquireAsync("b").WaitAsync(TestTimeout);
        var also = a.AcquireAlsoAsync("b");
        await WaitForWaitersAsync(cluster, 1);
        var refused = await Assert.ThrowsAsync<MembershipException>(() => b.AcquireAlsoAsync("a").WaitAsync(TestTimeout));
        Assert.Equal("LOCK_DEADLOCK", refused.Word);
        await b.DisposeAsync();
        Assert.True((await also.WaitAsync(TestTimeout)).IsHeld);
    }

    [Fact]
    public async Task WhyAsync_explains_a_deadlock_between_clients_that_lock_in_different_orders()
    {
        await using var cluster = await TestCluster.StartAsync(2);
        var (one, other) = (cluster.Client(1).Locks, cluster.Client(2).Locks);
        Assert.Equal("stock: the lock is free.", await one.WhyAsync("stock"));
        await using var orders = await one.AcquireAsync("orders").WaitAsync(TestTimeout);
        await using var stock = await other.AcquireAsync("stock").WaitAsync(TestTimeout);
        Assert.Matches(
            $@"on node 2 \(.*{Environment.ProcessId}.*\), which is not waiting for any lock of this client\.$",
                await one.WhyAsync("stock"));
        Assert.Contains("this client already holds it", await one.WhyAsync("orders"), StringComparison.Ordinal);

        using var limit = new CancellationTokenSource();
        var (stockToo, ordersToo) = (one.AcquireAsync("stock", limit.Token), other.AcquireAsync("orders", limit.Token));
        await WaitForWaitersAsync(cluster, 2);
        Assert.Contains(
            "which waits for orders, held by this client. The clients wait for each other (deadlock)", await one.WhyAsync("stock"),
            StringComparison.Ordinal);
        await limit.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => stockToo.WaitAsync(TestTimeout));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => ordersToo.WaitAsync(TestTimeout));
    }

    [Fact]
    public async Task Semaphore_admits_as_many_holders_as_it_has_slots()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var first = await cluster.Client(1).Locks.AcquireSlotAsync("printers", 2).WaitAsync(TestTimeout);
        Assert.NotNull(await cluster.Client(2).Locks.TryAcquireSlotAsync("printers", 2).WaitAsync(TestTimeout));
        Assert.Null(await cluster.Client(3).Locks.TryAcquireSlotAsync("printers", 2).WaitAsync(TestTimeout));
        await first.DisposeAsync();
        Assert.NotNull(await cluster.Client(3).Locks.AcquireSlotAsync("printers", 2).WaitAsync(TestTimeout));
    }

    [Fact]
    public async Task Elected_leader_publishes_a_value_and_leads_until_its_partition_loses_quorum()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var stop = new CancellationTokenSource();
        var leaders = System.Threading.Channels.Channel.CreateUnbounded<int>();
        Task LeadAsync(int node) => cluster.Client(node).Locks.ElectAsync("scheduler", async (held, token) =>
        {
            held.Write([(byte)node]);
            leaders.Writer.TryWrite(node);
            await Task.Delay(Timeout.Infinite, token);
        }, stop.Token);

        var first = LeadAsync(1);
        Assert.Equal(1, await leaders.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout));
        var second = LeadAsync(2);
        await WaitForWaitersAsync(cluster, 1);
        Assert.Equal([1], await WaitForValueAsync(cluster, "scheduler"));
        cluster.Partition([1], [2, 3]);
        await cluster.SettleAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

        Assert.Equal(2, await leaders.Reader.ReadAsync().AsTask().WaitAsync(TestTimeout));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first.WaitAsync(TestTimeout));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => second.WaitAsync(TestTimeout));
    }

    /// <summary>A write is not acknowledged, so a later request of another client can overtake it.</summary>
    private static async Task<byte[]> WaitForValueAsync(TestCluster cluster, string name)
    {
        using var limit = new CancellationTokenSource(TestTimeout);
        while (true)
        {
            var value = (await cluster.Client(3).Locks.ListAsync(name, cancellationToken: limit.Token)).Locks[0].Value;
            if (!value.IsEmpty) return value.ToByteArray();
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(1));
        }
    }

    /// <summary>
    /// Waits until the given number of clients wait for locks whose holders have reported them as in use. Before that report, a lock may be
    /// merely cached and released at once.
    /// </summary>
    private static async Task WaitForWaitersAsync(TestCluster cluster, int count)
    {
        using var limit = new CancellationTokenSource(TestTimeout);
        while ((await cluster.Client(1).Locks.ListAsync(cancellationToken: limit.Token)).Locks
            .Where(static name => !name.Holders.Any(static holder => holder.Keeps))
            .Sum(static name => name.Waiting.Count) != count)
            await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(1));
    }
}
