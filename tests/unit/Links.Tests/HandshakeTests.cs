using System.Security.Cryptography;
using System.Text;

namespace Membership.Links.Tests;

/// <summary>
/// Tests the handshake that introduces a peer's incarnation, including packet loss and the byte layout that all versions must share.
/// </summary>
public sealed class HandshakeTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Lost_handshake_message_delays_the_handshake_by_only_one_hello_interval(int lost)
    {
        using var cluster = new TestCluster(2);
        var seen = 0;
        cluster.ShouldDrop =
            packet => packet.Bytes[1] == 0 && packet.Bytes.Length == WireHeader.HeaderAndTagBytes + HandshakeBody.Bytes && ++seen == lost;

        cluster.Start();

        Assert.True(cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Links.ReachableNodes == cluster.Table.All), TimeSpan.FromMilliseconds(300)));
    }

    /// <summary>Each node may end up with some session of the other, so that neither lacks one and asks for it.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Restarted_node_becomes_reachable_after_an_outage_in_the_middle_of_its_handshake(int delivered)
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        var seen = 0;
        cluster.ShouldDrop = packet => packet.Bytes[1] != 0 || ++seen > delivered;
        cluster.Restart(cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(10));

        cluster.ShouldDrop = _ => false;

        Assert.True(
            cluster.RunUntil(() => cluster.Nodes.All(node => node.Links.ReachableNodes == cluster.Table.All), TimeSpan.FromSeconds(5)));
    }

    [Fact]
    public void Handshakes_complete_with_forty_percent_packet_loss()
    {
        using var cluster = new TestCluster(5, seed: 4) { LossProbability = 0.4 };

        cluster.Start();

        Assert.True(
            cluster.RunUntil(() => cluster.Nodes.All(node => node.Links.ReachableNodes == cluster.Table.All), TimeSpan.FromSeconds(5)));
    }

    [Fact]
    public void No_session_traffic_is_sent_before_the_peer_answers_the_challenge()
    {
        using var cluster = new TestCluster(2);
        cluster.RecordedPackets = [];
        cluster.ShouldDrop =
            packet => packet.From == new NodeId(2) && packet.Bytes[1] == 0 && cluster.Now > new Instant(0) && !IsHello(packet);
        cluster.Start();

        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.DoesNotContain(cluster.RecordedPackets, packet => packet.From == new NodeId(1) && packet.Bytes[1] == 1);
        Assert.Empty(cluster[1].PeerStateChanges);
    }

    [Fact]
    public void Handshake_body_keeps_its_byte_layout()
    {
        var body = new byte[HandshakeBody.Bytes];
        var message = new HandshakeBody(
            HandshakeKind.Challenge, new DatagramDestination(new NodeId(0x0102), 0x1112131415161718, new LinkId(3)), 1, 2,
            AeadAlgorithm.ChaCha20Poly1305,
            new IncarnationId(0x2122232425262728, 0x3132333435363738), 0x4142434445464748,
            new ChallengeBits(0x5152535455565758, 0x6162636465666768), new ChallengeBits(0x7172737475767778, 0x8182838485868788))
        { RingDigest = 0x9192939495969798 };

        message.Write(body, HandshakeBody.EncodeProductVersion("0.1.0"));

        Assert.Equal(
            "02" + "0201" + "1817161514131211" + "03" + "01" + "02" + "01" + "3837363534333231" + "2827262524232221" + "4847464544434241"
            + "5857565554535251" + "6867666564636261" + "7877767574737271" + "8887868584838281" + "302e312e30" + new string('0', 38)
            + "9897969594939291",
            Convert.ToHexStringLower(body));
        Assert.True(HandshakeBody.TryRead(body, out var read));
        Assert.Equal(message, read);
        Assert.Equal("0.1.0", HandshakeBody.ReadProductVersion(body));
    }

    [Fact]
    public void Long_product_version_is_truncated_before_the_ring_digest_field()
    {
        var body = new byte[HandshakeBody.Bytes];
        (default(HandshakeBody) with { VersionMax = 2, RingDigest = ulong.MaxValue })
            .Write(body, HandshakeBody.EncodeProductVersion("0.1.0-a.name.of.more.than.23"));

        Assert.Equal("0.1.0-a.name.of.more.th", HandshakeBody.ReadProductVersion(body));
    }

    [Fact]
    public void Unprintable_bytes_in_a_peers_product_version_are_replaced()
    {
        var body = new byte[HandshakeBody.Bytes];
        default(HandshakeBody).Write(body, [0x1b, (byte)'[', (byte)'2', (byte)'J', 0xff, (byte)'x']);

        Assert.Equal("?[2J?x", HandshakeBody.ReadProductVersion(body));
    }

    [Fact]
    public void Keys_and_nonces_are_derived_as_specified_in_the_wire_format()
    {
        using var cluster = new TestCluster(2, ciphers: new AesGcmSuite(LibCrypto.Instance, hasAesInstructions: true));
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        var incarnation = cluster[1].Links.Incarnation;
        byte[] incarnationBytes = [.. BitConverter.GetBytes(incarnation.Low), .. BitConverter.GetBytes(incarnation.High)];
        var hello = cluster.RecordedPackets.First(packet => packet.From == new NodeId(1) && packet.Bytes[1] == 0).Bytes;
        var heartbeat = cluster.RecordedPackets.First(packet => packet.From == new NodeId(1) && packet.Bytes[1] == 1).Bytes;

        var helloBody = Decrypt(hello, "membership 1 handshake", new byte[16], 0, hello[16..20]);
        var heartbeatBody = Decrypt(heartbeat, "membership 1", incarnationBytes, 1, [0, 0, 0, 0]);

        Assert.Equal(1, helloBody[0]);
        Assert.Equal(incarnationBytes, helloBody[15..31]);
        Assert.Equal((byte)DatagramBodyKind.Heartbeat, heartbeatBody[0]);
        Assert.Equal(2, heartbeatBody[1]); // target: node 2
    }

    [Fact]
    public void Handshake_nonces_count_up_from_a_random_start()
    {
        using var cluster = new TestCluster(3);
        cluster.RecordedPackets = [];
        cluster.ShouldDrop = static packet => packet.From != new NodeId(1);
        cluster.Start();
        cluster.RunFor(TimeSpan.FromSeconds(10));

        var counters = cluster.Nodes.Take(2).Select(node => cluster.RecordedPackets
            .Where(packet => packet.From == node.Id && packet.Bytes[1] == 0)
            .Select(packet => BitConverter.ToUInt64(packet.Bytes, 8))
            .Distinct()
            .Order()
            .ToList()).ToList();

        Assert.All(counters, counted => Assert.Equal((ulong)counted.Count - 1, counted[^1] - counted[0]));
        Assert.All(counters, counted => Assert.True(counted.Count > 50));
        Assert.NotEqual(counters[0][0], counters[1][0]);
    }

    [Fact]
    public void Each_sender_incarnation_and_link_has_its_own_key()
    {
        using var ring = new KeyRing([new ClusterKey(1, true, TestCluster.CreateKey(1))], "test", new AesGcmSuite());
        var keys = new[]
        {
            ring.CreateTrafficCipher(0, new NodeId(1), new IncarnationId(1, 1), new LinkId(0), AeadAlgorithm.AesGcm),
            ring.CreateTrafficCipher(0, new NodeId(1), new IncarnationId(1, 1), new LinkId(1), AeadAlgorithm.AesGcm),
            ring.CreateTrafficCipher(0, new NodeId(2), new IncarnationId(1, 1), new LinkId(0), AeadAlgorithm.AesGcm),
            ring.CreateTrafficCipher(0, new NodeId(1), new IncarnationId(2, 1), new LinkId(0), AeadAlgorithm.AesGcm),
        };
        var seals = keys.Select(cipher =>
        {
            var sealedBytes = new byte[ICipher.TagBytes];
            cipher.Seal(new byte[12], [], [], sealedBytes);
            cipher.Dispose();
            return Convert.ToHexString(sealedBytes);
        });

        Assert.Equal(4, seals.Distinct().Count());
    }

    [Fact]
    public void Invalid_link_options_are_rejected()
    {
        Assert.Throws<ArgumentException>(() => new TestCluster(2, TestCluster.CreateDefaultOptions() with { LinkCount = 9 }));
        Assert.Throws<ArgumentException>(() => new TestCluster(2, TestCluster.CreateDefaultOptions() with { DatagramBytesMin = 500 }));
        Assert.Throws<ArgumentException>(() => new TestCluster(2, TestCluster.CreateDefaultOptions() with { DatagramBytesMax = 1000 }));
        Assert.Throws<ArgumentException>(
            () => new TestCluster(2, TestCluster.CreateDefaultOptions() with { LinkDownTimeout = TimeSpan.Zero }));
        Assert.Throws<ArgumentException>(() => new TestCluster(2, TestCluster.CreateDefaultOptions() with { Keys = [] }));
    }

    private static bool IsHello(Packet packet)
    {
        using var ring = new KeyRing([new ClusterKey(1, true, TestCluster.CreateKey(1))], "test", new KeyedHashSuite());
        var nonce = new byte[WireHeader.NonceBytes];
        WireHeader.Read(packet.Bytes).WriteNonce(nonce);
        var body = new byte[packet.Bytes.Length - WireHeader.HeaderAndTagBytes];
        Assert.True(ring.GetHandshakeCipher(0)
            .TryOpen(nonce, packet.Bytes.AsSpan(0, WireHeader.Bytes), packet.Bytes.AsSpan(WireHeader.Bytes), body));
        return body[0] == (byte)HandshakeKind.Hello;
    }

    /// <summary>
    /// Decrypts a datagram with an independent implementation of docs/internals/protocol/wire.md that uses only .NET cryptography classes.
    /// </summary>
    private static byte[] Decrypt(byte[] datagram, string purpose, byte[] salt, byte sender, byte[] nonceHead)
    {
        byte[] info = [.. Encoding.ASCII.GetBytes(purpose), 0, .. Encoding.ASCII.GetBytes("test"), 0, sender, 0, 0, 1];
        var key = HKDF.DeriveKey(HashAlgorithmName.SHA256, TestCluster.CreateKey(1), 32, salt, info);
        using var aes = new AesGcm(key, 16);
        var body = new byte[datagram.Length - 40];
        byte[] nonce = [.. nonceHead, .. datagram[8..16]];
        aes.Decrypt(nonce, datagram[24..^16], datagram[^16..], body, datagram[..24]);
        return body;
    }
}
