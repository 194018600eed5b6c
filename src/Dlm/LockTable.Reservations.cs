using Membership.Links;

namespace Membership.Dlm;

/// <content>
/// Reserves locks under a long lease (I74, I87). A reserved lock is released only by its client or at the end of the lease, whatever
/// happens to the session. Under a restart lease the session gains no lock, so even a stale table that has the reservation lists every
/// lock that the lease covers. Under a chosen lease it does, so a stale table must forget the reservation.
/// </content>
internal sealed partial class LockTable
{
    private readonly LockReservations _reservations = new();

    /// <inheritdoc cref="LockReservations.ChangedLeases"/>
    public HashSet<SessionId> ChangedLeases => _reservations.ChangedLeases;

    /// <inheritdoc cref="LockReservations.LeaseCount"/>
    public int LongLeaseCount => _reservations.LeaseCount;

    /// <summary>The sessions whose locks are reserved, in no particular order.</summary>
    public IEnumerable<LockOwner> ReservedOwners => _reservations.Owners;

    /// <summary>Returns true if a session is reserved under the given long lease.</summary>
    public bool HasReservations(SessionId lease) => _reservations.Contains(lease);

    /// <summary>Returns the session that has the locks which were reserved for the given one, or null.</summary>
    public LockOwner? FindReservedOwner(SessionId former) => _reservations.Find(former);

    /// <summary>Returns true if a session's locks are reserved under the restart lease of its own daemon.</summary>
    public bool IsReserved(SessionId session) => _reservations.Find(session) is { ChosenMilliseconds: 0 } owner && owner.Id == session;

    /// <summary>Ends the reservations of leases whose end this table has missed. Call this just before <see cref="BeginView"/>.</summary>
    public void DropReservations(Func<SessionId, bool> hasEnded)
    {
        foreach (var owner in _reservations.FindAll(hasEnded)) EndReservation(owner);
    }

    /// <summary>
    /// Ends the reservations of all chosen leases, because this table may be stale. Their locks stay blocked like those of a lost node.
    /// Call this just before <see cref="BeginView"/>.
    /// </summary>
    public void ForgetChosenLeases()
    {
        foreach (var owner in _reservations.FindAll(static lease => lease.Number > 0))
        {
            DetachReservedLocks(owner);
            EndReservation(owner);
        }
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
            case LockOperation.EndRestartLease end:
                EndReservations(_reservations.FindAll(lease => lease == LongLease.GetRestartLeaseId(end.Daemon)));
                break;
            case LockOperation.EndLease end when _reservations.Find(end.Lease) is { } owner: EndReservations([owner]); break;
            case LockOperation.Describe describe: Describe(session, describe); break;
            case LockOperation.Restore restore when !_owners.ContainsKey(session): Restore(session, restore); break;
            case LockOperation.Revoke revoke
                when _owners.GetValueOrDefault(new SessionId(revoke.Node, revoke.Incarnation, revoke.Session))
                    is { ReservedFor: not null } absent:
                RevokeSession(absent.Id);
                break;
            default: break;
        }
    }

    private void Describe(SessionId session, LockOperation.Describe describe)
    {
        if (!_owners.TryGetValue(session, out var owner)) _owners[session] = owner = new LockOwner(session);
        (owner.Profile, owner.IsKeptWithoutLocks) = (describe.Profile, true);
        if (describe.Milliseconds == 0 || session.Number == 0 || owner.IsRevoked || LongLeaseCount >= describe.LeasesMax) return;
        owner.SaveForSnapshot(_snapshotNumber);
        _reservations.TryAdd(session, owner, describe.Milliseconds);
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

    /// <summary>Hands reserved locks to a new session, unless a session in another partition could still release them.</summary>
    private void Reclaim(SessionId session, SessionId former)
    {
        PendingEvents.Add(new LockEvent(session, 0, LockEventKind.Resumed));
        if (_owners.ContainsKey(session) || _reservations.Find(former) is not { IsRevoked: false } owner) return;
        var previous = owner.Id;
        if (session.Node != previous.Node && (owner.ChosenMilliseconds == 0 || !(EarlierLeasesExpired || !owner.HasNodeLeftView))) return;
        PendingEvents.Add(new LockEvent(previous, 0, LockEventKind.Lost));
        ChangeSessionId(owner, session);
        if (session.Node != previous.Node) RecordUndo(owner, previous);
        (owner.HasNodeLeftView, owner.IsKeptWithoutLocks) = (false, owner.Profile is not null);
        ChangedLeases.Add(owner.Lease!.Value);   // the owner has a reservation
        ServeWaitersOfReturnedOwner(owner);
    }

    /// <summary>
    /// Enters the locks of a chosen lease that the table has lost. All ordinary leases have expired, so a lost session that the table still
    /// lists as a holder is either gone or must restore its locks too.
    /// </summary>
    private void Restore(SessionId session, LockOperation.Restore restore)
    {
        PendingEvents.Add(new LockEvent(session, 0, LockEventKind.Resumed));
        var forgotten = _owners.Values.Where(other => other.Id == GetDetachedId(restore.Lease, other.Id.Node)).ToList();
        foreach (var other in forgotten) RemoveSessionEntries(other);
        var owner = _owners[session] = new LockOwner(session) { Profile = restore.Profile, IsKeptWithoutLocks = true };
        if (restore.Locks.All(claim => TryRestore(owner, claim)))
        {
            owner.SaveForSnapshot(_snapshotNumber);
            _reservations.TryAdd(restore.Lease, owner, restore.Milliseconds);
            ServeWaitersOfReturnedOwner(owner);
        }
        else
        {
            owner.HasNodeLeftView = true;
            RemoveSessionEntries(owner);
            StopKeeping(owner);
        }

        ServeAllWaiters();
    }

    private bool TryRestore(LockOwner owner, LockClaim claim)
    {
        if (owner.Locks.ContainsKey(claim.Request)) return false;
        var queue = Find(claim.Name) ?? new LockQueue(claim.Name);
        SaveForSnapshot(queue);
        foreach (var lost in queue.Holders.All.Where(static each => each.Owner is { HasNodeLeftView: true, ReservedFor: null }).ToList())
            EndEntry(lost, isClosedCleanly: false);
        var entry = new LockEntry(queue, owner, claim.Request) { SemaphoreSlots = claim.Slots, FencingToken = claim.FencingToken };
        if (!queue.IsFreeFor(entry, claim.Mode, ref _entryVisitCount)) return false;
        (entry.HeldMode, queue.IsValueInDoubt) = (claim.Mode, true);
        _queues.Add(queue);
        Add(entry);
        return true;
    }

    private void ServeWaitersOfReturnedOwner(LockOwner owner)
    {
        // This table may have missed a release by the previous daemon, and a node outside the view may hold that lock now.
        MayBeStale |= !EarlierLeasesExpired;
        var contended = owner.Locks.Values.Select(static entry => entry.Queue).Where(static queue => queue.NextWaiter is not null);
        foreach (var queue in contended.Distinct().Order(_queues.Comparer).ToList()) ServeWaiters(queue);
    }

    private void EndReservations(List<LockOwner> owners)
    {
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
        var detached = GetDetachedId(owner.ReservedFor!.Value, owner.Id.Node);   // called only for reserved locks
        if (_owners.TryGetValue(detached, out var earlier) && earlier != owner) MoveAside(earlier);
        ChangeSessionId(owner, detached);
        owner.HasNodeLeftView = true;
        ChangedLeases.Add(owner.Lease!.Value);
        CancelWaiting(owner);
        StopKeeping(owner);
    }

    /// <summary>Frees the id of locks that wait for the ordinary leases after an earlier lease of the same session has ended.</summary>
    private void MoveAside(LockOwner owner)
    {
        var id = owner.Id;
        while (_owners.ContainsKey(id)) id = id with { Incarnation = unchecked(id.Incarnation + 1) };
        ChangeSessionId(owner, id);
    }

    /// <summary>Returns the id of reserved locks without a session. Its incarnation matches no daemon.</summary>
    private static SessionId GetDetachedId(SessionId former, NodeId node) => new(node, former.Incarnation ^ (1UL << 63), former.Number);

    private void ChangeSessionId(LockOwner owner, SessionId session)
    {
        owner.SaveForSnapshot(_snapshotNumber);
        _owners.Remove(owner.Id);
        (_owners[session], owner.Id) = (owner, session);
    }
}
