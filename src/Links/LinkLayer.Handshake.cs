using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;

namespace Membership.Links;

/// <content>The three-step mutual handshake. A peer's incarnation is accepted only after it has echoed a fresh challenge from this node, so replayed datagrams cannot establish a session.</content>
public sealed partial class LinkLayer
{
    private const int UnheardAnswersMax = 8;

    /// <summary>The amount by which send counters skip ahead after a suspected VM snapshot rollback. It exceeds what a host can send between snapshot and rollback, and a 64-bit counter allows 2^32 such skips.</summary>
    private const ulong CounterLeap = 1UL << 32;

    /// <summary>The maximum number of hellos answered per second for each peer and link. This limits the effect of a replay flood.</summary>
    private const int AnswersPerSecondMax = 20;

    /// <summary>The time after which an unanswered challenge is replaced. It spans several hello retries.</summary>
    private static readonly TimeSpan ChallengeLife = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan IncompatibleEvery = TimeSpan.FromMinutes(1);

    private ulong _drawn;

    /// <summary>The nonce counter for handshake messages. It starts at a random value, so that incarnations, which share the handshake key, do not reuse a nonce.</summary>
    private ulong _handshakes;

    private void OnHandshake(Instant now, Peer peer, PeerLink link, in WireHeader header, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        if (!HandshakeBody.TryRead(body, out var message) || message.Boot.Short != header.BootShort) { Drop(DropReason.Malformed); return; }
        if (message.Target.Node != _options.Self || message.Target.Link != link.Id) { Drop(DropReason.WrongTarget); return; }
        if (message.Kind != HandshakeKind.Hello && message.Target.BootShort != _boot.Short) { Drop(DropReason.WrongTarget); return; }
        if (message.Boot == _boot) { Drop(DropReason.UnexpectedHandshake); return; }
        if (message.Kind == HandshakeKind.Hello)
        {
            if (!MayAnswer(now, link)) { Drop(DropReason.UnexpectedHandshake); return; }
            SendHandshake(now, peer, link, HandshakeKind.Challenge, message.Boot.Short, message.Challenge, effects);
        }
        if (!IsCompatible(now, peer, message, body, effects)) return;
        if (peer.Session?.Boot == message.Boot) peer.ConfigurationDigest = message.ConfigurationDigest;
        if (message.Kind != HandshakeKind.Hello) OnAnswer(now, peer, link, message, body, effects);
    }

    private void OnAnswer(Instant now, Peer peer, PeerLink link, in HandshakeBody message, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        if (peer.Session is { } present && present.Boot == message.Boot && message.Echo == peer.Answered) return; // a duplicate from another link
        if (peer.Challenge.IsNone || message.Echo != peer.Challenge) { Drop(DropReason.UnexpectedHandshake); return; }
        peer.Answered = peer.Challenge;
        peer.Challenge = default;
        peer.OwesAnswer = false;
        if (message.Kind == HandshakeKind.Challenge) SendHandshake(now, peer, link, HandshakeKind.Response, message.Boot.Short, message.Challenge, effects);
        if (peer.Session?.Boot == message.Boot)
        {
            LeapWhenUnheard(peer);
            return; // the session already exists; the peer only needed our response
        }

        NoteHandshake(peer, message, body);
        Accept(now, peer, link, message, effects);
    }

    /// <summary>Skips the send counters ahead if a peer keeps completing handshakes but receives no other traffic. That happens when this host was restored from a memory snapshot: the peer has already seen higher counters and drops new datagrams as replays.</summary>
    private void LeapWhenUnheard(Peer peer)
    {
        peer.UnheardAnswers = Array.Exists(peer.Links, static link => link.HeardByPeer) ? 0 : peer.UnheardAnswers + 1;
        if (peer.UnheardAnswers < UnheardAnswersMax) return;
        peer.UnheardAnswers = 0;
        for (var link = 0; link < _counters.Length; link++) _counters[link] += CounterLeap;
    }

    private void Accept(Instant now, Peer peer, PeerLink link, in HandshakeBody message, ILinkEffects effects)
    {
        if (peer.Session is { } old)
        {
            SetAllSilent(now, peer, PeerReason.Restarted, effects);
            old.WasReplaced = true;
            Keep(old);
        }
        var known = Resumed(peer.Node, message.Boot);
        peer.Session = known ?? new Session(_keys, peer.Node, message.Boot, _options.LinkCount, message.Algorithm, peer.WireVersion);
        peer.Session.HasLeft = false;   // it has just completed a handshake
        peer.Row = null;
        peer.HintAt = null;
        peer.Newest = null;   // a new incarnation has an unrelated clock
        peer.IsToldOf = false;
        peer.State = PeerState.Unknown;
        peer.Fragments.Reset();
        foreach (var each in peer.Links)
        {
            each.Reset();
            each.BeatBy(now);
        }
        link.Hears = true;
        link.LastHeard = now;
        UpdateLink(now, peer, link, known is { WasReplaced: true } ? PeerReason.Returned : PeerReason.Handshake, effects);
        Arm(now);
    }

    private static bool MayAnswer(Instant now, PeerLink link)
    {
        if (link.Answers == 0 || now - link.AnswersSince >= TimeSpan.FromSeconds(1))
        {
            link.AnswersSince = now;
            link.Answers = 0;
        }
        if (link.Answers >= AnswersPerSecondMax) return false;
        link.Answers++;
        return true;
    }

    private bool IsCompatible(Instant now, Peer peer, in HandshakeBody message, ReadOnlySpan<byte> body, ILinkEffects effects)
    {
        var version = CommonVersion(message);
        var namesNodes = version >= WireHeader.NamesNodes;
        var isEqual = namesNodes ? message.RingDigest == _options.RingDigest : message.ConfigurationDigest == _options.ConfigurationDigest;
        if (version != 0 && isEqual) return true;
        Drop(version != 0 ? DropReason.ConfigurationDiffers : DropReason.UnknownVersion);
        if (peer.IncompatibleAt is { } last && now < last + IncompatibleEvery) return false;
        peer.IncompatibleAt = now;
        NoteHandshake(peer, message, body);
        effects.Incompatible(
            peer.Node,
            Versions(_options.WireVersionMin, _options.WireVersionMax, _options.ProductVersion, namesNodes, namesNodes ? _options.RingDigest : _options.ConfigurationDigest),
            Versions(message.VersionMin, message.VersionMax, peer.Product, namesNodes, namesNodes ? message.RingDigest : message.ConfigurationDigest));
        return false;
    }

    /// <summary>Returns the highest wire version that both nodes support, or 0 if there is none.</summary>
    private byte CommonVersion(in HandshakeBody message)
    {
        var highest = Math.Min(message.VersionMax, _options.WireVersionMax);
        return highest >= message.VersionMin && highest >= _options.WireVersionMin ? highest : (byte)0;
    }

    /// <summary>Stores the peer's versions and configuration digest for status output.</summary>
    private void NoteHandshake(Peer peer, in HandshakeBody message, ReadOnlySpan<byte> body)
    {
        peer.Product = HandshakeBody.Product(body);
        peer.WireVersion = CommonVersion(message);
        peer.ConfigurationDigest = message.ConfigurationDigest;
    }

    private static string Versions(byte min, byte max, string product, bool isOfRing, ulong digest) => string.Create(
        CultureInfo.InvariantCulture, $"wire version {min}-{max} (product {product}), {(isOfRing ? "ring settings" : "configuration")} {digest:x16}");

    private void SendHello(Instant now, Peer peer, PeerLink link, ILinkEffects effects) =>
        SendHandshake(now, peer, link, HandshakeKind.Hello, 0, default, effects);

    private void SendHandshake(Instant now, Peer peer, PeerLink link, HandshakeKind kind, ulong bootShort, ChallengeBits echo, ILinkEffects effects)
    {
        var body = new HandshakeBody(
            kind, new BodyTarget(peer.Node, bootShort, link.Id), _options.WireVersionMin, _options.WireVersionMax, _ciphers.Preferred, _boot,
            _options.ConfigurationDigest, ChallengeFor(now, peer), echo)
        { RingDigest = _options.RingDigest };
        var datagram = Room(link.Id, peer.Set, WireHeader.Overhead + HandshakeBody.Bytes, effects);
        body.Write(datagram[WireHeader.Bytes..^ICipher.TagBytes], _product);
        SealInPlace(link.Id, WireClass.Handshake, ++_handshakes, _keys.Handshake(_keys.Active), datagram);
        _hasControl = true;
    }

    private ChallengeBits ChallengeFor(Instant now, Peer peer)
    {
        if (!peer.Challenge.IsNone && now - peer.ChallengeSince < ChallengeLife) return peer.Challenge;
        peer.Challenge = Draw();
        peer.ChallengeSince = now;
        return peer.Challenge;
    }

    /// <summary>Generates 128 unpredictable, non-repeating bits. The seeded generator alone has too little entropy, so its output and a counter go through an HMAC keyed with this incarnation's secret.</summary>
    private ChallengeBits Draw()
    {
        Span<byte> input = stackalloc byte[16];
        Span<byte> output = stackalloc byte[HMACSHA256.HashSizeInBytes];
        BinaryPrimitives.WriteUInt64LittleEndian(input, ++_drawn);
        BinaryPrimitives.WriteInt64LittleEndian(input[8..], _random.NextInt64());
        HMACSHA256.HashData(_challengeSecret, input, output);
        return new ChallengeBits(BinaryPrimitives.ReadUInt64LittleEndian(output), BinaryPrimitives.ReadUInt64LittleEndian(output[8..]));
    }
}
