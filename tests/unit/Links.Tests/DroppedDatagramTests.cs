namespace Membership.Links.Tests;

/// <summary>Tests each reason for dropping a datagram, and that replayed or forged datagrams have no effect.</summary>
public sealed class DroppedDatagramTests
{
    private static readonly NodeId One = new(1), Two = new(2);
    private static readonly LinkId LinkA = new(0);

    [Fact]
    public void Datagram_without_a_body_is_dropped_as_too_short() =>
        AssertDropped(DropReason.TooShort, bytes => bytes[..WireHeader.HeaderAndTagBytes]);

    [Fact]
    public void Unknown_header_version_is_dropped() => AssertDropped(DropReason.UnknownVersion, bytes => WithByte(bytes, 0, 2));

    [Fact]
    public void Unknown_datagram_class_is_dropped_as_unknown_version() =>
        AssertDropped(DropReason.UnknownVersion, bytes => WithByte(bytes, 1, 2));

    [Fact]
    public void Length_field_mismatch_is_dropped_as_bad_length() => AssertDropped(DropReason.BadLength, bytes => [.. bytes, 0]);

    [Fact]
    public void Oversized_datagram_is_dropped_as_bad_length() => AssertDropped(DropReason.BadLength, bytes =>
    {
        var longer = new byte[9000];
        bytes.CopyTo(longer, 0);
        (longer[6], longer[7]) = (9000 & 255, 9000 >> 8);
        return longer;
    });

    [Fact]
    public void Unconfigured_sender_is_dropped_as_unknown_sender() =>
        AssertDropped(DropReason.UnknownSender, bytes => WithByte(bytes, 4, 77));

    [Fact]
    public void Own_node_id_as_sender_is_dropped_as_unknown_sender() =>
        AssertDropped(DropReason.UnknownSender, bytes => WithByte(bytes, 4, 1));

    [Fact]
    public void Unconfigured_source_address_is_dropped_as_unknown_source() =>
        AssertDropped(DropReason.UnknownSource, bytes => bytes, source: null);

    [Fact]
    public void Source_address_of_another_node_is_dropped_as_unknown_source() =>
        AssertDropped(DropReason.UnknownSource, bytes => bytes, source: new NodeId(3));

    [Fact]
    public void Key_id_missing_from_the_key_ring_is_dropped_as_unknown_key() =>
        AssertDropped(DropReason.UnknownKey, bytes => WithByte(bytes, 2, 9));

    [Fact]
    public void Unknown_sender_incarnation_is_dropped_as_stale_session() =>
        AssertDropped(DropReason.StaleSession, bytes => WithByte(bytes, 16, 99));

    [Fact]
    public void Modified_datagram_is_dropped_as_bad_tag() =>
        AssertDropped(DropReason.BadTag, bytes => WithByte(bytes, bytes.Length - 1, (byte)(bytes[^1] + 1)));

    [Fact]
    public void Duplicate_datagram_is_dropped_as_replay()
    {
        using var cluster = new TestCluster(3).StartAndWaitUntilConnected();
        var token = CaptureToken(cluster);
        cluster.Inject(cluster[1], LinkA, Two, token);

        cluster.Inject(cluster[1], LinkA, Two, token);

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.Replay));
        Assert.Single(cluster[1].ReceivedFrames);
    }

    [Fact]
    public void Token_received_on_another_link_is_dropped_as_wrong_target()
    {
        using var cluster = new TestCluster(3, TestCluster.CreateDefaultOptions() with { LinkCount = 2 }).StartAndWaitUntilConnected();

        cluster.Inject(cluster[1], new LinkId(1), Two, CaptureToken(cluster));

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.WrongTarget));
        Assert.Empty(cluster[1].ReceivedFrames);
    }

    [Fact]
    public void Token_redirected_to_another_node_is_dropped_as_wrong_target()
    {
        using var cluster = new TestCluster(3).StartAndWaitUntilConnected();

        cluster.Inject(cluster[3], LinkA, Two, CaptureToken(cluster));

        Assert.Equal(1, cluster[3].Links.GetDropCount(DropReason.WrongTarget));
        Assert.Empty(cluster[3].ReceivedFrames);
    }

    [Fact]
    public void Token_for_an_earlier_incarnation_is_dropped_as_wrong_target()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        cluster.ShouldDrop = packet => packet.To == Two; // node 2 does not learn of node 1's new incarnation
        cluster.Restart(cluster[1]);
        cluster.ShouldDrop = _ => false;
        var token = CaptureToken(cluster);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        cluster.Inject(cluster[1], LinkA, Two, token);

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.WrongTarget));
    }

    [Theory]
    [InlineData(0)]   // undefined kind
    [InlineData(200)]
    [InlineData(6)]   // a suspicion with a one-byte body
    [InlineData(7)]   // a leave with trailing bytes
    [InlineData(9)]   // a token without a target
    [InlineData(10)]  // a fragment without a header
    [InlineData(12)]  // a heartbeat without a target
    [InlineData(15)]  // a suspicion without a valid node id
    [InlineData(16)]  // the first unassigned kind
    public void Authenticated_but_invalid_body_is_dropped_as_malformed(byte kind)
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();

        cluster.Inject(cluster[1], LinkA, Two, new DatagramForger(cluster, Two).Seal([kind, 1]));

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.Malformed));
        Assert.Equal(cluster.Table.All, cluster[1].Links.ReachableNodes);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(6)]
    public void Retired_kind_of_body_is_dropped_as_malformed(byte kind)
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();

        cluster.Inject(cluster[1], LinkA, Two, new DatagramForger(cluster, Two).Seal([kind, .. new byte[37]]));

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.Malformed));
    }

    [Theory]
    [InlineData("")]               // no list at all
    [InlineData("01010002")]       // node 1 and one byte too many
    [InlineData("02010002000900")] // one node more than the count
    [InlineData("0301000200")]     // one node fewer than the count
    [InlineData("0202000100")]     // not sorted
    [InlineData("0201000100")]     // duplicate node
    [InlineData("0200000100")]     // node 0
    public void Malformed_node_list_is_rejected(string list) =>
        Assert.False(NodeListCodec.TryRead(Convert.FromHexString(list), new NodeTable([One, Two]), out _));

    [Fact]
    public void Node_list_longer_than_the_maximum_cluster_size_is_rejected()
    {
        byte[] list = [65, .. Enumerable.Range(1, 65).SelectMany(id => BitConverter.GetBytes((ushort)id))];

        Assert.False(NodeListCodec.TryRead(list, new NodeTable([One, Two]), out _));
    }

    [Fact]
    public void Unknown_nodes_in_a_node_list_are_ignored()
    {
        var theirs = new NodeTable([new NodeId(1), new NodeId(7), new NodeId(300), new NodeId(65535)]);
        var bytes = new byte[NodeListCodec.GetEncodedBytes(theirs.All)];
        NodeListCodec.Write(bytes, theirs.All, theirs);
        var mine = new NodeTable([new NodeId(2), new NodeId(7), new NodeId(65535)]);

        Assert.True(NodeListCodec.TryRead(bytes, mine, out var set));

        Assert.Equal([new NodeId(7), new NodeId(65535)], mine.ToNodeIds(set));
    }

    [Theory]
    [InlineData(0, 0, 100, 10)]      // fragment count of zero
    [InlineData(0, 65, 650, 10)]     // too many fragments
    [InlineData(3, 3, 30, 10)]       // index beyond the count
    [InlineData(0, 2, 10, 10)]       // the frame would fit into one fragment
    [InlineData(0, 2, 70000, 35000)] // exceeds the maximum frame size
    [InlineData(0, 1, 20, 9)]        // too few fragments: the rest would be stale bytes of an earlier frame
    [InlineData(0, 1, 10, 0)]        // fragment size of zero
    [InlineData(0, 2, -1, 65535)]    // frame size of 2^32-1
    [InlineData(0, 2, 18, 10)]       // the fragment has 9 bytes, but its header declares 10
    public void Fragment_with_an_inconsistent_header_is_dropped_as_bad_fragment(byte index, byte count, int frameBytes, int pieceBytes)
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        var body = new byte[1 + FragmentHeader.Bytes + 9];
        body[0] = (byte)DatagramBodyKind.Fragment;
        new FragmentHeader(1, index, count, frameBytes, pieceBytes).Write(body.AsSpan(1));

        cluster.Inject(cluster[1], LinkA, Two, new DatagramForger(cluster, Two).Seal(body));

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.BadFragment));
    }

    [Fact]
    public void Unsolicited_handshake_reply_is_dropped_as_unexpected()
    {
        using var cluster = new TestCluster(2);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        var replies = cluster.RecordedPackets.Where(packet => packet.To == One && packet.Bytes[1] == 0).ToList();

        cluster.Restart(cluster[2]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));
        foreach (var reply in replies) cluster.Inject(reply);

        Assert.True(cluster[1].Links.GetDropCount(DropReason.UnexpectedHandshake) >= 1);
        Assert.Equal(cluster.Table.All, cluster[1].Links.ReachableNodes);
    }

    [Fact]
    public void Replayed_hello_flood_gets_rate_limited_replies_without_amplification()
    {
        using var cluster = new TestCluster(2);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        var hello = cluster.RecordedPackets.First(packet => packet.To == One && packet.Bytes[1] == 0);
        cluster[1].Transmits.Clear();

        for (var i = 0; i < 10_000; i++) cluster.Inject(hello);

        Assert.InRange(cluster[1].Transmits.Count, 1, 20);
        Assert.All(cluster[1].Transmits, transmit => Assert.True(transmit.Bytes <= hello.Bytes.Length));
        Assert.InRange(cluster[1].Links.GetDropCount(DropReason.UnexpectedHandshake), 9_900, 10_000);
    }

    [Fact]
    public void Ring_settings_mismatch_is_reported_on_both_nodes_once_a_minute()
    {
        using var cluster = new TestCluster(2);
        cluster.Configure(cluster[2], options => options with { RingDigest = 0xabcdef });
        cluster.Start();
        cluster.RunFor(TimeSpan.FromSeconds(70));

        foreach (var node in cluster.Nodes)
        {
            Assert.True(node.Links.GetDropCount(DropReason.ConfigurationDiffers) > 2);
            Assert.Equal(2, node.Incompatibilities.Count);
            Assert.Contains("0000000000abcdef", node.Incompatibilities[0].Mine + node.Incompatibilities[0].Theirs);
            Assert.NotEqual(node.Incompatibilities[0].Mine, node.Incompatibilities[0].Theirs);
            Assert.Empty(node.PeerStateChanges);
        }
    }

    [Fact]
    public void Incompatible_wire_version_is_reported_on_both_nodes()
    {
        using var cluster = new TestCluster(2);
        cluster.Configure(cluster[1], options => options with { ProductVersion = "0.1.0" });
        cluster.Configure(cluster[2], options => options with { WireVersionMin = 3, WireVersionMax = 4, ProductVersion = "0.9.0" });
        cluster.Start();
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Contains("2-2 (product 0.1.0)", Assert.Single(cluster[1].Incompatibilities).Mine);
        Assert.Contains("3-4 (product 0.9.0)", cluster[1].Incompatibilities[0].Theirs);
        Assert.Contains("2-2 (product 0.1.0)", Assert.Single(cluster[2].Incompatibilities).Theirs);
        Assert.Empty(cluster[1].PeerStateChanges);
        Assert.Equal("0.9.0", cluster[1].GetPeerStatus(2).ProductVersion);
    }

    [Fact]
    public void Peer_with_only_a_lower_wire_version_is_reported_as_obsolete_when_it_answers_a_challenge()
    {
        using var cluster = new TestCluster(2);
        cluster.Configure(cluster[2], options => options with { WireVersionMin = 1, WireVersionMax = 1 });
        cluster.ShouldDrop = datagram => datagram.To == Two;
        cluster.Start();
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Single(cluster[1].Incompatibilities);
        Assert.Empty(cluster[1].ObsoletePeers);   // its hellos could be replays

        cluster.ShouldDrop = _ => false;
        cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.Equal([Two], cluster[1].ObsoletePeers);
        Assert.Empty(cluster[2].ObsoletePeers);
        Assert.Empty(cluster[1].PeerStateChanges);
    }

    [Fact]
    public void Peer_product_version_is_learned_in_the_handshake_and_updated_after_a_restart()
    {
        using var cluster = new TestCluster(2);
        cluster.Configure(cluster[1], options => options with { ProductVersion = "0.1.0" });
        cluster.Configure(cluster[2], options => options with { ProductVersion = "0.2.0" });
        Assert.Equal("", cluster[1].GetPeerStatus(2).ProductVersion);
        cluster.StartAndWaitUntilConnected();
        Assert.Equal(("0.2.0", "0.1.0"), (cluster[1].GetPeerStatus(2).ProductVersion, cluster[2].GetPeerStatus(1).ProductVersion));

        cluster.Restart(cluster[2], options => options with { ProductVersion = "0.3.0-rc.1" });
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Equal("0.3.0-rc.1", cluster[1].GetPeerStatus(2).ProductVersion);
    }

    [Fact]
    public void Replaying_all_traffic_to_the_same_incarnations_has_no_effect()
    {
        using var cluster = new TestCluster(3);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        cluster[2].Links.Send(cluster.Now, cluster.Table.All, SendTests.CreatePayload(50), cluster[2]);
        cluster[2].Links.Leave(cluster.Now, cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster.Restart(cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        AssertReplayHasNoEffect(cluster, cluster.RecordedPackets);
    }

    [Fact]
    public void Replaying_all_traffic_after_all_nodes_restarted_has_no_effect()
    {
        using var cluster = new TestCluster(3);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        cluster[2].Links.Send(cluster.Now, cluster.Table.All, SendTests.CreatePayload(50), cluster[2]);
        cluster[2].Links.Leave(cluster.Now, cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        var recording = cluster.RecordedPackets;
        cluster.RecordedPackets = null;
        foreach (var node in cluster.Nodes) cluster.Restart(node);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        AssertReplayHasNoEffect(cluster, recording);
        Assert.All(cluster.Nodes, node => Assert.True(node.Links.GetDropCount(DropReason.StaleSession) > 10));
    }

    [Fact]
    public void Replayed_traffic_does_not_make_a_dead_node_reachable()
    {
        using var cluster = new TestCluster(2);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        var recording = cluster.RecordedPackets;
        cluster.RecordedPackets = null;
        TestCluster.Kill(cluster[2]);
        cluster.Restart(cluster[1]);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster[1].PeerStateChanges.Clear();

        foreach (var packet in recording.Where(packet => packet.To == One)) cluster.Inject(packet);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Empty(cluster[1].PeerStateChanges);
        Assert.Equal(NodeSet.FromPosition(0), cluster[1].Links.ReachableNodes);
    }

    [Fact]
    public void Forged_counter_does_not_advance_the_replay_window()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        var token = CaptureToken(cluster);
        var forged = (byte[])token.Clone();
        forged[15] = 0x80; // raises the counter to at least 2^63

        cluster.Inject(cluster[1], LinkA, Two, forged);
        cluster.Inject(cluster[1], LinkA, Two, token);

        Assert.Equal(1, cluster[1].Links.GetDropCount(DropReason.BadTag));
        Assert.Single(cluster[1].ReceivedFrames);
    }

    [Fact]
    public void Wrong_cluster_key_or_cluster_name_fails_authentication()
    {
        foreach (var change in new Func<LinkOptions, LinkOptions>[]
        {
            options => options with { Keys = [new ClusterKey(1, true, TestCluster.CreateKey(2))] },
            options => options with { ClusterName = "other" },
        })
        {
            using var cluster = new TestCluster(2, ciphers: new AesGcmSuite());
            cluster.Configure(cluster[2], change);
            cluster.Start();
            cluster.RunFor(TimeSpan.FromSeconds(2));

            Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
            Assert.All(cluster.Nodes, node => Assert.True(node.Links.GetDropCount(DropReason.BadTag) > 4));
        }
    }

    [Fact]
    public void Mutated_and_random_datagrams_never_throw_change_peer_state_or_deliver_frames()
    {
        using var cluster = new TestCluster(3);
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        cluster[2].Links.Send(cluster.Now, cluster.Table.All, SendTests.CreatePayload(3000), cluster[2]);
        cluster[2].Links.Flush(cluster[2]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5)); // deliver the originals, so that an unchanged copy counts as a replay
        var originals = cluster.RecordedPackets.Where(packet => packet.To == One).Select(packet => packet.Bytes).ToArray();
        var random = new Random(20);
        var victim = cluster[1];
        victim.PeerStateChanges.Clear();
        victim.ReceivedFrames.Clear();

        for (var i = 0; i < 200_000; i++)
        {
            var bytes = (byte[])originals[random.Next(originals.Length)].Clone();
            var length = random.Next(3) == 0 ? random.Next(bytes.Length + 1) : bytes.Length;
            for (var flips = random.Next(4); flips >= 0; flips--) bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            if (random.Next(50) == 0) random.NextBytes(bytes);
            victim.Links.OnDatagram(cluster.Now, LinkA, Two, bytes.AsSpan(0, length), victim);
        }

        Assert.Empty(victim.PeerStateChanges);
        Assert.Empty(victim.ReceivedFrames);
    }

    [Fact]
    public void Authenticated_random_bodies_never_throw()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        var random = new Random(21);
        var forger = new DatagramForger(cluster, Two);
        for (var i = 0; i < 200_000; i++)
        {
            var body = new byte[1 + random.Next(60)];
            random.NextBytes(body);
            body[0] = (byte)random.Next(12);
            if (body[0] == (byte)DatagramBodyKind.Leaving) body[0] = 0;
            if (body.Length > 12 && random.Next(4) != 0)
                new DatagramDestination(One, cluster[1].Links.Incarnation.ShortId, LinkA).Write(body.AsSpan(1));
            cluster[1].Links.OnDatagram(cluster.Now, LinkA, Two, forger.Seal(body), cluster[1]);
            if (i % 1000 == 0) cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }

        cluster.RunFor(TimeSpan.FromSeconds(3));

        Assert.True(cluster[1].Links.GetDropCount(DropReason.Malformed) > 1000);
        Assert.True(cluster[1].Links.GetDropCount(DropReason.BadFragment) > 1000);
    }

    private static void AssertDropped(DropReason reason, Func<byte[], byte[]> change) => AssertDropped(reason, change, Two);

    private static void AssertDropped(DropReason reason, Func<byte[], byte[]> change, NodeId? source)
    {
        using var cluster = new TestCluster(3).StartAndWaitUntilConnected();
        var before = cluster[1].Links.GetDropCount(reason);

        cluster.Inject(cluster[1], LinkA, source, change(CaptureToken(cluster)));

        Assert.Equal(before + 1, cluster[1].Links.GetDropCount(reason));
        Assert.Empty(cluster[1].ReceivedFrames);
    }

    private static void AssertReplayHasNoEffect(TestCluster cluster, IReadOnlyList<Packet> recording)
    {
        foreach (var node in cluster.Nodes)
        {
            node.PeerStateChanges.Clear();
            node.LinkChanges.Clear();
            node.ReceivedFrames.Clear();
        }

        foreach (var packet in recording.ToArray()) cluster.Inject(packet);
        cluster.RunFor(TimeSpan.FromSeconds(1));

        foreach (var node in cluster.Nodes)
        {
            Assert.Empty(node.PeerStateChanges);
            Assert.Empty(node.LinkChanges);
            Assert.Empty(node.ReceivedFrames);
            Assert.Equal(cluster.Table.All, node.Links.ReachableNodes);
        }
    }

    /// <summary>Captures a token datagram from node 2 to node 1 without delivering it.</summary>
    private static byte[] CaptureToken(TestCluster cluster)
    {
        byte[]? token = null;
        var drops = cluster.ShouldDrop;
        cluster.ShouldDrop = packet =>
        {
            token = packet.Bytes;
            return true;
        };
        cluster[2].Links.SendTo(cluster.Now, One, SendTests.CreatePayload(64), cluster[2]);
        cluster[2].Links.Flush(cluster[2]);
        cluster.ShouldDrop = drops;
        return token ?? throw new InvalidOperationException("node 2 sent no datagram to node 1");
    }

    private static byte[] WithByte(byte[] bytes, int at, byte value)
    {
        var changed = (byte[])bytes.Clone();
        changed[at] = value;
        return changed;
    }

    /// <summary>Encrypts arbitrary datagram bodies, as a member that holds the cluster key could.</summary>
    private sealed class DatagramForger
    {
        private readonly NodeId _sender;
        private readonly IncarnationId _incarnation;
        private readonly ICipher _cipher;
        private ulong _counter = 1_000_000;

        public DatagramForger(TestCluster cluster, NodeId sender)
        {
            _sender = sender;
            _incarnation = cluster[sender.Value].Links.Incarnation;
            using var ring = new KeyRing([new ClusterKey(1, true, TestCluster.CreateKey(1))], "test", new KeyedHashSuite());
            _cipher = ring.CreateTrafficCipher(0, sender, _incarnation, LinkA, AeadAlgorithm.AesGcm);
        }

        public byte[] Seal(ReadOnlySpan<byte> body)
        {
            var datagram = new byte[WireHeader.HeaderAndTagBytes + body.Length];
            var header = new WireHeader(1, DatagramClass.Sealed, 1, LinkA, _sender, datagram.Length, ++_counter, _incarnation.ShortId);
            header.Write(datagram);
            var nonce = new byte[WireHeader.NonceBytes];
            header.WriteNonce(nonce);
            _cipher.Seal(nonce, datagram.AsSpan(0, WireHeader.Bytes), body, datagram.AsSpan(WireHeader.Bytes));
            return datagram;
        }
    }
}
