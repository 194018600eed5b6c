using Membership.Failover;
using Membership.Fuzz.Engine;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Fuzz.Targets;

/// <summary>A test harness around the resource table of node 1 in a view of nodes 1 and 2. Node 3 is absent.</summary>
internal sealed class ResourceTableHarness : DiscardedEffects
{
    private static readonly NodeId One = new(1), Two = new(2), Three = new(3);

    private static readonly ResourceSpec[] Resources =
    [
        new("ip", "ip", "{}") { Prefer = [Two], Failback = Failback.Always, Probes = ["/bin/true"] },
        new("db", "process", "{}") { With = "ip", Exclusive = true, FencesOnStopFailure = true },
        new("job", "process", "{}") { After = ["db"], ApartFrom = ["ip"], Only = [One, Three], Restarts = 1 },
        new("fs@n1", "mount", "{}") { CopyOf = "fs", Only = [One] },
        new("fs@n2", "mount", "{}") { CopyOf = "fs", Only = [Two] },
        new("vm", "ocf", "{}") { WithCopy = ["fs"], Needs = [new CapacityNeed("memory", 4, new Dictionary<NodeId, uint> { [Two] = 8 })] },
    ];

    private readonly FailoverNode _node;
    private LogPosition _position = new(1, 0);

    public ResourceTableHarness()
    {
        _node = new FailoverNode(One, Resources);
        Table = new RecordedTable(_node, Log);
        Log.RecordConfiguration(Resources);
        Table.SetProtocolVersion(ProtocolVersions.Newest);
    }

    /// <summary>One resource operation of each kind, ordered so that most of them change the table.</summary>
    public static IReadOnlyList<Operation> Operations { get; } =
    [
        new Operation.KeeperChanged(true),
        new Operation.Runs("ip", 1), new Operation.ConnectivityReport(["/bin/true"]), new Operation.ApplyConnectivity(1),
            new Operation.FailbackDue("ip", 1),
        new Operation.Troubled("ip", 1, default, "slow"), new Operation.Ended("ip", 1, true, false, "exit 1"),
        new Operation.ResetFailures("ip", 2),
        new Operation.ResourceCommand("db", ResourceAction.Move, One), new Operation.Standby(Two, true), new Operation.ConfirmDown(Three),
        new Operation.ConfirmAbsence(Three, 1, true), new Operation.ConfigurationRead(7), new Operation.Stored(new LogPosition(1, 2)),
        new Operation.StartNumberUsed("db", 1, 9), new Operation.FenceCapabilities([new FenceCapability(Three, true, true, "")]),
        new Operation.WatchdogChanged(5000),
        new Operation.PowerCommand(Three, false), new Operation.FenceDecided(Three, 1, 10_000, false) { HasBegun = true },
        new Operation.FenceFinished(new LogPosition(1, 21), true, PowerStatus.Off, true, ""),
            new Operation.FenceExpired(new LogPosition(1, 21)),
        new Operation.FenceForgotten(Three, new LogPosition(1, 21)),
        new Operation.NodeProvedDown(Three, 1, Enum.GetValues<DownProof>()[0], true),
        new Operation.PoweredOn(Three), new Operation.StopFailed("db", 1), new Operation.LocksWaiting(true),
            new Operation.RestartAnnounced(1000),
        new Operation.RestartLeaseEnded(Two, 2), new Operation.KeeperLeaving(), new Operation.Leaving(),
        new Operation.KeeperInventory(2, [new HeldResource(Two, "db", 9, true) { IsExclusive = false }]),
        new Operation.ExclusivityConfirmed("db", 9, true), new Operation.ProbeReport(new LogPosition(1, 34), ["job"], ["ip"]),
        new Operation.SkipProbe("ip", Three), new Operation.DepartureRecalled(Three, 1),
        new Operation.ReadinessReport([new NotReadyResource("ip", NotReadyCause.NoCarrier)]),
        new Operation.AttributeReport([NodeAttribute.Create("#health-smart", "red")]),
        new Operation.FencingRequests([new FencingRequest(1, Two, "fs@n2")]),
        new Operation.ServerCommand("ip", new("10.0.0.11", ServerMode.Drained, 3), SetsWeight: true),
        new Operation.ReplayReported([new("db", new NodeId(2), 3, 4096, 512)]),
        new Operation.ServerReport("ip", 1, [new(new("10.0.0.11"), "refused", 7), new(new("10.0.0.12"), null, 0)]),
        new Operation.Departure(["db"], new Operation.ProbeReport(new LogPosition(1, 37), ["ip"], [])),
    ];

    public DecisionLog Log { get; } = new();

    public IInlineReplicatedTable Table { get; }

    /// <summary>Creates a harness and applies the given number of leading <see cref="Operations"/> to it.</summary>
    public static ResourceTableHarness CreateAfter(int operations)
    {
        var harness = new ResourceTableHarness();
        harness.BeginView();
        foreach (var operation in Operations.Take(operations)) harness.Apply(Two, operation.ToBytes());
        return harness;
    }

    public void BeginView()
    {
        var report = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        Table.WriteLocal(report);
        var local = report.ToArray();
        local[0] = (byte)KeeperState.Answering;
        Table.OnQuorumState(new QuorumState(null, true, 2, 2, 3, "", [], 1, false, false, default));
        var member = new TableMember(One, 1, local) { ProtocolVersion = report.ProtocolVersion };
        Table.BeginView(_position, [member, member with { Node = Two, Incarnation = 2 }], earlierLeasesExpired: true);
        Settle();
    }

    public void Apply(NodeId sender, ReadOnlySpan<byte> operation)
    {
        _position = _position with { Step = _position.Step + 1 };
        Table.Apply(_position, sender, operation);
        Settle();
    }

    /// <summary>Serializes the resource table as it is sent to another member.</summary>
    public byte[] SerializeState() => Write(Table.Write);

    /// <summary>Serializes the resource table as it is written to disk.</summary>
    public byte[] SerializeDurableState() => Write(Table.WriteDurable);

    public override void SubmitOperation(ReadOnlySpan<byte> operation) =>
        _ = Operation.Read(operation) ?? throw new PropertyViolationException("the node submitted an operation that cannot be parsed");

    private void Settle()
    {
        _node.Settle(new Instant((long)_position.Step * 1_000_000_000), this);
        Log.RecordOutcome(_node.State);
    }

    private byte[] Write(Action<StateWriter> write)
    {
        var writer = new StateWriter { ProtocolVersion = ProtocolVersions.Newest };
        write(writer);
        return writer.ToArray();
    }
}

/// <summary>
/// Fuzzes resource operations by applying them to a live table. Another member must then be able to read that table's state.
/// </summary>
internal sealed class ResourceOperationTarget : TableOperationTarget
{
    public override string Name => "resources/operations";

    public override int CampaignWeight => 1;

    protected override IEnumerable<byte[]> Examples => ResourceTableHarness.Operations.Select(operation => operation.ToBytes());

    protected override byte[]? Reencode(byte[] operation) => Operation.Read(operation)?.ToBytes();

    protected override void Apply(List<(NodeId Sender, byte[] Bytes)> operations)
    {
        var harness = ResourceTableHarness.CreateAfter(0);
        foreach (var (sender, bytes) in operations)
        {
            // A node reports only the digest of a file that it has read itself.
            if (sender.Value != 1 || Operation.Read(bytes) is not Operation.ConfigurationRead) harness.Apply(sender, bytes);
        }

        var copy = new ResourceTableHarness();
        var reader = new StateReader(harness.SerializeState()) { ProtocolVersion = ProtocolVersions.Newest };
        copy.Table.Read(ref reader);
        if (!reader.IsComplete || !copy.SerializeState().SequenceEqual(harness.SerializeState()))
            throw new PropertyViolationException("the resource table state does not round-trip");
    }
}

/// <summary>
/// Fuzzes the resource table state received from another member or read from disk. The first byte is the protocol version, plus 128 for the
/// on-disk format. The corpus also has states of earlier versions, which the table reads but no longer writes.
/// </summary>
internal sealed class ResourceStateTarget : ReplicatedTableTarget
{
    private const byte DurableFlag = 128;

    public override string Name => "resources/state";

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        const uint protocolVersion = ProtocolVersions.Newest;
        foreach (var operations in new[] { 4, 21, 30, 38 })
        {
            var harness = ResourceTableHarness.CreateAfter(operations);
            yield return new SeedInput($"sent-{protocolVersion}-{operations}", [(byte)protocolVersion, .. harness.SerializeState()]);
            yield return new SeedInput(
                $"stored-{protocolVersion}-{operations}", [(byte)(protocolVersion | DurableFlag), .. harness.SerializeDurableState()]);
        }
    }

    protected override bool TryFeedTable(byte selector, ReadOnlySpan<byte> bytes)
    {
        var harness = new ResourceTableHarness();
        var before = harness.SerializeState();
        var reader = new StateReader(bytes) { ProtocolVersion = selector % (uint)DurableFlag % (ProtocolVersions.Newest + 1) };
        if (selector >= DurableFlag) harness.Table.ReadDurable(ref reader);
        else harness.Table.Read(ref reader);

        if (reader.HasFailed && !before.SequenceEqual(harness.SerializeState()))
            throw new PropertyViolationException("a rejected state modified the resource table");
        if (reader.IsComplete) harness.BeginView();
        return reader.IsComplete;
    }
}
