using Membership.Dlm;
using Membership.Failover;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Fuzz.Targets;

/// <summary>A test harness around the lock table of node 3 in a view of three nodes.</summary>
internal sealed class LockTableHarness
{
    private static readonly NodeId Self = new(3);

    private readonly LockNode _node = new(Self, 3, new FailoverNode(Self, []));
    private LogPosition _position = new(1, 0);

    /// <summary>One lock operation of each kind, ordered so that most of them change the table.</summary>
    public static IReadOnlyList<LockOperation> Operations { get; } =
    [
        new LockOperation.Acquire(1, 1, "a", LockMode.Exclusive, true),
        new LockOperation.Acquire(2, 1, "b", default, true, IsCached: true),
        new LockOperation.Write(1, 1, [1, 2, 3]),
        new LockOperation.AcquireBatch(2, [new(2, 2, "a", LockMode.Exclusive, true, FirstRequestOfWorkUnit: 2),
            new(2, 3, "c", LockMode.Exclusive, true, Slots: 2)]),
        new LockOperation.Use(2, 1),
        new LockOperation.Acquire(1, 2, "b", LockMode.Exclusive, true),
        new LockOperation.Convert(2, 1, LockMode.Exclusive, true),
        new LockOperation.Release(1, 1),
        new LockOperation.Resume(3, new SessionId(new NodeId(2), 2, 1)),
        new LockOperation.Revoke(2, new NodeId(2), 2),
        new LockOperation.Close(2, IsLost: true),
        new LockOperation.Sweep(),
        new LockOperation.Close(3),
    ];

    private ISnapshotReplicatedTable Table => _node;

    public void BeginView()
    {
        var local = new StateWriter();
        Table.WriteLocal(local);
        _position = new LogPosition(_position.Era + 1, 0);
        Table.BeginView(_position,
            [.. new ushort[] { 1, 2, 3 }.Select(id => new TableMember(new NodeId(id), id, local.ToArray()))], true);
    }

    public void Apply(NodeId sender, ReadOnlySpan<byte> operation)
    {
        _position = _position with { Step = _position.Step + 1 };
        Table.Apply(_position, sender, operation);
    }

    /// <summary>Serializes the whole lock table as a single snapshot chunk.</summary>
    public byte[] WriteSnapshot()
    {
        var writer = new StateWriter();
        Table.BeginSnapshot();
        return Table.WriteChunk(writer, int.MaxValue)
            ? writer.ToArray()
            : throw new PropertyViolationException("the lock table snapshot is incomplete");
    }

    public bool TryReadSnapshot(ReadOnlySpan<byte> copy)
    {
        var reader = new StateReader(copy);
        Table.ReadChunk(ref reader, isFirst: true, isLast: true);
        return reader.IsComplete;
    }
}

/// <summary>
/// Fuzzes lock operations by applying them to a live table. Another member must then be able to read that table's snapshot.
/// </summary>
internal sealed class LockOperationTarget : TableOperationTarget
{
    public override string Name => "locks/operations";

    protected override IEnumerable<byte[]> Examples => LockTableHarness.Operations.Select(operation => operation.ToBytes());

    protected override byte[]? Reencode(byte[] operation) => LockOperation.Read(operation)?.ToBytes();

    protected override void Apply(List<(NodeId Sender, byte[] Bytes)> operations)
    {
        var harness = new LockTableHarness();
        harness.BeginView();
        foreach (var (sender, bytes) in operations) harness.Apply(sender, bytes);

        var copy = new LockTableHarness();
        if (!copy.TryReadSnapshot(harness.WriteSnapshot()) || !copy.WriteSnapshot().SequenceEqual(harness.WriteSnapshot()))
            throw new PropertyViolationException("the lock table snapshot does not round-trip");
        harness.BeginView();
    }
}

/// <summary>Fuzzes the lock table snapshot that is transferred to a joining member.</summary>
internal sealed class LockSnapshotTarget : ReplicatedTableTarget
{
    public override string Name => "locks/state";

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        foreach (var count in new[] { 1, 7, 11 })
        {
            var harness = new LockTableHarness();
            harness.BeginView();
            foreach (var operation in LockTableHarness.Operations.Take(count)) harness.Apply(new NodeId(2), operation.ToBytes());
            yield return new SeedInput(
                $"version-{ProtocolVersions.Newest}-after-{count}", [(byte)ProtocolVersions.Newest, .. harness.WriteSnapshot()]);
        }
    }

    protected override bool TryFeedTable(byte selector, ReadOnlySpan<byte> bytes)
    {
        var harness = new LockTableHarness();
        if (!harness.TryReadSnapshot(bytes)) return false;
        if (!new LockTableHarness().TryReadSnapshot(harness.WriteSnapshot()))
            throw new PropertyViolationException("an accepted lock table cannot be transferred to another member");
        harness.BeginView();
        return true;
    }
}
