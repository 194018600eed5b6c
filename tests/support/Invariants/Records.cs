using Membership.Totem;

namespace Membership.Invariants;

/// <summary>An invariant violation, with a description and the events that show it.</summary>
/// <param name="Id">The invariant, I1 to I40 in docs/internals/protocol/invariants.md.</param>
/// <param name="Description">A description of the violation and the nodes involved.</param>
/// <param name="Events">The relevant events, oldest first.</param>
public sealed record Violation(string Id, string Description, IReadOnlyList<string> Events)
{
    /// <summary>Formats the invariant id and the description, followed by one line per event.</summary>
    public override string ToString() => $"{Id}: {Description}{string.Concat(Events.Select(line => $"\n    {line}"))}";
}

/// <summary>The type of an event in a recorded history.</summary>
public enum HistoryEventKind
{
    /// <summary>The node accepted a message for sending on the ring.</summary>
    Send,

    /// <summary>The node delivered a message to the application.</summary>
    Deliver,

    /// <summary>The node installed a view.</summary>
    View,

    /// <summary>The node withdrew a message it had accepted.</summary>
    Failed,

    /// <summary>The node's process crashed.</summary>
    Crash,

    /// <summary>The node left the cluster gracefully.</summary>
    Leave,

    /// <summary>The recording stopped while the node was healthy.</summary>
    End,
}

/// <summary>
/// One event of one incarnation. <c>Subject</c> is the index of its message or view in the ordering graph, or -1 if it has neither.
/// </summary>
/// <param name="At">The time in nanoseconds, on the clock that all incarnations in the history share.</param>
public readonly record struct HistoryEvent(HistoryEventKind Kind, long At, int Subject);

/// <summary>One message: the attributes that its sender recorded, and its position in the total order.</summary>
internal sealed class MessageRecord(int graphIndex, IncarnationRecord sender, ulong counter)
{
    /// <summary>The message's vertex in the ordering graph (I16). Also used as <see cref="HistoryEvent.Subject"/>.</summary>
    public int GraphIndex { get; } = graphIndex;

    public IncarnationRecord Sender { get; } = sender;

    public ulong Counter { get; } = counter;

    public bool IsSent { get; set; }

    public bool IsFailed { get; set; }

    public long SentAt { get; set; }

    public ulong Hash { get; set; }

    public int Size { get; set; }

    public DeliveryLevel Level { get; set; }

    /// <summary>The number of regular views that the sender had installed when it sent the message.</summary>
    public int SenderViewCountAtSend { get; set; }

    /// <summary>
    /// The ring of the last message that the sender delivered before sending this one. The next two properties hold that message's
    /// position.
    /// </summary>
    public RingRecord? PredecessorRing { get; set; }

    public ulong PredecessorSeq { get; set; }

    public int PredecessorIndex { get; set; }

    /// <summary>The ring that ordered the message. Null until a node delivers the message.</summary>
    public RingRecord? Ring { get; set; }

    public ulong Seq { get; set; }

    public int IndexInFrame { get; set; }

    /// <summary>Whether any node delivered the message in the regular view.</summary>
    public bool DeliveredInRegularView { get; set; }

    /// <summary>The transitional views in which any node delivered the message.</summary>
    public List<ViewRecord>? TransitionalDeliveryViews { get; set; }

    public IncarnationSet DeliveredBy;

    public int CompareOrder(ulong seq, int index) => Seq != seq ? Seq.CompareTo(seq) : IndexInFrame.CompareTo(index);

    public override string ToString() =>
        $"message {Sender}#{Counter}"
        + (Ring is null ? "" : $" ({Ring.Id} seq {Seq}.{IndexInFrame}{(Level == DeliveryLevel.Safe ? " safe" : "")})");
}

/// <summary>A view as reported by the first incarnation that installed it.</summary>
internal sealed class ViewRecord(int graphIndex, ViewId id, ViewMember[] members)
{
    public int GraphIndex { get; } = graphIndex;

    public ViewId Id { get; } = id;

    public ViewMember[] Members { get; } = members;

    public IncarnationSet MemberSet;

    public IncarnationSet InstalledBy;

    /// <summary>
    /// For a transitional view, the first epoch that ended with it. Later epochs are compared with this one to check I23.
    /// </summary>
    public RingMembershipPeriod? FirstClosedPeriod { get; set; }

    public override string ToString() =>
        $"{(Id.IsTransitional ? "transitional" : "regular")} view {Id} ({string.Join(',', Members.Select(member => member.Node.Value))})";
}

/// <summary>One ring: all its known messages in total order, and the epoch of each member.</summary>
internal sealed class RingRecord(RingId id)
{
    public RingId Id { get; } = id;

    public ViewRecord? RegularView { get; set; }

    public List<MessageRecord> OrderedMessages { get; } = [];

    public List<RingMembershipPeriod> Epochs { get; } = [];

    /// <summary>Whether every member is known to have installed the regular view, so that I26 needs no further checks.</summary>
    public bool IsInstalledByAll { get; set; }

    /// <summary>Returns the first position in the total order that is at or after (seq, index).</summary>
    public int FindPositionAtOrAfter(ulong seq, int index)
    {
        var (low, high) = (0, OrderedMessages.Count);
        while (low < high)
        {
            var middle = (low + high) >> 1;
            if (OrderedMessages[middle].CompareOrder(seq, index) < 0) low = middle + 1;
            else high = middle;
        }
        return low;
    }
}

/// <summary>
/// The period that one incarnation spends in one ring: from its regular view to the next regular view, including the transitional view.
/// </summary>
internal sealed class RingMembershipPeriod(IncarnationRecord owner, RingRecord ring, bool isPartial)
{
    public IncarnationRecord Owner { get; } = owner;

    public RingRecord Ring { get; } = ring;

    /// <summary>Whether recording began during this epoch, so that its earlier events are unknown.</summary>
    public bool IsPartial { get; } = isPartial;

    /// <summary>The position in the ring's total order after the last delivery. In a partial epoch, -1 until the first delivery.</summary>
    public int Position { get; set; } = isPartial ? -1 : 0;

    /// <summary>The position in the total order after the last delivery in the regular view.</summary>
    public int RegularViewEndPosition { get; set; }

    /// <summary>The first position that was skipped in the transitional view, or -1 if none was skipped.</summary>
    public int FirstSkippedPosition { get; set; } = -1;

    /// <summary>An order-dependent hash of the delivered messages, used to check I23 and I24.</summary>
    public ulong DeliveryHash { get; set; }

    public int Count { get; set; }

    public ViewRecord? TransitionalView { get; set; }

    public bool IsClosed { get; set; }

    /// <summary>The nodes that took part with the owner in a recovery of this ring, whether or not the recovery completed (I28).</summary>
    public List<Links.NodeId> RecoveryPeers { get; } = [];
}

/// <summary>The recorded history of one incarnation, which is one run of a node's daemon.</summary>
internal sealed class IncarnationRecord(int index, ViewMember name, PersistentNodeIdentity identity)
{
    public int IndexInFrame { get; } = index;

    public ViewMember Name { get; } = name;

    /// <summary>Whether the incarnation records its own events. False if it appears only in the events of other nodes.</summary>
    public bool IsObserved { get; set; }

    public bool RecordsSends { get; set; }

    public bool JoinsLate { get; set; }

    public PersistentNodeIdentity Identity { get; set; } = identity;

    public List<HistoryEvent> Events { get; } = [];

    /// <summary>The messages that this incarnation sent, by message counter.</summary>
    public Dictionary<ulong, MessageRecord> SentMessages { get; } = [];

    public List<RingMembershipPeriod> Epochs { get; } = [];

    public RingMembershipPeriod? Epoch => Epochs.Count > 0 ? Epochs[^1] : null;

    public ViewRecord? View { get; set; }

    /// <summary>How the incarnation stopped: by a crash or by leaving. Null if it is running or was healthy when recording ended.</summary>
    public HistoryEventKind? StopReason { get; set; }

    public IncarnationGroupHistory Groups { get; } = new();

    /// <summary>For each sender, the last delivered counter and whether the sender has remained in this node's view since then.</summary>
    public List<(ulong Counter, bool Together)> FifoStateBySender { get; } = [];

    public bool HasInstalled(RingRecord ring) => ring.RegularView is { } view && view.InstalledBy.Contains(IndexInFrame);

    public RingMembershipPeriod? EpochOf(RingRecord ring)
    {
        for (var i = Epochs.Count - 1; i >= 0; i--)
        {
            if (ReferenceEquals(Epochs[i].Ring, ring)) return Epochs[i];
        }
        return null;
    }

    public override string ToString() => $"{Name.Node}/{(ushort)Name.Incarnation:x4}";
}

/// <summary>
/// A node together with its disk, across restarts. I11 requires increasing ring sequence numbers per identity. A restart without the disk
/// creates a new identity.
/// </summary>
internal sealed class PersistentNodeIdentity
{
    public ulong LastSequence { get; set; }

    public bool HasInstalled { get; set; }
}

/// <summary>A set of incarnation indexes. Only indexes of 64 and above cause allocations.</summary>
internal struct IncarnationSet
{
    private ulong _low;
    private HashSet<int>? _high;

    public readonly bool Contains(int index) => index < 64 ? (_low >> index & 1) != 0 : _high?.Contains(index) == true;

    public void Add(int index)
    {
        if (index < 64) _low |= 1UL << index;
        else (_high ??= []).Add(index);
    }
}
