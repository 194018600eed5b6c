using System.Linq.Expressions;
using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests the <c>timeout</c> argument of the acquire methods.</summary>
public sealed class LockTimeoutTests
{
    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public async Task Request_that_times_out_throws_or_returns_null_and_leaves_the_queue(int milliseconds)
    {
        await using var cluster = await TestCluster.StartAsync(2);
        var (locks, timeout) = (((IMembershipClient)cluster.Client(2)).Locks, TimeSpan.FromMilliseconds(milliseconds));
        await using var busy = await cluster.Client(1).Locks.AcquireAsync("busy");
        await using var own = await locks.AcquireAsync("own");

        Assert.Null(await locks.TryAcquireAsync("busy", timeout));
        Assert.Null(await locks.TryAcquireAsync(["free", "busy"], timeout));
        Assert.Null(await locks.TryAcquireReaderAsync("busy", timeout));
        Assert.Null(await locks.TryAcquireSlotAsync("busy", 2, timeout));
        await Assert.ThrowsAsync<TimeoutException>(() => locks.AcquireAsync("busy", timeout));
        await Assert.ThrowsAsync<TimeoutException>(() => locks.AcquireAsync(["free", "busy"], timeout));
        await Assert.ThrowsAsync<TimeoutException>(() => locks.AcquireReaderAsync("busy", timeout));
        await Assert.ThrowsAsync<TimeoutException>(() => locks.AcquireSlotAsync("busy", 2, timeout));
        await Assert.ThrowsAsync<TimeoutException>(() => own.AcquireAlsoAsync("busy", timeout));

        await using var last = await locks.AcquireAsync("last");   // Ordered after the session's earlier requests.
        Assert.Equal([("busy", 0), ("last", 0), ("own", 0)], (await locks.GetAllAsync()).Select(each => (each.Name, each.Waiters.Count)));
    }

    [Fact]
    public async Task Zero_timeout_acquires_a_free_lock_and_a_long_one_waits_for_the_release()
    {
        await using var cluster = await TestCluster.StartAsync(2);
        var first = await cluster.Client(1).Locks.AcquireAsync("orders", TimeSpan.Zero);

        var second = cluster.Client(2).Locks.AcquireAsync("orders", TimeSpan.MaxValue);
        await first.DisposeAsync();

        Assert.True((await second).FencingToken > first.FencingToken);
    }

    [Fact]
    public async Task Cancellation_and_a_negative_timeout_are_not_reported_as_a_timeout()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        var locks = cluster.Client(1).Locks;
        await using var held = await locks.AcquireAsync("orders");
        using var stop = new CancellationTokenSource();

        var waiting = locks.TryAcquireAsync("orders", Timeout.InfiniteTimeSpan, stop.Token);
        await stop.CancelAsync();

        Assert.Equal(stop.Token, (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting)).CancellationToken);
        await Assert.ThrowsAsync<ArgumentOutOfRangeException>(() => locks.TryAcquireAsync("orders", TimeSpan.FromSeconds(-1)));
    }

    [Fact]
    public void Default_argument_still_means_a_cancellation_token()
    {
        Expression<Func<LockClient, HeldLock, string[], Task[]>> calls = (locks, held, names) => new Task[]
        {
            locks.AcquireAsync("a", default), locks.AcquireAsync("a", new()), locks.AcquireAsync(names, default),
            locks.AcquireReaderAsync("a", default), locks.AcquireSlotAsync("a", 2, default), locks.TryAcquireAsync("a", default),
            locks.TryAcquireAsync(names, default), locks.TryAcquireReaderAsync("a", default), locks.TryAcquireSlotAsync("a", 2, default),
            held.AcquireAlsoAsync("a", default),
        };

        var arguments = ((NewArrayExpression)calls.Body).Expressions.SelectMany(static call => ((MethodCallExpression)call).Arguments);

        Assert.DoesNotContain(arguments, static argument => argument.Type == typeof(TimeSpan));
    }
}
