namespace Membership.Links.Tests;

/// <summary>
/// Tests changes to the node list, timeouts and configuration digest of running links, including peers that apply a change late or never.
/// </summary>
public sealed class ReconfigureTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly NodeTable OldNodeTable = CreateNodeTable(2, 3, 4), NewNodeTable = CreateNodeTable(1, 2, 3, 4);

    [Fact]
    public void Adding_a_lower_node_id_leaves_existing_links_up_even_if_one_peer_is_not_reconfigured()
    {
        using var cluster = StartNodesTwoToFour();
        foreach (var number in new[] { 3, 2 })
        {
            cluster.Reconfigure(cluster[number], options => options with { Nodes = NewNodeTable });
            cluster.RunFor(TimeSpan.FromMilliseconds(700));
            Exchange(cluster);
        }

        cluster.Start(cluster[1]);
        Assert.True(cluster.RunUntil(() => ReachableNodes(cluster[1]) == "1 2 3", TimeSpan.FromMilliseconds(300)));
        cluster.RunFor(3 * Second);

        Assert.Equal(("1 2 3 4", "1 2 3 4", "2 3 4"), (ReachableNodes(cluster[2]), ReachableNodes(cluster[3]), ReachableNodes(cluster[4])));
        Assert.Equal(("1 2 3 4", "2 3 4"), (NodesHeardByPeer(cluster[2], 3), NodesHeardByPeer(cluster[4], 3)));
        Assert.All(
            new[] { 2, 3, 4 }, number => Assert.DoesNotContain(cluster[number].PeerStateChanges, change => change.Peer != new NodeId(1)));
        Assert.All(
            cluster.Nodes, node => Assert.Equal((0, 0), (node.Links.GetDropCount(DropReason.Malformed), node.Incompatibilities.Count)));
    }

    [Fact]
    public void Added_node_is_reachable_and_appears_in_peer_connectivity_reports_immediately()
    {
        using var cluster = StartNodesTwoToFour();
        cluster.Start(cluster[1]);
        cluster.Reconfigure(cluster[2], options => options with { Nodes = NewNodeTable });
        cluster.RunFor(5 * Second);

        cluster.Reconfigure(cluster[3], options => options with { Nodes = NewNodeTable });

        Assert.True(cluster.RunUntil(
            () => ReachableNodes(cluster[3]) == "1 2 3 4" && NodesHeardByPeer(cluster[3], 2).StartsWith('1'),
            TimeSpan.FromMilliseconds(5)));
    }

    [Fact]
    public void Removed_node_is_reported_dead_and_can_be_added_again_without_accepting_replays()
    {
        using var cluster = new TestCluster(3);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        var frame = SendTests.CreatePayload(50);
        cluster[3].Links.Send(cluster.Now, cluster.Table.All, frame, cluster[3]);
        cluster[3].Links.Flush(cluster[3]);
        cluster.RunFor(Second);
        var recording = cluster.RecordedPackets.Where(packet => packet.From == new NodeId(3) && packet.To == new NodeId(1)).ToList();
        cluster.RecordedPackets = null;
        cluster[1].PeerStateChanges.Clear();

        cluster.Reconfigure(cluster[1], options => options with { Nodes = CreateNodeTable(1, 2) });

        var change = Assert.Single(cluster[1].PeerStateChanges);
        Assert.Equal((new NodeId(3), PeerState.Dead, PeerChangeReason.Reconfigured), (change.Peer, change.State, change.Reason));
        cluster.RunFor(Second);
        Assert.Equal("1 2", ReachableNodes(cluster[1]));

        cluster.Reconfigure(cluster[1], options => options);
        cluster.RunFor(Second);
        Assert.Equal("1 2 3", ReachableNodes(cluster[1]));
        cluster[1].ReceivedFrames.Clear();
        foreach (var packet in recording) cluster.Inject(packet);
        Assert.Empty(cluster[1].ReceivedFrames);
    }

    [Fact]
    public void Wire_version_2_peers_may_differ_in_configuration_and_status_shows_their_digests()
    {
        using var cluster = new TestCluster(2);
        cluster.Configure(cluster[2], options => options with { ConfigurationDigest = 7 });
        cluster.StartAndWaitUntilConnected();
        Assert.Equal((2, 7ul), (cluster[1].GetPeerStatus(2).WireVersion, cluster[1].GetPeerStatus(2).ConfigurationDigest));
        cluster[1].PeerStateChanges.Clear();

        cluster.Reconfigure(cluster[2], options => options with { ConfigurationDigest = 8 });
        cluster.RunFor(Second);

        Assert.Equal(8ul, cluster[1].GetPeerStatus(2).ConfigurationDigest);
        Assert.Equal(0ul, cluster[2].GetPeerStatus(1).ConfigurationDigest);
        Assert.Empty(cluster[1].PeerStateChanges);
        Assert.Empty(cluster[1].Incompatibilities);
    }

    [Fact]
    public void Shorter_link_down_timeout_takes_effect_without_a_restart()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        foreach (var node in cluster.Nodes)
            cluster.Reconfigure(node, options => options with { LinkDownTimeout = TimeSpan.FromMilliseconds(150) });
        cluster.RunFor(Second);
        cluster.ShouldDrop = _ => true;

        Assert.True(cluster.RunUntil(() => ReachableNodes(cluster[1]) == "1", TimeSpan.FromMilliseconds(250)));
    }

    private static TestCluster StartNodesTwoToFour()
    {
        var cluster = new TestCluster(4);
        foreach (var number in new[] { 2, 3, 4 })
        {
            cluster.Configure(cluster[number], options => options with { Nodes = OldNodeTable });
            cluster.Start(cluster[number]);
        }

        cluster.RunFor(2 * Second);
        Assert.All(new[] { 2, 3, 4 }, number => Assert.Equal("2 3 4", ReachableNodes(cluster[number])));
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();
        return cluster;
    }

    /// <summary>Sends one frame from each of the nodes 2 to 4 to the other two, and checks that all frames arrive.</summary>
    private static void Exchange(TestCluster cluster)
    {
        foreach (var node in cluster.Nodes.Skip(1))
        {
            node.ReceivedFrames.Clear();
            node.Links.Send(
                cluster.Now, node.Table.ToNodeSet([new NodeId(2), new NodeId(3), new NodeId(4)]), SendTests.CreatePayload(50), node);
            node.Links.Flush(node);
        }

        cluster.RunFor(TimeSpan.FromMilliseconds(1));
        Assert.All(cluster.Nodes.Skip(1), node => Assert.Equal(2, node.ReceivedFrames.Count));
    }

    private static string ReachableNodes(TestNode node) => string.Join(' ', node.Table.ToNodeIds(node.Links.ReachableNodes));

    private static string NodesHeardByPeer(TestNode node, int peer) =>
        string.Join(' ', node.Table.ToNodeIds(node.GetPeerStatus(peer).Hears));

    private static NodeTable CreateNodeTable(params ushort[] ids) => new(ids.Select(id => new NodeId(id)));
}
