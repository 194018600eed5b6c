using Membership.Daemon.WhatIf;
using Membership.Failover;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests how a what-if scenario is parsed. The effect of a simulated link failure depends on the node's remaining links.</summary>
public sealed class WhatIfScenarioTests
{
    [Theory]
    [InlineData("B", false, "n2 stays in the cluster: it is still reachable on link B, with no redundancy left.")]
    [InlineData("B C", false, "n2 stays in the cluster: it is still reachable on link B and C.")]
    [InlineData("", true, "n2 has no link left and is isolated.")]
    public void Node_is_lost_only_when_its_last_link_fails(string workingLinks, bool isLost, string note)
    {
        var scenario = ParseScenario(workingLinks, new Proto.Supposition { Cable = new Proto.SupposedCable { Node = 2, Link = "A" } });

        Assert.Equal(isLost, scenario.Lost.Contains(new NodeId(2)));
        Assert.Equal([note], scenario.Notes);
    }

    [Fact]
    public void Several_link_failures_are_evaluated_together()
    {
        Proto.Supposition LinkFailure(string link) => new() { Cable = new Proto.SupposedCable { Node = 2, Link = link } };

        var scenario = ParseScenario("A B", LinkFailure("A"), LinkFailure("B"));

        Assert.Equal([new NodeId(2)], scenario.Lost);
        Assert.Equal(["n2 has no link left and is isolated."], scenario.Notes);
    }

    [Fact]
    public void Operator_commands_keep_their_order()
    {
        var scenario = ParseScenario(
            "", new Proto.Supposition { Standby = new Proto.SetNodeStandbyRequest { Node = 1, Standby = true } },
            new Proto.Supposition { Act = new Proto.ActOnResourceRequest { Name = "web", Action = Proto.ResourceAction.Stop } });

        Assert.Equal(
            [new Operation.Standby(new NodeId(1), true), new Operation.ResourceCommand("web", ResourceAction.Stop, default)],
            scenario.Operations);
    }

    private static WhatIfScenario ParseScenario(string workingLinks, params Proto.Supposition[] suppositions) =>
        WhatIfScenario.Parse(
            suppositions, static number => new NodeId((ushort)number),
            (owner, failedLinks) =>
                [.. workingLinks.Split(' ', StringSplitOptions.RemoveEmptyEntries).Where(link => !failedLinks.Contains((owner, link)))],
            static node => $"n{node}");
}
