using Membership.Cli.Demo;
using Membership.V1;

namespace Membership.Cli.Tests.Demo;

public class FaultPlanTests
{
    [Fact]
    public void Partition_blocks_exactly_the_node_pairs_that_cross_it()
    {
        var plan = FaultPlan.None with { Minority = [4, 5] };

        var rules = Enumerable.Range(1, 5)
            .SelectMany(node => plan.GetRulesForNode(node, 5).Select(fault => (node, peer: (int)fault.Peer, fault.Direction, fault.Loss)));

        Assert.Equal(
            [
                (1, 4), (1, 5), (2, 4), (2, 5), (3, 4), (3, 5),
                (4, 1), (4, 2), (4, 3), (5, 1), (5, 2), (5, 3),
            ],
            rules.Select(rule => (rule.node, rule.peer)));
        Assert.All(rules, rule => Assert.Equal((Direction.Unspecified, 1.0), (rule.Direction, rule.Loss)));
    }

    [Fact]
    public void One_way_link_failure_adds_a_rule_only_on_the_receiving_node()
    {
        var plan = FaultPlan.None with { OneWay = (1, 2) };

        var fault = Assert.Single(plan.GetRulesForNode(1, 5));

        Assert.Equal((2u, Direction.In, 1.0), (fault.Peer, fault.Direction, fault.Loss));
        Assert.Empty(plan.GetRulesForNode(2, 5));
    }

    [Fact]
    public void Packet_loss_applies_only_to_incoming_packets()
    {
        var plan = FaultPlan.None with { Loss = 0.2 };

        var faults = Enumerable.Range(1, 3).Select(node => Assert.Single(plan.GetRulesForNode(node, 3)));

        Assert.All(faults, fault => Assert.Equal((0u, Direction.In, 0.2), (fault.Peer, fault.Direction, fault.Loss)));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 0)]
    [InlineData(3, 1)]
    [InlineData(5, 2)]
    [InlineData(9, 4)]
    public void Minority_partition_has_fewer_than_half_of_the_nodes(int nodes, int expected)
    {
        var minority = InteractiveDemo.GetMinorityNodes(nodes);

        Assert.Equal(expected, minority.Count);
        Assert.True(minority.Count * 2 < nodes);
    }
}
