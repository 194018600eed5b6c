using Membership.Links;
using Xunit;

namespace Membership.Totem.Tests;

/// <summary>Regression tests for interleavings and malicious packets that broke the ring.</summary>
public sealed class RegressionTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Fact]
    public void Node_that_fails_to_receive_is_excluded_even_if_it_has_the_lowest_id()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring.ShouldDrop = (_, to, packet) => to == 1 && packet[0] == (byte)PacketKind.Data;
        ring[2].Submit("two");

        ring.RunFor(TimeSpan.FromMilliseconds(3900));

        Assert.Equal([2, 3], ring[2].Core.View!.Members.Select(member => (int)member.Node.Value));
        Assert.Equal(ring[2].Core.View!.Id, ring[3].Core.View!.Id);
    }

    [Fact]
    public void Recovery_terminates_although_a_member_receives_no_frames()
    {
        var ring = OrderingTests.CreateFormedRing(4);
        ring.ShouldDrop = (_, to, packet) => to == 1 && packet[0] == (byte)PacketKind.Data;
        ring[2].Submit("two");
        ring.Crash(4);

        Assert.True(ring.RunUntil(() => ring[2].Core.State == TotemState.Operational && ring[2].Core.View!.Members.Count == 2, Second * 5));
        Assert.Equal([2, 3], ring[2].Core.View!.Members.Select(member => (int)member.Node.Value));
        Assert.Equal("two", ring[3].DeliveredTexts);
    }

    [Fact]
    public void Recovery_can_retransmit_more_frames_than_fit_in_one_window()
    {
        var ring = new TestRing(6, options => options with { FramesInFlightMax = 64 });
        foreach (var (left, right) in CrossPartitionPairs()) ring.DisconnectPair(left, right);
        foreach (var node in ring.Nodes) node.Start();
        foreach (var group in new[] { 1, 3, 5 })
        {
            ring[group].MarkReachable(group);
            ring[group + 1].MarkReachable(group - 1);
        }

        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View?.Members.Count == 2), Second * 2));
        ring.RunFor(TimeSpan.FromMilliseconds(50));
        ring.ShouldDrop = (_, _, packet) => packet[0] == (byte)PacketKind.Data && (packet[1] & DataFrame.EncapsulatedFlag) == 0;
        foreach (var group in new[] { 1, 3, 5 })
        {
            for (var i = 0; i < 25; i++) ring[group].Submit(new byte[1300]);
        }

        ring.RunFor(TimeSpan.FromMilliseconds(20));
        foreach (var (left, right) in CrossPartitionPairs()) ring.ReconnectPair(left, right);

        Assert.True(ring.RunUntil(() => ring.Nodes.All(node => node.Core.View!.Members.Count == 6), Second * 4));
        ring.ShouldDrop = (_, _, _) => false;
        ring.RunFor(Second);
        Assert.All(ring.Nodes, node => Assert.True(node.DeliveredMessages.Count >= 25));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Frame_with_an_unassigned_sequence_number_does_not_block_delivery(int holder)
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring[holder].Submit("first");
        ring.RunFor(Second);
        for (var ahead = 2UL; ahead <= 4; ahead++)
            ring[1].ReceivePacket(1, ring[2].Incarnation, Frame(ring, ring.Table[1], new Seq(ahead), 0));
        ring[1].Submit("one");
        ring.RunFor(Second);

        Assert.All(ring.Nodes, node => Assert.Contains("one", node.DeliveredTexts));
    }

    [Fact]
    public void Frame_forged_with_the_receivers_node_id_is_not_delivered()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring[1].ReceivePacket(1, ring[2].Incarnation, Frame(ring, ring.Table[0], new Seq(1), 77));
        ring[1].Submit("one");
        ring.RunFor(Second);

        Assert.Equal("one", ring[1].DeliveredTexts);
    }

    [Fact]
    public void Token_is_accepted_only_from_the_predecessor()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        var token = new Token { Ring = ring[1].Core.View!.Id.Ring, TokenSeq = 1_000_000 };
        var packet = new byte[Token.BytesMax];
        var length = token.Write(packet);
        ring[1].ReceivePacket(1, ring[2].Incarnation, packet[..length]);
        ring[1].Submit("one");
        ring.RunFor(Second * 3);

        Assert.All(ring.Nodes, node => Assert.Single(node.Views));
        Assert.All(ring.Nodes, node => Assert.Equal("one", node.DeliveredTexts));
    }

    [Fact]
    public void Frame_too_large_to_encapsulate_in_recovery_is_dropped_as_malformed()
    {
        var ring = OrderingTests.CreateFormedRing(2);
        var packet = Frame(ring, ring.Table[1], new Seq(1), 1, 65_530 - DataFrame.HeaderBytes);
        ring[1].ReceivePacket(1, ring[2].Incarnation, packet);

        Assert.Equal(1, ring[1].Core.Counters.MalformedPackets);
        Assert.Equal(0, ring[1].Core.Counters.FramesReceived);
    }

    [Fact]
    public void Leaving_representative_completes_a_view_change_to_deliver_its_queued_messages()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring.ShouldDrop = (_, _, packet) => packet[0] == (byte)PacketKind.Token;
        ring[1].Submit("a");
        ring[1].Submit("b");
        ring.RunFor(TimeSpan.FromMilliseconds(20));
        for (var i = 0; i < 400; i++) ring[1].Submit(new byte[1300]);
        ring[3].MarkDead(0);
        ring[3].MarkReachable(0);
        ring.ShouldDrop = (_, _, _) => false;
        ring[1].Core.Leave(ring.Now, ring[1]);
        ring.RunFor(Second * 2);

        Assert.True(ring[1].HasLeft);
        Assert.Empty(ring[1].FailedMessageCounters);
        Assert.Equal(402, ring[2].DeliveredMessages.Count);
    }

    [Fact]
    public void Commit_token_with_huge_sequence_numbers_does_not_hang_a_node()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        var commit = new CommitToken(ring.Table);
        ring.ShouldDrop = (from, _, packet) =>
        {
            if (packet[0] != (byte)PacketKind.CommitToken || from != 2 || !commit.TryRead(packet.AsSpan(1))) return false;
            commit.SetOldRingState(
                1, commit.GetOldRingState(1) with { HighestSeq = new Seq(ulong.MaxValue), Aru = new Seq(ulong.MaxValue) });
            commit.Write(packet);
            return false;
        };
        ring[2].Submit("two");
        ring.RunFor(Second);
        ring[3].MarkDead(0);
        ring[3].MarkReachable(0);

        Assert.True(
            ring.RunUntil(() => ring.Nodes.All(node => node.Views.Count >= 3 && node.Core.State == TotemState.Operational), Second * 3));
    }

    [Fact]
    public void Commit_token_keeps_obligations_to_a_node_that_a_forwarding_member_does_not_know()
    {
        var all = new NodeTable([new NodeId(1), new NodeId(2), new NodeId(3)]);
        var withoutThird = new NodeTable([new NodeId(1), new NodeId(2)]);
        var (sent, forwarded, received) = (new CommitToken(all), new CommitToken(withoutThird), new CommitToken(all));
        var (obligations, packet) = (NodeSet.FromPosition(0).With(2), new byte[CommitToken.BytesMax]);
        sent.ResetForRing(new RingId(all[0], 8, 1));
        sent.HopCount = 1;
        for (var position = 0; position < 2; position++) sent.AddMember(position, 1, 1, NodeSet.FromPosition(0).With(1));
        sent.SetOldRingState(0, new OldRingState(new RingId(all[0], 4, 1), Seq.None, Seq.None, Seq.None, obligations, NodeSet.Empty));

        Assert.True(forwarded.TryRead(packet.AsSpan(1, sent.Write(packet) - 1)));
        Assert.True(received.TryRead(packet.AsSpan(1, forwarded.Write(packet) - 1)));

        Assert.Equal(obligations, received.GetOldRingState(0).Obligations);
    }

    /// <summary>Without the rows, a node between two partitions would agree with each of them in turn, and no ring would last.</summary>
    [Fact]
    public void Node_that_refuses_a_commit_token_keeps_the_connectivity_rows_of_its_peers()
    {
        var ring = OrderingTests.CreateFormedRing(4);
        var (commit, join) = (new CommitToken(ring.Table), new JoinMessage(ring.Table));
        NodeSet? rowsAfterRefusal = null;
        ring.ShouldDrop = (from, to, packet) =>
        {
            var hasRefused = ring[2].LogEvents.OfType<TotemLogEvent.CommitRefused>().Any();
            if (hasRefused && from == 2 && packet[0] == (byte)PacketKind.Join && join.TryRead(packet.AsSpan(1)))
                rowsAfterRefusal ??= join.NodesWithConnectivityRow;
            if (!hasRefused && to == 2 && packet[0] == (byte)PacketKind.CommitToken && commit.TryRead(packet.AsSpan(1)))
            {
                // An outdated row, in which node 3 hears no other node.
                commit.AddMember(2, commit.GetIncarnation(2), commit.GetGatherEpoch(2), NodeSet.FromPosition(2));
                commit.Write(packet);
            }

            return hasRefused && to == 2;   // no later Join restores the rows
        };

        ring.Crash(4);

        Assert.True(ring.RunUntil(() => rowsAfterRefusal is not null, Second * 2));
        Assert.Equal(ring.Table.All.Without(3), rowsAfterRefusal);
    }

    [Fact]
    public void Single_node_rings_merge_without_forming_again_alone()
    {
        var ring = OrderingTests.CreateFormedRing(2);
        ring.DisconnectPair(1, 2);
        ring.RunFor(Second * 10);
        foreach (var node in ring.Nodes) node.Views.Clear();

        ring.ReconnectPair(1, 2);
        ring.RunFor(Second * 5);

        Assert.All(ring.Nodes, node => Assert.Equal(2, Assert.Single(node.Views, view => !view.IsTransitional).Members.Count));
    }

    [Fact]
    public void Merge_does_not_exclude_a_member_whose_Join_is_late()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        for (var node = 1; node <= 2; node++) ring.DisconnectPair(node, 3);
        ring.RunFor(Second * 10);
        ring[1].Views.Clear();
        ring.ShouldDrop = (from, _, packet) => from == 2 && packet[0] == (byte)PacketKind.Join;
        for (var node = 1; node <= 2; node++) ring.ReconnectPair(node, 3);
        Assert.True(ring.RunUntil(() => ring[1].Core.State == TotemState.Gather, Second * 5));

        ring.RunFor(Second / 2);
        ring.ShouldDrop = (_, _, _) => false;
        ring.RunFor(Second * 5);

        Assert.Equal(3, Assert.Single(ring[1].Views, view => !view.IsTransitional).Members.Count);
    }

    [Fact]
    public void Leaving_node_reports_only_messages_without_a_sequence_number_as_failed()
    {
        var ring = OrderingTests.CreateFormedRing(3);
        ring.ShouldDrop = (from, _, packet) => from == 3 && packet[0] == (byte)PacketKind.Token && ring[1].DeliveredMessages.Count > 0;
        ring[1].Submit("first");
        ring[1].Submit("ordered", DeliveryLevel.Safe);
        Assert.True(ring.RunUntil(() => ring[3].DeliveredMessages.Count > 0, Second));
        ring.ShouldDrop = (_, to, _) => to == 1;
        ring[1].Submit("queued");

        ring[1].Core.Leave(ring.Now, ring[1]);
        ring.RunFor(Second * 5);

        Assert.True(ring[1].HasLeft);
        Assert.Equal(("first", "first ordered"), (ring[1].DeliveredTexts, ring[2].DeliveredTexts));
        Assert.Equal([3UL], ring[1].FailedMessageCounters);
    }

    [Fact]
    public void Survivors_deliver_the_same_messages_after_loss_and_a_crash_with_a_post_token_window()
    {
        for (var seed = 0; seed < 20; seed++)
        {
            var random = new Random(seed);
            var ring = OrderingTests.CreateFormedRing(4, options => options with { PostTokenBytes = 4096 });
            ring.ShouldDrop = (_, _, _) => random.NextDouble() < 0.1;
            for (var i = 0; i < 60; i++)
            {
                foreach (var node in ring.Nodes)
                    node.Submit(new byte[random.Next(3000)], i % 4 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
                ring.RunFor(TimeSpan.FromMicroseconds(random.Next(500)));
            }

            ring.Crash(4);
            ring.RunFor(Second * 8);

            var survivors = ring.Nodes.Take(3).ToList();
            Assert.All(survivors, node => Assert.Equal(3, node.Core.View!.Members.Count));
            Assert.Single(survivors.Select(node => node.DeliveredTexts).Distinct());
            Assert.All(
                survivors, node => Assert.Equal(60, node.DeliveredMessages.Count(m => m.Delivery.Sender == ring.Table[node.Position])));
        }
    }

    private static byte[] Frame(TestRing ring, NodeId sender, Seq seq, ulong counter, int body = 12)
    {
        var frame = new byte[DataFrame.HeaderBytes + body];
        DataFrame.WriteHeader(frame, 0, sender, ring[1].Core.View!.Id.Ring, seq, counter);
        var piece = frame.AsSpan(DataFrame.HeaderBytes);
        piece[0] = MessagePiece.FirstFlag | MessagePiece.LastFlag;
        System.Buffers.Binary.BinaryPrimitives.WriteUInt16LittleEndian(piece[2..], (ushort)(body - 4));
        return frame;
    }

    private static IEnumerable<(int Left, int Right)> CrossPartitionPairs() =>
        from left in Enumerable.Range(1, 6)
        from right in Enumerable.Range(1, 6)
        where left < right && (left - 1) / 2 != (right - 1) / 2
        select (left, right);
}
