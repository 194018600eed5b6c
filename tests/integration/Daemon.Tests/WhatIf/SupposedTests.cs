using Membership.Daemon.WhatIf;
using Membership.Failover;
using Membership.Links;
using Proto = Membership.V1;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests how a what-if scenario is parsed. The effect of a simulated link failure depends on the node's remaining links.</summary>
public sealed class SupposedTests
{
    [Theory]
    [InlineData("B", false, "n2 stays in the cluster: it is still reachable on link B, with no redundancy left.")]
    [InlineData("B C", false, "n2 stays in the cluster: it is still reachable on link B and C.")]
    [InlineData("", true, "n2 has no link left and is isolated.")]
    public void A_node_is_lost_with_its_last_cable(string left, bool isLost, string note)
    {
        var supposed = Read(left, new Proto.Supposition { Cable = new Proto.SupposedCable { Node = 2, Link = "A" } });

        Assert.Equal(isLost, supposed.Lost.Contains(new NodeId(2)));
        Assert.Equal([note], supposed.Notes);
    }

    [Fact]
    public void Several_cables_are_cut_together()
    {
        Proto.Supposition Cut(string link) => new() { Cable = new Proto.SupposedCable { Node = 2, Link = link } };

        var supposed = Read("A B", Cut("A"), Cut("B"));

        Assert.Equal([new NodeId(2)], supposed.Lost);
        Assert.Equal(["n2 has no link left and is isolated."], supposed.Notes);
    }

    [Fact]
    public void Words_of_operators_keep_their_order()
    {
        var supposed = Read("", new Proto.Supposition { Standby = new Proto.SetNodeStandbyRequest { Node = 1, Standby = true } }, new Proto.Supposition { Act = new Proto.ActOnResourceRequest { Name = "web", Action = Proto.ResourceAction.Stop } });

        Assert.Equal([new Operation.Standby(new NodeId(1), true), new Operation.Act("web", ResourceAction.Stop, default)], supposed.Operations);
    }

    private static WhatIfScenario Read(string left, params Proto.Supposition[] suppositions) =>
        WhatIfScenario.Parse(suppositions, static number => new NodeId((ushort)number), (of, cut) => [.. left.Split(' ', StringSplitOptions.RemoveEmptyEntries).Where(link => !cut.Contains((of, link)))], static node => $"n{node}");
}
