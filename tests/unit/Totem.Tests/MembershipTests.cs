using Xunit;

namespace Membership.Totem.Tests;

public sealed class MembershipTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Theory]
    [InlineData(NodeRank.Idle, NodeRank.Owner, NodeRank.Idle, 2)]
    [InlineData(NodeRank.Unable, NodeRank.Idle, NodeRank.Owner, 2)]
    [InlineData(NodeRank.Owner, NodeRank.Owner, NodeRank.Idle, 1)]
    [InlineData(NodeRank.Idle, NodeRank.Owner, NodeRank.None, 1)]
    public void Ranks_decide_a_broken_path_and_later_changes_cause_no_view(NodeRank first, NodeRank second, NodeRank third, int winner)
    {
        var ring = OrderingTests.CreateFormedRing(3);
        (ring[1].Core.Rank, ring[2].Core.Rank, ring[3].Core.Rank) = (first, second, third);

        ring.DisconnectPair(1, 2);
        ring.RunFor(Second);
        var view = ring[3].Views[^1];
        (ring[winner].Core.Rank, ring[3 - winner].Core.Rank) = (NodeRank.Unable, NodeRank.Owner);
        ring.RunFor(Second * 5);

        Assert.Equal([winner, 3], view.Members.Select(member => (int)member.Node.Value));
        Assert.Same(view, ring[3].Views[^1]);
    }

    [Theory]
    [InlineData(1UL, 2)]
    [InlineData(0UL, 3)]
    public void Flapping_node_stays_excluded_only_while_the_witness_gives_the_others_a_majority(ulong grantedLater, int members)
    {
        var ring = OrderingTests.CreateFormedRing(4);
        foreach (var node in ring.Nodes) node.Core.WitnessVotes = (1, 1);
        ring.Crash(4);
        for (var flap = 0; flap < 3; flap++)
        {
            ring.RunFor(Second * 3);
            ring.DisconnectPair(1, 3);
            ring.DisconnectPair(2, 3);
            ring.RunFor(Second);
            ring.ReconnectPair(1, 3);
            ring.ReconnectPair(2, 3);
        }

        foreach (var node in ring.Nodes) node.Core.WitnessVotes = (1, grantedLater);
        ring.RunFor(Second * 3);

        Assert.Equal(members, ring[1].Views[^1].Members.Count);
    }

    [Fact]
    public void Survivors_install_one_view_soon_after_a_crash_is_detected()
    {
        var ring = OrderingTests.CreateFormedRing(5);
        ring.Crash(3);

        var survivors = ring.Nodes.Where(node => node.Position != 2).ToList();
        Assert.True(ring.RunUntil(
            () => survivors.All(node => node.Core.View!.Members.Count == 4 && node.Core.State == TotemState.Operational),
            TimeSpan.FromMilliseconds(160)));
        Assert.Single(survivors.Select(node => node.Core.View!.Id).Distinct());
        Assert.All(survivors, node => Assert.Equal(3, node.Views.Count));
        Assert.All(survivors, node => Assert.True(node.Views[1].IsTransitional));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    public void Survivors_deliver_the_same_in_flight_messages_after_a_crash(int crashed)
    {
        for (var seed = 0; seed < 30; seed++)
        {
            var random = new Random(seed);
            var ring = OrderingTests.CreateFormedRing(5);
            ring.ShouldDrop = (_, _, _) => random.NextDouble() < 0.1;
            for (var i = 0; i < 40; i++)
            {
                foreach (var node in ring.Nodes)
                    node.Submit($"{node.Position}-{i}", i % 4 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
                ring.RunFor(TimeSpan.FromMicroseconds(random.Next(500)));
            }

            ring.Crash(crashed);
            ring.RunFor(Second * 8);

            var survivors = ring.Nodes.Where(node => node.Position != crashed - 1).ToList();
            Assert.All(survivors, node => Assert.Equal(4, node.Core.View!.Members.Count));
            Assert.Single(survivors.Select(node => node.DeliveredTexts).Distinct());
            Assert.All(
                survivors, node => Assert.Equal(40, node.DeliveredMessages.Count(m => m.Delivery.Sender == ring.Table[node.Position])));
        }
    }

    [Fact]
    public void Partition_forms_two_rings_that_merge_after_it_heals()
    {
        var ring = OrderingTests.CreateFormedRing(5);
        Partition(ring);
        ring.RunFor(Second * 2);
        Assert.Equal([3, 3, 3, 2, 2], ring.Nodes.Select(node => node.Core.View!.Members.Count));
        ring[1].Submit("left");
        ring[5].Submit("right");
        ring.RunFor(Second);
        foreach (var (left, right) in CrossPartitionPairs()) ring.ReconnectPair(left, right);

        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View!.Members.Count == 5), Second));

        ring[2].Submit("all");
        ring.RunFor(Second);
        Assert.Equal("left all", ring[3].DeliveredTexts);
        Assert.Equal("right all", ring[4].DeliveredTexts);
    }

    [Fact]
    public void A_partial_mesh_settles_on_one_clique_and_stays_there()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring.DisconnectPair(2, 3);
        ring.RunFor(Second * 2);
        Assert.Equal([2, 2, 1], ring.Nodes.Select(node => node.Core.View!.Members.Count));
        var views = ring.Nodes.Sum(node => node.Views.Count);

        ring.RunFor(Second * 60);

        Assert.Equal(views, ring.Nodes.Sum(node => node.Views.Count));
    }

    [Fact]
    public void Graceful_leave_delivers_accepted_messages_and_changes_the_view_within_100_ms()
    {
        var ring = OrderingTests.CreateFormedRing(4);
        for (var i = 0; i < 100; i++) ring[4].Submit($"{i}");
        ring[4].Core.Leave(ring.Now, ring[4]);

        Assert.True(
            ring.RunUntil(() => ring.Nodes.Take(3).All(node => node.Core.View!.Members.Count == 3), TimeSpan.FromMilliseconds(100)));
        ring.RunFor(Second);

        Assert.True(ring[4].HasLeft);
        Assert.Empty(ring[4].FailedMessageCounters);
        Assert.All(ring.Nodes, node => Assert.Equal(100, node.DeliveredMessages.Count));
    }

    [Fact]
    public void Restarted_node_rejoins_with_a_higher_ring_sequence()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        var before = ring[1].Core.View!.Number;
        ring.Crash(1);
        ring.RunFor(Second);
        ring.Restart(1);

        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View?.Members.Count == 3), Second * 2));
        Assert.True(ring[1].Core.View!.Number > before);
    }

    private static void Partition(TestRing ring)
    {
        foreach (var (left, right) in CrossPartitionPairs()) ring.DisconnectPair(left, right);
    }

    private static IEnumerable<(int Left, int Right)> CrossPartitionPairs() =>
        from left in new[] { 1, 2, 3 } from right in new[] { 4, 5 } select (left, right);
}
