using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <summary>The lifecycle phase of a resource.</summary>
internal enum LegacyPhase : byte
{
    /// <summary>No member holds the resource.</summary>
    Idle,

    /// <summary>The owner has been ordered to start the resource.</summary>
    Starting,

    /// <summary>The owner has reported that the resource is running.</summary>
    Running,

    /// <summary>The owner has been ordered to stop the resource.</summary>
    Stopping,
}

/// <summary>The mutable state of one resource in a <see cref="LegacyResourceTable"/>.</summary>
internal sealed class LegacyResourceEntry(ResourceSpec spec)
{
    private HashSet<NodeId> _only = [.. spec.Only];

    /// <summary>The resource in the active configuration.</summary>
    public ResourceSpec Spec
    {
        get;
        set => (field, _only) = (value, [.. value.Only]);
    } = spec;

    /// <summary>The resource was removed from the configuration. It is stopped, and dropped once it cannot be running anywhere.</summary>
    public bool IsRemoved { get; set; }

    /// <summary>
    /// A configuration change added the resource and it has never started. It may still be running under an earlier name.
    /// </summary>
    public bool IsNew { get; set; }

    public LegacyPhase LegacyPhase { get; private set; }

    /// <summary>The member that holds the resource; null while it is idle.</summary>
    public NodeId? Owner { get; private set; }

    /// <summary>The number of the latest start. Numbers are never reused.</summary>
    public ulong StartNumber { get; private set; }

    /// <summary>The type and settings of the latest start.</summary>
    public string StartedAs { get; private set; } = "";

    /// <summary>The last owner released the resource in this view, so it need not wait for earlier leases to expire.</summary>
    public bool IsFree { get; set; }

    /// <summary>
    /// The nodes that may still be running the resource. It waits for their report or for a confirmation that they are down.
    /// </summary>
    public SortedSet<NodeId> LostWith { get; } = [];

    /// <summary>The node reserved for a follower until its leader runs there, so that the group waits for disks only once.</summary>
    public NodeId? Promised { get; private set; }

    /// <summary>The position of the assignment, which enough disks must have before an exclusive resource starts.</summary>
    public LogPosition GivenAt { get; private set; }

    /// <summary>The owner, or else the reserved node.</summary>
    public NodeId? Holder => Owner ?? Promised;

    /// <summary>True if the resource has lost nodes, or is exclusive and has a holder.</summary>
    public bool MayRun => LostWith.Count > 0 || (Spec.Exclusive && Holder is not null);

    /// <summary>The problem that the owner's keeper reports, if any. It is reported again in each view.</summary>
    public Operation.Troubled? Trouble { get; set; }

    /// <summary>The owner cannot stop the resource and is to be fenced. It is reported again in each view.</summary>
    public bool CannotEnd { get; set; }

    /// <summary>An operator has stopped the resource.</summary>
    public bool IsStopped { get; set; }

    /// <summary>An operator has put the resource on hold.</summary>
    public bool IsHandsOff { get; set; }

    /// <summary>The node to which an operator has moved the resource. Cleared when that node leaves.</summary>
    public NodeId? MovedTo { get; set; }

    /// <summary>A preferred node has been available for the failback delay.</summary>
    public bool IsFailbackDue { get; set; }

    public SortedDictionary<NodeId, ResourceFailure> Failures { get; } = [];

    public bool MayRunOn(NodeId node) => _only.Count == 0 || _only.Contains(node);

    public bool IsFailedOn(NodeId node) => Failures.TryGetValue(node, out var failure) && failure.Count > Spec.Restarts;

    /// <summary>A sentence that explains the choice of the owner. It is replicated.</summary>
    public string Why { get; private set; } = "";

    public string StartText => $"{Spec.Type} {Spec.Settings}";

    public void Start(NodeId owner, ulong startNumber, string why, LogPosition position)
    {
        if (Promised != owner) GivenAt = position;
        (LegacyPhase, Owner, StartNumber, StartedAs, Why) = (LegacyPhase.Starting, owner, startNumber, StartText, why);
        IsFree = IsFailbackDue = IsNew = false;
        Promised = null;
    }

    /// <summary>Reserves a node for a follower; null cancels the reservation.</summary>
    public void Promise(NodeId? node, LogPosition position) => (Promised, GivenAt) = (node, position);

    public void Runs()
    {
        Trouble = null;
        if (LegacyPhase == LegacyPhase.Starting) LegacyPhase = LegacyPhase.Running;
    }

    public void Stop() => LegacyPhase = LegacyPhase.Stopping;

    public void LetGo() => (LegacyPhase, Owner, Promised, Trouble, CannotEnd) = (LegacyPhase.Idle, null, null, null, false);

    /// <summary>Cancels a move to a node that cannot run the resource.</summary>
    public void ForgetMove(NodeId node)
    {
        if (MovedTo == node) MovedTo = null;
    }

    /// <summary>Records that an earlier history of the cluster has used start numbers up to this one.</summary>
    public void NoteStart(ulong used) => StartNumber = Math.Max(StartNumber, used);

    /// <summary>Records that a member's keeper reports holding the resource.</summary>
    public void Found(NodeId owner, ulong startNumber, bool runs)
    {
        if (startNumber != StartNumber)
        {
            (StartedAs, Why) =
                (StartNumber == 0 && StartedAs.Length > 0 ? StartedAs : StartText, $"it was on node {owner} when the view began");
        }
        (Owner, StartNumber, IsNew, Promised, Trouble, CannotEnd) = (owner, startNumber, false, null, null, false);
        LostWith.Clear();
        if (LegacyPhase != LegacyPhase.Stopping) LegacyPhase = runs ? LegacyPhase.Running : LegacyPhase.Starting;
    }

    public void Write(StateWriter writer)
    {
        ResourceSpecCodec.Write(writer, Spec);
        writer.WriteBoolean(IsRemoved);
        writer.WriteByte((byte)LegacyPhase);
        writer.WriteNodeId(Owner ?? default);
        writer.WriteUInt64(StartNumber);
        writer.WriteString(StartedAs);
        writer.WriteString(Why);
        if (writer.ProtocolVersion == 0) writer.WriteNodeId(LostWith.Min);
        else WritePossibleHolders(writer);
        writer.WriteBoolean(IsStopped);
        writer.WriteBoolean(IsHandsOff);
        writer.WriteNodeId(MovedTo ?? default);
        writer.WriteBoolean(IsFailbackDue);
        writer.WriteUInt16((ushort)Failures.Count);
        foreach (var (node, failure) in Failures)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(failure.Incarnation);
            writer.WriteUInt32((uint)failure.Count);
            writer.WriteString(failure.Reason);
        }
    }

    /// <summary>Writes what must survive a full restart, including the nodes that may be running an exclusive resource.</summary>
    /// <param name="hasRestartLease">The resource keeps running on its owner under a restart lease.</param>
    public void WriteDurable(StateWriter writer, bool hasRestartLease)
    {
        ResourceSpecCodec.Write(writer, Spec);
        writer.WriteBoolean(IsStopped);
        writer.WriteBoolean(IsHandsOff);
        writer.WriteNodeId(MovedTo ?? default);
        if (writer.ProtocolVersion == 0)
        {
            writer.WriteNodeId(Spec.Exclusive ? Owner ?? LostWith.Min : default);
            return;
        }


        writer.WriteBoolean(IsRemoved);
        writer.WriteBoolean(IsNew);
        writer.WriteNodeIds([.. LostWith.Union((Spec.Exclusive || hasRestartLease) && Holder is { } holder ? [holder] : [])]);
    }

    public static LegacyResourceEntry ReadDurable(ref StateReader reader)
    {
        var entry = new LegacyResourceEntry(ResourceSpecCodec.Read(ref reader))
        { IsStopped = reader.ReadBoolean(), IsHandsOff = reader.ReadBoolean(), MovedTo = ReadOptionalNode(ref reader) };
        if (reader.ProtocolVersion > 0) (entry.IsRemoved, entry.IsNew) = (reader.ReadBoolean(), reader.ReadBoolean());
        entry.LostWith.UnionWith(
            reader.ProtocolVersion > 0 ? reader.ReadNodeIds() : ReadOptionalNode(ref reader) is { } lost ? [lost] : []);
        // A resource that kept running was started with these settings, which the next configuration may change.
        if (reader.ProtocolVersion >= ProtocolVersions.V3) entry.StartedAs = entry.StartText;
        return entry;
    }

    public static LegacyResourceEntry Read(ref StateReader reader)
    {
        var entry = new LegacyResourceEntry(ResourceSpecCodec.Read(ref reader)) { IsRemoved = reader.ReadBoolean() };
        var phase = reader.ReadByte();
        if (phase > (byte)LegacyPhase.Stopping) reader.MarkFailed();
        (entry.LegacyPhase, entry.Owner, entry.StartNumber, entry.StartedAs, entry.Why) =
            ((LegacyPhase)phase, ReadOptionalNode(ref reader), reader.ReadUInt64(), reader.ReadString(), reader.ReadString());
        if (reader.ProtocolVersion > 0) entry.ReadPossibleHolders(ref reader);
        else if (ReadOptionalNode(ref reader) is { } lost) entry.LostWith.Add(lost);
        (entry.IsStopped, entry.IsHandsOff) = (reader.ReadBoolean(), reader.ReadBoolean());
        entry.MovedTo = ReadOptionalNode(ref reader);
        entry.IsFailbackDue = reader.ReadBoolean();
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint) + sizeof(uint)); left > 0; left--)
            entry.Failures[reader.ReadNodeId()] = new ResourceFailure(reader.ReadUInt64(), (int)reader.ReadUInt32(), reader.ReadString());
        return entry;
    }

    private void WritePossibleHolders(StateWriter writer)
    {
        writer.WriteNodeIds(LostWith);
        writer.WriteBoolean(IsNew);
        writer.WriteNodeId(Promised ?? default);
    }

    private void ReadPossibleHolders(ref StateReader reader)
    {
        LostWith.UnionWith(reader.ReadNodeIds());
        IsNew = reader.ReadBoolean();
        Promised = ReadOptionalNode(ref reader);
    }

    private static NodeId? ReadOptionalNode(ref StateReader reader) => reader.ReadNodeId() is { Value: not 0 } node ? node : null;
}
