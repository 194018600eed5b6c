using Membership.Failover.Fencing;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Totem;

namespace Membership.Failover.Tests;

/// <summary>Tests the ranks of nodes, and how they order the fencing turns of a pair.</summary>
public sealed class RankTests
{
    private static readonly NotReadyResource NoCarrier = new("ip", NotReadyCause.NoCarrier);

    [Fact]
    public void Owner_outranks_an_idle_node_which_outranks_those_that_cannot_serve()
    {
        var cluster = FailoverTestCluster.CreateFormed(4, "ip type=ip prefer=2; web with=ip");

        cluster.SetStandby(3);
        cluster[4].ReportNotReady([new NotReadyResource("web", NotReadyCause.UnitMissing)]);
        cluster.RunForSeconds(1);

        Assert.Equal(
            [NodeRank.Idle, NodeRank.Owner, NodeRank.Unable, NodeRank.Unable], cluster.Nodes.Select(node => node.Failover.State.Rank));
    }

    [Fact]
    public void Owner_keeps_its_rank_without_a_carrier_for_another_nodes_address()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip type=ip prefer=2; db prefer=1");

        cluster[1].ReportNotReady([NoCarrier]);
        cluster.RunForSeconds(1);

        Assert.Equal(NodeRank.Owner, cluster[1].Failover.State.Rank);
    }

    [Fact]
    public void Owner_keeps_its_rank_if_no_other_node_has_a_carrier_either()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip type=ip prefer=2; db prefer=2");

        foreach (var node in cluster.Nodes) node.ReportNotReady([NoCarrier]);
        cluster.RunForSeconds(1);

        Assert.Equal(NodeRank.Owner, cluster[2].Failover.State.Rank);
    }

    [Theory]
    [InlineData(1, new int[0], 1)]
    [InlineData(2, new int[0], 2)]
    [InlineData(1, new[] { 1 }, 2)]
    [InlineData(2, new[] { 2 }, 1)]
    [InlineData(1, new[] { 2 }, 1)]
    [InlineData(2, new[] { 1 }, 2)]
    [InlineData(1, new[] { 1, 2 }, 1)]
    [InlineData(2, new[] { 1, 2 }, 2)]
    public void Owner_fences_its_peer_as_forecast_unless_it_alone_loses_its_carrier(int owner, int[] unplugged, int winner)
    {
        var cluster = FencingTests.CreateWithFenceDevices(2, $"ip type=ip prefer={owner}; db exclusive with=ip", quorateAloneCount: 2);
        var withoutCarrier = unplugged.ToLookup(node => cluster[node].Id, _ => NoCarrier.Name);
        Assert.Equal(cluster[winner].Id, cluster[1].Failover.Forecast?.FindFirstToFence(new NodeId(1), new NodeId(2), withoutCarrier));

        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(2);
        foreach (var node in unplugged) cluster[node].ReportNotReady([NoCarrier]);
        cluster.RunForSeconds(70);

        Assert.Equal($"{winner} switches {3 - winner} off", cluster.FenceDevices.PowerCommands[0]);
    }

    [Fact]
    public void Owner_does_not_give_way_for_a_carrier_that_its_peer_lacked_too()
    {
        var cluster = FencingTests.CreateWithFenceDevices(2, "ip type=ip prefer=2; db exclusive prefer=2", quorateAloneCount: 2);
        foreach (var node in cluster.Nodes) node.ReportNotReady([NoCarrier]);
        cluster.RunForSeconds(1);

        cluster.FormViews([1], [2]);
        cluster.RunForSeconds(70);

        Assert.Equal("2 switches 1 off", cluster.FenceDevices.PowerCommands[0]);
    }

    [Fact]
    public void Turns_are_disjoint_and_never_earlier_than_agreed_whatever_the_nodes_believe()
    {
        var ranks = Enum.GetValues<NodeRank>();
        bool[] either = [false, true];
        var beliefs =
            from own in ranks
            from peer in ranks
            from current in ranks
            from hasLowerId in either
            from hasFewerGrants in either
            select (new PairRanks(own, peer), current, hasLowerId, hasFewerGrants);

        foreach (var (agreed, current, hasLowerId, hasFewerGrants) in beliefs)
        {
            var turn = agreed.GetTurn(hasLowerId, hasFewerGrants, current);
            Assert.Equal(hasLowerId, turn % PairRanks.TurnsPerRound != 1);
            Assert.True(turn >= agreed.GetTurn(hasLowerId, hasFewerGrants, NodeRank.None));
        }
    }
}
