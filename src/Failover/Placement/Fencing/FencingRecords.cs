using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Fencing;

/// <summary>A decision to power a node off. There is one at a time, because the next decision depends on how this one ends.</summary>
/// <param name="Executor">The member whose keeper operates the fence devices.</param>
/// <param name="Node">The target.</param>
/// <param name="AbsenceId">The id of the target's absence; 0 if it was a member.</param>
/// <param name="DecidedAt">The position of the decision, which identifies the operation.</param>
/// <param name="Milliseconds">The time after which no part of the operation is still under way.</param>
/// <param name="StaysOff">The cluster does not power the target on again.</param>
/// <param name="HasFailed">
/// The devices did not report "off". They may still carry out the command, so the operation stays open until its time has passed.
/// </param>
internal sealed record FenceOperation(
    NodeId Executor, NodeId Node, ulong AbsenceId, LogPosition DecidedAt, uint Milliseconds, bool StaysOff, bool HasFailed = false)
{
    /// <summary>The time for which a member waits before it closes the operation, which allows for the drift of the clocks.</summary>
    public TimeSpan ExpiryWait => ReplicationOptions.GetLeaseExpiryWait(TimeSpan.FromMilliseconds(Milliseconds));
}

/// <summary>How the last fencing operation on a node ended. The values are replicated, so they are never renumbered.</summary>
internal enum FenceOutcome : byte
{
    /// <summary>There was none, or it was recorded before protocol version 4.</summary>
    None = 0,
    Off = 1,
    Failed = 2,

    /// <summary>The executor did not report a result in time.</summary>
    TimedOut = 3,
}

/// <summary>The replicated power state of one node.</summary>
internal sealed class NodePowerRecord
{
    /// <summary>The limit on automatic fencing. A node that does not come back healthy after that needs an operator.</summary>
    public const int AttemptsPerHourMax = 3;

    /// <summary>The timeout of the node's watchdog in milliseconds; 0 if none is known.</summary>
    public uint Watchdog { get; set; }

    /// <summary>The position at which the timeout last changed within this view, or null. Not serialized.</summary>
    public LogPosition? WatchdogChangedAt { get; set; }

    /// <summary>All leases of the absent node have expired, so whatever it failed to stop keeps its watchdog from being fed.</summary>
    public bool IsClear { get; set; }

    /// <summary>The node's daemon stopped cleanly and has not been a member since.</summary>
    public bool HasLeftCleanly { get; set; }

    /// <summary>The instances that may have been active at that departure; null if unknown.</summary>
    public IReadOnlyList<string>? LeftBehind { get; set; }

    /// <summary>An operator has asked for the node to be fenced.</summary>
    public bool IsWantedOff { get; set; }

    /// <summary>The cluster has powered the node off, or may have, and must power it on again.</summary>
    public bool IsPowerOnPending { get; set; }

    /// <summary>The node was powered on again and has not rejoined yet.</summary>
    public bool IsBooting { get; set; }

    /// <summary>
    /// The node's incarnation when a power change was last requested; 0 if it was absent. Another incarnation fulfils the request.
    /// </summary>
    public ulong Incarnation { get; set; }

    /// <summary>The fencing operations on the node within the last hour.</summary>
    public List<LogPosition> RecentAttempts { get; } = [];

    /// <summary>The output of the fence devices at the end of the last operation. It is only displayed.</summary>
    public string Outcome { get; set; } = "";

    /// <summary>How the last operation ended, and which member executed it.</summary>
    public (FenceOutcome Kind, NodeId Executor) LastResult { get; set; }

    public bool IsEmpty =>
        Watchdog == 0 && !HasLeftCleanly && !IsWantedOff && !IsPowerOnPending && !IsBooting && RecentAttempts.Count == 0
        && Outcome.Length == 0 && LastResult.Kind == FenceOutcome.None;
}

/// <summary>The replicated fencing state: the operation in progress, and a record for each node.</summary>
internal sealed class FencingRecords
{
    private readonly SortedDictionary<NodeId, NodePowerRecord> _nodes = [];

    /// <summary>The operation in progress, or null.</summary>
    public FenceOperation? FenceOperation { get; set; }

    /// <summary>The records, in ascending node order.</summary>
    public IEnumerable<KeyValuePair<NodeId, NodePowerRecord>> Nodes => _nodes;

    public NodePowerRecord? Find(NodeId node) => _nodes.GetValueOrDefault(node);

    public NodePowerRecord GetOrAdd(NodeId node) =>
        _nodes.TryGetValue(node, out var record) ? record : _nodes[node] = new NodePowerRecord();

    public FencingRecords Copy()
    {
        var writer = new StateWriter();
        Write(writer, isDurable: false);
        var reader = new StateReader(writer.ToArray());
        return Read(ref reader);
    }

    /// <summary>Writes the records.</summary>
    /// <remarks>
    /// A node may have another watchdog after its next boot. A stored timeout is still the one under which the stored grants were carried
    /// out, because no exclusive resource starts before a new timeout is durable, and a keeper changes none while it runs one.
    /// </remarks>
    public void Write(StateWriter writer, bool isDurable)
    {
        writer.WriteBoolean(FenceOperation is not null);
        if (FenceOperation is { } operation)
        {
            writer.WriteNodeId(operation.Executor);
            writer.WriteNodeId(operation.Node);
            writer.WriteUInt64(operation.AbsenceId);
            writer.WritePosition(operation.DecidedAt);
            writer.WriteUInt32(operation.Milliseconds);
            writer.WriteBoolean(operation.StaysOff);
            writer.WriteBoolean(operation.HasFailed);
        }

        var known = _nodes.Where(static pair => !pair.Value.IsEmpty).ToList();
        writer.WriteUInt16((ushort)known.Count);
        foreach (var (node, record) in known)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt32(record.Watchdog);
            writer.WriteBoolean(!isDurable && record.IsClear);
            writer.WriteBoolean(record.HasLeftCleanly);
            writer.WriteBoolean(record.IsWantedOff);
            writer.WriteBoolean(record.IsPowerOnPending);
            writer.WriteBoolean(record.IsBooting);
            writer.WriteUInt64(record.Incarnation);
            writer.WriteUInt16((ushort)record.RecentAttempts.Count);
            foreach (var position in record.RecentAttempts) writer.WritePosition(position);
            writer.WriteString(record.Outcome);
            writer.WriteByte((byte)record.LastResult.Kind);
            writer.WriteNodeId(record.LastResult.Executor);
            writer.WriteBoolean(record.LeftBehind is not null);
            if (record.LeftBehind is { } names) writer.WriteStrings(names);
        }
    }

    public static FencingRecords Read(ref StateReader reader)
    {
        var records = new FencingRecords();
        if (reader.ReadBoolean())
        {
            records.FenceOperation = new FenceOperation(
                reader.ReadNodeId(), reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadPosition(), reader.ReadUInt32(),
                reader.ReadBoolean(), reader.ReadBoolean());
        }

        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(uint)); left > 0 && !reader.HasFailed; left--)
        {
            var record = records.GetOrAdd(reader.ReadNodeId());
            (record.Watchdog, record.IsClear, record.HasLeftCleanly) = (reader.ReadUInt32(), reader.ReadBoolean(), reader.ReadBoolean());
            (record.IsWantedOff, record.IsPowerOnPending, record.IsBooting) =
                (reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean());
            record.Incarnation = reader.ReadUInt64();
            for (var count = reader.ReadCount(2 * sizeof(ulong)); count > 0; count--) record.RecentAttempts.Add(reader.ReadPosition());
            record.Outcome = reader.ReadString();
            record.LastResult = ((FenceOutcome)reader.ReadByte(), reader.ReadNodeId());
            if (record.LastResult.Kind > FenceOutcome.TimedOut) reader.MarkFailed();
            if (reader.ReadBoolean()) record.LeftBehind = reader.ReadStrings();
        }

        return records;
    }
}
