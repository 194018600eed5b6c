namespace Membership.Links;

/// <content>The receive path: validates, decrypts and dispatches each datagram.</content>
public sealed partial class LinkLayer
{
    /// <summary>Checks a datagram's header, session, replay counter and tag, and decrypts it. The only protocol state that changes is the replay window.</summary>
    private bool TryOpen(LinkId link, NodeId? source, ReadOnlySpan<byte> datagram, out Peer peer, out WireHeader header, out ReadOnlySpan<byte> body, out DropReason reason)
    {
        peer = _peers.Length > 0 ? _peers[0] : null!; // not used before the sender is known
        header = default;
        body = default;
        reason = DropReason.TooShort;
        if (datagram.Length <= WireHeader.Overhead) return false;
        header = WireHeader.Read(datagram);
        reason = DropReason.UnknownVersion;
        if (header.Version != WireHeader.CurrentVersion || header.Class > WireClass.Sealed) return false;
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
        return header.Class == WireClass.Handshake
            ? TryOpenHandshake(slot, header, datagram, out body, out reason)
            : TryOpenSealed(slot, peer, header, datagram, out body, out reason);
    }

    private bool TryOpenHandshake(int slot, scoped in WireHeader header, ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> body, out DropReason reason)
    {
        reason = DropReason.BadTag;
        return TryOpenWith(_keys.HandshakeCipher(slot), header, datagram, out body);
    }

    private bool TryOpenSealed(int slot, Peer peer, scoped in WireHeader header, ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> body, out DropReason reason)
    {
        body = default;
        reason = DropReason.StaleSession;
        if (peer.Session is not { HasLeft: false } session || session.Incarnation.Short != header.ShortIncarnation) return false;
        reason = DropReason.Replay;
        var window = session.Window(header.Link);
        if (window.IsStale(header.Counter)) return false;
        reason = DropReason.BadTag;
        if (!TryOpenWith(session.Cipher(slot, header.Link), header, datagram, out body)) return false;
        window.Accept(header.Counter);
        return true;
    }

    private bool TryOpenWith(ICipher cipher, scoped in WireHeader header, ReadOnlySpan<byte> datagram, out ReadOnlySpan<byte> body)
    {
        Span<byte> nonce = stackalloc byte[WireHeader.NonceBytes];
        header.WriteNonce(nonce);
        var opened = _plaintext.AsSpan(0, datagram.Length - WireHeader.Overhead);
        body = opened;
        return cipher.TryOpen(nonce, datagram[..WireHeader.Bytes], datagram[WireHeader.Bytes..], opened);
    }

    private void OnSealed(Instant now, Peer peer, PeerLink link, int datagramBytes, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        var kind = (BodyKind)body[0];
        var rest = body[1..];
        if (IsTargeted(kind))
        {
            if (rest.Length < BodyTarget.Bytes) { Drop(DropReason.Malformed); return; }
            if (BodyTarget.Read(rest) != new BodyTarget(_options.Self, _incarnation.Short, link.Id)) { Drop(DropReason.WrongTarget); return; }
            rest = rest[BodyTarget.Bytes..];
        }
        switch (kind)
        {
            case BodyKind.Heartbeat:
            case BodyKind.Probe:
            case BodyKind.ProbeReply:
            case BodyKind.HeartbeatWithIds:
            case BodyKind.ProbeWithIds:
            case BodyKind.ProbeReplyWithIds: OnReport(now, peer, link, kind, rest, effects); break;
            case BodyKind.PathProbe: OnPathProbe(now, peer, link, datagramBytes, effects); break;
            case BodyKind.PathReply: OnPathReply(now, peer, link, rest, effects); break;
            case BodyKind.Suspicion:
            case BodyKind.SuspicionWithIds: OnPeerSuspicion(now, peer, link, kind, rest, effects); break;
            case BodyKind.Leaving: OnLeaving(now, peer, rest, effects); break;
            case BodyKind.Frame:
            case BodyKind.TargetedFrame: OnFrame(now, peer, link, rest, effects); break;
            case BodyKind.Fragment:
            case BodyKind.TargetedFragment: OnFragment(now, peer, link, rest, effects); break;
            default: Drop(DropReason.Malformed); break;
        }
    }

    private static bool IsTargeted(BodyKind kind) => kind is BodyKind.Heartbeat or BodyKind.Probe or BodyKind.ProbeReply
        or BodyKind.HeartbeatWithIds or BodyKind.ProbeWithIds or BodyKind.ProbeReplyWithIds
        or BodyKind.PathProbe or BodyKind.PathReply or BodyKind.TargetedFrame or BodyKind.TargetedFragment;

    private void OnFrame(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> frame, ILinkEffects effects)
    {
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        effects.Receive(peer.Node, SessionOf(peer).Incarnation, frame);
    }

    private void OnFragment(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (rest.Length < FragmentHeader.Bytes) { Drop(DropReason.Malformed); return; }
        var fragment = rest[FragmentHeader.Bytes..];
        if (!FragmentHeader.TryRead(rest, fragment.Length, out var header)) { Drop(DropReason.BadFragment); return; }
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        switch (peer.Fragments.Add(header, fragment, out var frame))
        {
            case Reassembly.Outcome.Complete: effects.Receive(peer.Node, SessionOf(peer).Incarnation, frame); break;
            case Reassembly.Outcome.Rejected: Drop(DropReason.BadFragment); break;
            default: break;
        }
    }

    private void OnLeaving(Instant now, Peer peer, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (rest.Length != 0) { Drop(DropReason.Malformed); return; }
        SessionOf(peer).HasLeft = true;
        MarkAllLinksDown(now, peer, PeerReason.Left, effects);
    }

    /// <summary>Returns the session of a peer that must have one, for example because its datagram was just decrypted.</summary>
    private static Session SessionOf(Peer peer)
    {
        Invariant.Holds(peer.Session is not null, "LINKS-3", $"node {peer.Node}");
        return peer.Session;
    }
}
