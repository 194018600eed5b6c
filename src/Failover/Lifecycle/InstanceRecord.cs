using Membership.Failover.Placement;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Lifecycle;

/// <summary>The operator's intent for an instance and its recent history. Safety depends on none of it.</summary>
internal sealed class InstanceRecord
{
    private const int StoppedFlag = 1;
    private const int ServersFlag = 2;

    /// <summary>An operator has stopped the instance.</summary>
    public bool IsStopped { get; set; }

    /// <summary>The node to which an operator has moved the instance. Forgotten when that node leaves or cannot run it.</summary>
    public NodeId? MovedTo { get; set; }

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

    public ServerPool Servers { get; set; } = ServerPool.Empty;

    public InstanceRecord Copy() => new()
    {
        IsStopped = IsStopped,
        MovedTo = MovedTo,
        Restart = Restart,
        IsFailbackDue = IsFailbackDue,
        PlacedBy = PlacedBy,
        PlacedNumber = PlacedNumber,
        Trouble = Trouble,
        Failures = new(Failures),
        Servers = Servers,
    };

    /// <summary>Writes the record. The disk gets only the operator's intent.</summary>
    public void Write(StateWriter writer, bool isDurable)
    {
        var hasServers = Servers.HasContent(isDurable);
        writer.WriteByte((byte)((IsStopped ? StoppedFlag : 0) | (hasServers ? ServersFlag : 0)));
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
        }
    }

    public static InstanceRecord Read(ref StateReader reader, bool isDurable)
    {
        var flags = reader.ReadByte();
        if (flags > (StoppedFlag | ServersFlag)) reader.MarkFailed();
        var record = new InstanceRecord { IsStopped = (flags & StoppedFlag) != 0 };
        if ((flags & ServersFlag) != 0) record.Servers = ServerPool.Read(ref reader, isDurable);
        if (reader.ReadNodeId() is { Value: > 0 } node) record.MovedTo = node;
        if (isDurable) return record;
        if (reader.ReadNodeId() is { Value: > 0 } restarting) record.Restart = (restarting, reader.ReadUInt64());
        record.IsFailbackDue = reader.ReadBoolean();
        (record.PlacedBy, record.PlacedNumber) = ((PlacementCause)reader.ReadByte(), reader.ReadUInt64());
        if (record.PlacedBy > PlacementCause.DaemonRestarting) reader.MarkFailed();
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint) + sizeof(uint)); left > 0; left--)
            record.Failures[reader.ReadNodeId()] = new ResourceFailure(reader.ReadUInt64(), (int)reader.ReadUInt32(), reader.ReadString());
        return record;
    }
}
