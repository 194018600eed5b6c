using System.Buffers.Binary;

namespace Membership.Links;

/// <content>Sends and answers path MTU probes. <see cref="PathMtuSearch"/> chooses their sizes and timing.</content>
public sealed partial class LinkLayer
{
    private static readonly TimeSpan MtuVerifyIntervalMax = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan PathReplyTimeoutMin = TimeSpan.FromMilliseconds(50);

    private void ProbePathMtuIfDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (link.State != LinkState.Up) return;
        var replyTimeout = _heartbeatInterval > PathReplyTimeoutMin ? _heartbeatInterval : PathReplyTimeoutMin;
        if (link.Rtt is { } rtt && rtt * 2 > replyTimeout) replyTimeout = rtt * 2;
        var size = link.Path.NextProbe(now, link.LastHeard ?? now, replyTimeout, out var hasShrunk);
        if (hasShrunk) Reroute(effects);
        if (size != 0) SendPathProbe(now, peer, link, size, effects);
        ScheduleTick(link.Path.NextDeadline);
    }

    private void SendPathProbe(Instant now, Peer peer, PeerLink link, int size, ILinkEffects effects)
    {
        var body = BeginSealed(now, link.Id, peer.Set, BodyKind.PathProbe, size - WireHeader.Overhead - 1, effects, out var datagram);
        new BodyTarget(peer.Node, SessionOf(peer).Incarnation.Short, link.Id).Write(body);
        body[BodyTarget.Bytes..].Clear();
        EndSealed(link.Id, datagram);
        _hasQueuedControl = true;
    }

    private void OnPathProbe(Instant now, Peer peer, PeerLink link, int datagramBytes, ILinkEffects effects)
    {
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        var body = BeginSealed(now, link.Id, peer.Set, BodyKind.PathReply, BodyTarget.Bytes + sizeof(ushort), effects, out var datagram);
        new BodyTarget(peer.Node, SessionOf(peer).Incarnation.Short, link.Id).Write(body);
        BinaryPrimitives.WriteUInt16LittleEndian(body[BodyTarget.Bytes..], (ushort)datagramBytes);
        EndSealed(link.Id, datagram);
        _hasQueuedControl = true;
    }

    private void OnPathReply(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (rest.Length != sizeof(ushort)) { Drop(DropReason.Malformed); return; }
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        if (link.Path.OnReply(now, BinaryPrimitives.ReadUInt16LittleEndian(rest))) Reroute(effects);
        ScheduleTick(link.Path.NextDeadline);
    }
}
