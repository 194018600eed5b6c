using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>Example values shared by the fuzz targets for ring packets: three nodes and their ring ids.</summary>
internal static class RingExamples
{
    public static NodeTable Table { get; } = new([new NodeId(1), new NodeId(2), new NodeId(3)]);

    public static RingId Ring { get; } = new(new NodeId(1), 4, 0x1234_5678_9abc_def0);

    public static RingId OldRing { get; } = new(new NodeId(2), 1, 0xfedc_ba98);

    public static byte[] StripKindByte(byte[] buffer, int length) => buffer[1..length];
}

/// <summary>
/// Checks that a parsed packet round-trips by writing it, parsing the result and writing it again. The first parse may translate a foreign
/// node table, but from then on the bytes must not change.
/// </summary>
/// <param name="bytesMax">The maximum size of a written packet, in bytes.</param>
/// <param name="write">Writes the parsed packet.</param>
/// <param name="readAgain">Parses the written bytes into a second instance.</param>
/// <param name="writeAgain">Writes the second instance.</param>
internal sealed class RoundTripChecker(int bytesMax, PacketEncoder write, PacketDecoder readAgain, PacketEncoder writeAgain)
{
    private readonly byte[] _firstEncoding = new byte[bytesMax];
    private readonly byte[] _secondEncoding = new byte[bytesMax];

    /// <summary>Throws if the parsed packet does not round-trip.</summary>
    /// <param name="packetKind">The kind of packet, for the error message.</param>
    public void Check(string packetKind)
    {
        var length = write(_firstEncoding);
        if (!readAgain(_firstEncoding.AsSpan(1, length - 1)) || writeAgain(_secondEncoding) != length
            || !_secondEncoding.AsSpan(0, length).SequenceEqual(_firstEncoding.AsSpan(0, length)))
            throw new PropertyViolationException($"{packetKind} was accepted but does not round-trip");
    }
}

/// <summary>Writes a packet, including its kind byte, and returns its length.</summary>
internal delegate int PacketEncoder(Span<byte> buffer);

/// <summary>Reads a packet without its kind byte.</summary>
internal delegate bool PacketDecoder(ReadOnlySpan<byte> bytes);

/// <summary>Fuzzes the ring's token. The input excludes the kind byte.</summary>
internal sealed class TokenTarget : FuzzTarget
{
    private readonly Token _token = new();
    private readonly Token _reparsedToken = new();
    private readonly byte[] _written = new byte[Token.BytesMax];

    public override string Name => "totem/token";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["read", "too short", "more requests than a token has", "bytes left over or missing", "numbers that cannot be"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("idle", Write(0));
        yield return new SeedInput("one-request", Write(1));
        yield return new SeedInput("full", Write(Token.RetransmitRequestsMax));
        byte[] many = [.. Write(Token.RetransmitRequestsMax), .. new byte[10]];
        many[73] = Token.RetransmitRequestsMax + 1;
        yield return new SeedInput("one-too-many", many);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (_token.TryRead(input))
        {
            var length = _token.Write(_written);
            if (!input.SequenceEqual(_written.AsSpan(1, length - 1)) || !_reparsedToken.TryRead(_written.AsSpan(1, length - 1)))
                throw new PropertyViolationException("a token was accepted but does not round-trip");
            return 0;
        }

        if (input.Length < 74) return 1;
        if (input[73] > Token.RetransmitRequestsMax) return 2;
        return input.Length != 74 + (10 * input[73]) ? 3 : 4;
    }

    private static byte[] Write(int requests)
    {
        var token = new Token
        {
            Ring = RingExamples.Ring,
            TokenSeq = 99,
            Seq = new Seq(500),
            Aru = new Seq(requests == 0 ? 500UL : 100),
            AruNode = new NodeId(2),
            BytesSentLastRotation = 1000,
            BacklogBytes = 2000,
            RecoveringNode = new NodeId(3),
            LastSender = new NodeId(1),
            IdleRotations = 1,
            ExcludedNodes = new NodeSet(4),
            NodesExcludedThisRotation = new NodeSet(2),
        };
        for (var i = 0; i < requests; i++) token.TryAddRetransmitRequest(new SeqRange(new Seq(101 + (ulong)(5 * i)), 2));
        var buffer = new byte[Token.BytesMax];
        return RingExamples.StripKindByte(buffer, token.Write(buffer));
    }
}

/// <summary>Fuzzes the commit token. The input excludes the kind byte.</summary>
internal sealed class CommitTokenTarget : FuzzTarget
{
    private readonly CommitToken _token = new(RingExamples.Table);
    private readonly RoundTripChecker _roundTrip;

    public CommitTokenTarget()
    {
        var again = new CommitToken(RingExamples.Table);
        _roundTrip = new RoundTripChecker(CommitToken.BytesMax, _token.Write, again.TryRead, again.Write);
    }

    public override string Name => "totem/commit-token";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["read", "too short", "no table of nodes", "a table and nothing that fits it"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("first-round", Write(3, 1));
        yield return new SeedInput("second-round", Write(3, 4));
        yield return new SeedInput("two-members", Write(2, 2));
        var none = Write(2, 2);
        none[20] = 0;
        yield return new SeedInput("no-table", none);
        var large = Write(2, 2);
        large[20] = 65;
        yield return new SeedInput("a-table-too-large", large);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (_token.TryRead(input))
        {
            _roundTrip.Check("a commit token");
            return 0;
        }

        if (input.Length < 29) return 1;
        return input[20] is 0 or > NodeTable.NodesMax ? 2 : 3;
    }

    private static byte[] Write(int members, ushort visits)
    {
        var token = new CommitToken(RingExamples.Table);
        token.ResetForRing(RingExamples.Ring);
        for (var i = 0; i < members; i++)
        {
            token.AddMember(i, 1000 + (ulong)i, (uint)i + 1, new NodeSet(7));
            token.SetOldRingState(
                i, new OldRingState(RingExamples.OldRing, new Seq(10), new Seq(12), new Seq(9), new NodeSet(1), NodeSet.Empty));
        }

        token.HopCount = visits;
        var buffer = new byte[CommitToken.BytesMax];
        return RingExamples.StripKindByte(buffer, token.Write(buffer));
    }
}

/// <summary>Fuzzes the Join message. The input excludes the kind byte.</summary>
internal sealed class JoinMessageTarget : FuzzTarget
{
    private readonly JoinMessage _join = new(RingExamples.Table);
    private readonly RoundTripChecker _roundTrip;

    public JoinMessageTarget()
    {
        var again = new JoinMessage(RingExamples.Table);
        _roundTrip = new RoundTripChecker(JoinMessage.BytesMax, _join.Write, again.TryRead, again.Write);
    }

    public override string Name => "totem/join";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["read", "too short", "no table of nodes", "a table and nothing that fits it"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("all-rows", Write(3, 7));
        yield return new SeedInput("own-row", Write(1, 1));
        yield return new SeedInput("no-rows", Write(0, 2));
        var none = Write(2, 3);
        none[30] = 0;
        yield return new SeedInput("no-table", none);
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (_join.TryRead(input))
        {
            _roundTrip.Check("a Join");
            return 0;
        }

        if (input.Length < 40) return 1;
        return input[30] is 0 or > NodeTable.NodesMax ? 2 : 3;
    }

    private static byte[] Write(int rows, ulong proposal)
    {
        var join = new JoinMessage(RingExamples.Table)
        {
            GatherEpoch = 3,
            LastInstalledRing = RingExamples.Ring,
            HighestRingSequence = 8,
            ProposedMembers = new NodeSet(proposal),
        };
        for (var i = 0; i < rows; i++) join.SetConnectivityRow(i, new ConnectivityRow(1000 + (ulong)i, 2, new NodeSet(7)));
        var buffer = new byte[JoinMessage.BytesMax];
        return RingExamples.StripKindByte(buffer, join.Write(buffer));
    }
}

/// <summary>Fuzzes a sequenced data frame: a header followed by message pieces or by an encapsulated frame of an old ring.</summary>
internal sealed class DataFrameTarget : FuzzTarget
{
    public override string Name => "totem/data-frame";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
    [
        "pieces", "an old ring's frame inside", "too short", "no frame, or flags that are unknown", "no number or sender",
        "pieces or inner frame that make no sense",
    ];

    public override int MaxInputBytes => 1500;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var whole = EncodeFrame(0, [MessagePiece.FirstFlag | MessagePiece.LastFlag, 1, 3, 0, 1, 2, 3]);
        yield return new SeedInput("one-piece", whole);
        yield return new SeedInput("three-pieces", EncodeFrame(DataFrame.SafeFlag, [3, 1, 1, 0, 9, 7, 2, 2, 0, 1, 2, 3, 0, 0, 0]));
        yield return new SeedInput("padding", EncodeFrame(0, [3, 0, 1, 0, 5, MessagePiece.PaddingFlag, 0, 0, 0, 0]));
        yield return new SeedInput("first-fragment", EncodeFrame(0, [MessagePiece.FirstFlag, 0, 4, 0, 0, 0, 100, 0, 0, 0, 1, 2, 3, 4]));
        yield return new SeedInput("last-fragment", EncodeFrame(0, [MessagePiece.LastFlag, 0, 4, 0, 7, 0, 1, 2, 3, 4]));
        yield return new SeedInput("encapsulated", EncodeFrame(DataFrame.EncapsulatedFlag, whole));
        yield return new SeedInput(
            "encapsulated-twice", EncodeFrame(DataFrame.EncapsulatedFlag, EncodeFrame(DataFrame.EncapsulatedFlag, whole)));
        yield return new SeedInput("without-number", EncodeFrame(0, [3, 1, 0, 0], 0));
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (!DataFrame.TryRead(input, out var frame))
        {
            if (input.Length <= DataFrame.HeaderBytes) return 2;
            if (input[0] != (byte)PacketKind.Data || input[1] > 3) return 3;
            return input[2..4].IndexOfAnyExcept((byte)0) < 0 || input[22..30].IndexOfAnyExcept((byte)0) < 0 ? 4 : 5;
        }

        if (frame.IsEncapsulated) return 1;
        var pieces = new MessagePieceReader(frame.Body);
        var bytes = 0;
        while (pieces.TryNext(out var piece)) bytes += piece.Payload.Length;
        if (pieces.IsMalformed || bytes > input.Length)
            throw new PropertyViolationException("a frame was accepted but its pieces cannot be parsed");
        return 0;
    }

    private static byte[] EncodeFrame(byte flags, byte[] body, ulong seq = 77)
    {
        var buffer = new byte[DataFrame.HeaderBytes + body.Length];
        DataFrame.WriteHeader(buffer, flags, new NodeId(2), RingExamples.Ring, new Seq(seq), 5);
        body.CopyTo(buffer, DataFrame.HeaderBytes);
        return buffer;
    }
}
