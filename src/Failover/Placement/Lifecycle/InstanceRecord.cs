using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Lifecycle;

/// <summary>The operator's intent for an instance and its recent history. Safety depends on none of it.</summary>
internal sealed class InstanceRecord
{
    private const int StoppedFlag = 1;
    private const int ServersFlag = 2;
    private const int StopRuleFlag = 4;
    private const int FailureKindsFlag = 8;
    private const int HeldOnFlag = 16;
    private const int ProvenSettingsFlag = 32;
    private const int RepairNodeFlag = 64;

    /// <summary>An operator has stopped the instance.</summary>
    public bool IsStopped { get; set; }

    /// <summary>The node to which an operator has moved the instance. Forgotten at a failover, or when that node cannot run it.</summary>
    public NodeId? MovedTo { get; set; }

    /// <summary>The node of an instance on hold, even if it does not run there now. Null if it has not run during the hold.</summary>
    public NodeId? HeldOn { get; set; }

    /// <summary>The grant to restart on its node, because it has failed or an operator has asked. Forgotten at the next start.</summary>
    public (NodeId Node, ulong Number)? Restart { get; set; }

    /// <summary>A preferred node has been available for the failback delay.</summary>
    public bool IsFailbackDue { get; set; }

    /// <summary>Why the grant with the number <see cref="PlacedNumber"/> went to its node.</summary>
    public PlacementCause PlacedBy { get; set; }

    public ulong PlacedNumber { get; set; }

    /// <summary>The holder's latest report that the instance is not running normally. The holder repeats it in each view.</summary>
    public Operation.Troubled? Trouble { get; set; }

    public SortedDictionary<NodeId, ResourceFailure> Failures { get; private init; } = [];

    /// <summary>The node of its group's disk, from when it has failed everywhere until it stays up or an operator ends that.</summary>
    public NodeId? RepairNode { get; set; }

    public ServerPool Servers { get; set; } = ServerPool.Empty;

    /// <summary>The last revocation. It is recorded under every protocol version, but replicated only with the stop rule.</summary>
    public RecordedStop? LastStop { get; set; }

    /// <summary>The instances on which the grant stood when they were removed or redefined, and their new names.</summary>
    public IReadOnlyList<string> FormerSupports { get; set; } = [];

    /// <summary>The removed instance with the same definition, whose running service this one is to take over.</summary>
    public string? RenamedFrom { get; set; }

    /// <summary>The follower is new or has new settings, and has not run for one check interval since.</summary>
    public bool IsUnproven { get; set; }

    /// <summary>The earlier settings whose health check stays in effect until the configured one has passed; otherwise null.</summary>
    public string? ProvenSettings { get; set; }

    /// <summary>The number of the grant that ends without a stop; 0 if there is none.</summary>
    public ulong AbandonedNumber { get; set; }

    /// <summary>The decision to fence a node for a failed stop, with the grant's number. Forgotten when a later start succeeds.</summary>
    public (LogPosition DecidedAt, ulong Number)? FencedFor { get; set; }

    public InstanceRecord Copy() => new()
    {
        LastStop = LastStop,
        FormerSupports = FormerSupports,
        RenamedFrom = RenamedFrom,
        IsUnproven = IsUnproven,
        ProvenSettings = ProvenSettings,
        AbandonedNumber = AbandonedNumber,
        FencedFor = FencedFor,
        IsStopped = IsStopped,
        MovedTo = MovedTo,
        HeldOn = HeldOn,
        Restart = Restart,
        IsFailbackDue = IsFailbackDue,
        PlacedBy = PlacedBy,
        PlacedNumber = PlacedNumber,
        Trouble = Trouble,
        Failures = new(Failures),
        RepairNode = RepairNode,
        Servers = Servers,
    };

    /// <summary>Writes the record. The disk gets only the operator's intent, and the node of a repair.</summary>
    public void Write(StateWriter writer, bool isDurable)
    {
        var hasServers = Servers.HasContent(isDurable);
        var lastStop = isDurable ? null : LastStop;
        var abandoned = isDurable ? 0 : AbandonedNumber;
        var hasMore = lastStop is not null || FormerSupports.Count > 0 || RenamedFrom is not null || IsUnproven || abandoned != 0
            || FencedFor is not null;
        var hasKinds = !isDurable && Failures.Values.Any(static failure => failure.Kind is not null);
        writer.WriteByte((byte)((IsStopped ? StoppedFlag : 0) | (hasServers ? ServersFlag : 0) | (hasMore ? StopRuleFlag : 0)
            | (hasKinds ? FailureKindsFlag : 0) | (HeldOn is null ? 0 : HeldOnFlag) | (ProvenSettings is null ? 0 : ProvenSettingsFlag)
            | (RepairNode is null ? 0 : RepairNodeFlag)));
        if (RepairNode is { } repair) writer.WriteNodeId(repair);
        if (HeldOn is { } held) writer.WriteNodeId(held);
        if (ProvenSettings is { } proven) writer.WriteString(proven);
        if (hasMore) WriteStopRuleFields(writer, lastStop, abandoned);
        if (hasServers) Servers.Write(writer, isDurable);
        writer.WriteNodeId(MovedTo ?? default);
        if (isDurable) return;
        writer.WriteNodeId(Restart?.Node ?? default);
        if (Restart is { } restart) writer.WriteUInt64(restart.Number);
        writer.WriteBoolean(IsFailbackDue);
        writer.WriteByte((byte)PlacedBy);
        writer.WriteUInt64(PlacedNumber);
        writer.WriteUInt16((ushort)Failures.Count);
        foreach (var (node, failure) in Failures)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(failure.Incarnation);
            writer.WriteUInt32((uint)failure.Count);
            writer.WriteString(failure.Reason);
            if (hasKinds) writer.WriteByte((byte)failure.Kind.GetValueOrDefault());
        }
    }

    public static InstanceRecord Read(ref StateReader reader, bool isDurable)
    {
        var flags = reader.ReadByte();
        if (flags > (StoppedFlag | ServersFlag | StopRuleFlag | FailureKindsFlag | HeldOnFlag | ProvenSettingsFlag | RepairNodeFlag))
            reader.MarkFailed();
        var record = new InstanceRecord { IsStopped = (flags & StoppedFlag) != 0 };
        if ((flags & RepairNodeFlag) != 0) record.RepairNode = reader.ReadNodeId();
        if ((flags & HeldOnFlag) != 0) record.HeldOn = reader.ReadNodeId();
        if ((flags & ProvenSettingsFlag) != 0) record.ProvenSettings = reader.ReadString();
        if ((flags & StopRuleFlag) != 0) record.ReadStopRuleFields(ref reader);
        if ((flags & ServersFlag) != 0) record.Servers = ServerPool.Read(ref reader, isDurable);
        if (reader.ReadNodeId() is { Value: > 0 } node) record.MovedTo = node;
        if (isDurable) return record;
        if (reader.ReadNodeId() is { Value: > 0 } restarting) record.Restart = (restarting, reader.ReadUInt64());
        record.IsFailbackDue = reader.ReadBoolean();
        (record.PlacedBy, record.PlacedNumber) = ((PlacementCause)reader.ReadByte(), reader.ReadUInt64());
        if (record.PlacedBy > PlacementCause.DaemonRestarting) reader.MarkFailed();
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint) + sizeof(uint)); left > 0; left--)
        {
            record.Failures[reader.ReadNodeId()] = new ResourceFailure(
                reader.ReadUInt64(), (int)reader.ReadUInt32(), reader.ReadString(),
                (flags & FailureKindsFlag) != 0 && reader.ReadByte() is > 0 and var kind ? (RunFailureKind)kind : null);
        }

        return record;
    }

    private void WriteStopRuleFields(StateWriter writer, RecordedStop? lastStop, ulong abandoned)
    {
        writer.WriteStrings(FormerSupports);
        writer.WriteString(RenamedFrom ?? "");
        writer.WriteBoolean(IsUnproven);
        writer.WriteUInt64(abandoned);
        writer.WriteBoolean(FencedFor is not null);
        if (FencedFor is var (decidedAt, number))
        {
            writer.WritePosition(decidedAt);
            writer.WriteUInt64(number);
        }

        writer.WriteBoolean(lastStop is not null);
        if (lastStop is null) return;
        writer.WriteUInt64(lastStop.StartNumber);
        writer.WriteNodeId(lastStop.Node);
        writer.WriteByte((byte)lastStop.Reason);
        writer.WriteString(lastStop.Origin);
    }

    private void ReadStopRuleFields(ref StateReader reader)
    {
        FormerSupports = reader.ReadStrings();
        RenamedFrom = reader.ReadString() is { Length: > 0 } former ? former : null;
        (IsUnproven, AbandonedNumber) = (reader.ReadBoolean(), reader.ReadUInt64());
        if (reader.ReadBoolean()) FencedFor = (reader.ReadPosition(), reader.ReadUInt64());
        if (!reader.ReadBoolean()) return;
        LastStop = new RecordedStop(reader.ReadUInt64(), reader.ReadNodeId(), (StopReason)reader.ReadByte(), reader.ReadString());
        if (!Enum.IsDefined(LastStop.Reason)) reader.MarkFailed();
    }
}
