using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests the limit that a host sets on the protocol version that its node offers for an upgrade.</summary>
public sealed class UpgradeLimitTests
{
    private const uint Current = ProtocolVersions.Newest;
    private const uint Next = Current + 1;

    [Fact]
    public void Limited_node_blocks_the_upgrade_until_its_limit_is_lifted_within_the_view()
    {
        var simulation = StartCluster(Next, Next, Next);
        simulation.Nodes[2].LimitProtocolUpgrade(Current);

        simulation.FormViews([1, 2, 3]);
        AssertAllUse(Current, simulation);
        Assert.All(simulation.Nodes, static node => Assert.Equal([new NodeId(3)], node.Core!.State.NodesBlockingUpgrade));

        simulation.Nodes[2].LimitProtocolUpgrade(null);
        simulation.Quiesce();
        AssertAllUse(Next, simulation);
        Assert.All(simulation.Nodes, static node => Assert.Empty(node.Core!.State.NodesBlockingUpgrade));
    }

    [Fact]
    public void Limit_neither_lowers_the_active_version_nor_excludes_the_node()
    {
        var simulation = StartCluster(Next, Next, Next);
        simulation.FormViews([1, 2, 3]);
        simulation.Stop(simulation.Nodes[2], losesDisk: false);
        simulation.Start(simulation.Nodes[2]);
        simulation.Nodes[2].LimitProtocolUpgrade(Current);

        simulation.FormViews([1, 2, 3]);

        AssertAllUse(Next, simulation);
        Assert.All(simulation.Nodes, static node => Assert.Equal(3UL, node.Core!.State.Votes));
        Assert.All(simulation.Nodes, static node => Assert.Empty(node.Core!.State.NodesBlockingUpgrade));
    }

    [Fact]
    public void Limit_set_within_a_view_is_reported_and_holds_back_a_later_upgrade()
    {
        var simulation = StartCluster(Next, Next, Next);
        simulation.Nodes[2].LimitProtocolUpgrade(Current);
        simulation.FormViews([1, 2, 3]);

        simulation.Nodes[1].LimitProtocolUpgrade(Current);
        simulation.Quiesce();
        simulation.Nodes[2].LimitProtocolUpgrade(Next);
        simulation.Quiesce();

        AssertAllUse(Current, simulation);
        Assert.Equal([new NodeId(2)], simulation.Nodes[0].Core!.State.NodesBlockingUpgrade);
    }

    [Fact]
    public void Lifted_limit_is_announced_again_if_a_view_change_overtakes_it()
    {
        var simulation = StartCluster(Next, Next, Next);
        simulation.Nodes[0].LimitProtocolUpgrade(Current);
        simulation.FormViews([1, 2, 3]);

        simulation.Nodes[0].LimitProtocolUpgrade(null);
        simulation.FormViews([1, 2], [3]);

        Assert.Equal([new NodeId(3)], simulation.Nodes[1].Core!.State.NodesBlockingUpgrade);
    }

    [Fact]
    public void Limit_below_the_oldest_version_acts_as_that_version()
    {
        var simulation = StartCluster(Next, Next, Next);
        simulation.Nodes[0].LimitProtocolUpgrade(1);

        simulation.FormViews([1, 2, 3]);

        AssertAllUse(ProtocolVersions.Oldest, simulation);
    }

    [Fact]
    public void Limit_that_does_not_lower_the_offer_changes_no_message()
    {
        var (unlimited, limited) = (StartCluster(Next, Next, Next), StartCluster(Next, Next, Next));
        limited.Nodes[0].LimitProtocolUpgrade(Next);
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
            var simulation = StartCluster(seed, [Next, Next, Next]);
            var random = simulation.Random;
            foreach (var node in simulation.Nodes) node.LimitProtocolUpgrade(Current);
            for (var round = 0; round < 20; round++)
            {
                var isolated = random.Next(6);
                simulation.BeginPartition([.. simulation.Nodes.GroupBy(node => node.Id.Value == isolated, (_, nodes) => nodes.ToArray())]);
                for (var steps = random.Next(200); steps > 0; steps--)
                {
                    if (random.Next(30) == 0)
                        simulation.Nodes[random.Next(3)].LimitProtocolUpgrade(random.Next(2) == 0 ? Current : null);
                    simulation.Step();
                }
            }

            foreach (var node in simulation.Nodes) node.LimitProtocolUpgrade(null);
            simulation.FormViews([1, 2, 3]);
            AssertAllUse(Next, simulation);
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
