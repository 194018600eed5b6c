using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Tests.Earlier;

/// <summary>One resource in the table. Mutable: it belongs to one <see cref="ResourceTable"/>.</summary>
internal sealed class ResourceEntry(ResourceSpec spec)
{
    /// <summary>As the section in force describes it.</summary>
    public ResourceSpec Spec { get; set; } = spec;

    /// <summary>The section in force does not have it any more: it is stopped and forgotten.</summary>
    public bool IsRemoved { get; set; }

    public Phase Phase { get; private set; }

    /// <summary>Who has it; null while idle.</summary>
    public NodeId? Owner { get; private set; }

    /// <summary>Number of the last start; never used twice.</summary>
    public ulong Hold { get; private set; }

    /// <summary>Type and settings of the last start.</summary>
    public string StartedAs { get; private set; } = "";

    /// <summary>Its last owner gave it back in this view: it may start before the view is clear.</summary>
    public bool IsFree { get; set; }

    /// <summary>The node that went away with it, for whose return or confirmed end an exclusive resource waits.</summary>
    public NodeId? LostWith { get; set; }

    /// <summary>An operator stopped it.</summary>
    public bool IsStopped { get; set; }

    /// <summary>An operator wants nothing done to it.</summary>
    public bool IsHeld { get; set; }

    /// <summary>An operator moved it there; forgotten when that node goes away.</summary>
    public NodeId? MovedTo { get; set; }

    /// <summary>A preferred node has been there for long enough.</summary>
    public bool IsFailbackDue { get; set; }

    public SortedDictionary<NodeId, ResourceFailure> Failures { get; } = [];

    /// <summary>Why its owner was chosen, a sentence.</summary>
    public string Why { get; private set; } = "";

    public string StartText => $"{Spec.Type} {Spec.Settings}";

    public void Start(NodeId owner, ulong hold, string why)
    {
        (Phase, Owner, Hold, StartedAs, Why) = (Phase.Starting, owner, hold, StartText, why);
        IsFree = IsFailbackDue = false;
    }

    public void Runs() => Phase = Phase.Running;

    public void Stop() => Phase = Phase.Stopping;

    public void LetGo() => (Phase, Owner) = (Phase.Idle, null);

    /// <summary>A member has it, as its keeper says.</summary>
    public void Found(NodeId owner, ulong hold, bool runs)
    {
        if (hold != Hold) (StartedAs, Why) = (StartText, $"it was on node {owner} when the view began");
        (Owner, Hold, LostWith) = (owner, hold, null);
        if (Phase != Phase.Stopping) Phase = runs ? Phase.Running : Phase.Starting;
    }

    public void Write(StateWriter writer)
    {
        SpecText.Write(writer, Spec);
        writer.Flag(IsRemoved);
        writer.Byte((byte)Phase);
        writer.Node(Owner ?? default);
        writer.UInt64(Hold);
        writer.Text(StartedAs);
        writer.Text(Why);
        writer.Node(LostWith ?? default);
        writer.Flag(IsStopped);
        writer.Flag(IsHeld);
        writer.Node(MovedTo ?? default);
        writer.Flag(IsFailbackDue);
        writer.UInt16((ushort)Failures.Count);
        foreach (var (node, failure) in Failures)
        {
            writer.Node(node);
            writer.UInt64(failure.Boot);
            writer.UInt32((uint)failure.Count);
            writer.Text(failure.Reason);
        }
    }

    /// <summary>The part that has to outlive a stop of all nodes. Of what must never run twice also the node that may be running it.</summary>
    public void WriteDurable(StateWriter writer)
    {
        SpecText.Write(writer, Spec);
        writer.Flag(IsStopped);
        writer.Flag(IsHeld);
        writer.Node(MovedTo ?? default);
        writer.Node((Spec.Exclusive ? Owner ?? LostWith : null) ?? default);
    }

    public static ResourceEntry ReadDurable(ref StateReader reader) => new(SpecText.Read(ref reader))
    {
        IsStopped = reader.Flag(),
        IsHeld = reader.Flag(),
        MovedTo = NodeOrNull(ref reader),
        LostWith = NodeOrNull(ref reader),
    };

    public static ResourceEntry Read(ref StateReader reader)
    {
        var entry = new ResourceEntry(SpecText.Read(ref reader)) { IsRemoved = reader.Flag() };
        var phase = reader.Byte();
        if (phase > (byte)Phase.Stopping) reader.Fail();
        (entry.Phase, entry.Owner, entry.Hold, entry.StartedAs, entry.Why) = ((Phase)phase, NodeOrNull(ref reader), reader.UInt64(), reader.Text(), reader.Text());
        entry.LostWith = NodeOrNull(ref reader);
        (entry.IsStopped, entry.IsHeld) = (reader.Flag(), reader.Flag());
        entry.MovedTo = NodeOrNull(ref reader);
        entry.IsFailbackDue = reader.Flag();
        for (var left = reader.Count(sizeof(ushort) + sizeof(ulong) + sizeof(uint) + sizeof(uint)); left > 0; left--)
            entry.Failures[reader.Node()] = new ResourceFailure(reader.UInt64(), (int)reader.UInt32(), reader.Text());
        return entry;
    }

    private static NodeId? NodeOrNull(ref StateReader reader) => reader.Node() is { Value: not 0 } node ? node : null;
}
