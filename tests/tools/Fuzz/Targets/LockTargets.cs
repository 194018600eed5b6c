using Membership.Dlm;
using Membership.Failover;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Fuzz.Targets;

/// <summary>A test harness around the lock table of node 3 in a view of three nodes.</summary>
internal sealed class LockBench
{
    private static readonly NodeId Self = new(3);

    private readonly uint _rules;
    private readonly LockNode _node = new(Self, 3, new FailoverNode(Self, []));
    private LogPosition _place = new(1, 0);

    public LockBench(uint rules)
    {
        _rules = rules;
        Table.SetProtocolVersion(rules);
    }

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
        new LockOperation.CheckDeadlock(2, 2),
        new LockOperation.Release(1, 1),
        new LockOperation.Resume(3, new SessionId(new NodeId(2), 2, 1)),
        new LockOperation.Revoke(2, new NodeId(2), 2),
        new LockOperation.Close(2, IsLost: true),
        new LockOperation.Sweep(),
        new LockOperation.Close(3),
    ];

    private ILargeTable Table => _node;

    public void BeginView()
    {
        var local = new StateWriter { ProtocolVersion = _rules };
        Table.WriteLocal(local);
        _place = new LogPosition(_place.Era + 1, 0);
        Table.BeginView(_place,
            [.. new ushort[] { 1, 2, 3 }.Select(id => new ReplicaMember(new NodeId(id), id, local.ToArray(), _rules))], true);
    }

    public void Apply(NodeId sender, ReadOnlySpan<byte> operation)
    {
        _place = _place with { Step = _place.Step + 1 };
        Table.Apply(_place, sender, operation);
    }

    /// <summary>Serializes the whole lock table as a single snapshot chunk.</summary>
    public byte[] Copy()
    {
        var writer = new StateWriter { ProtocolVersion = _rules };
        Table.BeginSnapshot();
        return Table.WriteChunk(writer, int.MaxValue) ? writer.ToArray() : throw new BrokenPromiseException("the lock table snapshot is incomplete");
    }

    public bool TryRead(ReadOnlySpan<byte> copy)
    {
        var reader = new StateReader(copy) { ProtocolVersion = _rules };
        Table.ReadChunk(ref reader, isFirst: true, isLast: true);
        return reader.IsComplete;
    }
}

/// <summary>Fuzzes lock operations by applying them to a live table. Another member must then be able to read that table's snapshot.</summary>
internal sealed class LockOperationTarget : OperationTarget
{
    public override string Name => "locks/operations";

    protected override IEnumerable<byte[]> Examples => LockBench.Operations.Select(operation => operation.ToBytes());

    protected override byte[]? Reencode(byte[] operation) => LockOperation.Read(operation)?.ToBytes();

    protected override void Apply(uint rules, List<(NodeId Sender, byte[] Bytes)> operations)
    {
        var bench = new LockBench(rules);
        bench.BeginView();
        foreach (var (sender, bytes) in operations) bench.Apply(sender, bytes);

        var copy = new LockBench(rules);
        if (!copy.TryRead(bench.Copy()) || !copy.Copy().SequenceEqual(bench.Copy()))
            throw new BrokenPromiseException("the lock table snapshot does not round-trip");
        bench.BeginView();
    }
}

/// <summary>Fuzzes the lock table snapshot that is transferred to a joining member.</summary>
internal sealed class LockStateTarget : TableTarget
{
    public override string Name => "locks/state";

    public override IEnumerable<Seed> Seeds()
    {
        foreach (var (rules, count) in Versions.SelectMany(_ => new[] { 1, 7, 11 }, (rules, count) => (rules, count)))
        {
            var bench = new LockBench(rules);
            bench.BeginView();
            foreach (var operation in LockBench.Operations.Take(count)) bench.Apply(new NodeId(2), operation.ToBytes());
            yield return new Seed($"version-{rules}-after-{count}", [(byte)rules, .. bench.Copy()]);
        }
    }

    protected override bool Read(byte selector, ReadOnlySpan<byte> bytes)
    {
        var bench = new LockBench(VersionOf(selector));
        if (!bench.TryRead(bytes)) return false;
        if (!new LockBench(VersionOf(selector)).TryRead(bench.Copy())) throw new BrokenPromiseException("an accepted lock table cannot be transferred to another member");
        bench.BeginView();
        return true;
    }
}
