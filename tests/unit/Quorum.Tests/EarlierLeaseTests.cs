using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests a configuration change that shortens the lease while a node that missed the change may still use the longer one.</summary>
public sealed class EarlierLeaseTests
{
    private static readonly TimeSpan Longer = TimeSpan.FromMilliseconds(2200);
    private static readonly TimeSpan Shorter = TimeSpan.FromMilliseconds(550);

    [Fact]
    public void The_longer_ones_are_waited_for_until_the_slowest_clock_has_counted_them()
    {
        var world = new HistoryWorld(1, 3, node => Of(node, Longer));
        foreach (var node in world.Nodes) world.Start(node);
        world.Views([1, 2, 3]);
        world.Quiesce();
        foreach (var node in world.Nodes) node.Read(Of(node.Id, Shorter));
        while (world.Nodes.Any(static node => node.Core!.Configuration.Active.Options.Lease != Shorter))
        {
            foreach (var node in world.Nodes) _ = node.Order() | node.EndWrite() | node.Deliver();
        }

        Assert.All(world.Nodes, node => Assert.Equal(world.Now + (Longer * 1.2), node.Core!.NextDeadline));
    }

    private static QuorumOptions Of(NodeId self, TimeSpan lease) => new() { Self = self, Voters = [.. Enumerable.Range(1, 3).Select(id => new Voter(new NodeId((ushort)id), 1))], Lease = lease, LinkDown = lease / 4 };
}
