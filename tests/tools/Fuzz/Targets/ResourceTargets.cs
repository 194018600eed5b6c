using Membership.Failover;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Fuzz.Targets;

/// <summary>A test harness around the resource table of node 1 in a view of nodes 1 and 2. Node 3 is absent.</summary>
internal sealed class ResourceBench : IFailoverEffects
{
    private static readonly NodeId One = new(1), Two = new(2), Three = new(3);

    private static readonly ResourceSpec[] Resources =
    [
        new("ip", "ip", "{}") { Prefer = [Two], Failback = Failback.Always, Probes = ["/bin/true"] },
        new("db", "process", "{}") { With = "ip", Exclusive = true, FencesOnStopFailure = true },
        new("job", "process", "{}") { After = ["db"], ApartFrom = ["ip"], Only = [One, Three], Restarts = 1 },
    ];

    private readonly FailoverNode _node = new(One, Resources);
    private readonly uint _rules;
    private LogPosition _place = new(1, 0);

    public ResourceBench(uint rules)
    {
        (_rules, Table) = (rules, new RecordedTable(_node, Log));
        Log.Read(Resources);
        Table.SetProtocolVersion(rules);
    }

    /// <summary>One resource operation of each kind, ordered so that most of them change the table.</summary>
    public static IReadOnlyList<Operation> Operations { get; } =
    [
        new Operation.KeeperChanged(true), new Operation.KeeperAnswers([new HeldResource(Two, "ip", 1, true)]), new Operation.Seen([]),
        new Operation.Runs("ip", 1), new Operation.Probed(["/bin/true"]), new Operation.WeighProbes(1), new Operation.FailbackDue("ip", 1),
        new Operation.Troubled("ip", 1, default, "slow"), new Operation.Ended("ip", 1, true, false, "exit 1"),
        new Operation.Forgive("ip", 2),
        new Operation.Act("db", ResourceAction.Move, One), new Operation.Standby(Two, true), new Operation.ConfirmDown(Three),
        new Operation.ConfirmAbsence(Three, 1, true), new Operation.SectionRead(7), new Operation.Stored(new LogPosition(1, 2)),
        new Operation.StartNumberUsed("db", 1, 9), new Operation.Means([new PowerMeans(Three, true, true, "")]),
        new Operation.Guarded(5000),
        new Operation.SwitchPower(Three, false), new Operation.Shoot(Three, 1, 10_000, false) { HasBegun = true },
        new Operation.ShotDone(new LogPosition(1, 21), true, PowerAnswer.Off, true, ""), new Operation.ShotOver(new LogPosition(1, 21)),
        new Operation.ShotForgotten(Three, new LogPosition(1, 21)), new Operation.CertainlyOff(Three, 1, Enum.GetValues<PowerProof>()[0], true),
        new Operation.SwitchedOn(Three), new Operation.CannotEnd("db", 1), new Operation.LocksWait(true), new Operation.Away(1000),
        new Operation.AwayOver(Two, 2), new Operation.KeeperLeaves(), new Operation.Leaving(),
    ];

    public DecisionLog Log { get; } = new();

    public ISmallTable Table { get; }

    /// <summary>Creates a harness and applies the given number of leading <see cref="Operations"/> to it.</summary>
    public static ResourceBench After(uint rules, int operations)
    {
        var bench = new ResourceBench(rules);
        bench.BeginView();
        foreach (var operation in Operations.Take(operations)) bench.Apply(Two, operation.ToBytes());
        return bench;
    }

    public void BeginView()
    {
        var report = new StateWriter { ProtocolVersion = _rules };
        Table.WriteLocal(report);
        var local = report.ToArray();
        local[0] = (byte)KeeperState.There;
        Table.OnQuorumState(new QuorumState(null, true, 2, 2, 3, "", [], 1, false, false, []));
        Table.BeginView(_place, [new ReplicaMember(One, 1, local, _rules), new ReplicaMember(Two, 2, local, _rules)], earlierLeasesExpired: true);
        Settle();
    }

    public void Apply(NodeId sender, ReadOnlySpan<byte> operation)
    {
        _place = _place with { Step = _place.Step + 1 };
        Table.Apply(_place, sender, operation);
        Settle();
    }

    /// <summary>Serializes the resource table as it is sent to another member.</summary>
    public byte[] State() => Write(Table.Write);

    /// <summary>Serializes the resource table as it is written to disk.</summary>
    public byte[] DurableState() => Write(Table.WriteDurable);

    void IFailoverEffects.StartResource(ResourceSpec spec, ulong startNumber) => ArgumentNullException.ThrowIfNull(spec);

    void IFailoverEffects.StopResource(string name, ulong startNumber, TimeSpan? within) => ArgumentNullException.ThrowIfNull(name);

    void IFailoverEffects.SubmitOperation(ReadOnlySpan<byte> operation) =>
        _ = Operation.Read(operation) ?? throw new BrokenPromiseException("the node submitted an operation that cannot be parsed");

    void IFailoverEffects.OperationDone(ulong number)
    {
        // No caller waits for an operation here.
    }

    void IFailoverEffects.ResourcesChanged(FailoverState state) => ArgumentNullException.ThrowIfNull(state);

    private void Settle()
    {
        _node.Settle(new Instant((long)_place.Step * 1_000_000_000), this);
        Log.Settle(_node.State);
    }

    private byte[] Write(Action<StateWriter> write)
    {
        var writer = new StateWriter { ProtocolVersion = _rules };
        write(writer);
        return writer.ToArray();
    }
}

/// <summary>Fuzzes resource operations by applying them to a live table. Another member must then be able to read that table's state.</summary>
internal sealed class ResourceOperationTarget : OperationTarget
{
    public override string Name => "resources/operations";

    public override int Weight => 1;

    protected override IEnumerable<byte[]> Examples => ResourceBench.Operations.Select(operation => operation.ToBytes());

    protected override byte[]? Reencode(byte[] operation) => Operation.Read(operation)?.ToBytes();

    protected override void Apply(uint rules, List<(NodeId Sender, byte[] Bytes)> operations)
    {
        var bench = ResourceBench.After(rules, 0);
        foreach (var (sender, bytes) in operations)
        {
            // A node reports only the digest of a file that it has read itself.
            if (sender.Value != 1 || Operation.Read(bytes) is not Operation.SectionRead) bench.Apply(sender, bytes);
        }

        var copy = new ResourceBench(rules);
        var reader = new StateReader(bench.State()) { ProtocolVersion = rules };
        copy.Table.Read(ref reader);
        if (!reader.IsComplete || !copy.State().SequenceEqual(bench.State()))
            throw new BrokenPromiseException("the resource table state does not round-trip");
    }
}

/// <summary>Fuzzes the resource table state received from another member or read from disk. The first byte is the protocol version, plus 128 for the on-disk format.</summary>
internal sealed class ResourceStateTarget : TableTarget
{
    private const byte Durable = 128;

    public override string Name => "resources/state";

    public override IEnumerable<Seed> Seeds()
    {
        foreach (var (rules, operations) in Versions.SelectMany(_ => new[] { 4, 21, 30 }, (rules, operations) => (rules, operations)))
        {
            var bench = ResourceBench.After(rules, operations);
            yield return new Seed($"sent-{rules}-{operations}", [(byte)rules, .. bench.State()]);
            yield return new Seed($"stored-{rules}-{operations}", [(byte)(rules | Durable), .. bench.DurableState()]);
        }
    }

    protected override bool Read(byte selector, ReadOnlySpan<byte> bytes)
    {
        var bench = new ResourceBench(VersionOf(selector));
        var before = bench.State();
        var reader = new StateReader(bytes) { ProtocolVersion = VersionOf(selector) };
        if (selector >= Durable) bench.Table.ReadDurable(ref reader);
        else bench.Table.Read(ref reader);

        if (reader.HasFailed && !before.SequenceEqual(bench.State())) throw new BrokenPromiseException("a rejected state modified the resource table");
        if (reader.IsComplete) bench.BeginView();
        return reader.IsComplete;
    }
}
