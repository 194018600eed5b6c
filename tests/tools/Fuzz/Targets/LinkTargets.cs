using System.Buffers.Binary;
using Membership.Fuzz.Engine;
using Membership.Links;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Fuzzes unauthenticated datagrams from the network: first the header, then decryption (AES-256-GCM). The first byte selects the node
/// whose address is the source.
/// </summary>
internal sealed class DatagramTarget : FuzzTarget, IDisposable
{
    private static readonly DropReason[] DropReasons =
    [
        DropReason.TooShort, DropReason.BadLength, DropReason.UnknownVersion, DropReason.UnknownSource, DropReason.UnknownSender,
        DropReason.UnknownKey,
        DropReason.StaleSession, DropReason.BadTag, DropReason.Replay, DropReason.WrongTarget,
    ];

    private readonly List<byte[]> _recorded = [];
    private readonly long[] _droppedBefore = new long[DropReasons.Length];
    private readonly FuzzCluster _cluster;

    public DatagramTarget()
    {
        _cluster = new FuzzCluster(3, usesRealCipher: true) { RecordedDatagrams = _recorded };
        _cluster.StartAndFormRing();
        _cluster.RecordedDatagrams = null;
    }

    public override string Name => "links/datagram";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        [.. DropReasons.Select(drop => drop.ToString()), "opened, known from before"];

    public override int MaxInputBytes => 2048;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var kinds = _recorded.GroupBy(bytes => (bytes[1], bytes.Length)).Select(same => same.Last()).Take(12).ToList();
        foreach (var (bytes, index) in kinds.Select((bytes, index) => (bytes, index)))
            yield return new SeedInput($"recorded-{index}", [bytes[4], .. bytes]);
        var one = kinds[^1];
        yield return new SeedInput("foreign-address", [0, .. one]);
        yield return new SeedInput("another-boot", [one[4], .. WithByte(one, 16, 99)]);
        yield return new SeedInput("another-link", [one[4], .. WithByte(one, 3, 1)]);
        yield return new SeedInput("unknown-key", [one[4], .. WithByte(one, 2, 9)]);
        yield return new SeedInput("unknown-sender", [one[4], .. WithByte(one, 4, 77)]);
        yield return new SeedInput("far-ahead", [one[4], .. WithByte(one, 12, 1)]);
        yield return new SeedInput("longest", [one[4], .. one, .. new byte[1900 - one.Length]]);
        yield return new SeedInput("nothing", [2]);
    }

    /// <summary>Sets the header's length field to the datagram's real length, so that the input passes the length check.</summary>
    public override void RepairMutatedInput(Span<byte> input)
    {
        if (input.Length > 9) BinaryPrimitives.WriteUInt16LittleEndian(input[7..], (ushort)(input.Length - 1));
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 0;
        var node = _cluster.Nodes[0];
        for (var i = 0; i < DropReasons.Length; i++) _droppedBefore[i] = node.Core.Links.GetDropCount(DropReasons[i]);
        NodeId? source = input[0] == 0 ? null : new NodeId(input[0]);
        node.Core.OnDatagram(_cluster.Now, FuzzCluster.FirstLink, source, input[1..], node);
        for (var i = 0; i < DropReasons.Length; i++)
        {
            if (node.Core.Links.GetDropCount(DropReasons[i]) != _droppedBefore[i]) return i;
        }

        return DropReasons.Length;
    }

    public void Dispose() => _cluster.Dispose();

    private static byte[] WithByte(byte[] bytes, int at, byte value)
    {
        var changed = (byte[])bytes.Clone();
        changed[at] = value;
        return changed;
    }
}

/// <summary>Fuzzes the decrypted body of a handshake from a sender that has the cluster key.</summary>
internal sealed class HandshakeTarget : FuzzTarget, IDisposable
{
    private const int Accepted = 0, Malformed = 1, WrongTarget = 2, Unexpected = 3, Configuration = 4, Version = 5;

    private readonly FuzzCluster _cluster = FuzzCluster.CreateFormedPair();
    private readonly DatagramForger _forger;
    private readonly NullLinkEffects _sink = new();
    private Instant _now;

    public HandshakeTarget() => (_forger, _now) = (new DatagramForger(_cluster), _cluster.Now);

    public override string Name => "links/handshake";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["taken", "Malformed", "WrongTarget", "UnexpectedHandshake", "ConfigurationDiffers", "UnknownVersion"];

    public override int MaxInputBytes => 256;

    // A peer that authenticates again gets a session with its own keys. Everything else fits the default bound.
    public override long GetAllocationLimit(int length) => (4 * length) + 1024;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("hello", EncodeHandshake(HandshakeKind.Hello, 1, 42, 1));
        yield return new SeedInput("challenge", EncodeHandshake(HandshakeKind.Challenge, 1, 42, 1));
        yield return new SeedInput("response", EncodeHandshake(HandshakeKind.Response, 1, 42, 1));
        yield return new SeedInput("another-configuration", EncodeHandshake(HandshakeKind.Challenge, 1, 43, 1));
        yield return new SeedInput("another-version", EncodeHandshake(HandshakeKind.Challenge, 1, 42, 9));
        yield return new SeedInput("for-another-node", EncodeHandshake(HandshakeKind.Hello, 3, 42, 1));
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return Malformed;
        var links = _cluster.Nodes[0].Core.Links;
        var before = (links.GetDropCount(DropReason.Malformed), links.GetDropCount(DropReason.WrongTarget),
            links.GetDropCount(DropReason.UnexpectedHandshake), links.GetDropCount(DropReason.ConfigurationDiffers),
            links.GetDropCount(DropReason.UnknownVersion));


        // A node answers only twenty hellos per second, so time must advance between messages.
        _now += TimeSpan.FromMilliseconds(5);
        links.OnDatagram(_now, FuzzCluster.FirstLink, new NodeId(2), _forger.Seal(input, isHandshake: true), _sink);
        if (links.GetDropCount(DropReason.Malformed) != before.Item1) return Malformed;
        if (links.GetDropCount(DropReason.WrongTarget) != before.Item2) return WrongTarget;
        if (links.GetDropCount(DropReason.UnexpectedHandshake) != before.Item3) return Unexpected;
        if (links.GetDropCount(DropReason.ConfigurationDiffers) != before.Item4) return Configuration;
        return links.GetDropCount(DropReason.UnknownVersion) != before.Item5 ? Version : Accepted;
    }

    public void Dispose()
    {
        _forger.Dispose();
        _cluster.Dispose();
    }

    private byte[] EncodeHandshake(HandshakeKind kind, ushort target, ulong digest, byte version)
    {
        var body = new byte[HandshakeBody.Bytes];
        var incarnation = kind == HandshakeKind.Hello ? 0 : _cluster.Nodes[0].Incarnation.ShortId;
        new HandshakeBody(
            kind, new DatagramDestination(new NodeId(target), incarnation, FuzzCluster.FirstLink), version, version, AeadAlgorithm.AesGcm,
            _cluster.Nodes[1].Incarnation, digest,
            new ChallengeBits(1, 2), kind == HandshakeKind.Hello ? default : new ChallengeBits(3, 4)).Write(body, "0.1.0"u8);
        return body;
    }
}

