using Membership.Links;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>The outputs of <see cref="ReplicationNode"/>. The host executes them in call order.</summary>
public interface IReplicationEffects
{
    /// <summary>
    /// Submits a message for <em>safe</em> delivery. It is never rejected, and is lost only if this node stops or the view ends before the
    /// ring has taken it.
    /// </summary>
    void SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint = LatencyHint.AnyMemberWaits);

    /// <summary>
    /// Persists the record. The host then calls <see cref="ReplicationNode.OnPersisted"/>, and supplies the latest record at the next
    /// startup.
    /// </summary>
    void Persist(PersistedTableState record);

    /// <summary>
    /// Reports that the operation with this number from <see cref="ReplicationNode.Submit"/> was applied at or before the given log
    /// position and is on this node's disk.
    /// </summary>
    void OperationDone(ulong number, LogPosition position);

    /// <summary>
    /// Reports a new era. The host must raise the ring sequence number to at least this value, so that eras keep increasing across a full
    /// cluster restart.
    /// </summary>
    void EraBegan(ulong era);

    /// <summary>
    /// Reports that this node's lease is valid at least until the given instant. Called on every token rotation, so it must be very cheap.
    /// </summary>
    void LeaseRenewed(Instant until);

    /// <summary>
    /// Reports, for the log, that a member's state diverged at a log position where it must be identical. This indicates a bug. All members
    /// adopt one of the states.
    /// </summary>
    void StateDiverged(NodeId node, LogPosition position);
}
