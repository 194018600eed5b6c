using System.Security.Cryptography;
using Membership.Configuration;
using Membership.Daemon.State;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Fuzz.Targets;

/// <summary>Example records and helpers for fuzzing the two files in the state directory.</summary>
internal static class QuorumRecordExamples
{
    /// <summary>
    /// Returns the memory bound for a quorum record. A 10-byte voting configuration entry on disk takes 24 bytes in a list that doubles as
    /// it grows. The files are written by this node and protected by a checksum.
    /// </summary>
    public static long GetAllocationLimit(int length) => (40L * length) + 4096;

    public static QuorumRecord Small { get; } = new(7, [new NodeId(1), new NodeId(2)], VotingConfiguration.Initial, [], 3);

    public static QuorumRecord Wide { get; } = new(
        99, [new NodeId(1), new NodeId(2), new NodeId(3)],
        new VotingConfiguration(
            5, [new Voter(new NodeId(1), 2), new Voter(new NodeId(3), 7)], [new NodeId(2)], 11, [new NodeId(1), new NodeId(3)])
        {
            VoterSet = new VoterSet(
                new QuorumOptions
                {
                    Self = default,
                    Voters = [new Voter(new NodeId(1), 1), new Voter(new NodeId(3), 1)],
                    WitnessName = "w:1",
                }, "text"),
        },
        [new VotingConfiguration(6, [], [], 5, []), new VotingConfiguration(8, [new Voter(new NodeId(2), 1)], [], 0, [new NodeId(2)])], 12);

    public static DesiredVersion Desired { get; } = new(3, new string('a', DesiredVersion.DigestLength), "root@n1") { Ballot = 4 };

    public static QuorumRecord Managed { get; } = Wide with
    {
        Voting = Wide.Voting with { ProtocolVersion = 5, Desired = Desired },
        Pending = [Wide.Pending[0] with { Desired = Desired with { Version = 4, Ballot = 0 } }],
    };

    /// <summary>
    /// Checks that a record round-trips. The original input is not compared, because a record from an older version is written with
    /// additional fields.
    /// </summary>
    public static bool RoundTrips(QuorumRecord record)
    {
        var bytes = record.Encode();
        return QuorumRecord.Decode(bytes) is { } again && again.Encode().AsSpan().SequenceEqual(bytes);
    }

    /// <summary>Recomputes the checksum at the end of a state file.</summary>
    public static void FixChecksum(Span<byte> file)
    {
        if (file.Length >= SHA256.HashSizeInBytes) SHA256.HashData(file[..^SHA256.HashSizeInBytes], file[^SHA256.HashSizeInBytes..]);
    }
}

/// <summary>Fuzzes the state file that reserves ring sequence numbers.</summary>
internal sealed class RingSequenceFileTarget : FuzzTarget
{
    private const int FileSizeBytes = 56;

    public override string Name => "state/reservation";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "wrong length", "another file", "wrong sum"];

    public override int MaxInputBytes => 128;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("first", StateDirectory.ReservationFileFormat.Encode(1, new RingSequenceReservation(1024)));
        yield return new SeedInput(
            "late", StateDirectory.ReservationFileFormat.Encode(ulong.MaxValue, new RingSequenceReservation(ulong.MaxValue / 2)));
    }

    public override void RepairMutatedInput(Span<byte> input) => QuorumRecordExamples.FixChecksum(input);

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (StateDirectory.ReservationFileFormat.TryDecode(input, out var generation, out var reservation))
            return input.SequenceEqual(StateDirectory.ReservationFileFormat.Encode(generation, reservation))
                ? 0
                : throw new PropertyViolationException("a reservation was accepted but does not round-trip");
        if (input.Length != FileSizeBytes) return 1;
        return input.StartsWith("MBRRING1"u8) ? 3 : 2;
    }
}

/// <summary>Fuzzes the state file that holds the quorum record.</summary>
internal sealed class QuorumFileTarget : FuzzTarget
{
    public override string Name => "state/quorum";

    public override long GetAllocationLimit(int length) => QuorumRecordExamples.GetAllocationLimit(length);

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["read", "too short", "another file", "wrong sum", "no record inside"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("small", StateDirectory.QuorumFileFormat.Encode(1, QuorumRecordExamples.Small));
        yield return new SeedInput("wide", StateDirectory.QuorumFileFormat.Encode(8, QuorumRecordExamples.Wide));
    }

    public override void RepairMutatedInput(Span<byte> input) => QuorumRecordExamples.FixChecksum(input);

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (StateDirectory.QuorumFileFormat.TryDecode(input, out var generation, out var record))
            return QuorumRecordExamples.RoundTrips(record)
                ? 0
                : throw new PropertyViolationException($"a quorum record of generation {generation} was accepted but does not round-trip");
        if (input.Length < 48) return 1;
        if (!input.StartsWith("MBRQUOR1"u8)) return 2;
        Span<byte> sum = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(input[..^SHA256.HashSizeInBytes], sum);
        return sum.SequenceEqual(input[^SHA256.HashSizeInBytes..]) ? 4 : 3;
    }
}

/// <summary>Fuzzes the quorum record without its file envelope, as quorum reports carry it.</summary>
internal sealed class QuorumRecordTarget : FuzzTarget
{
    public override string Name => "quorum/record";

    public override long GetAllocationLimit(int length) => QuorumRecordExamples.GetAllocationLimit(length);

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        yield return new SeedInput("empty", QuorumRecord.Empty.Encode());
        yield return new SeedInput("small", QuorumRecordExamples.Small.Encode());
        yield return new SeedInput("wide", QuorumRecordExamples.Wide.Encode());
        yield return new SeedInput("managed", QuorumRecordExamples.Managed.Encode());
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (QuorumRecord.Decode(input) is not { } record) return 1;
        return QuorumRecordExamples.RoundTrips(record)
            ? 0
            : throw new PropertyViolationException("a quorum record was accepted but does not round-trip");
    }
}

/// <summary>Fuzzes the cluster key file.</summary>
internal sealed class KeyFileTarget : FuzzTarget
{
    private static readonly string[] ErrorPrefixes =
    [
        "the line has", "the first field is not a key id", "the second field of key", "the secret of key", "key id", "key ",
        "the key file has",
    ];

    public override string Name => "files/keys";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["keys", "words", "key id", "state", "no secret", "id twice", "secret twice", "not one active", "secret that nobody drew"];

    public override bool IsText => true;

    // Each error allocates a message for the operator. At most 100 errors are kept (ConfigurationErrorList.Max).
    public override long GetAllocationLimit(int length) => (4L * length) + (100 * 1024);

    public override IReadOnlyList<byte[]> DictionaryTokens { get; } =
    [
        .. new[] { "active", "accepted", "1", "255", "256", "0", "#", "\n", "  ", "\t", "=" }
            .Select(word => System.Text.Encoding.ASCII.GetBytes(word)),
    ];

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        var (first, second) = (Secret(1), Secret(2));
        yield return TextSeed("one", $"1 active {first}\n");
        yield return TextSeed("two", $"# keys\n1 accepted {first}\n2 active {second}\n");
        yield return TextSeed("none-active", $"1 accepted {first}\n2 accepted {second}\n");
        yield return TextSeed("two-active", $"1 active {first}\n2 active {second}\n");
        yield return TextSeed("id-twice", $"1 active {first}\n1 accepted {second}\n");
        yield return TextSeed("secret-twice", $"1 active {first}\n2 accepted {first}\n");
        yield return TextSeed("id-0", $"0 active {first}\n");
        yield return TextSeed("id-256", $"256 active {first}\n");
        yield return TextSeed("another-state", $"1 retired {first}\n");
        yield return TextSeed("two-words", $"1 {first}\n");
        yield return TextSeed("four-words", $"1 active {first} more\n");
        yield return TextSeed("short-secret", "1 active aGVsbG8=\n");
        yield return TextSeed("weak-secret", $"1 active {Convert.ToBase64String(new byte[32])}\n");
        yield return TextSeed(
            "printable-secret",
            $"1 active {Convert.ToBase64String(System.Text.Encoding.ASCII.GetBytes("correct horse battery staple 123"))}\n");
        yield return TextSeed("windows", $"1 active {first}\r\n\r\n");
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var errors = new ConfigurationErrorList("cluster.key");
        var keys = KeyFile.Parse("cluster.key", input, errors);
        if (errors.HasNoErrors)
            return keys.Count(key => key.Active) == 1
                ? 0
                : throw new PropertyViolationException("a key file was accepted without exactly one active key");
        if (keys.Count != 0) throw new PropertyViolationException("the parser returned both keys and errors");
        var text = errors.Errors[0].Text;
        if (text.Contains("is not random", StringComparison.Ordinal)) return 8;
        return 1 + Array.FindIndex(ErrorPrefixes, prefix => text.StartsWith(prefix, StringComparison.Ordinal));
    }

    private static string Secret(byte start) => Convert.ToBase64String(SHA256.HashData([start]));

    private static SeedInput TextSeed(string name, string text) => new(name, System.Text.Encoding.UTF8.GetBytes(text));
}
