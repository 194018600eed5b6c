using Membership.Links;
using Membership.Totem;

namespace Membership.Cpg;

/// <summary>
/// Identifies a group member by its node, its process id (0 for a remote client) and its session id, which is unique within one incarnation
/// of the daemon.
/// </summary>
public readonly record struct GroupMember(NodeId Node, uint Pid, uint Session) : IComparable<GroupMember>
{
    /// <summary>Compares by node, then by session. Member lists use this order.</summary>
    public int CompareTo(GroupMember other) =>
        Node != other.Node ? Node.Value.CompareTo(other.Node.Value) : Session.CompareTo(other.Session);

    public static bool operator <(GroupMember left, GroupMember right) => left.CompareTo(right) < 0;

    public static bool operator >(GroupMember left, GroupMember right) => left.CompareTo(right) > 0;

    public static bool operator <=(GroupMember left, GroupMember right) => left.CompareTo(right) <= 0;

    public static bool operator >=(GroupMember left, GroupMember right) => left.CompareTo(right) >= 0;
}

/// <summary>Why the membership of a group changed (cpg(3) reasons).</summary>
public enum GroupChangeReason
{
    Join,
    Leave,
    ProcessDown,
    NodeDown,
    NodeUp,
}

/// <summary>A membership change, totally ordered with the messages of its group.</summary>
/// <param name="Group">The group name.</param>
/// <param name="View">The current regular view.</param>
/// <param name="Members">The members after the change, in ascending order.</param>
/// <param name="Joined">The members that joined, in ascending order.</param>
/// <param name="Left">The members that left, in ascending order.</param>
/// <param name="Reason">The cause of the change. Each event has exactly one.</param>
/// <param name="Change">
/// The sequence number of this group's membership events on this node. Starts at 1, and restarts after the group has been empty.
/// </param>
public sealed record GroupChange(
    string Group,
    ViewId View,
    IReadOnlyList<GroupMember> Members,
    IReadOnlyList<GroupMember> Joined,
    IReadOnlyList<GroupMember> Left,
    GroupChangeReason Reason,
    ulong Change);

/// <summary>The metadata of a delivered group message. The payload is passed separately.</summary>
/// <param name="Group">The group name. All messages share one string instance as long as the group has members.</param>
/// <param name="Sender">The sender, which is a member of the group at this position in the total order.</param>
/// <param name="Slot">The sender's membership number, as returned by <see cref="CpgNode.Join"/> on its node.</param>
/// <param name="View">The regular view in which the message is delivered.</param>
/// <param name="Order">The message's position in the total order. Its counter equals the one that the sender's submit returned.</param>
/// <param name="TraceParent">The sender's <see cref="Cpg.TraceParent"/>, or null.</param>
public readonly record struct GroupDelivery(
    string Group, GroupMember Sender, uint Slot, ViewId View, Delivery Order, byte[]? TraceParent = null);

/// <summary>The outcome of a local session's group request.</summary>
public enum GroupRequestStatus
{
    Accepted,

    /// <summary>The name is not a valid <see cref="GroupName"/>.</summary>
    BadName,

    /// <summary>The session is already in the group, or its leave has not been delivered yet.</summary>
    AlreadyJoined,

    /// <summary>The membership does not exist, or its leave is pending.</summary>
    NotJoined,

    /// <summary>The message exceeds <see cref="CpgOptions.MessageBytesMax"/>.</summary>
    TooLarge,

    /// <summary>
    /// The ring's send queue is full, or more than <see cref="CpgOptions.BufferedBytesMax"/> bytes are buffered during a join list
    /// exchange. Retry after further deliveries.
    /// </summary>
    QueueFull,

    /// <summary>The node is leaving or has not started.</summary>
    NotRunning,

    /// <summary>A group or membership limit in <see cref="CpgOptions"/> has been reached.</summary>
    LimitReached,

    /// <summary>The host refused the message, because a serial line carries the ring. The core never returns this status.</summary>
    LinkTooSlow,
}

/// <summary>The result of a join. The slot identifies the membership in all later calls and on the wire.</summary>
public readonly record struct JoinResult(GroupRequestStatus Status, uint Slot);

/// <summary>
/// The result of a send. The counter identifies the message later in <see cref="GroupDelivery.Order"/> or
/// <see cref="ICpgEffects.Dropped"/>.
/// </summary>
public readonly record struct SendResult(GroupRequestStatus Status, ulong Counter);

/// <summary>The immutable limits of the process group service.</summary>
public sealed record CpgOptions
{
    /// <summary>The maximum number of memberships accepted from any one node. This bounds memory use.</summary>
    public const int MembershipsPerNodeMax = 1 << 18;

    /// <summary>Sends are rejected while more than this many bytes are buffered during a join list exchange.</summary>
    public const int BufferedBytesMax = 16 * 1024 * 1024;

    /// <summary>The lowest allowed <see cref="MessageBytesMax"/>. A control message with the longest group name must fit.</summary>
    public const int MessageBytesMin = 1024;

    public required NodeId Self { get; init; }

    /// <summary>The maximum size of a group message in bytes, which is the ring's message limit.</summary>
    public int MessageBytesMax { get; init; } = 16 * 1024 * 1024;

    /// <summary>The maximum total number of memberships of local sessions. Capped at <see cref="MembershipsPerNodeMax"/>.</summary>
    public int LocalMembershipsMax { get; init; } = MembershipsPerNodeMax;
}

/// <summary>The outputs of <see cref="CpgNode"/>. The host executes them in call order.</summary>
public interface ICpgEffects
{
    /// <summary>Immediately submits the header and payload to the ring as one process group message.</summary>
    SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level);

    /// <summary>
    /// Submits a control message for agreed delivery, in FIFO order with <see cref="Submit"/>. The message is never rejected and is lost
    /// only if this node stops.
    /// </summary>
    void SubmitControl(ReadOnlySpan<byte> payload);

    /// <summary>Reports a membership change. Called for every group, with or without local members.</summary>
    void Changed(GroupChange change);

    /// <summary>
    /// Reports a regular view after the membership changes that it caused and before its messages. Not called for a view whose join list
    /// exchange is aborted.
    /// </summary>
    void Synchronized(View view)
    {
    }

    /// <summary>
    /// Delivers a message if its group has local members or watchers, or if its sender is local. The payload is valid only during the call.
    /// </summary>
    void Message(in GroupDelivery message, ReadOnlySpan<byte> payload);

    /// <summary>Follows a <see cref="Message"/> that members on this node and on others will answer at once.</summary>
    void AnswerExpected()
    {
    }

    /// <summary>
    /// Reports that a local message was ordered but not delivered, because its sender was not a group member at that position.
    /// </summary>
    void Dropped(ulong counter);
}
