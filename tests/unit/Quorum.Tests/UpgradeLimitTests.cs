using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests the limit that a host sets on the protocol version that its node offers for an upgrade.</summary>
public sealed class UpgradeLimitTests
{
    private const uint V3 = ProtocolVersions.V3;
    private const uint V4 = ProtocolVersions.V4;

    [Fact]
    public void Limited_node_blocks_the_upgrade_until_its_limit_is_lifted_within_the_view()
    {
        var simulation = StartCluster(V4, V4, V4);
        simulation.Nodes[2].LimitProtocolUpgrade(V3);

        simulation.FormViews([1, 2, 3]);
        AssertAllUse(V3, simulation);
        Assert.All(simulation.Nodes, static node => Assert.Equal([new NodeId(3)], node.Core!.State.NodesBlockingUpgrade));

        simulation.Nodes[2].LimitProtocolUpgrade(null);
        simulation.Quiesce();
        AssertAllUse(V4, simulation);
        Assert.All(simulation.Nodes, static node => Assert.Empty(node.Core!.State.NodesBlockingUpgrade));
    }

    [Fact]
    public void Limit_neither_lowers_the_active_version_nor_excludes_the_node()
    {
        var simulation = StartCluster(V4, V4, V4);
        simulation.FormViews([1, 2, 3]);
        simulation.Stop(simulation.Nodes[2], losesDisk: false);
        simulation.Start(simulation.Nodes[2]);
        simulation.Nodes[2].LimitProtocolUpgrade(V3);

        simulation.FormViews([1, 2, 3]);

        AssertAllUse(V4, simulation);
        Assert.All(simulation.Nodes, static node => Assert.Equal(3UL, node.Core!.State.Votes));
        Assert.All(simulation.Nodes, static node => Assert.Empty(node.Core!.State.NodesBlockingUpgrade));
    }

    [Fact]
    public void Limit_set_within_a_view_is_reported_and_holds_back_a_later_upgrade()
    {
        var simulation = StartCluster(V4, V4, V4);
        simulation.Nodes[2].LimitProtocolUpgrade(V3);
        simulation.FormViews([1, 2, 3]);

        simulation.Nodes[1].LimitProtocolUpgrade(V3);
        simulation.Quiesce();
        simulation.Nodes[2].LimitProtocolUpgrade(V4);
        simulation.Quiesce();

        AssertAllUse(V3, simulation);
        Assert.Equal([new NodeId(2)], simulation.Nodes[0].Core!.State.NodesBlockingUpgrade);
    }

    [Fact]
    public void Lifted_limit_is_announced_again_if_a_view_change_overtakes_it()
    {
        var simulation = StartCluster(V4, V4, V4);
        simulation.Nodes[0].LimitProtocolUpgrade(V3);
        simulation.FormViews([1, 2, 3]);

        simulation.Nodes[0].LimitProtocolUpgrade(null);
        simulation.FormViews([1, 2], [3]);

        Assert.Equal([new NodeId(3)], simulation.Nodes[1].Core!.State.NodesBlockingUpgrade);
    }

    [Fact]
    public void Limit_below_version_3_does_not_hold_back_an_upgrade_that_an_older_release_starts()
    {
        var simulation = StartCluster(V4, V4, V3);
        simulation.Nodes[0].LimitProtocolUpgrade(1);

        simulation.FormViews([1, 2, 3]);

        AssertAllUse(V3, simulation);
    }

    [Fact]
    public void Limit_that_does_not_lower_the_offer_changes_no_message()
    {
        var (unlimited, limited) = (StartCluster(V4, V4, V4), StartCluster(V4, V4, V4));
        limited.Nodes[0].LimitProtocolUpgrade(V4);
        unlimited.FormViews([1, 2, 3]);
        limited.FormViews([1, 2, 3]);

        limited.Nodes[0].LimitProtocolUpgrade(null);
        limited.Quiesce();

        Assert.Equal(unlimited.MessageAndRecordHexLog, limited.MessageAndRecordHexLog);
    }

    [Fact]
    public void Members_agree_and_upgrade_in_the_end_when_limits_change_during_view_changes()
    {
        for (var seed = 1; seed <= 300; seed++)
        {
            var simulation = StartCluster(seed, [V4, V4, V4]);
            var random = simulation.Random;
            foreach (var node in simulation.Nodes) node.LimitProtocolUpgrade(V3);
            for (var round = 0; round < 20; round++)
            {
                var isolated = random.Next(6);
                simulation.BeginPartition([.. simulation.Nodes.GroupBy(node => node.Id.Value == isolated, (_, nodes) => nodes.ToArray())]);
                for (var steps = random.Next(200); steps > 0; steps--)
                {
                    if (random.Next(30) == 0) simulation.Nodes[random.Next(3)].LimitProtocolUpgrade(random.Next(2) == 0 ? V3 : null);
                    simulation.Step();
                }
            }

            foreach (var node in simulation.Nodes) node.LimitProtocolUpgrade(null);
            simulation.FormViews([1, 2, 3]);
            AssertAllUse(V4, simulation);
        }
    }

    private static void AssertAllUse(uint version, QuorumSimulation simulation) => Assert.All(simulation.Nodes, node =>
    {
        var state = node.Core!.State;
        Assert.Equal((true, version), (state.IsQuorate, state.ProtocolVersion));
        Assert.Empty(state.OutdatedMembers);
        Assert.Equal(0, node.Core.MalformedCount);
    });

    private static QuorumSimulation StartCluster(params uint[] supported) => StartCluster(seed: 1, supported);

    private static QuorumSimulation StartCluster(int seed, uint[] supported)
    {
        Voter[] voters = [new(new(1), 1), new(new(2), 1), new(new(3), 1)];
        var simulation = new QuorumSimulation(seed, 3, self => new QuorumOptions { Self = self, Voters = voters });
        foreach (var (node, version) in simulation.Nodes.Zip(supported))
        {
            node.SupportedProtocolVersion = version;
            simulation.Start(node);
        }

        return simulation;
    }
}
