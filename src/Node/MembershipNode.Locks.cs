using Membership.Dlm;
using Membership.Links;
using Membership.Replication;

namespace Membership.Node;

/// <content>Lock requests from the host's sessions. The results arrive through <see cref="INodeObserver.OnLockEvent"/>.</content>
public sealed partial class MembershipNode
{
    private bool _awaitsQuorumAfterRestart;

    /// <summary>The lock manager. Callers must only read from it.</summary>
    public LockNode Locks => _locks.Locks;

    /// <summary>The log position of the lock table. All members have the same table at the same position.</summary>
    public LogPosition LockTablePosition => _locks.Replication.Position;

    /// <summary>The local time until which this node's clients may use their locks.</summary>
    public Instant LockLeaseExpiresAt => _locks.Replication.LeaseExpiresAt;

    /// <summary>
    /// The members whose missing state report blocks all lock operations. They have not reported yet, or run a release without locks.
    /// </summary>
    public IReadOnlyList<NodeId> NodesBlockingLocks => _locks.Replication.MembersYetToReport;

    /// <summary>
    /// Opens a lock session for a client and returns its number. The client must keep renewing the session with <see cref="ExtendLocks"/>.
    /// </summary>
    public uint OpenLocks(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        var session = _locks.Locks.OpenSession(now, _locks.Replication.LeaseExpiresAt, LeaseDuration);
        EndInput();
        return session;
    }

    /// <inheritdoc cref="LockNode.DescribeSession"/>
    public void DescribeLockClient(uint session, ClientProfile profile, TimeSpan lease) =>
        _locks.Locks.DescribeSession(session, profile, lease);

    /// <summary>
    /// Renews a session's lease and returns the time until which it may use its locks. Returns null if the session has ended and lost its
    /// locks.
    /// </summary>
    public Instant? ExtendLocks(Instant now, uint session, INodeEffects effects)
    {
        BeginInput(now, effects);
        var until = _locks.Locks.RenewSessionLease(session, now, _locks.Replication.LeaseExpiresAt, LeaseDuration);
        EndInput();
        return until;
    }

    /// <summary>
    /// Migrates a session and all its locks from another node to a new, unused local session. The client must have stopped using the other
    /// node. Returns false if too many operations are in flight.
    /// </summary>
    public bool ResumeLocks(Instant now, uint session, SessionId former, INodeEffects effects)
    {
        BeginInput(now, effects);
        var isAccepted = _locks.Locks.ResumeMigratedSession(session, former, _locks);
        EndInput();
        return isAccepted;
    }

    /// <summary>Requests a restart lease for the given sessions; see <see cref="LockNode.AnnounceRestart"/>.</summary>
    public bool AnnounceLockRestart(Instant now, IEnumerable<uint> sessions, TimeSpan duration, INodeEffects effects)
    {
        BeginInput(now, effects);
        var isAccepted = _locks.Locks.AnnounceRestart(sessions, duration, _locks);
        EndInput();
        return isAccepted;
    }

    /// <summary>Withdraws a restart lease that no client was given.</summary>
    public void WithdrawLockRestart(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.WithdrawRestart(_locks);
        EndInput();
    }

    /// <summary>Gives a new session the locks that were reserved during a restart; see <see cref="LockNode.Reclaim"/>.</summary>
    public bool ReclaimLocks(Instant now, uint session, SessionId former, INodeEffects effects)
    {
        BeginInput(now, effects);
        var isAccepted = _locks.Locks.Reclaim(session, former, _locks);
        EndInput();
        return isAccepted;
    }

    /// <summary>Reports that a session's client no longer relies on a long lease.</summary>
    public void EndLockReservation(Instant now, uint session, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.EndReservation(session, now, LeaseDuration, _locks);
        EndInput();
    }

    /// <summary>Renews the lease that a session's client has chosen, in addition to <see cref="ExtendLocks"/>.</summary>
    public ChosenLease ExtendChosenLease(Instant now, uint session, INodeEffects effects)
    {
        BeginInput(now, effects);
        var lease = _locks.Locks.RenewChosenLease(session, now, _locks);
        EndInput();
        return lease;
    }

    /// <summary>Gives a new session the locks of a chosen lease; see <see cref="LockNode.ReclaimChosenLease"/>.</summary>
    public void ReclaimChosenLease(Instant now, uint session, SessionId lease, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.ReclaimChosenLease(session, lease, Quorum.IsQuorate, _locks);
        EndInput();
    }

    /// <summary>Enters a client's locks into a table that has lost them; see <see cref="LockNode.RestoreLocks"/>.</summary>
    public void RestoreLocks(Instant now, uint session, IReadOnlyList<LockClaim> locks, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.RestoreLocks(session, locks, _locks);
        EndInput();
    }

    /// <summary>Reports that the connection of a session's client has ended, although the client may still use its locks.</summary>
    public void OnLockClientDisconnected(Instant now, uint session, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.OnClientDisconnected(session, _locks);
        EndInput();
    }

    /// <summary>Frees the reserved locks of a client that has exited or has given up its long lease.</summary>
    public void EndLockLease(Instant now, SessionId lease, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.EndLease(lease, _locks);
        EndInput();
    }

    /// <summary>True while clients may still be acquiring the locks that they have lost in an outage.</summary>
    public bool AreLocksRecovering => _locks.IsRecovering;

    /// <summary>True while this node is receiving a snapshot of the lock table from another member.</summary>
    public bool IsReceivingLockSnapshot => _locks.Replication.IsReceivingSnapshot;

    /// <summary>Cancels the pending requests that a migrated session inherited from its former node, and returns their ids.</summary>
    public IReadOnlyList<ulong> ForgetAskedElsewhere(Instant now, uint session, INodeEffects effects)
    {
        BeginInput(now, effects);
        var requested = _locks.Locks.CancelInheritedRequests(session, _locks);
        EndInput();
        return requested;
    }

    /// <summary>Requests locks for a session. All requests are applied at one position in the total order.</summary>
    public LockSubmitResult AcquireLocks(Instant now, uint session, IReadOnlyList<LockOperation.Acquire> requested, INodeEffects effects)
    {
        BeginInput(now, effects);
        var result = _locks.Locks.Acquire(session, requested, _locks);
        EndInput();
        return result;
    }

    /// <summary>Requests the conversion of a held lock to another mode.</summary>
    public LockSubmitResult ConvertLock(Instant now, uint session, LockOperation.Convert requested, INodeEffects effects)
    {
        BeginInput(now, effects);
        var result = _locks.Locks.ConvertLockMode(session, requested, _locks);
        EndInput();
        return result;
    }

    /// <summary>Marks a session's cached lock as in use.</summary>
    public void UseLock(Instant now, uint session, ulong request, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.MarkCachedLockInUse(session, request, _locks);
        EndInput();
    }

    /// <summary>
    /// Stores a lock's value for later holders. The session must hold the lock in a mode that allows writing. Returns false if too many
    /// operations are in flight.
    /// </summary>
    public bool WriteLock(Instant now, uint session, ulong request, byte[] value, INodeEffects effects)
    {
        BeginInput(now, effects);
        var isAccepted = _locks.Locks.WriteLockValue(session, request, value, _locks);
        EndInput();
        return isAccepted;
    }

    /// <summary>
    /// Revokes a session on any node at an operator's request. Its client loses all locks when its lease expires. Returns false if too many
    /// operations are in flight.
    /// </summary>
    public bool RevokeLocks(Instant now, SessionId session, INodeEffects effects)
    {
        BeginInput(now, effects);
        var isAccepted = LockNode.RevokeSession(session, _locks);
        EndInput();
        return isAccepted;
    }

    /// <summary>Releases a held lock or cancels a pending request.</summary>
    public void ReleaseLock(Instant now, uint session, ulong request, INodeEffects effects)
    {
        BeginInput(now, effects);
        _locks.Locks.Release(session, request, _locks);
        EndInput();
    }

    /// <summary>Closes a lock session whose client no longer uses any of its locks.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="session">The session number.</param>
    /// <param name="effects">The receiver of the resulting effects.</param>
    /// <param name="isLost">True if the client did not close the session itself, so it may have been interrupted before a write.</param>
    public void CloseLocks(Instant now, uint session, INodeEffects effects, bool isLost = false)
    {
        BeginInput(now, effects);
        _locks.Locks.CloseSession(session, isLost, _locks);
        EndInput();
    }

    /// <summary>The full duration of an ordinary lease.</summary>
    public TimeSpan LeaseDuration => ReplicationOptions.LeaseDurationFor(_quorum.ShortestLeases.LinkDown);

    private void BeginLockRecoveryAfterRestart()
    {
        if (!_awaitsQuorumAfterRestart || !_quorum.State.IsQuorate) return;
        _awaitsQuorumAfterRestart = false;
        _locks.BeginRecovery(_lastInputAt, hasOtherMembers: View is { Members.Count: > 1 });
    }
}
