using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;

namespace Membership.Links;

/// <content>
/// The three-step mutual handshake. A peer's incarnation is accepted only after it has echoed a fresh challenge from this node, so replayed
/// datagrams cannot establish a session.
/// </content>
public sealed partial class LinkLayer
{
    private const int OneWayHandshakesMax = 8;

    /// <summary>
    /// The amount by which send counters skip ahead after a suspected VM snapshot rollback. It exceeds what a host can send between
    /// snapshot and rollback, and a 64-bit counter allows 2^32 such skips.
    /// </summary>
    private const ulong RollbackCounterSkip = 1UL << 32;

    /// <summary>
    /// The maximum number of hellos answered per second for each peer and link. This limits the effect of a replay flood.
    /// </summary>
    private const int HelloRepliesPerSecondMax = 20;

    /// <summary>The time after which an unanswered challenge is replaced. It spans several hello retries.</summary>
    private static readonly TimeSpan ChallengeLifetime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan IncompatibleReportInterval = TimeSpan.FromMinutes(1);

    private ulong _challengeCounter;

    /// <summary>
    /// The nonce counter for handshake messages. It starts at a random value, so that incarnations, which share the handshake key, do not
    /// reuse a nonce.
    /// </summary>
    private ulong _handshakeNonceCounter;

    private void OnHandshake(Instant now, Peer peer, PeerLink link, in WireHeader header, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        if (!HandshakeBody.TryRead(body, out var message) || message.Incarnation.ShortId != header.ShortIncarnation)
        {
            CountDrop(DropReason.Malformed);
            return;
        }
        if (message.Target.Node != _options.Self || message.Target.Link != link.Id) { CountDrop(DropReason.WrongTarget); return; }
        if (message.Kind != HandshakeKind.Hello && message.Target.ShortIncarnation != _incarnation.ShortId)
        {
            CountDrop(DropReason.WrongTarget);
            return;
        }
        if (message.Incarnation == _incarnation) { CountDrop(DropReason.UnexpectedHandshake); return; }
        if (message.Kind == HandshakeKind.Hello)
        {
            if (!TryTakeHelloReplyQuota(now, link)) { CountDrop(DropReason.UnexpectedHandshake); return; }
            SendHandshake(now, peer, link, HandshakeKind.Challenge, message.Incarnation.ShortId, message.Challenge, effects);
        }
        else if (message.VersionMax < _options.WireVersionMin && !peer.Challenge.IsNone && message.Echo == peer.Challenge)
            effects.ObsoletePeerAnswered(peer.Node);
        if (!IsCompatible(now, peer, message, body, effects)) return;
        if (peer.Session?.Incarnation == message.Incarnation) peer.ConfigurationDigest = message.ConfigurationDigest;
        if (message.Kind != HandshakeKind.Hello) OnChallengeEcho(now, peer, link, message, body, effects);
    }

    private void OnChallengeEcho(
        Instant now, Peer peer, PeerLink link, in HandshakeBody message, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        // A duplicate from another link.
        if (peer.Session is { } present && present.Incarnation == message.Incarnation && message.Echo == peer.LastEchoedChallenge) return;
        if (peer.Challenge.IsNone || message.Echo != peer.Challenge) { CountDrop(DropReason.UnexpectedHandshake); return; }
        peer.LastEchoedChallenge = peer.Challenge;
        peer.Challenge = default;
        peer.NeedsDigestUpdate = false;
        if (message.Kind == HandshakeKind.Challenge)
            SendHandshake(now, peer, link, HandshakeKind.Response, message.Incarnation.ShortId, message.Challenge, effects);
        if (peer.Session?.Incarnation == message.Incarnation)
        {
            SkipCountersIfRolledBack(peer);
            return; // the session already exists; the peer only needed our response
        }

        RecordPeerVersions(peer, message, body);
        EstablishSession(now, peer, link, message, effects);
    }

    /// <summary>
    /// Skips the send counters ahead if a peer keeps completing handshakes but receives no other traffic. That happens when this host was
    /// restored from a memory snapshot: the peer has already seen higher counters and drops new datagrams as replays.
    /// </summary>
    private void SkipCountersIfRolledBack(Peer peer)
    {
        peer.OneWayHandshakeCount = Array.Exists(peer.Links, static link => link.IsPeerReceiving) ? 0 : peer.OneWayHandshakeCount + 1;
        if (peer.OneWayHandshakeCount < OneWayHandshakesMax) return;
        peer.OneWayHandshakeCount = 0;
        for (var link = 0; link < _sendCounters.Length; link++) _sendCounters[link] += RollbackCounterSkip;
    }

    private void EstablishSession(Instant now, Peer peer, PeerLink link, in HandshakeBody message, ILinkEffects effects)
    {
        if (peer.Session is { } old)
        {
            MarkAllLinksDown(now, peer, PeerChangeReason.Restarted, effects);
            old.WasReplaced = true;
            RetainEndedSession(old);
        }
        var known = TryResumeSession(peer.Node, message.Incarnation);
        peer.Session = known ?? new PeerSession(_keys, peer.Node, message.Incarnation, _options.LinkCount, message.Algorithm);
        peer.Session.HasLeft = false;   // it has just completed a handshake
        peer.ReportedReachableNodes = null;
        peer.CrashHintAt = null;
        peer.NewestReport = null;   // a new incarnation has an unrelated clock
        peer.IsSuspicionSent = false;
        peer.State = PeerState.Unknown;
        peer.Reassembler.Reset();
        foreach (var each in peer.Links)
        {
            each.Reset();
            each.ForceHeartbeatBy(now);
        }
        link.IsReceiving = true;
        link.LastReceivedAt = now;
        UpdateLinkAndPeerState(
            now, peer, link, known is { WasReplaced: true } ? PeerChangeReason.Returned : PeerChangeReason.Handshake, effects);
        ScheduleTick(now);
    }

    private static bool TryTakeHelloReplyQuota(Instant now, PeerLink link)
    {
        if (link.HelloReplyCount == 0 || now - link.HelloRepliesSince >= TimeSpan.FromSeconds(1))
        {
            link.HelloRepliesSince = now;
            link.HelloReplyCount = 0;
        }
        if (link.HelloReplyCount >= HelloRepliesPerSecondMax) return false;
        link.HelloReplyCount++;
        return true;
    }

    private bool IsCompatible(Instant now, Peer peer, in HandshakeBody message, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        var version = GetCommonWireVersion(message);
        var hasCipher = _cipherSuite.IsAvailable(message.Algorithm);
        if (version != 0 && message.RingDigest == _options.RingDigest && hasCipher) return true;
        CountDrop(version != 0 ? DropReason.ConfigurationDiffers : DropReason.UnknownVersion);
        if (peer.IncompatibleReportedAt is { } last && now < last + IncompatibleReportInterval) return false;
        peer.IncompatibleReportedAt = now;
        RecordPeerVersions(peer, message, body);
        effects.IncompatiblePeerDetected(
            peer.Node,
            FormatVersions(_options.WireVersionMin, _options.WireVersionMax, _options.ProductVersion, _options.RingDigest)
            + (hasCipher ? "" : $", no cipher {message.Algorithm} (as in FIPS mode)"),
            FormatVersions(message.VersionMin, message.VersionMax, peer.ProductVersion, message.RingDigest)
            + (hasCipher ? "" : ", and needs that cipher because its CPU has no AES instructions"));
        return false;
    }

    /// <summary>Returns the highest wire version that both nodes support, or 0 if there is none.</summary>
    private byte GetCommonWireVersion(in HandshakeBody message)
    {
        var highest = Math.Min(message.VersionMax, _options.WireVersionMax);
        return highest >= message.VersionMin && highest >= _options.WireVersionMin ? highest : (byte)0;
    }

    /// <summary>Stores the peer's versions and configuration digest for status output.</summary>
    private void RecordPeerVersions(Peer peer, in HandshakeBody message, ReadOnlySpan<byte> body)
    {
        peer.ProductVersion = HandshakeBody.ReadProductVersion(body);
        peer.WireVersion = GetCommonWireVersion(message);
        peer.ConfigurationDigest = message.ConfigurationDigest;
    }

    private static string FormatVersions(byte min, byte max, string product, ulong ringDigest) =>
        string.Create(CultureInfo.InvariantCulture, $"wire version {min}-{max} (product {product}), ring settings {ringDigest:x16}");

    private void SendHello(Instant now, Peer peer, PeerLink link, ILinkEffects effects) =>
        SendHandshake(now, peer, link, HandshakeKind.Hello, 0, default, effects);

    private void SendHandshake(
        Instant now, Peer peer, PeerLink link, HandshakeKind kind, ulong shortIncarnation, ChallengeBits echo, ILinkEffects effects)
    {
        var body = new HandshakeBody(
            kind, new DatagramDestination(peer.Node, shortIncarnation, link.Id), _options.WireVersionMin, _options.WireVersionMax,
            _cipherSuite.PreferredAlgorithm, _incarnation,
            _options.ConfigurationDigest, GetOrRenewChallenge(now, peer), echo)
        { RingDigest = _options.RingDigest };
        var datagram = ReserveDatagram(link.Id, peer.SingletonSet, WireHeader.HeaderAndTagBytes + HandshakeBody.Bytes, effects);
        body.Write(datagram[WireHeader.Bytes..^ICipher.TagBytes], _productVersionBytes);
        EncryptInPlace(link.Id, DatagramClass.Handshake, ++_handshakeNonceCounter, _keys.GetHandshakeCipher(_keys.ActiveKeySlot), datagram);
        _hasQueuedControl = true;
    }

    private ChallengeBits GetOrRenewChallenge(Instant now, Peer peer)
    {
        if (!peer.Challenge.IsNone && now - peer.ChallengeCreatedAt < ChallengeLifetime) return peer.Challenge;
        peer.Challenge = GenerateChallenge();
        peer.ChallengeCreatedAt = now;
        return peer.Challenge;
    }

    /// <summary>
    /// Generates 128 unpredictable, non-repeating bits. The seeded generator alone has too little entropy, so its output and a counter go
    /// through an HMAC keyed with this incarnation's secret.
    /// </summary>
    private ChallengeBits GenerateChallenge()
    {
        Span<byte> input = stackalloc byte[16];
        Span<byte> output = stackalloc byte[HMACSHA256.HashSizeInBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(input, ++_challengeCounter);
        BinaryPrimitives.WriteInt64LittleEndian(input[8..], _random.NextInt64());
        HMACSHA256.HashData(_challengeSecret, input, output);
        return new ChallengeBits(BinaryPrimitives.ReadUInt64LittleEndian(output), BinaryPrimitives.ReadUInt64LittleEndian(output[8..]));
    }
}
