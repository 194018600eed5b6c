using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>
/// Tests a configuration change that shortens the lease while a node that missed the change may still use the longer one.
/// </summary>
public sealed class EarlierLeaseTests
{
    private static readonly TimeSpan LongerLease = TimeSpan.FromMilliseconds(2200);
    private static readonly TimeSpan ShorterLease = TimeSpan.FromMilliseconds(550);

    [Fact]
    public void After_shortening_the_lease_nodes_wait_for_the_old_lease_plus_the_drift_margin()
    {
        var simulation = new QuorumSimulation(1, 3, node => CreateOptions(node, LongerLease));
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.FormViews([1, 2, 3]);
        simulation.Quiesce();
        foreach (var node in simulation.Nodes) node.ReloadFile(CreateOptions(node.Id, ShorterLease));
        while (simulation.Nodes.Any(static node => node.Core!.Configuration.Active.Options.LeaseDuration != ShorterLease))
        {
            foreach (var node in simulation.Nodes) _ = node.OrderNext() | node.CompleteWrite() | node.Deliver();
        }

        Assert.All(simulation.Nodes, node => Assert.Equal(simulation.Now + (LongerLease * 1.2), node.Core!.NextDeadline));
    }

    private static QuorumOptions CreateOptions(NodeId self, TimeSpan lease) =>
        new()
        {
            Self = self,
            Voters = [.. Enumerable.Range(1, 3).Select(id => new Voter(new NodeId((ushort)id), 1))],
            LeaseDuration = lease,
            LinkDownTimeout = lease / 4,
        };
}
