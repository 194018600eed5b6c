using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Fuzz.Targets;

/// <summary>Base class for fuzzing the input of a replicated table. The first byte selects the encoding, where several are read.</summary>
internal abstract class ReplicatedTableTarget : FuzzTarget
{
    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["read", "refused"];

    // Each execution builds its own tables, and every operation creates a new snapshot of the state.
    public override long GetAllocationLimit(int length) => (20_000L * length) + (512 * 1024);

    public override int MaxInputBytes => 2048;

    public override int MinExecutionsPerSecond => 0;

    public override int CampaignWeight => 2;

    public override int Run(ReadOnlySpan<byte> input) => !input.IsEmpty && TryFeedTable(input[0], input[1..]) ? 0 : 1;

    /// <summary>Passes the bytes to the table. Returns false if the product rejects them.</summary>
    protected abstract bool TryFeedTable(byte selector, ReadOnlySpan<byte> bytes);
}

/// <summary>
/// Base class for fuzzing a sequence of operations from nodes 1 and 2. Each operation is preceded by a sender byte and a length byte.
/// </summary>
internal abstract class TableOperationTarget : ReplicatedTableTarget
{
    private const int OperationsMax = 40;

    /// <summary>One encoded operation of each kind.</summary>
    protected abstract IEnumerable<byte[]> Examples { get; }

    public override IReadOnlyList<byte[]> DictionaryTokens => [.. Examples.Select(AddHeader)];

    public override IEnumerable<SeedInput> CreateSeedInputs() =>
        from count in new[] { 2, 8, Examples.Count() }
        select new SeedInput(
            $"version-{ProtocolVersions.Newest}-first-{count}",
            [(byte)ProtocolVersions.Newest, .. Examples.Take(count).SelectMany(AddHeader)]);

    protected override bool TryFeedTable(byte selector, ReadOnlySpan<byte> bytes)
    {
        List<(NodeId Sender, byte[] Bytes)> operations = [];
        while (operations.Count < OperationsMax && bytes is [var sender, var length, .. var rest])
        {
            operations.Add((new NodeId((ushort)(1 + (sender % 2))), rest[..Math.Min(length, rest.Length)].ToArray()));
            bytes = rest[Math.Min(length, rest.Length)..];
        }

        var accepted = operations.Select(operation => Reencode(operation.Bytes)).OfType<byte[]>().ToList();
        if (!accepted.TrueForAll(once => Reencode(once)?.SequenceEqual(once) == true))
            throw new PropertyViolationException("an accepted operation does not round-trip");
        Apply(operations);
        return accepted.Count == operations.Count;
    }

    /// <summary>Parses an operation and serializes it again. Returns null if the operation is rejected.</summary>
    protected abstract byte[]? Reencode(byte[] operation);

    /// <summary>Applies all operations to a new table, including those that the parser rejects.</summary>
    protected abstract void Apply(List<(NodeId Sender, byte[] Bytes)> operations);

    private static byte[] AddHeader(byte[] operation) => [1, checked((byte)operation.Length), .. operation];
}
