using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

public sealed class LockTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task A_lock_is_lost_with_its_side_before_the_other_side_gets_it()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var held = await cluster.Client(1).Locks.AcquireAsync("orders").WaitAsync(Patience);
        Assert.Null(await cluster.Client(2).Locks.TryAcquireAsync("orders").WaitAsync(Patience));
        await cluster.AdvanceAsync(TimeSpan.FromMinutes(10));
        Assert.True(held.IsHeld);

        cluster.Partition([1], [2, 3]);
        await cluster.SettleAsync();
        var next = await cluster.Client(2).Locks.AcquireAsync("orders").WaitAsync(Patience);
        await cluster.AdvanceAsync(TimeSpan.Zero);

        Assert.Equal((false, true), (held.IsHeld, next.IsHeld));
        Assert.True(next.FencingToken > held.FencingToken);
    }

    [Fact]
    public async Task A_lock_goes_to_who_waits_when_it_is_given_back_or_its_program_ends()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var first = await cluster.Client(1).Locks.AcquireAsync("orders").WaitAsync(Patience);
        var second = cluster.Client(2).Locks.AcquireAsync("orders");
        await WaitersAsync(cluster, 1);
        Assert.False(second.IsCompleted);
        await first.DisposeAsync();
        await second.WaitAsync(Patience);

        var third = cluster.Client(3).Locks.AcquireAsync("orders");
        await WaitersAsync(cluster, 1);
        await cluster.Client(2).DisposeAsync();
        Assert.True((await third.WaitAsync(Patience)).IsHeld);
    }

    [Fact]
    public async Task Several_locks_come_together_and_a_circle_is_refused()
    {
        await using var cluster = await TestCluster.StartAsync(2);
        await using (var both = await cluster.Client(1).Locks.AcquireAsync(["a", "b"]).WaitAsync(Patience))
        {
            both["a"].Write("10.0.0.7"u8);
            Assert.Null(await cluster.Client(2).Locks.TryAcquireAsync(["b", "c"]).WaitAsync(Patience));
        }

        var a = await cluster.Client(1).Locks.AcquireAsync("a").WaitAsync(Patience);
        var b = await cluster.Client(2).Locks.AcquireAsync("b").WaitAsync(Patience);
        var also = a.AcquireAlsoAsync("b");
        await WaitersAsync(cluster, 1);
        var refused = await Assert.ThrowsAsync<MembershipException>(() => b.AcquireAlsoAsync("a").WaitAsync(Patience));
        Assert.Equal("LOCK_DEADLOCK", refused.Word);
        await b.DisposeAsync();
        Assert.True((await also.WaitAsync(Patience)).IsHeld);
    }

    [Fact]
    public async Task Programs_that_nest_their_locks_in_different_orders_can_learn_why_none_comes()
    {
        await using var cluster = await TestCluster.StartAsync(2);
        var (one, other) = (cluster.Client(1).Locks, cluster.Client(2).Locks);
        Assert.Equal("stock: the lock is free.", await one.WhyAsync("stock"));
        await using var orders = await one.AcquireAsync("orders").WaitAsync(Patience);
        await using var stock = await other.AcquireAsync("stock").WaitAsync(Patience);
        Assert.EndsWith("on node 2, which is not waiting for any lock of this client.", await one.WhyAsync("stock"), StringComparison.Ordinal);
        Assert.Contains("this client already holds it", await one.WhyAsync("orders"), StringComparison.Ordinal);

        using var limit = new CancellationTokenSource();
        var (stockToo, ordersToo) = (one.AcquireAsync("stock", limit.Token), other.AcquireAsync("orders", limit.Token));
        await WaitersAsync(cluster, 2);
        Assert.Contains("which waits for orders, held by this client. The clients wait for each other (deadlock)", await one.WhyAsync("stock"), StringComparison.Ordinal);
        await limit.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => stockToo.WaitAsync(Patience));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => ordersToo.WaitAsync(Patience));
    }

    [Fact]
    public async Task So_many_have_a_slot_as_there_are()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var first = await cluster.Client(1).Locks.AcquireSlotAsync("printers", 2).WaitAsync(Patience);
        Assert.NotNull(await cluster.Client(2).Locks.TryAcquireSlotAsync("printers", 2).WaitAsync(Patience));
        Assert.Null(await cluster.Client(3).Locks.TryAcquireSlotAsync("printers", 2).WaitAsync(Patience));
        await first.DisposeAsync();
        Assert.NotNull(await cluster.Client(3).Locks.AcquireSlotAsync("printers", 2).WaitAsync(Patience));
    }

    [Fact]
    public async Task Who_is_elected_leads_until_its_side_has_no_quorum_and_leaves_its_address_to_all()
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
        Assert.Equal(1, await leaders.Reader.ReadAsync().AsTask().WaitAsync(Patience));
        var second = LeadAsync(2);
        await WaitersAsync(cluster, 1);
        Assert.Equal([1], (await cluster.Client(3).Locks.ListAsync("scheduler")).Locks[0].Value.ToByteArray());
        cluster.Partition([1], [2, 3]);
        await cluster.SettleAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));

        Assert.Equal(2, await leaders.Reader.ReadAsync().AsTask().WaitAsync(Patience));
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first.WaitAsync(Patience));
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => second.WaitAsync(Patience));
    }

    /// <summary>Waits until the given number of clients wait for locks whose holders have reported them as in use. Before that report, a lock may be merely cached and released at once.</summary>
    private static async Task WaitersAsync(TestCluster cluster, int count)
    {
        using var limit = new CancellationTokenSource(Patience);
        while ((await cluster.Client(1).Locks.ListAsync(cancellationToken: limit.Token)).Locks.Where(static name => !name.Holders.Any(static holder => holder.Keeps)).Sum(static name => name.Waiting.Count) != count) await cluster.AdvanceAsync(TimeSpan.FromMilliseconds(1));
    }
}
