using Membership.Tests;
using Membership.Totem;
using Xunit;

namespace Membership.Node.Tests;

public sealed class ProtocolStackTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Five_nodes_form_one_ring_within_half_a_second()
    {
        var cluster = new TestCluster(5);

        cluster.StartAndFormRing();

        Assert.True(cluster.Now < new Links.Instant(500_000_000), cluster.Now.ToString());
        Assert.Single(cluster.Nodes.Select(node => node.Core.View!.Id).Distinct());
    }

    [Fact]
    public void All_nodes_deliver_the_same_messages_in_the_same_order()
    {
        var cluster = CreateFormedCluster(4);
        for (var i = 0; i < 500; i++)
        {
            foreach (var node in cluster.Nodes)
                node.Submit(BitConverter.GetBytes((i * 10) + node.Position), i % 5 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
            cluster.RunFor(TimeSpan.FromMicroseconds(100));
        }

        cluster.RunFor(Second);

        Assert.Equal(2000, cluster.Nodes[0].Log.Count);
        Assert.All(cluster.Nodes, node => Assert.Equal(cluster.Nodes[0].Log, node.Log));
    }

    [Fact]
    public void Unresponsive_node_is_removed_from_the_view_within_a_second()
    {
        var cluster = CreateFormedCluster(5);
        cluster.RunFor(Second);
        cluster.Nodes[2].IsUp = false;
        var before = cluster.Now;

        Assert.True(cluster.RunUntil(() => cluster.Nodes.Where(node => node.IsUp).All(node => node.Core.View!.Members.Count == 4), Second));

        Assert.InRange((cluster.Now - before).TotalMilliseconds, 400, 1000);
    }

    [Fact]
    public void Healed_partition_merges_into_one_view_within_1500_ms()
    {
        var cluster = CreateFormedCluster(5);
        foreach (var (left, right) in from l in new[] { 0, 1, 2 } from r in new[] { 3, 4 } select (l, r))
        {
            cluster.BlockedPairs.Add((left, right));
            cluster.BlockedPairs.Add((right, left));
        }

        Assert.True(cluster.RunUntil(
            () => cluster.Nodes[0].Core.View!.Members.Count == 3 && cluster.Nodes[4].Core.View!.Members.Count == 2, Second * 2));
        cluster.RunFor(Second * 3);
        cluster.BlockedPairs.Clear();
        var before = cluster.Now;

        Assert.True(cluster.RunUntil(() => cluster.Nodes.All(node => node.Core.View!.Members.Count == 5), Second * 3));

        Assert.True(cluster.Now - before < Second * 1.5, $"{cluster.Now - before}");
    }

    [Fact]
    public void Isolated_node_is_excluded_within_a_second_and_rejoins_within_1500_ms_of_healing()
    {
        for (var cut = 0; cut < 5; cut++)
        {
            var cluster = CreateFormedCluster(5);
            cluster.RunFor(Second * 7 + TimeSpan.FromMilliseconds(37 * cut));
            var isolated = cluster.Nodes[cut];
            foreach (var other in cluster.Nodes.Where(node => node != isolated))
            {
                cluster.BlockedPairs.Add((other.Position, cut));
                cluster.BlockedPairs.Add((cut, other.Position));
            }

            var cutAt = cluster.Now;
            Assert.True(
                cluster.RunUntil(() => cluster.Nodes.All(node => node.Core.View!.Members.Count == (node == isolated ? 1 : 4)), Second * 5));
            var timeToPartition = cluster.Now - cutAt;
            cluster.RunFor(Second * 3);
            cluster.BlockedPairs.Clear();
            var healAt = cluster.Now;
            Assert.True(cluster.RunUntil(() => cluster.Nodes.All(node => node.Core.View!.Members.Count == 5), Second * 10));
            var timeToMerge = cluster.Now - healAt;
            Assert.True(
                timeToPartition <= Second && timeToMerge <= Second * 1.5,
                $"node {cut + 1}: partitioned after {timeToPartition.TotalSeconds:F3} s, merged after {timeToMerge.TotalSeconds:F3} s");
        }
    }

    [Fact]
    public void One_way_link_failure_results_in_stable_views()
    {
        var cluster = CreateFormedCluster(3);
        cluster.BlockedPairs.Add((1, 2));
        cluster.RunFor(Second * 3);
        Assert.Equal([2, 2, 1], cluster.Nodes.Select(node => node.Core.View!.Members.Count));
        var views = cluster.Nodes.Sum(node => node.Views.Count);

        cluster.RunFor(Second * 60);

        Assert.Equal(views, cluster.Nodes.Sum(node => node.Views.Count));
    }

    [Fact]
    public void Leaving_node_is_removed_from_the_view_within_100_ms()
    {
        var cluster = CreateFormedCluster(4);
        cluster.Nodes[0].Core.Leave(cluster.Now, cluster.Nodes[0]);

        Assert.True(
            cluster.RunUntil(() => cluster.Nodes.Skip(1).All(node => node.Core.View!.Members.Count == 3), TimeSpan.FromMilliseconds(100)));
        cluster.RunFor(Second);
        Assert.True(cluster.Nodes[0].HasLeft);
    }

    [Theory]
    [InlineData(3, 600, 30)]
    [InlineData(8, 600, 30)]
    [InlineData(16, 600, 30)]
    [InlineData(8, 150, 90)]
    public void Idle_ring_stays_within_its_packet_rate_budget(int nodes, int linkDownMs, int perSecond)
    {
        var cluster = CreateFormedCluster(nodes, TimeSpan.FromMilliseconds(linkDownMs));
        cluster.RunFor(Second * 10);
        var before = cluster.DatagramCount;

        cluster.RunFor(Second * 20);

        Assert.InRange((cluster.DatagramCount - before) / 20.0 / nodes, 0, perSecond);
    }

    [Fact]
    public void Packets_and_tokens_allocate_nothing_after_warm_up()
    {
        var cluster = CreateFormedCluster(3);
        foreach (var node in cluster.Nodes) node.IsRecording = false;
        var payload = new byte[300];
        GenerateLoad(cluster, payload, 3000);

        Assert.Equal(0, AllocationMeter.MeasureAllocatedBytes(() => GenerateLoad(cluster, payload, 1000)));
    }

    [Fact]
    public void Group_messages_allocate_nothing_after_warm_up()
    {
        var cluster = CreateFormedCluster(3);
        var slots = cluster.Nodes.Select(node => node.Join(1, "chat")).ToArray();
        cluster.RunFor(TimeSpan.FromSeconds(1));
        foreach (var node in cluster.Nodes) node.IsRecording = false;
        var payload = new byte[300];
        GenerateGroupLoad(cluster, slots, payload, 3000);

        Assert.Equal(0, AllocationMeter.MeasureAllocatedBytes(() => GenerateGroupLoad(cluster, slots, payload, 1000)));
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal([18000L, 18000L, 18000L], cluster.Nodes.Select(node => node.GroupMessageCount));
    }

    private static void GenerateGroupLoad(TestCluster cluster, uint[] slots, byte[] payload, int rounds)
    {
        for (var i = 0; i < rounds; i++)
        {
            foreach (var node in cluster.Nodes) node.Send(slots[node.Position], payload);
            cluster.RunFor(TimeSpan.FromMicroseconds(200));
        }
    }

    private static void GenerateLoad(TestCluster cluster, byte[] payload, int rounds)
    {
        for (var i = 0; i < rounds; i++)
        {
            foreach (var node in cluster.Nodes) node.Submit(payload);
            cluster.RunFor(TimeSpan.FromMicroseconds(200));
        }
    }

    private static TestCluster CreateFormedCluster(int nodes, TimeSpan? linkDown = null)
    {
        var cluster = new TestCluster(nodes, linkDown);
        cluster.StartAndFormRing();
        return cluster;
    }
}
