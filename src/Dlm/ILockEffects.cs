using Membership.Totem;

namespace Membership.Dlm;

/// <summary>The actions that the lock manager requests from its host.</summary>
public interface ILockEffects
{
    /// <summary>
    /// Submits an operation on the lock table to the total order. Returns its sequence number, or 0 if too many operations are in flight.
    /// </summary>
    ulong SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint latencyHint = LatencyHint.AnyMemberWaits);

    /// <summary>Delivers a lock event to a session of this node.</summary>
    void OnLockEvent(in LockEvent lockEvent);

    /// <summary>Reports, for the event history, that the locks of a failed daemon's clients were released.</summary>
    void LocksFreed(LocksFreedByDaemonFailure freed)
    {
    }
}
