using System.Collections.Concurrent;
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Xunit;

namespace Membership.Testing.Tests;

/// <summary>Tests hosts with sharded work on a test cluster.</summary>
public sealed class ShardTests
{
    private static readonly TimeSpan FiveSeconds = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<int, (int Node, int Count)> _owners = [];
    private readonly ConcurrentQueue<int> _startingNodes = [];
    private readonly ConcurrentQueue<int> _overlaps = [];
    private Task _cleanupOfFirstShard = Task.CompletedTask;
    private int[] _failingNodes = [];

    [Theory]
    [InlineData(1, "1 0 0", 0)]
    [InlineData(8, "3 3 2", 2)]
    [InlineData(64, "22 21 21", 21)]
    public async Task Joining_instance_takes_over_only_its_share(int count, string shares, int moved)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, count);
        using var second = await StartHostAsync(cluster, 2, count);
        _startingNodes.Clear();

        using var third = await StartHostAsync(cluster, 3, count);

        AssertShares(shares);
        Assert.Equal(Enumerable.Repeat(3, moved), _startingNodes);
    }

    [Theory]
    [InlineData("partition")]
    [InlineData("crash")]
    [InlineData("host stop")]
    public async Task Only_the_shards_of_a_lost_instance_move(string fault)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, 8);
        using var second = await StartHostAsync(cluster, 2, 8);
        using var third = await StartHostAsync(cluster, 3, 8);
        _startingNodes.Clear();

        if (fault == "partition") cluster.Partition([1], [2, 3]);
        else if (fault == "crash") cluster.Crash(1);
        else await first.StopAsync();
        await cluster.AdvanceAsync(FiveSeconds);

        AssertShares("0 4 4");
        Assert.Equal(3, _startingNodes.Count);
    }

    [Fact]
    public async Task Slow_worker_of_a_stopping_instance_delays_only_its_own_shard()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, 8);
        using var second = await StartHostAsync(cluster, 2, 8);
        var cleanup = new TaskCompletionSource();
        _cleanupOfFirstShard = cleanup.Task;

        var stopping = first.StopAsync();
        await cluster.WaitUntilAsync(() => _owners.Values.Count(owner => owner.Node == 2) == 7);
        await cluster.AdvanceAsync(FiveSeconds);
        AssertShares("1 7 0");

        cleanup.SetResult();
        await stopping;
        await cluster.AdvanceAsync(FiveSeconds);
        AssertShares("0 8 0");
    }

    [Theory]
    [InlineData(new[] { 2 }, "4 0 0")]
    [InlineData(new[] { 1, 2 }, "2 2 0")]
    public async Task Failing_instance_leaves_its_shards_to_a_healthy_one(int[] failing, string shares)
    {
        _failingNodes = failing;
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, 4);
        using var second = await StartHostAsync(cluster, 2, 4);
        await cluster.AdvanceAsync(2 * FiveSeconds);

        _failingNodes = [];
        await cluster.AdvanceAsync(FiveSeconds);

        AssertShares(shares);
    }

    [Fact]
    public async Task Instance_gets_a_share_again_after_its_node_has_restarted()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, 4);
        using var second = await StartHostAsync(cluster, 2, 4);
        cluster.Crash(1);
        await cluster.AdvanceAsync(FiveSeconds);

        cluster.Start(1);
        await cluster.AdvanceAsync(FiveSeconds);

        AssertShares("2 2 0");
    }

    [Fact]
    public async Task Instance_with_another_count_begins_as_soon_as_the_older_ones_have_stopped()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, 2);
        using var canary = await StartHostAsync(cluster, 3, 6);
        using var second = await StartHostAsync(cluster, 2, 2);
        AssertShares("1 1 0");

        await first.StopAsync();
        await cluster.AdvanceAsync(FiveSeconds);
        AssertShares("0 2 0");
        await second.StopAsync();
        await cluster.AdvanceAsync(FiveSeconds);

        AssertShares("0 0 6");
    }

    [Theory]
    [InlineData(true, "4 0 0")]
    [InlineData(false, "0 0 6")]
    public async Task Instance_with_another_count_waits_30_s_for_one_that_has_lost_its_lease(bool returns, string shares)
    {
        await using var cluster = await TestCluster.StartAsync(3);
        using var first = await StartHostAsync(cluster, 1, 4);
        using var canary = await StartHostAsync(cluster, 3, 6);

        cluster.Partition([1], [2, 3]);
        await cluster.AdvanceAsync(5 * FiveSeconds);
        AssertShares("0 0 0");
        if (returns) cluster.Heal();
        await cluster.AdvanceAsync(3 * FiveSeconds);

        AssertShares(shares);
    }

    [Fact]
    public async Task Slow_worker_delays_only_its_own_shard_after_a_lost_lease()
    {
        await using var cluster = await TestCluster.StartAsync(1);

        // Virtual time would wait for the slow worker, so this host runs beside it.
        using var host = CreateHost(cluster, 1, 4, static services => services
            .RemoveAll(services.Single(static each => each.ImplementationInstance is TestApplication).ServiceType)
            .Configure<MembershipClientOptions>(static options => options.ReconnectDelayMax = options.ReconnectDelayMin));
        await host.StartAsync();
        await cluster.WaitUntilAsync(() => _owners.Count == 4);
        var cleanup = new TaskCompletionSource();
        _cleanupOfFirstShard = cleanup.Task;

        cluster.Crash(1);
        cluster.Start(1);
        await cluster.SettleAsync();
        await cluster.WaitUntilAsync(() => _startingNodes.Count == 7);

        cleanup.SetResult();
        await cluster.WaitUntilAsync(() => _startingNodes.Count == 8 && _owners.Count == 4);
        AssertShares("4 0 0");
    }

    [Theory]
    [InlineData("", 4)]
    [InlineData("a/b", 4)]
    [InlineData("index", 0)]
    [InlineData("index", Shard.CountMax + 1)]
    public void Invalid_registration_is_refused(string name, int count) =>
        Assert.ThrowsAny<ArgumentException>(() => new ServiceCollection().AddClusterShards<Worker>(name, count));

    [Fact]
    public void Shard_of_a_key_follows_from_its_SHA256() => Assert.Equal(0xba7816bf % 500, (uint)Shard.GetIndex("abc", 500));

    private void AssertShares(string expected)
    {
        Assert.Empty(_overlaps);
        Assert.Equal(expected, string.Join(' ', Enumerable.Range(1, 3).Select(node => _owners.Values.Count(owner => owner.Node == node))));
    }

    private async Task<IHost> StartHostAsync(TestCluster cluster, int node, int count)
    {
        var host = CreateHost(cluster, node, count);
        await host.StartAsync();
        await cluster.AdvanceAsync(FiveSeconds);
        return host;
    }

    private IHost CreateHost(TestCluster cluster, int node, int count, Action<IServiceCollection>? configure = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddSingleton(new Worker(this, node)).AddClusterShards<Worker>("index", count).UseTestCluster(cluster, node);
        configure?.Invoke(builder.Services);
        return builder.Build();
    }

    private sealed class Worker(ShardTests test, int node) : IShardWorker
    {
        public async Task RunAsync(Shard shard, CancellationToken cancellationToken)
        {
            if (test._failingNodes.Contains(node)) throw new IOException("the database is unreachable");
            test._startingNodes.Enqueue(node);
            if (!test._owners.TryAdd(shard.Index, (node, shard.Count)) || test._owners.Values.Any(owner => owner.Count != shard.Count))
                test._overlaps.Enqueue(shard.Index);
            await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (shard.Index == 0) await test._cleanupOfFirstShard;
            test._owners.TryRemove(shard.Index, out _);
        }
    }
}
