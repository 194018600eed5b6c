using Membership.Cpg;
using Membership.Totem;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests groups on the complete protocol stack, including the ring, view changes and the send queue.</summary>
public sealed class GroupTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Traced_message_keeps_its_payload_and_carries_its_context()
    {
        var context = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01"u8.ToArray();
        var cluster = CreateFormedCluster(2);
        var slot = cluster.Nodes[0].Join(1, "chat");
        cluster.Nodes[1].Join(1, "chat");
        cluster.RunFor(Second);

        cluster.Nodes[0].Send(slot, "hello"u8, traceParent: context);
        cluster.RunFor(Second);

        Assert.Equal("chat: 1.1 says hello", cluster.Nodes[1].GroupLog[^1]);
        Assert.Equal(context, cluster.Nodes[1].LastTraceParent);
    }

    [Fact]
    public void Joins_messages_and_leaves_are_delivered_in_the_same_order_on_all_member_nodes()
    {
        var cluster = CreateFormedCluster(3);
        var first = cluster.Nodes[0].Join(1, "chat");
        var second = cluster.Nodes[1].Join(1, "chat");
        cluster.RunFor(Second);
        cluster.Nodes[0].Send(first, "hello"u8);
        cluster.Nodes[1].Send(second, "hi"u8, DeliveryLevel.Safe);
        cluster.RunFor(Second);
        cluster.Nodes[0].LeaveGroup(first);
        cluster.RunFor(Second);

        var log = cluster.Nodes[0].GroupLog;
        Assert.Equal(log, cluster.Nodes[1].GroupLog);
        Assert.Contains("chat: Join +(1.1) -() = (1.1)", log);
        Assert.Contains("chat: 1.1 says hello", log);
        Assert.Contains("chat: 2.1 says hi", log);
        Assert.Equal("chat: Leave +() -(1.1) = (2.1)", log[^1]);
    }

    [Fact]
    public void Node_without_a_group_member_sees_membership_changes_but_no_messages()
    {
        var cluster = CreateFormedCluster(3);
        cluster.Nodes[0].Send(cluster.Nodes[0].Join(1, "chat"), "hello"u8);
        cluster.RunFor(Second);

        Assert.Equal(["chat: Join +(1.1) -() = (1.1)"], cluster.Nodes[2].GroupLog);
        Assert.Equal([new GroupMember(cluster.Table[0], 101, 1)], cluster.Nodes[2].Core.Groups.MembersOf("chat"));
        Assert.Equal(["chat"], cluster.Nodes[2].Core.Groups.GroupNames);
    }

    [Fact]
    public void A_message_sent_right_after_the_join_is_delivered()
    {
        var cluster = CreateFormedCluster(2);
        var slot = cluster.Nodes[1].Join(9, "chat");
        var sent = cluster.Nodes[1].Send(slot, "first"u8);
        cluster.RunFor(Second);

        Assert.Equal(GroupRequestStatus.Accepted, sent.Status);
        Assert.Equal(["chat: Join +(2.9) -() = (2.9)", "chat: 2.9 says first"], cluster.Nodes[1].GroupLog);
    }

    [Fact]
    public void Members_on_an_unresponsive_node_are_removed_with_a_NodeDown_event()
    {
        var cluster = CreateFormedCluster(3);
        foreach (var node in cluster.Nodes) node.Join(1, "chat");
        cluster.RunFor(Second);
        cluster.Nodes[2].IsUp = false;
        cluster.RunFor(2 * Second);

        Assert.Equal("chat: NodeDown +() -(3.1) = (1.1 2.1)", cluster.Nodes[0].GroupLog[^1]);
        Assert.Equal("chat: NodeDown +() -(3.1) = (1.1 2.1)", cluster.Nodes[1].GroupLog[^1]);
    }

    [Fact]
    public void Group_members_are_merged_after_a_partition_heals()
    {
        var cluster = CreateFormedCluster(4);
        foreach (var node in cluster.Nodes) node.Join(1, "chat");
        cluster.RunFor(Second);
        Partition(cluster, 2);
        cluster.RunFor(3 * Second);
        cluster.Nodes[3].Join(2, "chat");
        cluster.RunFor(Second);
        Assert.Equal("chat: NodeDown +() -(3.1 4.1) = (1.1 2.1)", cluster.Nodes[0].GroupLog[^1]);

        cluster.BlockedPairs.Clear();
        cluster.RunFor(3 * Second);

        Assert.Equal("chat: NodeUp +(3.1 4.1 4.2) -() = (1.1 2.1 3.1 4.1 4.2)", cluster.Nodes[0].GroupLog[^1]);
        Assert.Equal("chat: NodeUp +(1.1 2.1) -() = (1.1 2.1 3.1 4.1 4.2)", cluster.Nodes[3].GroupLog[^1]);
    }

    [Fact]
    public void Ended_session_leaves_all_its_groups_with_ProcessDown()
    {
        var cluster = CreateFormedCluster(2);
        cluster.Nodes[0].Join(1, "a");
        cluster.Nodes[0].Join(1, "b");
        cluster.Nodes[0].Join(2, "b");
        cluster.RunFor(Second);
        cluster.Nodes[0].EndSession(1);
        cluster.RunFor(Second);

        Assert.Equal(["a: ProcessDown +() -(1.1) = ()", "b: ProcessDown +() -(1.1) = (1.2)"], cluster.Nodes[1].GroupLog[^2..]);
    }

    [Fact]
    public void Message_of_16_MiB_is_delivered_intact_and_a_larger_one_is_rejected()
    {
        var cluster = CreateFormedCluster(2);
        var slot = cluster.Nodes[0].Join(1, "bulk");
        cluster.Nodes[1].Join(1, "bulk");
        cluster.RunFor(Second);
        var text = new byte[16 * 1024 * 1024];
        Array.Fill(text, (byte)'x');
        Assert.Equal(GroupRequestStatus.Accepted, cluster.Nodes[0].Send(slot, text).Status);
        Assert.Equal(GroupRequestStatus.TooLarge, cluster.Nodes[0].Send(slot, new byte[text.Length + 1]).Status);
        cluster.RunFor(20 * Second);

        Assert.Equal(1, cluster.Nodes[1].GroupMessageCount);
        Assert.EndsWith(new string('x', 1000), cluster.Nodes[1].GroupLog[^1], StringComparison.Ordinal);
        Assert.Equal("bulk: 1.1 says ".Length + text.Length, cluster.Nodes[1].GroupLog[^1].Length);
    }

    private static TestCluster CreateFormedCluster(int nodes)
    {
        var cluster = new TestCluster(nodes);
        cluster.StartAndFormRing();
        return cluster;
    }

    /// <summary>Partitions the cluster into the given number of lowest nodes and the remaining nodes.</summary>
    private static void Partition(TestCluster cluster, int first)
    {
        for (var left = 0; left < first; left++)
        {
            for (var right = first; right < cluster.Nodes.Count; right++)
            {
                cluster.BlockedPairs.Add((left, right));
                cluster.BlockedPairs.Add((right, left));
            }
        }
    }
}
