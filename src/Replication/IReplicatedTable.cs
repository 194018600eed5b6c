using Membership.Links;
using Membership.Quorum;

namespace Membership.Replication;

/// <summary>A position in the history of a replicated table, like a Raft term and index. It advances identically on all members.</summary>
/// <param name="Era">The epoch of the replicated state. Each later primary view has a higher era.</param>
/// <param name="Step">The number of operations and other events applied in this era.</param>
public readonly record struct LogPosition(ulong Era, ulong Step)
{
    /// <summary>Returns true if this position is later than the other.</summary>
    public bool IsAfter(LogPosition other) => Era > other.Era || (Era == other.Era && Step > other.Step);
}

/// <summary>A member of a primary view, which is a quorate view whose state exchange has completed.</summary>
/// <param name="Node">The member's node id.</param>
/// <param name="Incarnation">The member's short incarnation id.</param>
/// <param name="Local">The data that the member's <see cref="IReplicatedTable.WriteLocal"/> wrote at the start of the view.</param>
/// <param name="ProtocolVersion">
/// The protocol version in which the local data is encoded. It can be one of the <see cref="EarlierEncodings"/>.
/// </param>
public sealed record TableMember(
    NodeId Node, ulong Incarnation, ReadOnlyMemory<byte> Local, uint ProtocolVersion = ProtocolVersions.Oldest)
{
    /// <summary>
    /// True if the member's state differs from the adopted state, or the member knows of an era later than its state. The adopted state's
    /// entries for this member may then have ended in a history that it does not include.
    /// </summary>
    public bool HasDivergentState { get; init; }
}

/// <summary>
/// A replicated state machine that is identical on all members of a primary view. <see cref="ReplicationNode"/> calls it in the same order
/// on every member, and it must depend only on its arguments and its state.
/// </summary>
public interface IReplicatedTable
{
    /// <summary>
    /// True if the table is empty and has nothing to report. No replication messages are sent while this is true for all tables on all
    /// members.
    /// </summary>
    bool IsUnused { get; }

    /// <summary>The absent nodes that are known not to act: confirmed down by an operator, fenced or cleanly departed.</summary>
    IReadOnlyCollection<NodeId> ConfirmedDown { get; }

    /// <summary>
    /// Sets the protocol version with which the table makes decisions and encodes operations. All members switch at the same position in
    /// the total order. Called before each view and after the state has been replaced.
    /// </summary>
    void SetProtocolVersion(uint protocolVersion)
    {
    }

    /// <summary>
    /// Supplies the quorum state before a view begins and after each change. It is identical on all members at the start of the view, but
    /// later changes may reach them at different log positions.
    /// </summary>
    void OnQuorumState(QuorumState quorum)
    {
    }

    /// <summary>
    /// Returns a pending local operation in the form in which it must be resent. The operation was written for an earlier view, which did
    /// not order it, or for another protocol version.
    /// </summary>
    byte[] Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) => operation.ToArray();

    /// <summary>
    /// Applies an operation in total order and ignores it if it is malformed. It must be applied even if its sender has since left, because
    /// other nodes may have acted on it.
    /// </summary>
    void Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation);

    /// <summary>Starts a primary view. The table already holds the newest state that any member had.</summary>
    /// <param name="position">The log position at which the view starts.</param>
    /// <param name="members">The members, in ascending node order.</param>
    /// <param name="earlierLeasesExpired">
    /// True if no node outside the view can hold a lease. Otherwise <see cref="OnEarlierLeasesExpired"/> follows, unless the view ends
    /// first.
    /// </param>
    void BeginView(LogPosition position, IReadOnlyList<TableMember> members, bool earlierLeasesExpired);

    /// <summary>Reports that all earlier leases have expired, so no node outside the view holds anything from this position on.</summary>
    void OnEarlierLeasesExpired(LogPosition position);

    /// <summary>
    /// Reports that earlier leases have expired except on absent nodes that can be quorate alone, which may keep running indefinitely.
    /// <see cref="OnEarlierLeasesExpired"/> may still follow.
    /// </summary>
    void OnIndefinitePartition(LogPosition position)
    {
    }

    /// <summary>
    /// Reports a transitional view. Operations applied from now until the next view may be missing from the next primary view's state.
    /// </summary>
    void Suspend()
    {
    }

    /// <summary>Reports that this node has left its primary view, or that the next view has not yet exchanged state.</summary>
    void EndView();

    /// <summary>Writes the node-local data that the other members need at the start of a view.</summary>
    void WriteLocal(StateWriter writer);
}

/// <summary>
/// A table whose entire state fits in each state exchange report, and part of which is persisted to survive a full cluster restart.
/// </summary>
public interface IInlineReplicatedTable : IReplicatedTable
{
    /// <summary>Serializes the entire state. Equal states must produce identical bytes.</summary>
    void Write(StateWriter writer);

    /// <summary>
    /// Replaces the state with one serialized by <see cref="Write"/>. Truncated or malformed input fails the reader and leaves the state
    /// unchanged.
    /// </summary>
    void Read(ref StateReader reader);

    /// <summary>Serializes the part of the state that must survive a full cluster restart.</summary>
    void WriteDurable(StateWriter writer);

    /// <summary>
    /// Restores the state that an earlier incarnation wrote with <see cref="WriteDurable"/>. Malformed input leaves the state unchanged.
    /// </summary>
    void ReadDurable(ref StateReader reader);
}

/// <summary>
/// An in-memory table that is too large for one message. State exchange reports contain only its digest. A member that lacks the state
/// receives a chunked snapshot while the other members continue.
/// </summary>
public interface ISnapshotReplicatedTable : IReplicatedTable
{
    /// <summary>
    /// Rolls back what the sessions of the given member incarnations were granted after a log position. Called before a primary view begins
    /// if an absent node may be quorate alone: that node may not have seen these grants and may issue conflicting ones. The rollback is
    /// safe because no client was notified of them.
    /// </summary>
    void RollBackAfter(LogPosition position, IReadOnlyDictionary<NodeId, ulong> members);

    /// <summary>Writes a digest that distinguishes this state from others. Equal states must produce identical bytes.</summary>
    void WriteDigest(StateWriter writer);

    /// <summary>Starts a snapshot of the current state, which <see cref="WriteChunk"/> then serializes.</summary>
    void BeginSnapshot();

    /// <summary>Writes the next snapshot chunk of about the given size. Returns true if it was the last chunk.</summary>
    bool WriteChunk(StateWriter writer, int bytes);

    /// <summary>Ends the snapshot and discards any unsent part.</summary>
    void EndSnapshot();

    /// <summary>Reads a snapshot chunk. The last chunk replaces the state. A malformed chunk fails the reader.</summary>
    void ReadChunk(ref StateReader reader, bool isFirst, bool isLast);
}
