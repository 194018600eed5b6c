using Membership.Links;
using Xunit;

namespace Membership.Totem.Tests;

public sealed class DataStructureTests
{
    [Fact]
    public void Clique_selection_matches_a_brute_force_search()
    {
        var random = new Random(5);
        for (var run = 0; run < 300; run++)
        {
            var nodes = random.Next(1, 10);
            var votes = Enumerable.Range(0, nodes).Select(_ => (ulong)random.Next(1, 3)).ToArray();
            var matrix = new ConnectivityMatrix();
            for (var left = 0; left < nodes; left++)
            {
                for (var right = left + 1; right < nodes; right++)
                {
                    if (random.NextDouble() < 0.6) matrix.Connect(left, right);
                }
            }

            var all = new NodeSet((1UL << nodes) - 1);
            var cliques = new MembershipCliqueFinder(nodes, votes);
            for (var self = 0; self < nodes; self++)
                Assert.Equal(FindCliqueByBruteForce(self, all, matrix, cliques), cliques.FindMembershipOf(self, all, matrix));
        }
    }

    /// <summary>Releases with different step limits agree as long as the search is exact.</summary>
    [Theory]
    [InlineData(10)]
    [InlineData(20)]
    [InlineData(64)]
    public void Clique_selection_among_64_nodes_is_exact_with_ten_disconnected_pairs(int affectedNodesMax)
    {
        const int Nodes = NodeTable.NodesMax, Pairs = 10;
        var all = new NodeSet(ulong.MaxValue);
        var random = new Random(affectedNodesMax);
        for (var run = 0; run < 100; run++)
        {
            var contacts = Enumerable.Repeat(all, Nodes).ToArray();
            NodeSet[] choices = [all];   // every way to drop one node of each pair
            for (var pair = 0; pair < Pairs; pair++)
            {
                var left = random.Next(affectedNodesMax);
                var right = (left + random.Next(1, affectedNodesMax)) % affectedNodesMax;
                contacts[left] = contacts[left].Without(right);
                choices = [.. choices.SelectMany(choice => new[] { choice.Without(left), choice.Without(right) })];
            }

            var matrix = new ConnectivityMatrix();
            matrix.ConnectMutualContacts(all, contacts);
            var cliques = new MembershipCliqueFinder(Nodes, [.. Enumerable.Range(0, Nodes).Select(_ => (ulong)random.Next(1, 3))]);
            var best = choices.MaxBy(choice => (cliques.SumVotes(choice), choice.Count, RankByLowestIds(choice)));

            Assert.Equal(best, cliques.FindMembershipOf(best.FirstPosition, all, matrix));
        }

        static ulong RankByLowestIds(NodeSet nodes)
        {
            var rank = 0UL;
            foreach (var position in nodes) rank |= 1UL << (Nodes - 1 - position);
            return rank;
        }
    }

    [Fact]
    public void Every_node_computes_the_same_partition_of_the_same_matrix()
    {
        var matrix = new ConnectivityMatrix();
        foreach (var (left, right) in new[] { (0, 1), (0, 2), (1, 3), (2, 3) }) matrix.Connect(left, right);
        var cliques = new MembershipCliqueFinder(4, []);
        var all = new NodeSet(0b1111);

        Assert.Equal(new NodeSet(0b0011), cliques.FindMembershipOf(0, all, matrix));
        Assert.Equal(new NodeSet(0b0011), cliques.FindMembershipOf(1, all, matrix));
        Assert.Equal(new NodeSet(0b1100), cliques.FindMembershipOf(2, all, matrix));
        Assert.Equal(new NodeSet(0b1100), cliques.FindMembershipOf(3, all, matrix));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Messages_round_trip_through_frame_packing_and_reassembly(int seed)
    {
        var random = new Random(seed);
        var queue = new SendQueue(64 * 1024 * 1024);
        var sent = new List<(byte[] Bytes, DeliveryLevel Level)>();
        for (var i = 1UL; i <= 400; i++)
        {
            var bytes = new byte[random.Next(10) == 0 ? random.Next(70_000) : random.Next(200)];
            random.NextBytes(bytes);
            var level = (DeliveryLevel)random.Next(2);
            sent.Add((bytes, level));
            Assert.True(queue.TryAdd(i, level, (byte)i, [], bytes));
        }

        var received = new List<(byte[] Bytes, DeliveryLevel Level)>();
        var reassembly = new MessageReassembly(1 << 20);
        var body = new byte[1394];
        var expected = 1UL;
        while (!queue.IsEmpty)
        {
            var length = queue.PackIntoFrame(body, out var counter, out var isSafe);
            var pieces = new MessagePieceReader(body.AsSpan(0, length));
            var endsSafe = false;
            for (; pieces.TryNext(out var piece); counter++)
            {
                endsSafe |= piece.IsLast && piece.Level == DeliveryLevel.Safe;
                if (!piece.IsWhole && !reassembly.AddFragment(counter, piece)) continue;
                Assert.Equal(expected++, counter);
                received.Add((piece.IsWhole ? piece.Payload.ToArray() : reassembly.CompletedMessage.ToArray(), piece.Level));
            }

            Assert.False(pieces.IsMalformed);
            Assert.Equal(isSafe, endsSafe);
        }

        Assert.Equal(0, queue.QueuedBytes);
        Assert.Equal(sent.Count, received.Count);
        Assert.All(sent.Zip(received), pair =>
            Assert.True(pair.First.Level == pair.Second.Level && pair.First.Bytes.AsSpan().SequenceEqual(pair.Second.Bytes)));
    }

    [Fact]
    public void A_rewound_message_starts_over_from_its_first_byte()
    {
        var queue = new SendQueue(1 << 20);
        var payload = new byte[5000];
        new Random(9).NextBytes(payload);
        queue.TryAdd(1, DeliveryLevel.Agreed, 0, [], payload);
        var body = new byte[1000];
        queue.PackIntoFrame(body, out _, out _);
        queue.RestartFirstMessage();

        var reassembly = new MessageReassembly(1 << 20);
        var isComplete = false;
        while (!queue.IsEmpty)
        {
            var length = queue.PackIntoFrame(body, out var counter, out _);
            var pieces = new MessagePieceReader(body.AsSpan(0, length));
            while (pieces.TryNext(out var piece)) isComplete |= reassembly.AddFragment(counter, piece);
        }

        Assert.True(isComplete);
        Assert.Equal(payload, reassembly.CompletedMessage.ToArray());
    }

    [Fact]
    public void Send_queue_accepts_one_oversized_message_when_empty_and_rejects_more_when_full()
    {
        var queue = new SendQueue(1000);

        Assert.True(queue.TryAdd(1, DeliveryLevel.Agreed, 0, [], new byte[5000]));
        Assert.False(queue.TryAdd(2, DeliveryLevel.Agreed, 0, [], new byte[1]));
    }

    [Fact]
    public void Out_of_sequence_or_oversized_fragment_discards_the_partial_message()
    {
        var reassembly = new MessageReassembly(100);
        Assert.False(reassembly.AddFragment(1, new MessagePiece(MessagePiece.FirstFlag, 0, 0, 6, "abc"u8)));
        Assert.False(reassembly.AddFragment(1, new MessagePiece(MessagePiece.LastFlag, 0, 2, 0, "def"u8)));
        Assert.False(reassembly.AddFragment(1, new MessagePiece(MessagePiece.LastFlag, 0, 1, 0, "def"u8)));
        Assert.False(reassembly.AddFragment(2, new MessagePiece(MessagePiece.FirstFlag, 0, 0, 101, "abc"u8)));
        Assert.False(reassembly.AddFragment(3, new MessagePiece(MessagePiece.FirstFlag, 0, 0, 5, "abc"u8)));
        Assert.False(reassembly.AddFragment(3, new MessagePiece(MessagePiece.LastFlag, 0, 1, 0, "def"u8)));
    }

    [Fact]
    public void Window_advances_aru_when_gaps_fill_and_releases_only_stable_delivered_frames()
    {
        var window = new MessageWindow(8, new FramePool());
        Assert.True(window.TryAdd(new Seq(2), [1]));
        Assert.Equal(Seq.None, window.Aru);
        Assert.True(window.TryAdd(new Seq(1), [1]));
        Assert.Equal(new Seq(2), window.Aru);
        Assert.False(window.TryAdd(new Seq(2), [1]));
        Assert.True(window.TryAdd(new Seq(5), [1]));
        Assert.True(window.TryFindMissing(window.Aru, new Seq(5), out var missing));
        Assert.Equal(new SeqRange(new Seq(3), 2), missing);
        Assert.False(window.TryAdd(new Seq(9), [1]));

        window.MarkDelivered(new Seq(1));
        window.ReleaseStableFrames(new Seq(2));

        Assert.Equal(new Seq(1), window.ReleasedSeq);
        Assert.True(window.HasReceived(new Seq(1)));
        Assert.True(window.TryAdd(new Seq(9), [1]));
    }

    [Fact]
    public void Flap_hold_down_starts_at_the_third_flap_and_doubles_up_to_a_minute()
    {
        var holdDown = new FlapDamper();
        var at = new Instant(0);
        var times = new List<double>();
        for (var i = 0; i < 10; i++)
        {
            var time = holdDown.RecordFlap(at);
            times.Add(time.TotalSeconds);
            at += time + TimeSpan.FromSeconds(2);
        }

        Assert.Equal([0, 0, 1, 2, 4, 8, 16, 32, 60, 60], times);
        Assert.Equal(TimeSpan.Zero, holdDown.RecordFlap(at + TimeSpan.FromSeconds(200)));
    }

    [Fact]
    public void Hold_down_stays_capped_at_a_minute_after_years_of_flapping()
    {
        var (holdDown, at, time) = (new FlapDamper(), new Instant(0), TimeSpan.Zero);

        for (var flap = 0; flap < 2_000_000; flap++)
            at += time = flap % 7 == 6 ? holdDown.RecordReceiveFailure(at) : holdDown.RecordFlap(at);

        Assert.Equal(TimeSpan.FromMinutes(1), time);
    }

    [Fact]
    public void Merge_backoff_doubles_and_is_capped_at_30_seconds()
    {
        var delay = TimeSpan.Zero;

        var delays = Enumerable.Range(0, 100_000).Select(_ => (delay = MergeBackoff.GetNextDelay(delay)).TotalSeconds).ToList();

        Assert.Equal([1, 2, 4, 8, 16], delays.Take(5));
        Assert.Equal([30], delays.Skip(5).Distinct());
    }

    [Fact]
    public void Send_allowance_per_token_visit_respects_the_window_visit_limit_and_fair_share()
    {
        var flow = new FlowControl(100_000, 40_000);
        Assert.Equal(40_000, flow.GetSendAllowance(0, 0, 500_000));
        Assert.Equal(10_000, flow.GetSendAllowance(90_000, 0, 500_000));
        Assert.Equal(0, flow.GetSendAllowance(200_000, 0, 500_000));
        Assert.Equal(25_000, flow.GetSendAllowance(0, 300_000, 100_000));
        Assert.Equal(FlowControl.FairShareBytesMin, flow.GetSendAllowance(0, 10_000_000, 10));

        Assert.Equal(30_000u, flow.UpdateRotationBytes(0, 30_000));
        Assert.Equal(10_000u, flow.UpdateRotationBytes(30_000, 10_000));
    }

    [Fact]
    public void Mutated_packets_never_throw_and_the_ring_ends_with_all_members()
    {
        var random = new Random(11);
        var ring = OrderingTests.CreateFormedRing(3);
        var corpus = new List<byte[]>();
        ring.ShouldDrop = (_, _, packet) =>
        {
            if (corpus.Count < 500) corpus.Add(packet);
            return false;
        };
        for (var i = 0; i < 20; i++) ring[(i % 3) + 1].Submit(new byte[random.Next(3000)]);
        ring.RunFor(TimeSpan.FromSeconds(1));
        ring.DisconnectPair(2, 3);
        ring.RunFor(TimeSpan.FromSeconds(1));
        ring.ReconnectPair(2, 3);
        ring.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal(
            7,
            corpus.Select(packet => packet[0]).Distinct().Count(kind => kind is >= 1 and <= 7)
            + (corpus.Any(packet => packet[0] == 5) ? 0 : 1));

        for (var i = 0; i < 50_000; i++)
        {
            var packet = (byte[])corpus[random.Next(corpus.Count)].Clone();
            if (random.Next(3) == 0) packet = packet[..random.Next(packet.Length + 1)];
            for (var flips = random.Next(4); flips > 0 && packet.Length > 1; flips--)
                packet[1 + random.Next(packet.Length - 1)] = (byte)random.Next(256);
            var target = ring.Nodes[random.Next(3)];
            target.ReceivePacket((target.Position + 1) % 3, ring.Nodes[(target.Position + 1) % 3].Incarnation, packet);
        }

        ring.RunFor(TimeSpan.FromSeconds(30));
        Assert.All(ring.Nodes, node => Assert.Equal(3, node.Core.View!.Members.Count));
    }

    private static NodeSet FindCliqueByBruteForce(int self, NodeSet all, ConnectivityMatrix matrix, MembershipCliqueFinder cliques)
    {
        var rest = all;
        while (true)
        {
            var best = NodeSet.Empty;
            for (var bits = 1UL; bits <= all.Bits; bits++)
            {
                var set = new NodeSet(bits);
                if (!rest.Contains(set) || !IsClique(set, matrix)) continue;
                if (best.IsEmpty || cliques.IsStronger(set, best) || (!cliques.IsStronger(best, set) && IsLower(set, best))) best = set;
            }

            if (best.Contains(self)) return best;
            rest -= best;
        }
    }

    private static bool IsLower(NodeSet left, NodeSet right) =>
        left != right && left.Contains(new NodeSet(left.Bits ^ right.Bits).FirstPosition);

    private static bool IsClique(NodeSet set, ConnectivityMatrix matrix)
    {
        foreach (var node in set)
        {
            if (!matrix.Neighbours(node).With(node).Contains(set)) return false;
        }

        return true;
    }
}
