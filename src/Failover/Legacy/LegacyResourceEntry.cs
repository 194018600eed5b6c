using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Legacy;

/// <summary>Who has a resource and what becomes of it.</summary>
internal enum LegacyPhase : byte
{
    /// <summary>Nobody in the view has it.</summary>
    Idle,

    /// <summary>Its owner was told to start it.</summary>
    Starting,

    /// <summary>Its owner said that it runs.</summary>
    Running,

    /// <summary>Its owner was told to stop it.</summary>
    Stopping,
}

/// <summary>One resource in the table. Mutable: it belongs to one <see cref="LegacyResourceTable"/>.</summary>
internal sealed class LegacyResourceEntry(ResourceSpec spec)
{
    private HashSet<NodeId> _only = [.. spec.Only];

    /// <summary>As the section in force describes it.</summary>
    public ResourceSpec Spec
    {
        get;
        set => (field, _only) = (value, [.. value.Only]);
    } = spec;

    /// <summary>The section in force does not have it any more: it is stopped, and forgotten when nobody can have it.</summary>
    public bool IsRemoved { get; set; }

    /// <summary>A section brought it while others were in force before, and it has never started: what it replaces may still run under another name.</summary>
    public bool IsNew { get; set; }

    public LegacyPhase LegacyPhase { get; private set; }

    /// <summary>Who has it; null while <see cref="Legacy.LegacyPhase.Idle"/>.</summary>
    public NodeId? Owner { get; private set; }

    /// <summary>Number of the last start; never used twice.</summary>
    public ulong StartNumber { get; private set; }

    /// <summary>Type and settings of the last start.</summary>
    public string StartedAs { get; private set; } = "";

    /// <summary>Its last owner gave it back in this view: it may start before the view is clear.</summary>
    public bool IsFree { get; set; }

    /// <summary>Nodes that may still run it though nobody who answers has it: for their word, or an operator's, an exclusive resource waits.</summary>
    public SortedSet<NodeId> LostWith { get; } = [];

    /// <summary>The node that starts it as soon as what it runs with runs there. An exclusive resource is given with that in one step, so that the disks are waited for once.</summary>
    public NodeId? Promised { get; private set; }

    /// <summary>Where in the order it was given to its node: that one starts it when enough disks have this.</summary>
    public LogPosition GivenAt { get; private set; }

    /// <summary>Who may run it by what this table says: its owner, or who was promised it.</summary>
    public NodeId? Holder => Owner ?? Promised;

    /// <summary>It must never run twice, and somebody may have it.</summary>
    public bool MayRun => LostWith.Count > 0 || (Spec.Exclusive && Holder is not null);

    /// <summary>What its owner's keeper says of it; null: it is as the phase says. Each view hears it anew.</summary>
    public Operation.Troubled? Trouble { get; set; }

    /// <summary>Its owner cannot end it, and is to be switched off for it. Each view hears it anew.</summary>
    public bool CannotEnd { get; set; }

    /// <summary>An operator stopped it.</summary>
    public bool IsStopped { get; set; }

    /// <summary>An operator wants nothing done to it.</summary>
    public bool IsHandsOff { get; set; }

    /// <summary>An operator moved it there; forgotten when that node goes away.</summary>
    public NodeId? MovedTo { get; set; }

    /// <summary>A preferred node has been there for long enough.</summary>
    public bool IsFailbackDue { get; set; }

    public SortedDictionary<NodeId, ResourceFailure> Failures { get; } = [];

    public bool MayRunOn(NodeId node) => _only.Count == 0 || _only.Contains(node);

    public bool IsFailedOn(NodeId node) => Failures.TryGetValue(node, out var failure) && failure.Count > Spec.Restarts;

    /// <summary>Why its owner was chosen, a sentence.</summary>
    public string Why { get; private set; } = "";

    public string StartText => $"{Spec.Type} {Spec.Settings}";

    public void Start(NodeId owner, ulong startNumber, string why, LogPosition place)
    {
        if (Promised != owner) GivenAt = place;
        (LegacyPhase, Owner, StartNumber, StartedAs, Why) = (LegacyPhase.Starting, owner, startNumber, StartText, why);
        IsFree = IsFailbackDue = IsNew = false;
        Promised = null;
    }

    /// <summary>Gives it to the node of what it runs with, before it can start there. Null: it stays here no longer.</summary>
    public void Promise(NodeId? node, LogPosition place) => (Promised, GivenAt) = (node, place);

    public void Runs()
    {
        Trouble = null;
        if (LegacyPhase == LegacyPhase.Starting) LegacyPhase = LegacyPhase.Running;
    }

    public void Stop() => LegacyPhase = LegacyPhase.Stopping;

    public void LetGo() => (LegacyPhase, Owner, Promised, Trouble, CannotEnd) = (LegacyPhase.Idle, null, null, null, false);

    /// <summary>It was moved to a node that could not run it.</summary>
    public void ForgetMove(NodeId node)
    {
        if (MovedTo == node) MovedTo = null;
    }

    /// <summary>Numbers up to this one were used for it before, by a history that this table does not know.</summary>
    public void NoteStart(ulong used) => StartNumber = Math.Max(StartNumber, used);

    /// <summary>A member has it, as its keeper says.</summary>
    public void Found(NodeId owner, ulong startNumber, bool runs)
    {
        if (startNumber != StartNumber) (StartedAs, Why) = (StartNumber == 0 && StartedAs.Length > 0 ? StartedAs : StartText, $"it was on node {owner} when the view began");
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
        else WriteWho(writer);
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

    /// <summary>The part that has to outlive a stop of all nodes. Of what must never run twice also the node that may be running it.</summary>
    /// <param name="staysThere">Its owner ends, and it goes on there.</param>
    public void WriteDurable(StateWriter writer, bool staysThere)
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
        writer.WriteNodeIds([.. LostWith.Union((Spec.Exclusive || staysThere) && Holder is { } holder ? [holder] : [])]);
    }

    public static LegacyResourceEntry ReadDurable(ref StateReader reader)
    {
        var entry = new LegacyResourceEntry(ResourceSpecCodec.Read(ref reader)) { IsStopped = reader.ReadBoolean(), IsHandsOff = reader.ReadBoolean(), MovedTo = NodeOrNull(ref reader) };
        if (reader.ProtocolVersion > 0) (entry.IsRemoved, entry.IsNew) = (reader.ReadBoolean(), reader.ReadBoolean());
        entry.LostWith.UnionWith(reader.ProtocolVersion > 0 ? reader.ReadNodeIds() : NodeOrNull(ref reader) is { } lost ? [lost] : []);
        if (reader.ProtocolVersion >= ProtocolVersions.V3) entry.StartedAs = entry.StartText;   // what a keeper has kept was started by the section that was in force, and the next one may say otherwise
        return entry;
    }

    public static LegacyResourceEntry Read(ref StateReader reader)
    {
        var entry = new LegacyResourceEntry(ResourceSpecCodec.Read(ref reader)) { IsRemoved = reader.ReadBoolean() };
        var phase = reader.ReadByte();
        if (phase > (byte)LegacyPhase.Stopping) reader.MarkFailed();
        (entry.LegacyPhase, entry.Owner, entry.StartNumber, entry.StartedAs, entry.Why) = ((LegacyPhase)phase, NodeOrNull(ref reader), reader.ReadUInt64(), reader.ReadString(), reader.ReadString());
        if (reader.ProtocolVersion > 0) entry.ReadWho(ref reader);
        else if (NodeOrNull(ref reader) is { } lost) entry.LostWith.Add(lost);
        (entry.IsStopped, entry.IsHandsOff) = (reader.ReadBoolean(), reader.ReadBoolean());
        entry.MovedTo = NodeOrNull(ref reader);
        entry.IsFailbackDue = reader.ReadBoolean();
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint) + sizeof(uint)); left > 0; left--)
            entry.Failures[reader.ReadNodeId()] = new ResourceFailure(reader.ReadUInt64(), (int)reader.ReadUInt32(), reader.ReadString());
        return entry;
    }

    private void WriteWho(StateWriter writer)
    {
        writer.WriteNodeIds(LostWith);
        writer.WriteBoolean(IsNew);
        writer.WriteNodeId(Promised ?? default);
    }

    private void ReadWho(ref StateReader reader)
    {
        LostWith.UnionWith(reader.ReadNodeIds());
        IsNew = reader.ReadBoolean();
        Promised = NodeOrNull(ref reader);
    }

    private static NodeId? NodeOrNull(ref StateReader reader) => reader.ReadNodeId() is { Value: not 0 } node ? node : null;
}
