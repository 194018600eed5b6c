using Membership.Failover.Legacy;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests.Earlier;

/// <summary>The mutable state of one resource. Each entry belongs to one <see cref="ResourceTable"/>.</summary>
internal sealed class ResourceEntry(ResourceSpec spec)
{
    /// <summary>The resource's definition in the active resources section.</summary>
    public ResourceSpec Spec { get; set; } = spec;

    /// <summary>True if the active resources section no longer contains the resource, so that it is stopped and then dropped.</summary>
    public bool IsRemoved { get; set; }

    public LegacyPhase Phase { get; private set; }

    /// <summary>The node that holds the resource, or null while the resource is idle.</summary>
    public NodeId? Owner { get; private set; }

    /// <summary>The number of the resource's last start. Start numbers are never reused.</summary>
    public ulong Hold { get; private set; }

    /// <summary>The type and settings with which the resource was last started.</summary>
    public string StartedAs { get; private set; } = "";

    /// <summary>
    /// True if the last owner released the resource in this view, so that it may start before all earlier leases have expired.
    /// </summary>
    public bool IsFree { get; set; }

    /// <summary>
    /// The node that was lost while it held this exclusive resource. The resource waits until that node rejoins or is confirmed down.
    /// </summary>
    public NodeId? LostWith { get; set; }

    /// <summary>True if an operator has stopped the resource.</summary>
    public bool IsStopped { get; set; }

    /// <summary>True if an operator has put the resource on hold, so that the cluster neither starts, stops nor moves it.</summary>
    public bool IsHeld { get; set; }

    /// <summary>The node to which an operator has moved the resource. Cleared when that node leaves the view.</summary>
    public NodeId? MovedTo { get; set; }

    /// <summary>True once a preferred node has been available for the failback delay.</summary>
    public bool IsFailbackDue { get; set; }

    public SortedDictionary<NodeId, ResourceFailure> Failures { get; } = [];

    /// <summary>A sentence that explains why the owner was chosen.</summary>
    public string Why { get; private set; } = "";

    public string StartText => $"{Spec.Type} {Spec.Settings}";

    public void Start(NodeId owner, ulong hold, string why)
    {
        (Phase, Owner, Hold, StartedAs, Why) = (LegacyPhase.Starting, owner, hold, StartText, why);
        IsFree = IsFailbackDue = false;
    }

    public void Runs() => Phase = LegacyPhase.Running;

    public void Stop() => Phase = LegacyPhase.Stopping;

    public void LetGo() => (Phase, Owner) = (LegacyPhase.Idle, null);

    /// <summary>Records that a member's keeper reports holding the resource.</summary>
    public void Found(NodeId owner, ulong hold, bool runs)
    {
        if (hold != Hold) (StartedAs, Why) = (StartText, $"it was on node {owner} when the view began");
        (Owner, Hold, LostWith) = (owner, hold, null);
        if (Phase != LegacyPhase.Stopping) Phase = runs ? LegacyPhase.Running : LegacyPhase.Starting;
    }

    public void Write(StateWriter writer)
    {
        ResourceSpecCodec.Write(writer, Spec);
        writer.WriteBoolean(IsRemoved);
        writer.WriteByte((byte)Phase);
        writer.WriteNodeId(Owner ?? default);
        writer.WriteUInt64(Hold);
        writer.WriteString(StartedAs);
        writer.WriteString(Why);
        writer.WriteNodeId(LostWith ?? default);
        writer.WriteBoolean(IsStopped);
        writer.WriteBoolean(IsHeld);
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

    /// <summary>
    /// Writes the state that must survive a restart of all nodes. For an exclusive resource, this includes the node that may be running it.
    /// </summary>
    public void WriteDurable(StateWriter writer)
    {
        ResourceSpecCodec.Write(writer, Spec);
        writer.WriteBoolean(IsStopped);
        writer.WriteBoolean(IsHeld);
        writer.WriteNodeId(MovedTo ?? default);
        writer.WriteNodeId((Spec.Exclusive ? Owner ?? LostWith : null) ?? default);
    }

    public static ResourceEntry ReadDurable(ref StateReader reader) => new(ResourceSpecCodec.Read(ref reader))
    {
        IsStopped = reader.ReadBoolean(),
        IsHeld = reader.ReadBoolean(),
        MovedTo = NodeOrNull(ref reader),
        LostWith = NodeOrNull(ref reader),
    };

    public static ResourceEntry Read(ref StateReader reader)
    {
        var entry = new ResourceEntry(ResourceSpecCodec.Read(ref reader)) { IsRemoved = reader.ReadBoolean() };
        var phase = reader.ReadByte();
        if (phase > (byte)LegacyPhase.Stopping) reader.MarkFailed();
        (entry.Phase, entry.Owner, entry.Hold, entry.StartedAs, entry.Why) =
            ((LegacyPhase)phase, NodeOrNull(ref reader), reader.ReadUInt64(), reader.ReadString(), reader.ReadString());
        entry.LostWith = NodeOrNull(ref reader);
        (entry.IsStopped, entry.IsHeld) = (reader.ReadBoolean(), reader.ReadBoolean());
        entry.MovedTo = NodeOrNull(ref reader);
        entry.IsFailbackDue = reader.ReadBoolean();
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(uint) + sizeof(uint)); left > 0; left--)
            entry.Failures[reader.ReadNodeId()] = new ResourceFailure(reader.ReadUInt64(), (int)reader.ReadUInt32(), reader.ReadString());
        return entry;
    }

    private static NodeId? NodeOrNull(ref StateReader reader) => reader.ReadNodeId() is { Value: not 0 } node ? node : null;
}
