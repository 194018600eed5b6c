using System.Numerics;

namespace Membership.Links;

/// <content>
/// The send path: selects links, fragments frames that exceed the path MTU, encrypts once per link and batches the datagrams.
/// </content>
public sealed partial class LinkLayer
{
    /// <summary>The maximum overhead per frame in bytes: header, tag, kind and target.</summary>
    private const int FrameOverhead = WireHeader.HeaderAndTagBytes + 1 + DatagramDestination.Bytes;

    /// <summary>The maximum overhead per fragment in bytes.</summary>
    private const int FragmentOverhead = FrameOverhead + FragmentHeader.Bytes;

    /// <summary>The smallest datagram size with which the largest frame still fits in 64 fragments.</summary>
    private const int SupportedPathMtuMin = (FragmentedFrameBytesMax / FragmentHeader.FragmentsPerFrameMax) + FragmentOverhead;

    private readonly ICipher[] _sendCiphers;
    private readonly ulong[] _sendCounters;
    private readonly DatagramBatch[] _batches;
    private readonly LinkId[] _linkOrder;
    private bool _hasQueuedControl;
    private uint _roundRobinCounter;
    private uint _fragmentedFrameCounter;

    /// <summary>The smallest path MTU among the routes in use. A datagram of this size reaches every peer without fragmentation.</summary>
    private int _routedMtuMin;

    /// <summary>
    /// Queues a frame for every other node in <paramref name="targets"/>, encrypted once per link. The frame is sent at the next
    /// <see cref="Flush"/>, or earlier if the batch fills up.
    /// </summary>
    /// <remarks>Unknown and dead peers are skipped. The frame is fragmented for peers whose path MTU is too small.</remarks>
    /// <exception cref="ArgumentException">The frame is longer than <see cref="FragmentedFrameBytesMax"/>.</exception>
    public void Send(Instant now, NodeSet targets, ReadOnlySpan<byte> frame, ILinkEffects effects)
    {
        CheckFrameSize(frame.Length);
        if (_hasLeft) return;
        Span<ulong> perLink = stackalloc ulong[LinkId.LinksPerNodeMax];
        perLink.Clear();
        GroupTargetsByLink(targets & _options.Nodes.All.Without(_selfPosition), perLink);
        foreach (var link in _linkOrder)
        {
            var set = new NodeSet(perLink[link.Index]);
            if (set.IsEmpty) continue;
            var needFragments = frame.Length + FrameOverhead <= _routedMtuMin
                ? NodeSet.Empty
                : PeersNeedingFragments(set, link, frame.Length + WireHeader.HeaderAndTagBytes + 1);
            if (!(set - needFragments).IsEmpty) SendToNodes(now, link, set - needFragments, DatagramBodyKind.Frame, frame, effects);
            if (!needFragments.IsEmpty) SendFragments(now, link, needFragments, target: null, frame, effects);
        }
    }

    /// <summary>
    /// Queues a frame, such as the token, for one node. The frame is bound to that node's incarnation and link, so any other receiver drops
    /// it.
    /// </summary>
    /// <exception cref="ArgumentException">The frame is longer than <see cref="FragmentedFrameBytesMax"/>.</exception>
    public void SendTo(Instant now, NodeId target, ReadOnlySpan<byte> frame, ILinkEffects effects)
    {
        CheckFrameSize(frame.Length);
        if (_hasLeft || !_options.Nodes.TryGetPosition(target, out var position)
            || _peersByPosition[position] is not { Session: { } session } peer)
            return;
        Span<ulong> perLink = stackalloc ulong[LinkId.LinksPerNodeMax];
        perLink.Clear();
        GroupTargetsByLink(peer.SingletonSet, perLink);
        foreach (var link in _linkOrder)
        {
            if (perLink[link.Index] == 0) continue;
            var bound = new DatagramDestination(peer.Node, session.Incarnation.ShortId, link);
            if (peer.Links[link.Index].MtuSearch.ConfirmedMtuBytes < frame.Length + FrameOverhead)
                SendFragments(now, link, peer.SingletonSet, bound, frame, effects);
            else
            {
                var body = BeginEncryptedDatagram(
                    now, link, peer.SingletonSet, DatagramBodyKind.TargetedFrame, DatagramDestination.Bytes + frame.Length, effects,
                    out var datagram);
                bound.Write(body);
                frame.CopyTo(body[DatagramDestination.Bytes..]);
                EndEncryptedDatagram(link, datagram);
            }
        }
    }

    /// <summary>
    /// Transmits a short frame at once on every link, whatever the state of the link, to one peer or (for null) to all peers that have a
    /// session. The frame must fit in a datagram of the minimum size.
    /// </summary>
    public void SendOnAllLinks(Instant now, NodeId? target, ReadOnlySpan<byte> frame, ILinkEffects effects)
    {
        if (_hasLeft) return;
        var targets = PeersWithSession();
        if (target is { } node) targets &= _options.Nodes.TryGetPosition(node, out var position) ? NodeSet.FromPosition(position) : default;
        foreach (var link in _linkOrder) SendToNodes(now, link, targets, DatagramBodyKind.Frame, frame, effects);
        Flush(effects);
    }

    /// <summary>Transmits all queued datagrams. The node calls this after each input and between the phases of a token visit.</summary>
    public void Flush(ILinkEffects effects)
    {
        foreach (var link in _linkOrder) FlushLink(link, effects);
        _hasQueuedControl = false;
    }

    private void FlushControlDatagrams(ILinkEffects effects)
    {
        if (_hasQueuedControl) Flush(effects);
    }

    private void FlushLink(LinkId link, ILinkEffects effects)
    {
        var batch = _batches[link.Index];
        if (batch.Count == 0) return;
        effects.Transmit(link, batch.Targets, batch.Datagrams, batch.SegmentBytes);
        batch.Clear();
    }

    private static void CheckFrameSize(int bytes)
    {
        if (bytes > FragmentedFrameBytesMax)
            throw new ArgumentException($"a frame must be at most {FragmentedFrameBytesMax} bytes long, not {bytes}", nameof(bytes));
    }

    /// <summary>Adds each target to the target set of every link that the link policy selects for it.</summary>
    private void GroupTargetsByLink(NodeSet targets, Span<ulong> perLink)
    {
        _roundRobinCounter++;
        foreach (var position in targets)
        {
            if (_peersByPosition[position] is not { RouteLinksMask: not 0 } peer) continue;
            switch (_options.Policy)
            {
                case LinkPolicy.Passive: perLink[peer.BestLink.Index] |= peer.SingletonSet.Bits; break;
                case LinkPolicy.RoundRobin: perLink[NextRoundRobinLink(peer.RouteLinksMask)] |= peer.SingletonSet.Bits; break;
                default:
                    for (uint rest = peer.RouteLinksMask; rest != 0; rest &= rest - 1)
                        perLink[BitOperations.TrailingZeroCount(rest)] |= peer.SingletonSet.Bits;
                    break;
            }
        }
    }

    private int NextRoundRobinLink(uint routes)
    {
        for (var skip = _roundRobinCounter % (uint)BitOperations.PopCount(routes); skip > 0; skip--) routes &= routes - 1;
        return BitOperations.TrailingZeroCount(routes);
    }

    /// <summary>Returns the nodes in the set whose path MTU on this link is smaller than the datagram.</summary>
    private NodeSet PeersNeedingFragments(NodeSet set, LinkId link, int datagramBytes)
    {
        var needFragments = NodeSet.Empty;
        foreach (var position in set)
            if (_peersByPosition[position] is { } peer && peer.Links[link.Index].MtuSearch.ConfirmedMtuBytes < datagramBytes)
                needFragments |= peer.SingletonSet;
        return needFragments;
    }

    private void SendToNodes(Instant now, LinkId link, NodeSet set, DatagramBodyKind kind, ReadOnlySpan<byte> payload, ILinkEffects effects)
    {
        if (set.IsEmpty) return;
        var body = BeginEncryptedDatagram(now, link, set, kind, payload.Length, effects, out var datagram);
        payload.CopyTo(body);
        EndEncryptedDatagram(link, datagram);
    }

    private void SendFragments(
        Instant now, LinkId link, NodeSet set, DatagramDestination? target, ReadOnlySpan<byte> frame, ILinkEffects effects)
    {
        var path = _options.DatagramBytesMax;
        foreach (var position in set)
            if (_peersByPosition[position] is { } peer) path = Math.Min(path, peer.Links[link.Index].MtuSearch.ConfirmedMtuBytes);
        var fragmentBytes = Math.Min(path - FragmentOverhead, frame.Length);
        var count = (frame.Length + fragmentBytes - 1) / fragmentBytes;
        Invariant.Holds(count <= FragmentHeader.FragmentsPerFrameMax, "LINKS-4", $"{frame.Length} bytes in {count} fragments");
        var number = ++_fragmentedFrameCounter;
        for (var index = 0; index < count; index++)
        {
            var header = new FragmentHeader(number, (byte)index, (byte)count, frame.Length, fragmentBytes);
            var fragment = frame[header.Offset..Math.Min(frame.Length, header.Offset + fragmentBytes)];
            var kind = target is null ? DatagramBodyKind.Fragment : DatagramBodyKind.TargetedFragment;
            var body = BeginEncryptedDatagram(
                now, link, set, kind, (target is null ? 0 : DatagramDestination.Bytes) + FragmentHeader.Bytes + fragment.Length, effects,
                out var datagram);
            if (target is { } bound)
            {
                bound.Write(body);
                body = body[DatagramDestination.Bytes..];
            }
            header.Write(body);
            fragment.CopyTo(body[FragmentHeader.Bytes..]);
            EndEncryptedDatagram(link, datagram);
        }
    }

    /// <summary>
    /// Reserves a datagram in the link's batch and returns the <paramref name="bytes"/> bytes that follow the kind. Fill them, then call
    /// <see cref="EndEncryptedDatagram"/>.
    /// </summary>
    private Span<byte> BeginEncryptedDatagram(
        Instant now, LinkId link, NodeSet set, DatagramBodyKind kind, int bytes, ILinkEffects effects, out Span<byte> datagram)
    {
        datagram = ReserveDatagram(link, set, WireHeader.HeaderAndTagBytes + 1 + bytes, effects);
        RecordSend(now, link, set, datagram.Length);
        datagram[WireHeader.Bytes] = (byte)kind;
        return datagram[(WireHeader.Bytes + 1)..^ICipher.TagBytes];
    }

    private void EndEncryptedDatagram(LinkId link, Span<byte> datagram) =>
        EncryptInPlace(link, DatagramClass.Sealed, ++_sendCounters[link.Index], _sendCiphers[link.Index], datagram);

    private Span<byte> ReserveDatagram(LinkId link, NodeSet set, int bytes, ILinkEffects effects)
    {
        var batch = _batches[link.Index];
        if (!batch.CanAppend(set, bytes)) FlushLink(link, effects);
        return batch.ReserveDatagram(set, bytes);
    }

    private void EncryptInPlace(LinkId link, DatagramClass wireClass, ulong counter, ICipher cipher, Span<byte> datagram)
    {
        var header = new WireHeader(
            WireHeader.HeaderFormatVersion, wireClass, _keys.GetKeyId(_keys.ActiveKeySlot), link, _options.Self, datagram.Length, counter,
            _incarnation.ShortId);
        header.Write(datagram);
        Span<byte> nonce = stackalloc byte[WireHeader.NonceBytes];
        header.WriteNonce(nonce);
        var body = datagram[WireHeader.Bytes..];
        cipher.Seal(nonce, datagram[..WireHeader.Bytes], body[..^ICipher.TagBytes], body);
    }

    private void RecordSend(Instant now, LinkId link, NodeSet set, int bytes)
    {
        foreach (var position in set)
        {
            if (_peersByPosition[position] is not { } peer) continue;
            var at = peer.Links[link.Index];
            at.LastSentAt = now;
            if (bytes <= _options.DatagramBytesMin || bytes > at.MtuSearch.ConfirmedMtuBytes) continue;
            at.MtuSearch.OnLargeDatagramSent(now, _mtuVerifyInterval);
            ScheduleTick(at.MtuSearch.NextDeadline);
        }
    }

    /// <summary>Recomputes the routes to every peer. Called whenever a link state or a path MTU changes.</summary>
    private void RecomputeRoutes(ILinkEffects effects)
    {
        var routed = _options.DatagramBytesMax;
        var any = false;
        var limit = _options.DatagramBytesMax;
        foreach (var peer in _peers)
        {
            peer.RouteLinksMask = GetUsableLinksMask(peer);
            if (peer.RouteLinksMask == 0) continue;
            foreach (var link in _linkOrder)
            {
                if ((peer.RouteLinksMask & (1 << link.Index)) == 0) continue;
                peer.BestLink = link;
                break;
            }
            var path = SmallestPathMtu(peer);
            routed = Math.Min(routed, path);
            if (peer.State != PeerState.Reachable) continue;
            limit = Math.Min(limit, path);
            any = true;
        }
        _routedMtuMin = routed;
        var frameBytes = (any ? limit : _options.DatagramBytesMin) - FrameOverhead;
        if (frameBytes == FrameBytesMax) return;
        FrameBytesMax = frameBytes;
        effects.FrameLimitChanged(frameBytes);
    }

    /// <summary>
    /// Returns the bitmask of links to use for a peer: those that are up, or else the one-way links. Unknown and dead peers have none.
    /// </summary>
    private static byte GetUsableLinksMask(Peer peer)
    {
        if (peer.State is PeerState.Unknown or PeerState.Dead) return 0;
        int up = 0, oneWay = 0;
        foreach (var link in peer.Links)
        {
            if (link.State == LinkState.Up) up |= 1 << link.Id.Index;
            if (link.State == LinkState.OneWay) oneWay |= 1 << link.Id.Index;
        }
        return (byte)(up != 0 ? up : oneWay);
    }

    private int SmallestPathMtu(Peer peer)
    {
        if (_options.Policy == LinkPolicy.Passive) return peer.Links[peer.BestLink.Index].MtuSearch.ConfirmedMtuBytes;
        var narrowest = _options.DatagramBytesMax;
        foreach (var link in peer.Links)
            if ((peer.RouteLinksMask & (1 << link.Id.Index)) != 0) narrowest = Math.Min(narrowest, link.MtuSearch.ConfirmedMtuBytes);
        return narrowest;
    }
}
