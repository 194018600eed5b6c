using System.Buffers.Binary;

namespace Membership.Links;

/// <content>Sends and answers path MTU probes. <see cref="PathMtuSearch"/> chooses their sizes and timing.</content>
public sealed partial class LinkLayer
{
    private static readonly TimeSpan MtuVerifyIntervalMax = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan MtuProbeTimeoutMin = TimeSpan.FromMilliseconds(50);

    private void ProbePathMtuIfDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (link.State != LinkState.Up) return;
        var roundTripMax = _options.LinkDownTimeout / 4;
        var replyTimeout = _pacing.Stretch(roundTripMax > MtuProbeTimeoutMin ? roundTripMax : MtuProbeTimeoutMin, rounds: 2);
        if (link.Rtt is { } rtt && rtt * 2 > replyTimeout) replyTimeout = rtt * 2;
        var size = link.MtuSearch.TakeDueProbeSize(now, link.LastReceivedAt ?? now, replyTimeout, out var hasShrunk);
        if (hasShrunk) RecomputeRoutes(effects);
        if (size != 0) SendMtuProbe(now, peer, link, size, effects);
        ScheduleTick(link.MtuSearch.NextDeadline);
    }

    private void SendMtuProbe(Instant now, Peer peer, PeerLink link, int size, ILinkEffects effects)
    {
        var body = BeginEncryptedDatagram(
            now, link.Id, peer.SingletonSet, DatagramBodyKind.PathProbe, size - WireHeader.HeaderAndTagBytes - 1, effects,
            out var datagram);
        new DatagramDestination(peer.Node, GetRequiredSession(peer).Incarnation.ShortId, link.Id).Write(body);
        body[DatagramDestination.Bytes..].Clear();
        EndEncryptedDatagram(link.Id, datagram);
        _hasQueuedControl = true;
    }

    private void OnMtuProbe(Instant now, Peer peer, PeerLink link, int datagramBytes, ILinkEffects effects)
    {
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        var body = BeginEncryptedDatagram(
            now, link.Id, peer.SingletonSet, DatagramBodyKind.PathReply, DatagramDestination.Bytes + sizeof(ushort), effects,
            out var datagram);
        new DatagramDestination(peer.Node, GetRequiredSession(peer).Incarnation.ShortId, link.Id).Write(body);
        BinaryPrimitives.WriteUInt16LittleEndian(body[DatagramDestination.Bytes..], (ushort)datagramBytes);
        EndEncryptedDatagram(link.Id, datagram);
        _hasQueuedControl = true;
    }

    private void OnMtuProbeReply(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (rest.Length != sizeof(ushort)) { CountDrop(DropReason.Malformed); return; }
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        if (link.MtuSearch.OnReply(now, BinaryPrimitives.ReadUInt16LittleEndian(rest))) RecomputeRoutes(effects);
        ScheduleTick(link.MtuSearch.NextDeadline);
    }
}
