using System.Text.Json;
using Membership.Client;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests the queries and watches whose results have no protobuf types.</summary>
public sealed class SnapshotTests : IDisposable
{
    private readonly CancellationTokenSource _limit = new(TimeSpan.FromSeconds(30));

    public void Dispose() => _limit.Dispose();

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Watch_follows_an_election_until_the_last_leader_resigns(int nodes)
    {
        await using var cluster = await TestCluster.StartAsync(nodes);
        await using var watch = cluster.Client(nodes).Locks.WatchAsync("scheduler", _limit.Token).GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync() && watch.Current is { Name: "scheduler", Leader: null, IsCurrent: true });
        var (firstTerm, secondTerm) = (new TaskCompletionSource(), new TaskCompletionSource());

        var first = LeadAsync(1, firstTerm.Task);
        var elected = await ReadUntilAsync(watch, static state => state.Value.Span is [1]);
        var second = LeadAsync(2, secondTerm.Task);
        await ReadUntilAsync(watch, static state => state.Waiters is [{ IsInElection: true, FencingToken: null }]);
        firstTerm.SetResult();
        var succeeded = await ReadUntilAsync(watch, static state => state.Value.Span is [2]);
        secondTerm.SetResult();
        await ReadUntilAsync(watch, static state => state.Holders.Count == 0);
        await Task.WhenAll(first, second);

        Assert.True(succeeded.Leader?.FencingToken > elected.Leader?.FencingToken);
        Assert.Contains($"\"{elected.Leader?.FencingToken}\"", JsonSerializer.Serialize(elected), StringComparison.Ordinal);

        Task LeadAsync(byte value, Task term) => ((IMembershipClient)cluster.NewClient(1)).Locks.ElectAsync("scheduler", (held, _) =>
        {
            held.Write(new[] { value });
            return term;
        });
    }

    [Fact]
    public async Task Watch_names_no_leader_while_its_node_is_in_a_minority_or_down()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var held = await cluster.Client(1).Locks.AcquireAsync("orders");
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(1));
        await using var watch = cluster.Client(3).Locks.WatchAsync("orders", _limit.Token).GetAsyncEnumerator();
        await ReadUntilAsync(watch, static state => state.Leader is { Node: 1 });

        cluster.Crash(3);
        Assert.Null((await ReadUntilAsync(watch, static state => !state.IsCurrent)).Leader);
        cluster.Start(3);
        await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
        await ReadUntilAsync(watch, static state => state.Leader is { Node: 1 });
        cluster.Partition([1, 2], [3]);
        await cluster.SettleAsync();

        Assert.Null((await ReadUntilAsync(watch, static state => !state.IsCurrent)).Leader);
    }

    [Fact]
    public async Task Cluster_watch_reports_a_lost_member_and_a_lost_connection()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        await using var watch = cluster.Client(1).WatchClusterAsync(_limit.Token).GetAsyncEnumerator();

        cluster.Crash(3);
        await cluster.SettleAsync();
        var degraded = await ReadUntilAsync(watch, static state => state.IsQuorate);
        Assert.Equal([true, true, false], degraded.Nodes.Select(static node => node.IsMember));
        Assert.Equal(degraded.Nodes, (await cluster.Client(2).GetClusterAsync()).Nodes);
        cluster.Crash(1);

        Assert.False((await ReadUntilAsync(watch, static state => !state.IsCurrent)).IsQuorate);
    }

    [Fact]
    public async Task Groups_are_listed_with_their_members()
    {
        await using var cluster = await TestCluster.StartAsync(1);

        await using var group = await ((IMembershipClient)cluster.Client(1)).JoinAsync("orders");

        Assert.Equal([group.Self], (await cluster.Client(1).GetGroupsAsync())["orders"]);
    }

    private static async Task<T> ReadUntilAsync<T>(IAsyncEnumerator<T> watch, Func<T, bool> condition)
    {
        do Assert.True(await watch.MoveNextAsync());
        while (!condition(watch.Current));
        return watch.Current;
    }
}
