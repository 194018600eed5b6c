namespace Membership.Links;

/// <content>The receive path: validates, decrypts and dispatches each datagram.</content>
public sealed partial class LinkLayer
{
    /// <summary>
    /// Checks a datagram's header, session, replay counter and tag, and decrypts it. The only protocol state that changes is the replay
    /// window.
    /// </summary>
    private bool TryDecryptDatagram(
        LinkId link,
        NodeId? source,
        ReadOnlySpan<byte> datagram,
        out Peer peer,
        out WireHeader header,
        out ReadOnlySpan<byte> body,
        out DropReason reason)
    {
        peer = _peers.Length > 0 ? _peers[0] : null!; // not used before the sender is known
        header = default;
        body = default;
        reason = DropReason.TooShort;
        if (datagram.Length <= WireHeader.HeaderAndTagBytes) return false;
        header = WireHeader.Read(datagram);
        reason = DropReason.UnknownVersion;
        if (header.Version != WireHeader.HeaderFormatVersion || header.Class > DatagramClass.Sealed) return false;
        reason = DropReason.BadLength;
        if (header.Length != datagram.Length || datagram.Length > _options.DatagramBytesMax) return false;
        reason = DropReason.UnknownSender;
        if (!_options.Nodes.TryGetPosition(header.Sender, out var position) || _peersByPosition[position] is not { } sender) return false;
        reason = DropReason.UnknownSource;
        if (source != header.Sender) return false;
        reason = DropReason.WrongTarget;
        if (header.Link != link || link.Index >= _options.LinkCount) return false;
        peer = sender;
        reason = DropReason.UnknownKey;
        if (!_keys.TryGetSlot(header.KeyId, out var slot)) return false;
        return header.Class == DatagramClass.Handshake
            ? TryDecryptHandshake(slot, header, datagram, out body, out reason)
            : TryDecryptSessionTraffic(slot, peer, header, datagram, out body, out reason);
    }

    private bool TryDecryptHandshake(
        int slot, scoped in WireHeader header, ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> body, out DropReason reason)
    {
        reason = DropReason.BadTag;
        return TryDecryptWithCipher(_keys.GetHandshakeCipher(slot), header, datagram, out body);
    }

    private bool TryDecryptSessionTraffic(
        int slot, Peer peer, scoped in WireHeader header, ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> body, out DropReason reason)
    {
        body = default;
        reason = DropReason.StaleSession;
        if (peer.Session is not { HasLeft: false } session || session.Incarnation.ShortId != header.ShortIncarnation) return false;
        reason = DropReason.Replay;
        var window = session.GetReplayWindow(header.Link);
        if (window.IsDuplicateOrTooOld(header.Counter)) return false;
        reason = DropReason.BadTag;
        if (!TryDecryptWithCipher(session.GetCipher(slot, header.Link), header, datagram, out body)) return false;
        window.MarkSeen(header.Counter);
        return true;
    }

    private bool TryDecryptWithCipher(ICipher cipher, scoped in WireHeader header, ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> body)
    {
        Span<byte> nonce = stackalloc byte[WireHeader.NonceBytes];
        header.WriteNonce(nonce);
        var opened = _plaintext.AsSpan(0, datagram.Length - WireHeader.HeaderAndTagBytes);
        body = opened;
        return cipher.TryOpen(nonce, datagram[..WireHeader.Bytes], datagram[WireHeader.Bytes..], opened);
    }

    private void OnDecryptedBody(Instant now, Peer peer, PeerLink link, int datagramBytes, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        var kind = (DatagramBodyKind)body[0];
        var rest = body[1..];
        if (HasTargetField(kind))
        {
            if (rest.Length < DatagramDestination.Bytes) { CountDrop(DropReason.Malformed); return; }
            if (DatagramDestination.Read(rest) != new DatagramDestination(_options.Self, _incarnation.ShortId, link.Id))
            {
                CountDrop(DropReason.WrongTarget);
                return;
            }
            rest = rest[DatagramDestination.Bytes..];
        }
        switch (kind)
        {
            case DatagramBodyKind.Heartbeat:
            case DatagramBodyKind.Probe:
            case DatagramBodyKind.ProbeReply: OnConnectivityReport(now, peer, link, kind, rest, effects); break;
            case DatagramBodyKind.PathProbe: OnMtuProbe(now, peer, link, datagramBytes, effects); break;
            case DatagramBodyKind.PathReply: OnMtuProbeReply(now, peer, link, rest, effects); break;
            case DatagramBodyKind.Suspicion: OnPeerSuspicion(now, peer, link, rest, effects); break;
            case DatagramBodyKind.Leaving: OnPeerLeaving(now, peer, rest, effects); break;
            case DatagramBodyKind.Frame:
            case DatagramBodyKind.TargetedFrame: OnFrame(now, peer, link, rest, effects); break;
            case DatagramBodyKind.Fragment:
            case DatagramBodyKind.TargetedFragment: OnFragment(now, peer, link, rest, effects); break;
            default: CountDrop(DropReason.Malformed); break;
        }
    }

    private static bool HasTargetField(DatagramBodyKind kind) =>
        kind is DatagramBodyKind.Heartbeat or DatagramBodyKind.Probe or DatagramBodyKind.ProbeReply
            or DatagramBodyKind.PathProbe or DatagramBodyKind.PathReply or DatagramBodyKind.TargetedFrame
            or DatagramBodyKind.TargetedFragment;

    private void OnFrame(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> frame, ILinkEffects effects)
    {
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        effects.FrameReceived(peer.Node, GetRequiredSession(peer).Incarnation, frame);
    }

    private void OnFragment(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (rest.Length < FragmentHeader.Bytes) { CountDrop(DropReason.Malformed); return; }
        var fragment = rest[FragmentHeader.Bytes..];
        if (!FragmentHeader.TryRead(rest, fragment.Length, out var header)) { CountDrop(DropReason.BadFragment); return; }
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        switch (peer.Reassembler.Add(header, fragment, out var frame))
        {
            case FragmentReassembler.Outcome.Complete: effects.FrameReceived(peer.Node, GetRequiredSession(peer).Incarnation, frame); break;
            case FragmentReassembler.Outcome.Rejected: CountDrop(DropReason.BadFragment); break;
            default: break;
        }
    }

    private void OnPeerLeaving(Instant now, Peer peer, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (rest.Length != 0) { CountDrop(DropReason.Malformed); return; }
        GetRequiredSession(peer).HasLeft = true;
        MarkAllLinksDown(now, peer, PeerChangeReason.Left, effects);
    }

    /// <summary>Returns the session of a peer that must have one, for example because its datagram was just decrypted.</summary>
    private static PeerSession GetRequiredSession(Peer peer)
    {
        Invariant.Holds(peer.Session is not null, "LINKS-3", $"node {peer.Node}");
        return peer.Session;
    }
}
