using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Tests membership under link failures and network partitions, and after they heal.</summary>
public class PartitionTests(ITestOutputHelper output) : ClusterTest(output)
{
    private static readonly TimeSpan DetectionTimeout = TimeSpan.FromMilliseconds(2700);
    private static readonly TimeSpan HealTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The time within which the views must stabilize after a persistent one-way partition begins.</summary>
    private static readonly TimeSpan SettleTimeout = TimeSpan.FromSeconds(6);

    /// <summary>How long the test then watches to confirm that no further view change occurs.</summary>
    private static readonly TimeSpan StabilityWindow = TimeSpan.FromSeconds(8);

    [RootFact]
    public async Task Unplugged_node_loses_quorum_while_the_majority_keeps_it_and_rejoins_when_reconnected()
    {
        await StartAsync(new NamespaceClusterOptions { LinkCount = 2 });

        Cluster.Network.SetAllLinksPlugged(3, plugged: false);
        await Cluster.WaitForViewAsync(DetectionTimeout, NodesOf(1, 2));
        await Cluster.WaitForViewAsync(DetectionTimeout, Node(3));
        var majority = await Node(1).Api.GetStatusAsync();
        var minority = await Node(3).Api.GetStatusAsync();
        Cluster.Network.SetAllLinksPlugged(3, plugged: true);
        await Cluster.WaitForViewAsync(HealTimeout);

        Assert.Equal((true, false), (majority.Quorate, minority.Quorate));
        Assert.Equal(ClusterState.NoQuorum, minority.State);
    }

    [RootFact]
    public async Task Failure_of_one_of_two_links_causes_no_view_change()
    {
        await StartAsync(new NamespaceClusterOptions { LinkCount = 2 });
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);
        await using var load = new RingLoadGenerator(Node(1), perSecond: 200, sizeBytes: 200);

        Cluster.Network.SetLinkPlugged(3, link: 0, plugged: false);
        await Eventually.HoldsAsync(
            "the first link of node 3 down at node 1", DetectionTimeout, () => HasLinkStateAsync(0, LinkState.Down));
        Cluster.Network.SetLinkPlugged(3, link: 0, plugged: true);
        await Eventually.HoldsAsync("the first link up again", HealTimeout, () => HasLinkStateAsync(0, LinkState.Up));
        Cluster.Network.SetLinkPlugged(3, link: 1, plugged: false);
        await Eventually.HoldsAsync(
            "the second link of node 3 down at node 1", DetectionTimeout, () => HasLinkStateAsync(1, LinkState.Down));
        await load.StopAsync();

        HistoryAssert.NoViewChange(recorders);
        Assert.Equal((load.SentCount, 0), (load.DeliveredCount, load.RejectedCount));
        HistoryAssert.InvariantsHold(recorders);
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Even_split_of_four_nodes_leaves_no_quorum_and_merges_after_healing()
    {
        await StartAsync(new NamespaceClusterOptions { NodeCount = 4 });

        foreach (var left in new[] { 1, 2 })
            foreach (var right in new[] { 3, 4 }) Cluster.Network.BlockTraffic(left, right);
        await Cluster.WaitForViewAsync(DetectionTimeout, NodesOf(1, 2));
        await Cluster.WaitForViewAsync(DetectionTimeout, NodesOf(3, 4));
        var statuses = await Task.WhenAll(Cluster.Nodes.Select(node => node.Api.GetStatusAsync()));
        Cluster.Network.Heal();
        await Cluster.WaitForViewAsync(HealTimeout);

        Assert.All(statuses, status => Assert.False(status.Quorate));
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task One_way_partition_leads_to_stable_views_that_merge_after_healing()
    {
        await StartAsync();
        Cluster.Network.DropPacketsFrom(2, source: 1);

        await AssertViewsStabilizeAsync();

        Cluster.Network.Heal();
        await Cluster.WaitForViewAsync(HealTimeout);
    }

    [Trait("Depth", "system")]
    [RootFact]
    public async Task Partial_partition_between_two_nodes_leads_to_stable_views_that_merge_after_healing()
    {
        await StartAsync();
        Cluster.Network.BlockTraffic(1, 2);

        await AssertViewsStabilizeAsync();

        Cluster.Network.Heal();
        await Cluster.WaitForViewAsync(HealTimeout);
    }

    /// <summary>
    /// Asserts that the views stabilize while nodes 1 and 2 cannot communicate. The cliques {1,3} and {2,3} tie in votes and size, so the
    /// lower id list wins.
    /// </summary>
    private async Task AssertViewsStabilizeAsync()
    {
        // The expected view may form again, because the nodes detect the partition at different times.
        var settled = Task.Delay(SettleTimeout);
        await Cluster.WaitForViewAsync(SettleTimeout, NodesOf(1, 3));
        await Cluster.WaitForViewAsync(SettleTimeout, Node(2));
        await settled;
        var recorders = await Cluster.StartRecordingAsync([.. Cluster.Nodes]);
        await using var load = new RingLoadGenerator(Node(1), perSecond: 50, sizeBytes: 100);

        await Task.Delay(StabilityWindow);
        await load.StopAsync();

        HistoryAssert.NoViewChange(recorders);
        Assert.Null(load.Error);
        Assert.Equal(load.SentCount, load.DeliveredCount);
    }

    private async Task<bool> HasLinkStateAsync(int link, LinkState state) =>
        (await Node(1).Api.GetStatusAsync()).Nodes.Single(node => node.Node == 3).Links[link].State == state;
}
