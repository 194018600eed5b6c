using System.Globalization;
using Membership.Links;

namespace Membership.Totem;

/// <summary>The sequence number of a frame on one ring. The first frame is 1, and 0 means none. The 64-bit value never wraps.</summary>
public readonly record struct Seq(ulong Value) : IComparable<Seq>
{
    /// <summary>The value that precedes the first frame.</summary>
    public static readonly Seq None;

    /// <summary>The next sequence number.</summary>
    public Seq Next => new(Value + 1);

    public int CompareTo(Seq other) => Value.CompareTo(other.Value);

    public static bool operator <(Seq left, Seq right) => left.Value < right.Value;

    public static bool operator >(Seq left, Seq right) => left.Value > right.Value;

    public static bool operator <=(Seq left, Seq right) => left.Value <= right.Value;

    public static bool operator >=(Seq left, Seq right) => left.Value >= right.Value;

    /// <summary>
    /// Returns the number of frames from <paramref name="start"/> to <paramref name="end"/>, or zero if the end is not after the start.
    /// </summary>
    public static ulong Distance(Seq start, Seq end) => end.Value > start.Value ? end.Value - start.Value : 0;

    public override string ToString() => Value.ToString(CultureInfo.InvariantCulture);
}

/// <summary>
/// The globally unique id of a ring: its representative (the member with the lowest id), its ring sequence number and the representative's
/// incarnation.
/// </summary>
/// <remarks>
/// Ring sequence numbers increase on every node, even across restarts. The incarnation keeps ids unique even if a node loses its disk.
/// </remarks>
public readonly record struct RingId(NodeId Representative, ulong Sequence, ulong Incarnation)
{
    /// <summary>The value that denotes no ring.</summary>
    public static readonly RingId None;

    /// <summary>
    /// Formats the id as representative.sequence.incarnation, with the sequence in hex and 8 hex digits of the incarnation. Scripts depend
    /// on this format.
    /// </summary>
    public override string ToString() =>
        string.Create(CultureInfo.InvariantCulture, $"{Representative.Value}.{Sequence:x}.{(uint)(Incarnation >> 32):x8}");
}

/// <summary>The id of a view. A regular view is identified by its ring, and a transitional view by the new ring and the old ring.</summary>
public readonly record struct ViewId(RingId Ring, RingId OldRing)
{
    /// <summary>True for a transitional view.</summary>
    public bool IsTransitional => OldRing != RingId.None;

    /// <summary>Creates the id of a ring's regular view.</summary>
    public static ViewId Regular(RingId ring) => new(ring, RingId.None);

    /// <summary>Formats a regular view as its ring id and a transitional view as <c>t:NEW/OLD</c>.</summary>
    public override string ToString() => IsTransitional ? $"t:{Ring}/{OldRing}" : Ring.ToString();
}

/// <summary>A member of a view, identified by its node id and the incarnation of its daemon.</summary>
public readonly record struct ViewMember(NodeId Node, ulong Incarnation);

/// <summary>
/// A membership view (a configuration in the Totem paper), delivered to the application in total order with the messages.
/// </summary>
/// <param name="Id">The globally unique view id.</param>
/// <param name="Members">The members, in ascending node order.</param>
/// <param name="Previous">The preceding view on this node, or null for the first view.</param>
/// <param name="Joined">
/// In a regular view, the members that did not continue from this node's previous view. A restarted node counts as a new member.
/// </param>
/// <param name="Left">In a transitional view, the members of the preceding regular view that do not continue.</param>
public sealed record View(
    ViewId Id,
    IReadOnlyList<ViewMember> Members,
    ViewId? Previous,
    IReadOnlyList<ViewMember> Joined,
    IReadOnlyList<ViewMember> Left)
{
    /// <summary>
    /// In a transitional view, the members of <see cref="Left"/> whose leave announcement reached this node. The list can differ between
    /// nodes.
    /// </summary>
    public IReadOnlyList<ViewMember> LeftCleanly { get; init; } = [];

    /// <summary>True for a transitional view.</summary>
    public bool IsTransitional => Id.IsTransitional;

    /// <summary>The ring sequence number, which status output shows as the view number.</summary>
    public ulong Number => Id.Ring.Sequence;
}

/// <summary>The two delivery guarantees.</summary>
public enum DeliveryLevel
{
    /// <summary>The message is delivered in total order.</summary>
    Agreed,

    /// <summary>The message is delivered in total order, and only after every member of the view is known to have received it.</summary>
    Safe,
}

/// <summary>
/// The sender's latency hint for a message. It affects only how soon the token moves on, never the order or the delivery guarantee.
/// </summary>
public enum LatencyHint
{
    /// <summary>Any member may be waiting for the message.</summary>
    AnyMemberWaits,

    /// <summary>Only the sender is waiting for the message. Other members may deliver it a few milliseconds later.</summary>
    SenderWaits,

    /// <summary>
    /// No member is waiting for the message. It may be delayed a few milliseconds to share a frame with the sender's next message.
    /// </summary>
    NoMemberWaits,
}

/// <summary>The metadata and total order position of a delivered message. The payload is passed separately.</summary>
/// <param name="Ring">The ring that ordered the message.</param>
/// <param name="Seq">The sequence number of the frame that contains the message or its last fragment.</param>
/// <param name="Index">The zero-based index of the message within that frame.</param>
/// <param name="Sender">The originating node.</param>
/// <param name="SenderIncarnation">The sender's short incarnation id.</param>
/// <param name="Counter">The sender's message counter, which starts at 1 in each incarnation.</param>
/// <param name="Level">The requested delivery guarantee.</param>
/// <param name="Service">The id of the upper layer that receives the message, or 0 for a raw ring message.</param>
public readonly record struct Delivery(
    RingId Ring, Seq Seq, int Index, NodeId Sender, ulong SenderIncarnation, ulong Counter, DeliveryLevel Level, byte Service);

/// <summary>The outcome of submitting a message to the ring.</summary>
public enum SubmitStatus
{
    /// <summary>The message was queued. It will be delivered on this node or reported through <see cref="ITotemEffects.Failed"/>.</summary>
    Accepted,

    /// <summary>The message exceeds <see cref="TotemOptions.MessageBytesMax"/>.</summary>
    TooLarge,

    /// <summary>The send queue is full. Retry after further deliveries.</summary>
    QueueFull,

    /// <summary>The node is leaving or has not started.</summary>
    NotRunning,
}

/// <summary>
/// The result of submitting a message. The counter identifies the message within this incarnation, and is 0 if it was rejected.
/// </summary>
public readonly record struct SubmitResult(SubmitStatus Status, ulong Counter);

/// <summary>The four states of the protocol (TOCS'95, "The Membership Protocol").</summary>
public enum TotemState
{
    /// <summary>The token circulates and messages are ordered.</summary>
    Operational,

    /// <summary>The nodes exchange Join messages to agree on the members of the next ring.</summary>
    Gather,

    /// <summary>The commit token collects each member's old-ring state.</summary>
    Commit,

    /// <summary>Old-ring messages are exchanged on the new ring.</summary>
    Recovery,
}

/// <summary>The reason why a node entered the Gather state.</summary>
public enum GatherReason
{
    Started,
    TokenLost,
    CommitLost,
    RecoveryLost,
    MemberLost,
    MemberLeft,
    MemberRestarted,
    JoinFromMember,
    Merge,
    FailedToReceive,
    ConsensusTimeout,
    CommitRefused,
    OwnStall,
    NewInformation,

    /// <summary>
    /// An urgent message is stuck behind this node's other messages. Forming a new ring invalidates the outdated information on which the
    /// other members rely.
    /// </summary>
    Unheard,

    /// <summary>A configuration change altered this node's node list or ended its link session with a member.</summary>
    Reconfigured,
}
