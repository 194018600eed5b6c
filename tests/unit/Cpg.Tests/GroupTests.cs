using System.Text;
using Membership.Totem;
using Xunit;

namespace Membership.Cpg.Tests;

/// <summary>Tests the group requests of client sessions and the resulting events within a single view.</summary>
public sealed class GroupTests
{
    [Fact]
    public void Joins_are_delivered_in_the_same_order_on_all_nodes_and_slots_start_at_one()
    {
        var channel = CreateFormedChannel(2);
        Assert.Equal(new JoinResult(GroupRequestStatus.Accepted, 1), channel.Nodes[0].Join(7, "a"));
        Assert.Equal(new JoinResult(GroupRequestStatus.Accepted, 2), channel.Nodes[0].Join(7, "b"));
        Assert.Empty(channel.Nodes[0].Changes);

        channel.Settle();

        string[] expected = ["view (1 2)", "a: Join +(1.7) -() = (1.7)", "b: Join +(1.7) -() = (1.7)"];
        Assert.Equal(expected, channel.Nodes[0].Log);
        Assert.Equal(expected, channel.Nodes[1].Log);
        Assert.Equal(["a", "b"], channel.Nodes[1].Core.GroupNames);
    }

    [Fact]
    public void Slot_is_never_reused()
    {
        var channel = CreateFormedChannel(1);
        var first = channel.Nodes[0].Join(1, "a").Slot;
        channel.Settle();
        channel.Nodes[0].Leave(first);
        channel.Settle();

        Assert.Equal(first + 1, channel.Nodes[0].Join(1, "a").Slot);
    }

    [Fact]
    public void Session_cannot_rejoin_a_group_until_its_leave_is_delivered()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        var slot = node.Join(1, "a").Slot;
        Assert.Equal(GroupRequestStatus.AlreadyJoined, node.Join(1, "a").Status);
        Assert.Equal(GroupRequestStatus.Accepted, node.Join(2, "a").Status);
        Drain(node);
        Assert.Equal(GroupRequestStatus.AlreadyJoined, node.Join(1, "a").Status);

        Assert.Equal(GroupRequestStatus.Accepted, node.Leave(slot));

        Assert.Equal(GroupRequestStatus.AlreadyJoined, node.Join(1, "a").Status);
        Assert.Equal(GroupRequestStatus.NotJoined, node.Leave(slot));
        Assert.Equal(GroupRequestStatus.NotJoined, node.Send(slot, "x"u8).Status);
        Drain(node);
        Assert.Equal(GroupRequestStatus.Accepted, node.Join(1, "a").Status);
        Assert.Equal(GroupRequestStatus.NotJoined, node.Leave(999));
    }

    [Fact]
    public void Leave_is_allowed_before_the_join_is_delivered()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        node.Leave(node.Join(1, "a").Slot);
        Drain(node);

        Assert.Equal(["view (1)", "a: Join +(1.1) -() = (1.1)", "a: Leave +() -(1.1) = ()"], node.Log);
        Assert.Empty(node.Core.GroupNames);
    }

    [Fact]
    public void Change_numbers_start_at_one_and_restart_after_the_group_becomes_empty()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        var first = node.Join(1, "a").Slot;
        var second = node.Join(2, "a").Slot;
        node.Leave(first);
        node.Leave(second);
        node.Join(3, "a");
        Drain(node);

        Assert.Equal([1UL, 2, 3, 4, 1], node.Changes.Select(change => change.Change));
    }

    [Fact]
    public void Ending_a_session_produces_one_event_per_group_in_name_order()
    {
        var channel = CreateFormedChannel(2);
        foreach (var name in new[] { "c", "a", "b" }) channel.Nodes[0].Join(1, name);
        channel.Nodes[1].Join(5, "b");
        channel.Settle();
        channel.Nodes[0].Leave(2); // the session leaves group "a" explicitly before it ends
        channel.Nodes[0].EndSession(1);
        channel.Settle();

        Assert.Equal(
            ["a: Leave +() -(1.1) = ()", "b: ProcessDown +() -(1.1) = (2.5)", "c: ProcessDown +() -(1.1) = ()"],
            channel.Nodes[1].Log[^3..]);
        channel.Nodes[0].EndSession(1);
        Assert.Equal(0, channel.Nodes[0].QueuedMessageCount);
    }

    [Fact]
    public void Message_is_delivered_with_its_sender_only_on_nodes_with_group_members()
    {
        var channel = CreateFormedChannel(3);
        var slot = channel.Nodes[0].Join(1, "a").Slot;
        channel.Nodes[1].Join(1, "a");
        channel.Settle();
        channel.Nodes[0].Send(slot, "hello"u8, DeliveryLevel.Safe);
        channel.Settle();

        Assert.Equal("a: 1.1 says hello", channel.Nodes[0].Log[^1]);
        Assert.Equal("a: 1.1 says hello", channel.Nodes[1].Log[^1]);
        Assert.DoesNotContain("says", channel.Nodes[2].Log[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void Message_sent_while_the_join_is_pending_is_delivered_after_the_join()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        node.Send(node.Join(1, "a").Slot, "early"u8);
        Drain(node);

        Assert.Equal(["a: Join +(1.1) -() = (1.1)", "a: 1.1 says early"], node.Log[^2..]);
    }

    [Fact]
    public void Rejected_sends_and_joins_return_the_matching_status()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        var slot = node.Join(1, "a").Slot;

        Assert.Equal(GroupRequestStatus.TooLarge, node.Send(slot, new byte[(1 << 20) + 1]).Status);
        Assert.Equal(GroupRequestStatus.NotJoined, node.Send(0, "x"u8).Status);
        Assert.Equal(GroupRequestStatus.BadName, node.Join(1, "a\nb").Status);
        while (node.Send(slot, "x"u8).Status == GroupRequestStatus.Accepted)
        {
        }

        Assert.Equal(GroupRequestStatus.QueueFull, node.Send(slot, "x"u8).Status);
        Assert.Equal(GroupRequestStatus.Accepted, node.Join(2, "a").Status);
    }

    [Fact]
    public void Join_is_rejected_at_the_local_membership_limit()
    {
        var effects = CreateFormedChannel(1).Nodes[0];
        var core = new CpgNode(new CpgOptions { Self = effects.MemberIdentity.Node, LocalMembershipsMax = 2 });
        core.Join(1, 0, "a", effects);
        core.Join(1, 0, "b", effects);

        Assert.Equal(GroupRequestStatus.LimitReached, core.Join(1, 0, "c", effects).Status);
    }

    [Fact]
    public void Sender_is_notified_when_a_message_ordered_after_its_leave_is_dropped()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        var slot = node.Join(1, "a").Slot;
        node.Join(2, "a");
        node.SubmitRaw(3, (byte)GroupChangeReason.Leave, (byte)slot); // inject a leave that bypasses the node's local state
        var sent = node.Send(slot, "late"u8);
        Drain(node);

        Assert.Equal(GroupRequestStatus.Accepted, sent.Status);
        Assert.Equal($"dropped {sent.Counter}", node.Log[^1]);
        Assert.Equal(GroupRequestStatus.NotJoined, node.Send(slot, "x"u8).Status);
    }

    [Fact]
    public void Groups_are_listed_in_UTF8_byte_order()
    {
        var node = CreateFormedChannel(1).Nodes[0];
        foreach (var name in new[] { "\U0001F980", "z", "ß", "\uffe5", "a" }) node.Join(1, name);
        Drain(node);

        Assert.Equal(["a", "z", "ß", "\uffe5", "\U0001F980"], node.Core.GroupNames);
        Assert.Empty(node.Core.MembersOf("none"));
    }

    [Fact]
    public void Malformed_messages_are_counted_by_reason()
    {
        var channel = CreateFormedChannel(2);
        var node = channel.Nodes[0];
        node.Join(1, "a");
        channel.Settle();
        node.SubmitRaw();
        node.SubmitRaw(0x11, 1);
        node.SubmitRaw(1);
        node.SubmitRaw(1, 9);
        node.SubmitRaw([2, 9, 1, 0, .. Encoding.UTF8.GetBytes("a")]);
        node.SubmitRaw([2, 1, 8, 0, .. Encoding.UTF8.GetBytes("a")]);
        node.SubmitRaw(2, 9, 8, 0, 7);
        node.SubmitRaw(3, 1);
        node.SubmitRaw(3, 3, 1);
        node.SubmitRaw(3, 1, 9);
        node.SubmitRaw(4, 1, 0);
        channel.Settle();

        foreach (var counters in channel.Nodes.Select(one => one.Core.Counters))
        {
            Assert.Equal(2, counters.GetDroppedCount(GroupError.UnknownKind));
            Assert.Equal(3, counters.GetDroppedCount(GroupError.Malformed));
            Assert.Equal(2, counters.GetDroppedCount(GroupError.UnknownSlot));
            Assert.Equal(1, counters.GetDroppedCount(GroupError.AlreadyMember));
            Assert.Equal(1, counters.GetDroppedCount(GroupError.SlotTaken));
            Assert.Equal(1, counters.GetDroppedCount(GroupError.BadName));
            Assert.Equal(1, counters.GetDroppedCount(GroupError.StaleJoinList));
        }
    }

    private static OrderedChannel CreateFormedChannel(int nodes)
    {
        var channel = new OrderedChannel(nodes);
        channel.FormViews([.. Enumerable.Range(0, nodes)]);
        channel.Settle();
        return channel;
    }

    private static void Drain(ChannelNode node)
    {
        while (node.OrderNext() | node.DeliverNext())
        {
        }
    }
}
