using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests who is listed behind services, locks and groups.</summary>
public sealed class ServiceTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromSeconds(30);

    [Fact]
    public async Task Watch_follows_instances_that_register_change_and_leave()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var watch = cluster.Client(3).Services.WatchAsync("web").GetAsyncEnumerator();
        await WaitForValuesAsync();

        var first = await cluster.Client(1).Services.RegisterAsync("web", "a:1", instanceId: "a").WaitAsync(TestTimeout);
        await using var second = await cluster.Client(2).Services.RegisterAsync("web", "b:1", instanceId: "b").WaitAsync(TestTimeout);
        await using var unrelated = await cluster.Client(2).Services.RegisterAsync("web2", "c:1").WaitAsync(TestTimeout);
        first.Update("a:2");
        await WaitForValuesAsync("a:2", "b:1");
        Assert.Equal(["web", "web2"], (await cluster.Client(3).Services.GetAllAsync()).Select(static service => service.Name));
        await first.DisposeAsync();

        await WaitForValuesAsync("b:1");
        Assert.Equal((false, true), (first.IsRegistered, second.IsRegistered));
        Assert.Equal((uint)Environment.ProcessId, watch.Current.Instances[0].Process?.ProcessId);

        async Task WaitForValuesAsync(params string[] values)
        {
            do Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(TestTimeout));
            while (!watch.Current.Instances.Select(static instance => instance.Value).SequenceEqual(values));
        }
    }

    [Theory]
    [InlineData("", "value")]
    [InlineData("a/b", "value")]
    [InlineData("a\nb", "value")]
    [InlineData("web", "")]
    public async Task Invalid_name_or_value_is_refused(string service, string value)
    {
        await using var cluster = await TestCluster.StartAsync(1);

        await Assert.ThrowsAsync<ArgumentException>(() => cluster.Client(1).Services.RegisterAsync(service, value));
    }

    [Fact]
    public async Task Node_that_returns_learns_who_holds_a_lock_and_who_is_in_a_group()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        cluster.Partition([1, 2], [3]);
        await cluster.SettleAsync();
        await using var held = await cluster.Client(1).Locks.AcquireAsync("orders").WaitAsync(TestTimeout);
        await using var group = await cluster.Client(1).JoinAsync("orders");

        cluster.Heal();
        await cluster.SettleAsync();
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));

        var holder = (await cluster.Client(3).Locks.GetAsync("orders")).Leader?.Process;
        Assert.Equal((Environment.MachineName, (uint)Environment.ProcessId), (holder?.Host, holder?.ProcessId));
        Assert.Equal(holder, (await cluster.Client(3).GetMemberProcessesAsync("orders"))[group.Self]);
    }
}
