namespace Membership.Dlm;

/// <content>
/// Reserves locks while their daemon restarts (I74). A reserved lock is released only by its client or at the end of the restart lease,
/// whatever happens to the session. The session gains no lock after the announcement, so even a stale table that has the reservation lists
/// every lock that the lease covers.
/// </content>
internal sealed partial class LockTable
{
    private readonly LockReservations _reservations = new();

    /// <summary>Returns true if any lock is reserved under the daemon's restart lease.</summary>
    public bool HasReservations(DaemonRunId daemon) => _reservations.Contains(daemon);

    /// <summary>Returns true if a session's locks are reserved under the restart lease of its own daemon.</summary>
    public bool IsReserved(SessionId session) => _reservations.Find(session)?.Id == session;

    /// <summary>Ends the reservations of leases whose end this table has missed. Call this just before <see cref="BeginView"/>.</summary>
    public void DropReservations(Func<DaemonRunId, bool> hasEnded)
    {
        foreach (var owner in _reservations.FindAll(hasEnded)) EndReservation(owner);
    }

    private void ApplyToReservations(SessionId session, LockOperation operation)
    {
        switch (operation)
        {
            case LockOperation.AnnounceRestart restart:
                foreach (var number in restart.Sessions) Reserve(session with { Number = number });
                ServeAllWaiters();
                break;
            case LockOperation.Reclaim reclaim: Reclaim(session, reclaim.Former); break;
            case LockOperation.EndReservation when _owners.TryGetValue(session, out var owner): EndReservation(owner); break;
            case LockOperation.EndRestartLease end: EndRestartLease(end.Daemon); break;
            case LockOperation.Revoke revoke
                when _owners.GetValueOrDefault(new SessionId(revoke.Node, revoke.Incarnation, revoke.Session))
                    is { ReservedFor: not null } absent:
                RevokeSession(absent.Id);
                break;
            default: break;
        }
    }

    private void Reserve(SessionId session)
    {
        if (!_owners.TryGetValue(session, out var owner)) return;
        CancelWaiting(owner);
        owner.SaveForSnapshot(_snapshotNumber);
        if (owner.Locks.Count == 0 || owner.IsRevoked || !_reservations.TryAdd(session, owner)) return;

        // A try-lock must not wait for the response of a client that has no daemon.
        foreach (var entry in owner.Locks.Values.Where(static entry => entry.IsCached))
        {
            SaveForSnapshot(entry.Queue);
            entry.IsCached = false;
        }
    }

    /// <summary>
    /// Hands reserved locks to a new session. Only their own node may reclaim them, so two partitions never both have a session for them.
    /// </summary>
    private void Reclaim(SessionId session, SessionId former)
    {
        PendingEvents.Add(new LockEvent(session, 0, LockEventKind.Resumed));
        if (session.Node != former.Node || _owners.ContainsKey(session) || _reservations.Find(former) is not { IsRevoked: false } owner)
            return;
        PendingEvents.Add(new LockEvent(owner.Id, 0, LockEventKind.Lost));
        ChangeSessionId(owner, session);
        owner.HasNodeLeftView = false;

        // This table may have missed a release by the previous daemon, and a node outside the view may hold that lock now.
        MayBeStale |= !EarlierLeasesExpired;
        var contended = owner.Locks.Values.Select(static entry => entry.Queue).Where(static queue => queue.NextWaiter is not null);
        foreach (var queue in contended.Distinct().Order(_queues.Comparer).ToList()) ServeWaiters(queue);
    }

    private void EndRestartLease(DaemonRunId daemon)
    {
        var owners = _reservations.FindAll(other => other == daemon);
        foreach (var owner in owners) EndReservation(owner);

        // A node outside the view may have reclaimed the locks, so they also wait for the ordinary leases.
        EndLostSessions([.. owners.Where(static owner => owner.HasNodeLeftView)], _ => EarlierLeasesExpired);
        ServeAllWaiters();
    }

    private void EndReservation(LockOwner owner)
    {
        if (owner.ReservedFor is not { } former) return;
        owner.SaveForSnapshot(_snapshotNumber);
        _reservations.Remove(former);
    }

    /// <summary>Takes reserved locks from a session that has lost its ordinary lease. The client can still reclaim them.</summary>
    private void DetachReservedLocks(LockOwner owner)
    {
        var former = owner.ReservedFor!.Value;   // called only for reserved locks
        ChangeSessionId(owner, former with { Incarnation = former.Incarnation ^ (1UL << 63) });   // an incarnation that matches no daemon
        owner.HasNodeLeftView = true;
        CancelWaiting(owner);
    }

    private void ChangeSessionId(LockOwner owner, SessionId session)
    {
        owner.SaveForSnapshot(_snapshotNumber);
        _owners.Remove(owner.Id);
        (_owners[session], owner.Id) = (owner, session);
    }
}
