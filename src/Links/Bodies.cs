using System.Buffers.Binary;
using System.Text;

namespace Membership.Links;

/// <summary>The type of an encrypted datagram body, stored in its first byte.</summary>
/// <remarks>
/// All kinds but suspicions, Leaving, Frame and Fragment continue with a <see cref="DatagramDestination"/>. A path reply then has the size
/// u16. A suspicion has the silence in microseconds u32, and the list of suspects. The numbers 1 to 3 and 6 are retired.
/// </remarks>
internal enum DatagramBodyKind : byte
{
    /// <summary>A path MTU probe, padded to the size under test. It requests a <see cref="PathReply"/>.</summary>
    PathProbe = 4,

    /// <summary>Confirms that a path MTU probe of the given size arrived.</summary>
    PathReply,

    /// <summary>Announces that the sender's incarnation is shutting down and will send nothing more.</summary>
    Leaving = 7,

    /// <summary>An upper-layer frame that any receiver accepts.</summary>
    Frame,

    /// <summary>An upper-layer frame that is valid for only one node, incarnation and link, such as a token.</summary>
    TargetedFrame,

    /// <summary>A fragment of a <see cref="Frame"/>.</summary>
    Fragment,

    /// <summary>A fragment of a <see cref="TargetedFrame"/>.</summary>
    TargetedFragment,

    /// <summary>A connectivity report that needs no reply.</summary>
    Heartbeat,

    /// <summary>A connectivity report that requests an immediate <see cref="ProbeReply"/>.</summary>
    Probe,

    /// <summary>The reply to a probe. It echoes the probe's timestamp.</summary>
    ProbeReply,

    /// <summary>Asks the receiver to probe the listed nodes and any peer that has been silent for one heartbeat interval.</summary>
    Suspicion,
}

/// <summary>The node, incarnation and link to which a body is addressed. The receiver checks it after decryption.</summary>
internal readonly record struct DatagramDestination(NodeId Node, ulong ShortIncarnation, LinkId Link)
{
    public const int Bytes = 11;

    public static DatagramDestination Read(ReadOnlySpan<byte> body) => new(
        new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(body)),
        BinaryPrimitives.ReadUInt64LittleEndian(body[2..]),
        new LinkId(body[10]));

    public void Write(Span<byte> body)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(body, Node.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(body[2..], ShortIncarnation);
        body[10] = Link.Index;
    }
}

/// <summary>
/// The sender's view of connectivity. It is the body of heartbeats, probes and probe replies, and follows the kind and the target.
/// </summary>
/// <remarks>
/// Sequence u32, flags u8 (bit 0: neighbour), links u8, timestamp u32, echo u32, delay u32, and the list of reachable nodes.
/// The round-trip time is now - echo - delay, so measuring it needs no additional reply.
/// </remarks>
/// <param name="Sequence">The report's sequence number for this target and link. Gaps indicate packet loss.</param>
/// <param name="IsNeighbour">
/// True if the sender treats the target as a ring neighbour and sends again within one heartbeat interval. Otherwise the longer
/// non-neighbour interval applies.
/// </param>
/// <param name="ReceivingLinksMask">One bit for each link on which the sender receives from the target.</param>
/// <param name="ReachableNodes">The nodes with which the sender has two-way contact, including itself.</param>
/// <param name="Timestamp">The sender's clock in microseconds, modulo 2^32.</param>
/// <param name="EchoedTimestamp">The latest timestamp received from the target on this link, or 0 if there is none.</param>
/// <param name="EchoDelayMicroseconds">The time since the echoed timestamp arrived.</param>
internal readonly record struct ConnectivityReport(
    uint Sequence,
    bool IsNeighbour,
    byte ReceivingLinksMask,
    NodeSet ReachableNodes,
    uint Timestamp,
    uint EchoedTimestamp,
    uint EchoDelayMicroseconds)
{
    private const int FixedBytes = 18;

    /// <summary>The encoded size.</summary>
    public int Bytes => FixedBytes + NodeListCodec.GetEncodedBytes(ReachableNodes);

    public static bool TryRead(ReadOnlySpan<byte> body, NodeTable nodes, out ConnectivityReport report)
    {
        report = default;
        if (body.Length < FixedBytes || !NodeListCodec.TryRead(body[FixedBytes..], nodes, out var reachable)) return false;
        report = new ConnectivityReport(
            BinaryPrimitives.ReadUInt32LittleEndian(body),
            (body[4] & 1) != 0,
            body[5],
            reachable,
            BinaryPrimitives.ReadUInt32LittleEndian(body[6..]),
            BinaryPrimitives.ReadUInt32LittleEndian(body[10..]),
            BinaryPrimitives.ReadUInt32LittleEndian(body[14..]));
        return true;
    }

    public void Write(Span<byte> body, NodeTable nodes)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(body, Sequence);
        body[4] = IsNeighbour ? (byte)1 : (byte)0;
        body[5] = ReceivingLinksMask;
        BinaryPrimitives.WriteUInt32LittleEndian(body[6..], Timestamp);
        BinaryPrimitives.WriteUInt32LittleEndian(body[10..], EchoedTimestamp);
        BinaryPrimitives.WriteUInt32LittleEndian(body[14..], EchoDelayMicroseconds);
        NodeListCodec.Write(body[FixedBytes..], ReachableNodes, nodes);
    }
}

/// <summary>
/// The header of a fragment: frame number, fragment index and count, frame length, and the length of every fragment except the last.
/// </summary>
internal readonly record struct FragmentHeader(uint FrameNumber, byte Index, byte FragmentCount, int FrameBytes, int FragmentBytes)
{
    public const int Bytes = 12;

    /// <summary>The maximum number of fragments per frame.</summary>
    public const int FragmentsPerFrameMax = 64;

    /// <summary>The byte offset of this fragment in the frame.</summary>
    public int Offset => Index * FragmentBytes;

    /// <summary>Reads a header and returns false if a correct sender could not have produced it. Safe for arbitrary field values.</summary>
    public static bool TryRead(ReadOnlySpan<byte> body, int payloadBytes, out FragmentHeader header)
    {
        header = new FragmentHeader(
            BinaryPrimitives.ReadUInt32LittleEndian(body),
            body[4],
            body[5],
            (int)Math.Min(BinaryPrimitives.ReadUInt32LittleEndian(body[6..]), int.MaxValue),
            BinaryPrimitives.ReadUInt16LittleEndian(body[10..]));
        if (header.FragmentCount is 0 or > FragmentsPerFrameMax || header.Index >= header.FragmentCount) return false;
        if (header.FrameBytes is <= 0 or > LinkLayer.FragmentedFrameBytesMax || header.FragmentBytes == 0) return false;
        if ((header.FrameBytes + header.FragmentBytes - 1) / header.FragmentBytes != header.FragmentCount) return false;
        return payloadBytes == Math.Min(header.FragmentBytes, header.FrameBytes - header.Offset);
    }

    public void Write(Span<byte> body)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(body, FrameNumber);
        body[4] = Index;
        body[5] = FragmentCount;
        BinaryPrimitives.WriteUInt32LittleEndian(body[6..], (uint)FrameBytes);
        BinaryPrimitives.WriteUInt16LittleEndian(body[10..], (ushort)FragmentBytes);
    }
}

/// <summary>The type of a handshake message.</summary>
internal enum HandshakeKind : byte
{
    /// <summary>Announces the sender and challenges the receiver to prove that it is live.</summary>
    Hello = 1,

    /// <summary>The reply to a hello. It echoes the hello's challenge and carries a new one.</summary>
    Challenge,

    /// <summary>The reply to a challenge. It echoes that challenge.</summary>
    Response,
}

/// <summary>A 128-bit random challenge. A live peer can echo it, but a replayed datagram cannot.</summary>
internal readonly record struct ChallengeBits(ulong Low, ulong High)
{
    public bool IsNone => Low == 0 && High == 0;
}

/// <summary>
/// The body of all three handshake messages. The format is FROZEN: every product version must read and write exactly this layout.
/// </summary>
/// <remarks>
/// Kind u8, destination (its incarnation is 0 in a hello), lowest and highest wire version u8, cipher u8 (0 AES-256-GCM, 1
/// ChaCha20-Poly1305), incarnation id (16 bytes, low half first), configuration digest u64, challenge (16 bytes), echo (16 bytes, 0 in a
/// hello), product version (24 bytes), ring digest u64.
/// </remarks>
internal readonly record struct HandshakeBody(
    HandshakeKind Kind,
    DatagramDestination Target,
    byte VersionMin,
    byte VersionMax,
    AeadAlgorithm Algorithm,
    IncarnationId Incarnation,
    ulong ConfigurationDigest,
    ChallengeBits Challenge, ChallengeBits Echo)
{
    /// <summary>The digest of the settings that two nodes must share to join one ring.</summary>
    public ulong RingDigest { get; init; }

    /// <summary>The size of the product version field, which is ASCII and ends in at least one zero byte.</summary>
    private const int ProductVersionBytes = 24;

    private const int ProductVersionOffset = 1 + DatagramDestination.Bytes + 3 + 16 + 8 + 16 + 16;
    private const int RingDigestOffset = ProductVersionOffset + ProductVersionBytes;

    public const int Bytes = RingDigestOffset + sizeof(ulong);

    /// <summary>Reads a handshake body. Returns false if the length, kind or algorithm is not part of the frozen format.</summary>
    public static bool TryRead(ReadOnlySpan<byte> body, out HandshakeBody message)
    {
        message = default;
        if (body.Length != Bytes || body[0] is < 1 or > 3 || body[14] > (byte)AeadAlgorithm.ChaCha20Poly1305) return false;
        message = new HandshakeBody(
            (HandshakeKind)body[0], DatagramDestination.Read(body[1..]), body[12], body[13], (AeadAlgorithm)body[14],
            new IncarnationId(ReadUInt64(body, 23), ReadUInt64(body, 15)), ReadUInt64(body, 31),
            new ChallengeBits(ReadUInt64(body, 39), ReadUInt64(body, 47)), new ChallengeBits(ReadUInt64(body, 55), ReadUInt64(body, 63)))
        {
            RingDigest = ReadUInt64(body, RingDigestOffset),
        };
        return true;
    }

    public void Write(Span<byte> body, ReadOnlySpan<byte> product)
    {
        body.Clear();
        body[0] = (byte)Kind;
        Target.Write(body[1..]);
        body[12] = VersionMin;
        body[13] = VersionMax;
        body[14] = (byte)Algorithm;
        ReadOnlySpan<ulong> numbers =
            [Incarnation.Low, Incarnation.High, ConfigurationDigest, Challenge.Low, Challenge.High, Echo.Low, Echo.High];
        for (var i = 0; i < numbers.Length; i++) BinaryPrimitives.WriteUInt64LittleEndian(body[(15 + (8 * i))..], numbers[i]);
        product.CopyTo(body[ProductVersionOffset..]);
        BinaryPrimitives.WriteUInt64LittleEndian(body[RingDigestOffset..], RingDigest);
    }

    /// <summary>Reads the sender's product version for display. Bytes other than printable ASCII become '?'.</summary>
    public static string ReadProductVersion(ReadOnlySpan<byte> body)
    {
        Span<char> text = stackalloc char[ProductVersionBytes];
        var length = 0;
        foreach (var b in body[ProductVersionOffset..RingDigestOffset])
        {
            if (b == 0) break;
            text[length++] = b is >= 0x20 and < 0x7f ? (char)b : '?';
        }
        return text[..length].ToString();
    }

    /// <summary>Encodes the product version as ASCII, truncated to fit its field.</summary>
    public static byte[] EncodeProductVersion(string product)
    {
        var bytes = Encoding.ASCII.GetBytes(product);
        return bytes.Length < ProductVersionBytes ? bytes : bytes[..(ProductVersionBytes - 1)];
    }

    private static ulong ReadUInt64(ReadOnlySpan<byte> body, int at) => BinaryPrimitives.ReadUInt64LittleEndian(body[at..]);
}

/// <summary>The body of a suspicion message: the suspected nodes, and how long the sender has received nothing from them.</summary>
internal readonly record struct SuspicionBody(NodeSet Suspects, TimeSpan SilenceDuration)
{
    /// <summary>The maximum encoded size.</summary>
    public const int BytesMax = sizeof(uint) + NodeListCodec.BytesMax;

    /// <summary>The encoded size.</summary>
    public int Bytes => sizeof(uint) + NodeListCodec.GetEncodedBytes(Suspects);

    public static bool TryRead(ReadOnlySpan<byte> body, NodeTable nodes, out SuspicionBody suspicion)
    {
        suspicion = default;
        if (body.Length < sizeof(uint) || !NodeListCodec.TryRead(body[sizeof(uint)..], nodes, out var suspects)) return false;
        suspicion = new SuspicionBody(suspects, TimeSpan.FromMicroseconds(BinaryPrimitives.ReadUInt32LittleEndian(body)));
        return true;
    }

    public void Write(Span<byte> body, NodeTable nodes)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(body, SilenceMicroseconds);
        NodeListCodec.Write(body[sizeof(uint)..], Suspects, nodes);
    }

    private uint SilenceMicroseconds => (uint)Math.Clamp(SilenceDuration.TotalMicroseconds, 0, uint.MaxValue);
}
