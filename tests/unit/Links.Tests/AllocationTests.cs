using Membership.Tests;

namespace Membership.Links.Tests;

/// <summary>Tests that sending and receiving packets with the production ciphers allocates no memory.</summary>
public sealed class AllocationTests
{
    private static readonly LinkId LinkA = new(0);

    [Fact]
    public void Sending_and_receiving_datagrams_allocates_nothing()
    {
        using var cluster = new TestCluster(2, ciphers: new AesGcmSuite()).StartAndWaitUntilConnected();
        var wire = new DirectConnection(cluster[2].Links, cluster[1].Id);
        var frame = SendTests.CreatePayload(1300);
        var now = cluster.Now;
        Exchange(cluster, wire, frame, ref now, 1000);

        var allocated = AllocationMeter.MeasureAllocatedBytes(() => Exchange(cluster, wire, frame, ref now, 3500));

        Assert.Equal(0, allocated);
        Assert.Equal(2 * (1000 + (AllocationMeter.RoundCount * 3500)), wire.ReceivedCount);
    }

    [Fact]
    public void Dropping_replayed_or_corrupted_datagrams_allocates_nothing()
    {
        using var cluster = new TestCluster(2, ciphers: new AesGcmSuite());
        cluster.RecordedPackets = [];
        cluster.StartAndWaitUntilConnected();
        var recorded = cluster.RecordedPackets.Where(packet => packet.To == cluster[1].Id).Select(packet => packet.Bytes).ToArray();
        var links = cluster[1].Links;
        var random = new Random(1);
        var bytes = new byte[9000];
        InjectInvalidDatagrams(links, cluster, recorded, random, bytes, 20_000);

        var allocated = AllocationMeter.MeasureAllocatedBytes(
            () => InjectInvalidDatagrams(links, cluster, recorded, random, bytes, 20_000));

        Assert.Equal(0, allocated);
    }

    private static void Exchange(TestCluster cluster, DirectConnection wire, byte[] frame, ref Instant now, int count)
    {
        var links = cluster[1].Links;
        for (var i = 0; i < count; i++)
        {
            now += TimeSpan.FromMicroseconds(50);
            links.Send(now, cluster.Table.All, frame, wire);
            links.SendTo(now, cluster[2].Id, frame, wire);
            wire.Now = now;
            if (i % 8 == 7) links.Flush(wire);
            if (links.NextDeadline <= now) links.OnTick(now, wire);
        }
        links.Flush(wire);
    }

    private static void InjectInvalidDatagrams(
        LinkLayer links, TestCluster cluster, byte[][] originals, Random random, byte[] bytes, int count)
    {
        for (var i = 0; i < count; i++)
        {
            var original = originals[random.Next(originals.Length)];
            if (original[1] == 0) continue; // skip handshakes, because an unmodified one may trigger a reply
            original.CopyTo(bytes, 0);
            if (i % 2 == 0) bytes[random.Next(original.Length)] ^= 1;
            links.OnDatagram(cluster.Now, LinkA, new NodeId(2), bytes.AsSpan(0, original.Length), NullLinkEffects.Instance);
        }
    }

    /// <summary>Passes datagrams directly from one link layer to another.</summary>
    private sealed class DirectConnection(LinkLayer receiver, NodeId sender) : NullLinkEffects
    {
        public Instant Now { get; set; }

        public int ReceivedCount { get; private set; }

        public override void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
        {
            for (var at = 0; at < datagrams.Length; at += segmentBytes)
                receiver.OnDatagram(Now, link, sender, datagrams[at..Math.Min(datagrams.Length, at + segmentBytes)], this);
        }

        public override void FrameReceived(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame) => ReceivedCount++;
    }

    private class NullLinkEffects : ILinkEffects
    {
        public static readonly NullLinkEffects Instance = new();

        public virtual void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
        {
        }

        public virtual void FrameReceived(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame)
        {
        }

        public void PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerChangeReason reason)
        {
        }

        public void PeerConnectivityReported(NodeId peer, IncarnationId incarnation, NodeSet hears)
        {
        }

        public void LinkChanged(NodeId peer, LinkId link, LinkState state)
        {
        }

        public void FrameLimitChanged(int frameBytesMax)
        {
        }

        public void IncompatiblePeerDetected(NodeId peer, string local, string remote)
        {
        }

        public void ObsoletePeerAnswered(NodeId peer)
        {
        }
    }
}
