using Membership.Totem;
using Xunit;

namespace Membership.Cpg.Tests;

/// <summary>Tests group membership across view changes.</summary>
public sealed class ViewTests
{
    [Fact]
    public void NodeDown_is_reported_once_per_group_before_any_message_of_the_new_view()
    {
        var channel = CreateWithGroups(3, "b", "a");
        channel.Nodes[0].Send(1, "before"u8);
        channel.FormViews([0, 1]);
        channel.Settle();

        Assert.Equal(
            [
                "transitional (1 2)", "view (1 2)", "a: NodeDown +() -(3.1) = (1.1 2.1)", "b: NodeDown +() -(3.1) = (1.1 2.1)",
                "b: 1.1 says before",
            ],
            channel.Nodes[1].Log[^5..]);
        Assert.False(channel.Nodes[0].Core.IsExchangingJoinLists);
        Assert.Equal(0, channel.Nodes[0].QueuedMessageCount);
    }

    [Fact]
    public void Merged_partitions_learn_each_others_members_before_any_message()
    {
        var channel = CreateWithGroups(3, "a");
        channel.FormViews([0, 1], [2]);
        channel.Settle();
        channel.Nodes[2].Join(9, "a");
        channel.Settle();
        channel.Nodes[2].Send(1, "hello"u8);

        channel.FormViews([0, 1, 2]);
        channel.Settle();

        Assert.Equal(["view (1 2 3)", "a: NodeUp +(3.1 3.9) -() = (1.1 2.1 3.1 3.9)", "a: 3.1 says hello"], channel.Nodes[0].Log[^3..]);
        Assert.Equal(["view (1 2 3)", "a: NodeUp +(1.1 2.1) -() = (1.1 2.1 3.1 3.9)", "a: 3.1 says hello"], channel.Nodes[2].Log[^3..]);
    }

    [Fact]
    public void Restarted_node_is_treated_as_a_new_node_and_its_old_members_are_removed()
    {
        var channel = CreateWithGroups(2, "a");
        channel.Restart(1);
        channel.Nodes[1].Join(4, "a");
        channel.FormViews([0, 1]);
        channel.Settle();

        Assert.Equal(["view (1 2)", "a: NodeDown +() -(2.1) = (1.1)", "a: Join +(2.4) -() = (1.1 2.4)"], channel.Nodes[0].Log[^3..]);
        Assert.Equal(["view (1 2)", "a: NodeUp +(1.1) -() = (1.1)", "a: Join +(2.4) -() = (1.1 2.4)"], channel.Nodes[1].Log[^3..]);
    }

    [Fact]
    public void Node_returning_from_another_ring_is_reported_as_NodeDown_then_NodeUp()
    {
        var channel = CreateWithGroups(2, "a");
        channel.FormViews([1]);
        channel.FormViews([0, 1]);
        channel.Settle();

        Assert.Equal(["view (1 2)", "a: NodeDown +() -(2.1) = (1.1)", "a: NodeUp +(2.1) -() = (1.1 2.1)"], channel.Nodes[0].Log[^3..]);
    }

    [Fact]
    public void Joins_and_messages_of_a_new_view_are_buffered_until_all_join_lists_arrive()
    {
        var channel = CreateJustMerged();
        Order(channel.Nodes[0], channel.Nodes[0].QueuedMessageCount); // orders the join list, then the join and the message
        Deliver(channel);

        Assert.Equal("view (1 2)", channel.Nodes[0].Log[^1]);
        Assert.True(channel.Nodes[0].Core.IsExchangingJoinLists);

        channel.Nodes[1].OrderNext();
        Deliver(channel);

        Assert.Equal(
            ["view (1 2)", "a: NodeUp +(2.1) -() = (1.1 2.1)", "b: Join +(1.2) -() = (1.2)", "a: 1.1 says new"],
            channel.Nodes[0].Log[^4..]);
        Assert.Equal(
            ["view (1 2)", "a: NodeUp +(1.1) -() = (1.1 2.1)", "b: Join +(1.2) -() = (1.2)", "a: 1.1 says new"],
            channel.Nodes[1].Log[^4..]);
    }

    [Fact]
    public void Buffered_events_are_delivered_at_the_end_of_the_view_on_nodes_that_know_the_sender()
    {
        var channel = CreateJustMerged();
        Order(channel.Nodes[0], channel.Nodes[0].QueuedMessageCount);
        Deliver(channel);

        channel.FormViews([0, 1]); // the view changes before node 2's join list is ordered
        Deliver(channel);

        Assert.Equal(["transitional (1 2)", "b: Join +(1.2) -() = (1.2)", "a: 1.1 says new", "view (1 2)"], channel.Nodes[0].Log[^4..]);
        Assert.Equal(["transitional (1 2)", "view (1 2)"], channel.Nodes[1].Log[^2..]);
        channel.Settle();
        Assert.Equal("a: NodeUp +(2.1) -() = (1.1 2.1)", channel.Nodes[0].Log[^1]);
        Assert.Equal(["a: NodeUp +(1.1) -() = (1.1 2.1)", "b: NodeUp +(1.2) -() = (1.2)"], channel.Nodes[1].Log[^2..]);
    }

    [Fact]
    public void Join_lists_of_an_earlier_view_are_dropped_as_stale()
    {
        var channel = CreateJustMerged();
        channel.FormViews([0, 1]);
        // The previous view's join list; the new list is submitted once that one is ordered.
        Assert.Equal(1, channel.Nodes[1].QueuedMessageCount);
        channel.Nodes[1].OrderNext();
        Order(channel.Nodes[0], channel.Nodes[0].QueuedMessageCount);
        Deliver(channel);

        Assert.All(channel.Nodes, node => Assert.Equal(2, node.Core.Counters.GetDroppedCount(GroupError.StaleJoinList)));
        Assert.True(channel.Nodes[0].Core.IsExchangingJoinLists);
        channel.Settle();
        Assert.False(channel.Nodes[0].Core.IsExchangingJoinLists);
        Assert.Equal(channel.Nodes[0].Core.MembersOf("a"), channel.Nodes[1].Core.MembersOf("a"));
    }

    [Fact]
    public void Malformed_join_list_does_not_block_synchronisation_and_adds_no_members()
    {
        var channel = CreateJustMerged();
        channel.Nodes[0].Core.OnMessage(CreateDelivery(channel, 1), [4, 7], channel.Nodes[0]);
        channel.Nodes[1].Core.OnMessage(CreateDelivery(channel, 1), [4, 7], channel.Nodes[1]);
        Assert.Equal(1, channel.Nodes[0].Core.Counters.GetDroppedCount(GroupError.Malformed));
        Order(channel.Nodes[0], 1);
        Deliver(channel);

        Assert.Equal("view (1 2)", channel.Nodes[0].Log[^1]);
        Assert.False(channel.Nodes[0].Core.IsExchangingJoinLists);
        Assert.Equal(["a: ProcessDown +() -(2.1) = ()", "a: NodeUp +(1.1) -() = (1.1)"], channel.Nodes[1].Log[^2..]);
        Assert.Equal(1, channel.Nodes[1].Core.Counters.UnconfirmedMembershipCount);
        Assert.Equal(GroupRequestStatus.NotJoined, channel.Nodes[1].Send(1, "x"u8).Status);
    }

    [Fact]
    public void Join_list_that_contradicts_local_state_is_applied_identically_on_all_nodes()
    {
        var channel = CreateJustMerged();
        var list = new byte[64];
        // Not null: the two nodes have merged into this ring.
        var length = GroupWire.WriteJoinListHeader(list, 0, channel.Nodes[0].Ring!.Id);
        list[1] = GroupWire.LastPartFlag;
        list = [.. list[..length], 1, (byte)'a', 2, 1, 9, 0, 1, 10, 0]; // assigns slot 1 twice: to session 9 and to session 10
        foreach (var node in channel.Nodes) node.Core.OnMessage(CreateDelivery(channel, 1), list, node);
        Order(channel.Nodes[0], 1);
        Deliver(channel);

        Assert.Equal([1, 9], channel.Nodes[0].Core.MembersOf("a").Select(member => member.Session));
        Assert.Equal(channel.Nodes[0].Core.MembersOf("a"), channel.Nodes[1].Core.MembersOf("a"));
    }

    [Fact]
    public void Sends_are_rejected_while_the_synchronisation_buffer_is_full()
    {
        var channel = CreateJustMerged();
        var node = channel.Nodes[0];
        while (node.OrderNext())
        {
        }

        for (var sent = 0; sent < CpgOptions.BufferedBytesMax; sent += 1 << 20)
        {
            Assert.Equal(GroupRequestStatus.Accepted, node.Send(1, new byte[1 << 20]).Status);
            node.OrderNext();
            while (node.DeliverNext())
            {
            }
        }

        Assert.Equal(GroupRequestStatus.QueueFull, node.Send(1, "x"u8).Status);
        channel.Settle();
        Assert.Equal(GroupRequestStatus.Accepted, node.Send(1, "x"u8).Status);
    }

    [Fact]
    public void View_that_only_loses_nodes_needs_no_join_list_exchange()
    {
        var channel = CreateWithGroups(3, "a");
        var before = channel.Nodes[0].Core.Counters.JoinListExchangeCount;
        channel.FormViews([0, 1]);
        channel.FormViews([0]);
        channel.Settle();

        Assert.Equal(before, channel.Nodes[0].Core.Counters.JoinListExchangeCount);
        Assert.Equal("a: NodeDown +() -(2.1) = (1.1)", channel.Nodes[0].Log[^1]);
    }

    [Fact]
    public void Join_lists_and_leaves_of_many_groups_fit_the_minimum_message_size_limit()
    {
        var channel = new OrderedChannel(2, messageBytes: CpgOptions.MessageBytesMin);
        channel.FormViews([0], [1]);
        for (var group = 0; group < 300; group++) channel.Nodes[0].Join(1, $"{group:D3}{new string('ß', 126)}");
        channel.Settle();
        channel.FormViews([0, 1]);
        channel.Settle();

        Assert.Equal(300, channel.Nodes[1].Core.GroupNames.Count());
        channel.Nodes[0].EndSession(1);
        channel.Settle();
        Assert.Empty(channel.Nodes[1].Core.GroupNames);
        Assert.Empty(channel.History.Violations);
        Assert.Throws<ArgumentOutOfRangeException>(
            () => new CpgNode(new CpgOptions { Self = new Links.NodeId(1), MessageBytesMax = CpgOptions.MessageBytesMin - 1 }));
    }

    [Fact]
    public void Repeated_view_changes_queue_only_one_join_list()
    {
        // A small message limit splits the join list into several parts.
        var channel = new OrderedChannel(2, messageBytes: CpgOptions.MessageBytesMin);
        channel.FormViews([0], [1]);
        foreach (var node in channel.Nodes)
        {
            for (var group = 0; group < 40; group++) node.Join(1, $"{group:d2} of a name that makes the list long enough for some parts");
        }

        channel.Settle();
        channel.FormViews([0, 1]);
        var partsOfOneList = channel.Nodes.Select(node => node.QueuedMessageCount).ToArray();
        for (var flap = 0; flap < 100; flap++)
        {
            channel.FormViews([0], [1]);
            channel.FormViews([0, 1]);
        }

        Assert.All(partsOfOneList, parts => Assert.InRange(parts, 2, 40));
        Assert.Equal(partsOfOneList, channel.Nodes.Select(node => node.QueuedMessageCount));
        channel.Settle();
        Assert.All(channel.Nodes, node => Assert.False(node.Core.IsExchangingJoinLists));
        Assert.All(channel.Nodes, node =>
            Assert.Equal(2, node.Core.MembersOf("07 of a name that makes the list long enough for some parts").Count));
    }

    /// <summary>
    /// Creates two newly merged nodes, each with a member of group "a", before anything is ordered. Node 1 has queued a join to "b" and a
    /// message after its join list.
    /// </summary>
    private static OrderedChannel CreateJustMerged()
    {
        var channel = new OrderedChannel(2);
        channel.FormViews([0], [1]);
        foreach (var node in channel.Nodes) node.Join(1, "a");
        channel.Settle();
        channel.FormViews([0, 1]);
        channel.Nodes[0].Join(2, "b");
        channel.Nodes[0].Send(1, "new"u8);
        return channel;
    }

    private static OrderedChannel CreateWithGroups(int nodes, params string[] groups)
    {
        var channel = new OrderedChannel(nodes);
        channel.FormViews([.. Enumerable.Range(0, nodes)]);
        foreach (var node in channel.Nodes)
        {
            foreach (var group in groups) node.Join(1, group);
        }

        channel.Settle();
        return channel;
    }

    private static Delivery CreateDelivery(OrderedChannel channel, int sender) =>
        // Not null: the caller has formed the ring.
        new(
            channel.Nodes[0].Ring!.Id, new Seq(1), 0, channel.Nodes[sender].MemberIdentity.Node,
            channel.Nodes[sender].MemberIdentity.Incarnation, 0, DeliveryLevel.Agreed, 2);

    private static void Order(ChannelNode node, int count)
    {
        for (; count > 0; count--) node.OrderNext();
    }

    private static void Deliver(OrderedChannel channel)
    {
        foreach (var node in channel.Nodes)
        {
            while (node.DeliverNext())
            {
            }
        }
    }
}
