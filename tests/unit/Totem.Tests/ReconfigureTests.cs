using Membership.Links;
using Xunit;

namespace Membership.Totem.Tests;

/// <summary>Tests changes to the node list, votes and timeouts of a running ring (deviation D20).</summary>
public sealed class ReconfigureTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly NodeTable OldNodeTable = CreateNodeTable(2, 3, 4), NewNodeTable = CreateNodeTable(1, 2, 3, 4);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(40)]
    [InlineData(250)]
    public void Lower_node_id_added_under_load_joins_once_all_members_are_reconfigured(int gapMs)
    {
        var ring = FormNodesTwoToFour();
        ring.Start(1);
        var sent = 0;
        foreach (var number in new[] { 3, 4, 2 })
        {
            GenerateLoad(ring, Members(ring), ref sent, TimeSpan.FromMilliseconds(gapMs));
            ring.Reconfigure(number, options => options with { Nodes = NewNodeTable });
        }

        GenerateLoad(ring, Members(ring), ref sent, TimeSpan.FromMilliseconds(20));
        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View?.Members.Count == 4), Second * 3));
        ring.RunFor(Second);

        Assert.Single(ring.Nodes.Select(node => node.Core.View!.Id).Distinct());
        Assert.All(Members(ring), node => Assert.Equal(sent * 3, node.DeliveredMessages.Count));
        Assert.Single(Members(ring).Select(node => node.DeliveredTexts).Distinct());
        Assert.All(Members(ring), AssertNoNodeLeft);
        Assert.All(Members(ring), node => Assert.Equal(new NodeId(1), Assert.Single(node.Views.SelectMany(view => view.Joined)).Node));
    }

    [Fact]
    public void New_node_stays_outside_the_ring_while_one_member_is_not_configured_with_it()
    {
        var ring = FormNodesTwoToFour();
        ring.Start(1);
        foreach (var number in new[] { 2, 3 }) ring.Reconfigure(number, options => options with { Nodes = NewNodeTable });

        ring.RunFor(Second * 30);
        ring.Reconfigure(3, options => options with { Nodes = CreateNodeTable(1, 2, 3, 4, 5) });
        ring.RunFor(Second * 30);

        Assert.All(Members(ring), node => Assert.Equal(3, node.Core.View!.Members.Count));
        Assert.All(Members(ring), AssertNoNodeJoinedOrLeft);
        Assert.Single(ring[1].Core.View!.Members);
    }

    [Fact]
    public void Repeated_random_node_list_changes_lose_no_members_or_messages()
    {
        for (var seed = 0; seed < 12; seed++)
        {
            var random = new Random(seed);
            var loss = seed % 2 * random.NextDouble() * 0.1;
            var ring = new TestRing(
                10, options => options.Self.Value % 2 == 0 ? options with { Nodes = RandomTableWithEvenNodes(random) } : options);
            var members = ring.Nodes.Where(node => node.Position % 2 == 1).ToList();
            foreach (var node in ring.Nodes) node.IsUp = false;
            foreach (var node in members) ring.Start(node.Position + 1);
            Assert.True(ring.RunUntil(() => members.TrueForAll(node => node.Core.View?.Members.Count == 5), Second * 2));
            foreach (var node in members) node.Views.Clear();
            ring.ShouldDrop = (_, _, _) => random.NextDouble() < loss;
            var sent = 0;
            for (var change = 0; change < 20; change++)
            {
                GenerateLoad(ring, members, ref sent, TimeSpan.FromMicroseconds(random.Next(5000)));
                var table = RandomTableWithEvenNodes(random);
                ring.Reconfigure(2 * random.Next(1, 6), options => options with { Nodes = table });
            }

            ring.RunFor(Second * 4);

            Assert.All(members, AssertNoNodeJoinedOrLeft);
            Assert.All(members, node => Assert.Equal(sent * 5, node.DeliveredMessages.Count));
            Assert.Single(members.Select(node => node.DeliveredTexts).Distinct());
        }
    }

    [Fact]
    public void Removing_a_departed_node_keeps_a_member_with_the_old_configuration_in_the_ring()
    {
        var ring = OrderingTests.CreateFormedRing(4);
        ring[1].Core.Leave(ring.Now, ring[1]);
        ring.RunFor(Second);
        ring[1].IsUp = false;
        foreach (var node in Members(ring)) node.Views.Clear();
        var sent = 0;
        foreach (var number in new[] { 4, 2 })
        {
            ring.Reconfigure(number, options => options with { Nodes = OldNodeTable });
            GenerateLoad(ring, Members(ring), ref sent, TimeSpan.FromMilliseconds(3));
        }

        ring.RunFor(Second);

        Assert.All(Members(ring), AssertNoNodeJoinedOrLeft);
        Assert.All(Members(ring), node => Assert.Equal(sent * 3, node.DeliveredMessages.Count));
    }

    [Fact]
    public void Changing_votes_and_timeouts_causes_no_view_change()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring.RunFor(Second);
        foreach (var node in ring.Nodes) node.Views.Clear();
        foreach (var (token, linkDown) in new[] { (250, 150), (5000, 3000), (250, 150), (1000, 600) })
        {
            foreach (var number in new[] { 2, 1, 3 })
            {
                ring.Reconfigure(
                    number,
                    options => options.WithTimingProfile(
                        TimeSpan.FromMilliseconds(token), TimeSpan.FromMilliseconds(token * 1.2),
                        TimeSpan.FromMilliseconds(linkDown)) with
                    { Votes = [1, 2, 3] });
                ring.RunFor(TimeSpan.FromMilliseconds(1));
            }

            ring.RunFor(Second * 10);
        }

        Assert.All(ring.Nodes, node => Assert.Empty(node.Views));
    }

    [Fact]
    public void Reconfiguration_that_omits_a_current_member_throws()
    {
        var ring = FormNodesTwoToFour();

        Assert.Throws<InvariantBrokenException>(() => ring.Reconfigure(2, options => options with { Nodes = CreateNodeTable(1, 2, 3) }));
    }

    /// <summary>
    /// A node that one member holds out for flapping is held out by all members, even if its position differs between their node tables.
    /// </summary>
    [Fact]
    public void Held_out_node_is_announced_correctly_by_a_member_with_a_different_node_table()
    {
        var ring = new TestRing(
            5, options => options with { Nodes = options.Self.Value == 4 ? CreateNodeTable(2, 3, 4, 5) : CreateNodeTable(1, 2, 3, 4, 5) });
        ring[1].IsUp = false;
        foreach (var number in new[] { 2, 3, 4, 5 }) ring.Start(number);
        ring.RunFor(Second);
        var heldOut = new List<ulong>();
        for (var flap = 0; flap < 3; flap++)
        {
            Assert.True(ring.RunUntil(() => ring[4].Core.View!.Members.Count == 4, Second * 3));
            foreach (var other in new[] { 2, 3, 4 }) ring.DisconnectPair(5, other);
            Assert.True(ring.RunUntil(() => ring[4].Core.View!.Members.Count == 3, Second));
            foreach (var other in new[] { 2, 3, 4 }) ring.ReconnectPair(5, other);
        }

        ring.ShouldDrop = (from, _, packet) =>
        {
            if (from == 4 && packet[0] == (byte)PacketKind.Announce) heldOut.Add(BitConverter.ToUInt64(packet.AsSpan(packet.Length - 8)));
            return false;
        };
        ring.RunFor(Second * 0.9);

        Assert.Contains(0b1000ul, heldOut); // the bit of node 5 in node 4's table
        Assert.All(heldOut, bits => Assert.True(bits is 0 or 0b1000, $"{bits:b}"));
    }

    private static void AssertNoNodeJoinedOrLeft(TestNode node)
    {
        AssertNoNodeLeft(node);
        Assert.All(node.Views, view => Assert.Empty(view.Joined));
    }

    private static void AssertNoNodeLeft(TestNode node)
    {
        Assert.All(node.Views, view => Assert.Empty(view.Left));
        Assert.DoesNotContain(
            node.LogEvents, logEvent => logEvent is TotemLogEvent.FlappingNodeExcluded or TotemLogEvent.MalformedPacketDropped);
    }

    private static void GenerateLoad(TestRing ring, IEnumerable<TestNode> senders, ref int sent, TimeSpan time)
    {
        var end = ring.Now + time;
        do
        {
            sent++;
            foreach (var node in senders) node.Submit($"{node.Position}-{sent}", sent % 4 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
            ring.RunFor(TimeSpan.FromMicroseconds(300));
        }
        while (ring.Now < end);
    }

    /// <summary>Forms a ring of the nodes 2 to 4, whose tables do not include node 1. Node 1 is not started.</summary>
    private static TestRing FormNodesTwoToFour()
    {
        var ring = new TestRing(4, options => options with { Nodes = options.Self.Value == 1 ? NewNodeTable : OldNodeTable });
        ring[1].IsUp = false;
        foreach (var number in new[] { 2, 3, 4 }) ring.Start(number);
        Assert.True(ring.RunUntil(() => Members(ring).All(node => node.Core.View?.Members.Count == 3), Second));
        foreach (var node in ring.Nodes) node.Views.Clear();
        return ring;
    }

    private static IEnumerable<TestNode> Members(TestRing ring) => ring.Nodes.Skip(1);

    /// <summary>
    /// Returns a node table with the nodes 2, 4, 6, 8 and 10, and a random subset of the odd-numbered nodes, which never run.
    /// </summary>
    private static NodeTable RandomTableWithEvenNodes(Random random) =>
        new(Enumerable.Range(1, 10).Where(id => id % 2 == 0 || random.Next(2) == 0).Select(id => new NodeId((ushort)id)));

    private static NodeTable CreateNodeTable(params ushort[] ids) => new(ids.Select(id => new NodeId(id)));
}
