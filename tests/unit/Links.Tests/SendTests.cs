namespace Membership.Links.Tests;

/// <summary>Tests sending and receiving frames: batching, fragmentation, link policies and key rotation.</summary>
public sealed class SendTests
{
    private static readonly NodeId Two = new(2), Three = new(3);
    private static readonly LinkId LinkA = new(0), LinkB = new(1);

    [Fact]
    public void Frame_reaches_every_target_once_and_intact()
    {
        using var cluster = new TestCluster(3).StartAndWaitUntilConnected();
        var frame = CreatePayload(1000);

        Send(cluster[1], cluster.Table.All, frame);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Equal(frame, Assert.Single(cluster[2].ReceivedFrames).Frame);
        Assert.Equal(frame, Assert.Single(cluster[3].ReceivedFrames).Frame);
        Assert.Equal(cluster[1].Links.Incarnation, cluster[3].ReceivedFrames[0].Boot);
        Assert.Empty(cluster[1].ReceivedFrames);
    }

    [Fact]
    public void Token_reaches_only_its_target()
    {
        using var cluster = new TestCluster(3).StartAndWaitUntilConnected();

        cluster[1].Links.SendTo(cluster.Now, Two, CreatePayload(100), cluster[1]);
        cluster[1].Links.Flush(cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Equal(CreatePayload(100), Assert.Single(cluster[2].ReceivedFrames).Frame);
        Assert.Empty(cluster[3].ReceivedFrames);
    }

    [Fact]
    public void Same_size_frames_are_sent_in_one_batch_with_identical_bytes_for_all_targets()
    {
        using var cluster = new TestCluster(4).StartAndWaitUntilConnected();
        cluster.RecordedPackets = [];
        cluster[1].Transmits.Clear();
        for (var i = 0; i < 10; i++) cluster[1].Links.Send(cluster.Now, cluster.Table.All, CreatePayload(500, i), cluster[1]);
        cluster[1].Links.Send(cluster.Now, cluster.Table.All, CreatePayload(20), cluster[1]);

        cluster[1].Links.Flush(cluster[1]);

        var transmit = Assert.Single(cluster[1].Transmits);
        Assert.Equal((cluster.Table.All.Without(0), (10 * 541) + 61, 541), (transmit.Targets, transmit.Bytes, transmit.SegmentBytes));
        var perTarget = cluster.RecordedPackets.GroupBy(packet => packet.To)
            .Select(group => group.Select(packet => Convert.ToHexString(packet.Bytes)).ToArray())
            .ToArray();
        Assert.Equal(3, perTarget.Length);
        Assert.Equal(perTarget[0], perTarget[1]);
        Assert.Equal(perTarget[0], perTarget[2]);
    }

    [Fact]
    public void A_shorter_frame_closes_the_batch_and_a_longer_one_opens_the_next()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        cluster[1].Transmits.Clear();
        foreach (var size in new[] { 100, 100, 50, 50, 200 })
            cluster[1].Links.Send(cluster.Now, cluster.Table.All, CreatePayload(size), cluster[1]);

        cluster[1].Links.Flush(cluster[1]);

        Assert.Equal([(141 * 2) + 91, 91, 241], cluster[1].Transmits.Select(transmit => transmit.Bytes));
    }

    [Fact]
    public void Frames_and_tokens_keep_their_order_on_the_wire()
    {
        using var cluster = new TestCluster(3).StartAndWaitUntilConnected();
        var random = new Random(3);
        for (var i = 0; i < 500; i++)
        {
            var frame = CreatePayload(random.Next(10, 30) * 10, i);
            if (random.Next(3) == 0) cluster[1].Links.SendTo(cluster.Now, Two, frame, cluster[1]);
            else cluster[1].Links.Send(cluster.Now, random.Next(2) == 0 ? cluster.Table.All : NodeSet.FromPosition(1), frame, cluster[1]);
        }
        cluster[1].Links.Flush(cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        random = new Random(3);
        var expected = new List<byte[]>();
        for (var i = 0; i < 500; i++)
        {
            expected.Add(CreatePayload(random.Next(10, 30) * 10, i));
            if (random.Next(3) != 0) random.Next(2);
        }
        Assert.Equal(expected, cluster[2].ReceivedFrames.Select(received => received.Frame));
    }

    [Fact]
    public void Batch_never_exceeds_64_datagrams_or_65000_bytes()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        cluster[1].Transmits.Clear();
        for (var i = 0; i < 200; i++) cluster[1].Links.Send(cluster.Now, cluster.Table.All, CreatePayload(100), cluster[1]);
        for (var i = 0; i < 30; i++) cluster[1].Links.Send(cluster.Now, cluster.Table.All, CreatePayload(8000), cluster[1]);
        cluster[1].Links.Flush(cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.All(cluster[1].Transmits, transmit => Assert.True(transmit.Bytes <= 65_000 && transmit.Bytes <= 64 * transmit.SegmentBytes));
        Assert.Equal(230, cluster[2].ReceivedFrames.Count);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(1179)]
    [InlineData(1180)]
    [InlineData(1181)]
    [InlineData(1190)]
    [InlineData(1191)]
    [InlineData(1192)]
    [InlineData(2400)]
    [InlineData(65536)]
    public void Frames_of_any_size_arrive_intact_over_the_minimum_path_MTU(int size)
    {
        using var cluster = new TestCluster(3, TestCluster.CreateDefaultOptions() with { DatagramBytesMax = 1232 })
            .StartAndWaitUntilConnected();
        var frame = CreatePayload(size);

        Send(cluster[1], cluster.Table.All, frame);
        cluster[1].Links.SendTo(cluster.Now, Two, frame, cluster[1]);
        cluster[1].Links.Flush(cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Equal([frame, frame], cluster[2].ReceivedFrames.Select(received => received.Frame));
        Assert.Equal([frame], cluster[3].ReceivedFrames.Select(received => received.Frame));
    }

    [Fact]
    public void Frame_above_the_maximum_size_is_rejected()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        Assert.Throws<ArgumentException>(() => Send(cluster[1], cluster.Table.All, new byte[LinkLayer.FragmentedFrameBytesMax + 1]));
    }

    [Fact]
    public void Frame_is_fragmented_only_for_the_peer_with_a_small_path_MTU()
    {
        using var cluster = new TestCluster(3);
        cluster.ShouldDrop = packet => packet.To == Three && packet.Bytes.Length > 1500;
        cluster.StartAndWaitUntilConnected();
        cluster[1].Transmits.Clear();
        var frame = CreatePayload(4000);

        Send(cluster[1], cluster.Table.All, frame);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Equal(
            [(NodeSet.FromPosition(1), 4041), (NodeSet.FromPosition(2), 4000 + (3 * 53))],
            cluster[1].Transmits.Select(transmit => (transmit.Targets, transmit.Bytes)));
        Assert.Equal(frame, Assert.Single(cluster[2].ReceivedFrames).Frame);
        Assert.Equal(frame, Assert.Single(cluster[3].ReceivedFrames).Frame);
    }

    [Fact]
    public void Fragmented_frame_arrives_intact_or_not_at_all_under_packet_loss()
    {
        using var cluster = new TestCluster(2, TestCluster.CreateDefaultOptions() with { DatagramBytesMax = 1232 })
            .StartAndWaitUntilConnected();
        cluster.LossProbability = 0.02;
        for (var i = 0; i < 200; i++)
        {
            Send(cluster[1], cluster.Table.All, CreatePayload(20_000, i));
            cluster.RunFor(TimeSpan.FromMilliseconds(2));
        }

        Assert.InRange(cluster[2].ReceivedFrames.Count, 100, 190);
        var all = Enumerable.Range(0, 200).Select(i => Convert.ToHexString(CreatePayload(20_000, i))).ToHashSet();
        Assert.All(cluster[2].ReceivedFrames, received => Assert.Contains(Convert.ToHexString(received.Frame), all));
        Assert.Equal(
            cluster[2].ReceivedFrames.Count,
            cluster[2].ReceivedFrames.Select(received => Convert.ToHexString(received.Frame)).Distinct().Count());
    }

    [Fact]
    public void Passive_policy_uses_the_highest_priority_link_that_is_up()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(
            2, 600, TestCluster.CreateDefaultOptions() with { LinkCount = 2, LinkPriorities = [1, 5] });
        Assert.Equal([LinkB], LinksUsed(cluster, 10));

        cluster.ShouldDrop = packet => packet.Link == LinkB;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal([LinkA], LinksUsed(cluster, 10));
        Assert.Equal(LinkState.Down, cluster[1].GetPeerStatus(2).Links[1].State);
        Assert.Equal(PeerState.Reachable, cluster[1].GetPeerStatus(2).State);

        cluster.ShouldDrop = _ => false;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal([LinkB], LinksUsed(cluster, 10));
    }

    [Fact]
    public void One_way_link_is_not_used_while_another_link_is_up()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(2, 600, TestCluster.CreateDefaultOptions() with { LinkCount = 2 });
        cluster.ShouldDrop = packet => packet.Link == LinkA && packet.From == Two;
        cluster.RunFor(TimeSpan.FromSeconds(1));

        Assert.Equal([LinkB], LinksUsed(cluster, 10));
        Assert.Equal(
            (LinkState.OneWay, false, true),
            (cluster[1].GetPeerStatus(2).Links[0].State, cluster[1].GetPeerStatus(2).Links[0].IsReceiving,
                cluster[1].GetPeerStatus(2).Links[0].IsPeerReceiving));
        Assert.Equal(
            (LinkState.OneWay, true, false),
            (cluster[2].GetPeerStatus(1).Links[0].State, cluster[2].GetPeerStatus(1).Links[0].IsReceiving,
                cluster[2].GetPeerStatus(1).Links[0].IsPeerReceiving));
        Assert.DoesNotContain(cluster[1].PeerStateChanges, change => change.State == PeerState.Dead);
    }

    [Fact]
    public void Active_policy_delivers_a_frame_once_per_link()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(
            2, 600, TestCluster.CreateDefaultOptions() with { LinkCount = 3, Policy = LinkPolicy.Active });

        Send(cluster[1], cluster.Table.All, CreatePayload(100));
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Equal(3, cluster[2].ReceivedFrames.Count);
        Assert.Equal([LinkA, LinkB, new LinkId(2)], LinksUsed(cluster, 1));
    }

    [Fact]
    public void Active_policy_reassembles_a_frame_from_fragments_of_different_links()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(
            2, 600, TestCluster.CreateDefaultOptions() with { LinkCount = 2, Policy = LinkPolicy.Active, DatagramBytesMax = 1232 });
        cluster.LossProbability = 0.2;
        for (var i = 0; i < 100; i++)
        {
            Send(cluster[1], cluster.Table.All, CreatePayload(3000, i));
            cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }

        // A single link would deliver only about half of the frames.
        Assert.True(cluster[2].ReceivedFrames.Count >= 80, $"{cluster[2].ReceivedFrames.Count} of 100");
    }

    [Fact]
    public void Round_robin_policy_alternates_between_links()
    {
        using var cluster = FailureDetectionTests.CreateRingCluster(
            3, 600, TestCluster.CreateDefaultOptions() with { LinkCount = 2, Policy = LinkPolicy.RoundRobin });

        var used = Enumerable.Range(0, 4).Select(_ => Assert.Single(LinksUsed(cluster, 1))).ToArray();
        cluster.RunFor(TimeSpan.FromMilliseconds(5));
        Assert.Equal([used[0], used[1], used[0], used[1]], used);
        Assert.NotEqual(used[0], used[1]);
        cluster[2].ReceivedFrames.Clear();
        for (var i = 0; i < 10; i++) Send(cluster[1], cluster.Table.All, CreatePayload(10, i));
        cluster.RunFor(TimeSpan.FromMilliseconds(5));
        Assert.Equal(10, cluster[2].ReceivedFrames.Count);
    }

    [Fact]
    public void Keys_rotate_without_a_lost_frame_or_a_new_session()
    {
        var (old, next) = (TestCluster.CreateKey(1), TestCluster.CreateKey(2));
        using var cluster = new TestCluster(3, ciphers: new AesGcmSuite()).StartAndWaitUntilConnected();
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();
        var steps = new ClusterKey[][]
        {
            [new(1, true, old), new(2, false, next)],
            [new(1, false, old), new(2, true, next)],
            [new(2, true, next)],
        };

        var sent = 0;
        foreach (var keys in steps)
        {
            foreach (var node in cluster.Nodes)
            {
                node.Links.ReplaceKeys(keys, node);
                foreach (var sender in cluster.Nodes) Send(sender, cluster.Table.All, CreatePayload(100, sent));
                sent++;
                cluster.RunFor(TimeSpan.FromMilliseconds(50));
            }
        }

        Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
        Assert.All(cluster.Nodes, node => Assert.Equal(sent * 2, node.ReceivedFrames.Count));
        Assert.All(cluster.Nodes, node => Assert.Equal(0, node.Links.GetDropCount(DropReason.UnknownKey)));
    }

    [Fact]
    public void Invalid_key_sets_are_rejected_and_a_new_key_under_an_old_id_fails_authentication()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();

        Assert.Throws<ArgumentException>(
            () => cluster[1].Links.ReplaceKeys([new ClusterKey(1, false, TestCluster.CreateKey(1))], cluster[1]));
        Assert.Throws<ArgumentException>(() => cluster[1].Links.ReplaceKeys([new ClusterKey(1, true, new byte[31])], cluster[1]));
        Assert.Throws<ArgumentException>(() =>
            cluster[1].Links.ReplaceKeys(
                [new ClusterKey(1, true, TestCluster.CreateKey(1)), new ClusterKey(1, false, TestCluster.CreateKey(2))], cluster[1]));
        cluster[2].Links.ReplaceKeys([new ClusterKey(1, true, TestCluster.CreateKey(9))], cluster[2]);
        Send(cluster[2], cluster.Table.All, CreatePayload(10));
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.True(cluster[1].Links.GetDropCount(DropReason.BadTag) > 0);
        Assert.Empty(cluster[1].ReceivedFrames);
    }

    [Fact]
    public void Hosts_with_and_without_AES_instructions_interoperate()
    {
        using var cluster = new TestCluster(2, ciphers: new AesGcmSuite());
        cluster.Ciphers = new AesGcmSuite(LibCrypto.Instance, hasAesInstructions: false);
        cluster.Configure(cluster[2], options => options);
        cluster.StartAndWaitUntilConnected();

        Send(cluster[1], cluster.Table.All, CreatePayload(10));
        Send(cluster[2], cluster.Table.All, CreatePayload(20));
        cluster.RunFor(TimeSpan.FromMilliseconds(5));

        Assert.Equal(CreatePayload(10), Assert.Single(cluster[2].ReceivedFrames).Frame);
        Assert.Equal(CreatePayload(20), Assert.Single(cluster[1].ReceivedFrames).Frame);
    }

    internal static byte[] CreatePayload(int count, int seed = 1)
    {
        var bytes = new byte[count];
        new Random(seed).NextBytes(bytes);
        return bytes;
    }

    private static void Send(TestNode node, NodeSet targets, byte[] frame)
    {
        node.Links.Send(node.Now, targets, frame, node);
        node.Links.Flush(node);
    }

    private static LinkId[] LinksUsed(TestCluster cluster, int frames)
    {
        cluster[1].Transmits.Clear();
        for (var i = 0; i < frames; i++) Send(cluster[1], NodeSet.FromPosition(1), [1]);
        return [.. cluster[1].Transmits.Select(transmit => transmit.Link).Distinct()];
    }
}
