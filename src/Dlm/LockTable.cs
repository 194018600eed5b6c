using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>The replicated lock table, identical on every member of the primary view.</summary>
/// <remarks>
/// Invariant DLM-1: all holders of a lock have compatible modes. A lock is granted only if no node outside the view can hold it in a
/// conflicting mode. Either all earlier leases have expired, or a member holds or has just released the lock in a mode that rules this out.
/// The table emits each event once, in order, for all sessions; each node delivers those of its own sessions. See LockTable.Snapshot.cs for
/// the transfer to a new member.
/// </remarks>
internal sealed partial class LockTable
{
    /// <summary>The number of low bits of a fencing token in which the client counts its local acquisitions under one grant.</summary>
    private const int AcquisitionCountBits = 10;

    private readonly SortedSet<LockQueue> _queues = new(new LockQueue.NameComparer());
    private readonly SortedSet<LockQueue> _needingReevaluation = new(new LockQueue.NameComparer());
    private readonly Dictionary<SessionId, LockOwner> _owners = [];
    private readonly DeadlockDetector _deadlockDetector = new();
    private readonly SortedDictionary<NodeId, ulong> _incarnations = [];

    private LogPosition _position;
    private ulong _viewStartEra;   // the view's first era; later eras within the view do not change the membership
    private bool _mayBeHeldOutsideIndefinitely;
    private long _entryVisitCount;

    /// <summary>The events to deliver to sessions. The reader clears the list.</summary>
    public List<LockEvent> PendingEvents { get; } = [];

    /// <summary>The locks released because of daemon failures since the reader last cleared the list.</summary>
    public List<LocksFreedByDaemonFailure> LocksFreedByFailures { get; } = [];

    /// <summary>True if all earlier leases have expired, so no node outside the view holds a lock.</summary>
    public bool EarlierLeasesExpired { get; private set; }

    /// <summary>
    /// True if the table may be stale: a member may have released a lock in operations that the table missed, and a node now outside the
    /// view may have acquired it. Until all earlier leases have expired, a holder inside the view then proves nothing about holders outside
    /// it.
    /// </summary>
    public bool MayBeStale { get; private set; }

    public IEnumerable<LockQueue> Queues => _queues;

    public bool IsEmpty => _queues.Count == 0 && _owners.Count == 0;

    /// <summary>The total number of entries, both holders and waiters.</summary>
    public int EntryCount { get; private set; }

    /// <summary>The number of entries that wait for a grant or a conversion.</summary>
    public int WaiterCount => _waiterCount;

    /// <summary>The number of times that the table has visited or changed an entry, as a measure of cost.</summary>
    public long EntryVisitCount => _entryVisitCount + _deadlockDetector.VisitedEntryCount;

    /// <summary>Returns the locks whose names sort after the given one, in ascending order.</summary>
    public IEnumerable<LockQueue> QueuesAfter(string name) =>
        _queues.Max is { } last && string.CompareOrdinal(name, last.Name) < 0
            ? _queues.GetViewBetween(new LockQueue(name), last).Where(queue => queue.Name != name)
            : [];

    public LockQueue? Find(string name) => _queues.TryGetValue(new LockQueue(name), out var queue) ? queue : null;

    /// <summary>Returns true if the token is one of those that a present holder of the lock derives from its grant.</summary>
    public static bool IsHeldWithToken(LockQueue queue, ulong token)
    {
        for (var holder = queue.Holders.First; holder is not null; holder = holder.Next)
        {
            if (holder.FencingToken != 0 && holder.FencingToken >> AcquisitionCountBits == token >> AcquisitionCountBits) return true;
        }

        return false;
    }

    /// <summary>Returns a session's entry with the given request number, or null if there is none.</summary>
    public LockEntry? Find(SessionId session, ulong request) =>
        _owners.TryGetValue(session, out var owner) ? owner.Locks.GetValueOrDefault(request) : null;

    public LockOwner? FindOwner(SessionId session) => _owners.GetValueOrDefault(session);

    /// <summary>Returns true if an operator has revoked the session.</summary>
    public bool IsRevoked(SessionId session) => _owners.TryGetValue(session, out var owner) && owner.IsRevoked;

    /// <summary>Returns all entries that a session holds or waits for, in no particular order.</summary>
    public IEnumerable<LockEntry> LocksOf(SessionId session) => _owners.TryGetValue(session, out var owner) ? owner.Locks.Values : [];

    /// <summary>Starts a primary view, and releases the locks of sessions that are known to have ended.</summary>
    /// <param name="position">The log position at which the view starts.</param>
    /// <param name="members">The members, with their incarnations.</param>
    /// <param name="sessions">The sessions that members report as live. They have held their locks without interruption.</param>
    /// <param name="interrupted">
    /// The live sessions whose node's lease expired in between. They keep their waiting requests but lose their held locks.
    /// </param>
    /// <param name="earlierLeasesExpired">True if all earlier leases have expired, so no node outside the view holds a lock.</param>
    /// <param name="outOfStep">The members that may have newer state for their own sessions than this table has.</param>
    public void BeginView(
        LogPosition position,
        IEnumerable<KeyValuePair<NodeId, ulong>> members,
        IReadOnlySet<SessionId> sessions,
        IReadOnlySet<SessionId> interrupted,
        bool earlierLeasesExpired,
        IReadOnlySet<NodeId> outOfStep)
    {
        BeginStep(position);
        _viewStartEra = position.Era;
        (EarlierLeasesExpired, _mayBeHeldOutsideIndefinitely, _lastSweptLockName, _needsAnotherSweep) =
            (earlierLeasesExpired, false, null, false);
        ClearUndoLog();
        foreach (var owner in _reservations.Owners.Where(owner => interrupted.Contains(owner.Id) && owner.HoldsAnyLock).ToList())
            DetachReservedLocks(owner);
        if (_endedSessions.Count > 0) BeginSweep();
        _incarnations.Clear();
        foreach (var (node, incarnation) in members) _incarnations[node] = incarnation;
        foreach (var owner in _owners.Values) owner.HasNodeLeftView = !sessions.Contains(owner.Id) && !interrupted.Contains(owner.Id);
        foreach (var owner in _owners.Values.Where(static owner => owner.HasNodeLeftView).ToList()) StopKeeping(owner);
        MayBeStale = !earlierLeasesExpired
            && sessions.Any(
                session => outOfStep.Contains(session.Node) && LocksOf(session).Any(static entry => entry.HeldMode is not null));
        foreach (var owner in _endedSessions) owner.HasNodeLeftView = true;   // another session may have held these locks since
        foreach (var owner in _owners.Values.Where(owner => interrupted.Contains(owner.Id)).ToList()) RemoveHeldLocks(owner);

        // If a member no longer reports one of its sessions, that session's lease has expired. Sessions of other daemons keep their locks
        // until all earlier leases have expired.
        EndLostSessions([.. _owners.Values.Where(static owner => owner.HasNodeLeftView)], owner =>
            earlierLeasesExpired || (_incarnations.TryGetValue(owner.Id.Node, out var incarnation) && incarnation == owner.Id.Incarnation));
        ServeAllWaiters();
    }

    /// <summary>Handles the expiry of all earlier leases: releases the locks of lost sessions and serves the waiters.</summary>
    public void OnEarlierLeasesExpired(LogPosition position)
    {
        BeginStep(position);
        (EarlierLeasesExpired, MayBeStale) = (true, false);
        EndLostSessions([.. _owners.Values.Where(static owner => owner.HasNodeLeftView)], static _ => true);
        ServeAllWaiters();
    }

    /// <summary>
    /// Records that a node outside the view may hold locks for as long as it stays away. Try-locks are then refused instead of waiting for
    /// its lease to expire.
    /// </summary>
    public void OnIndefinitePartition(LogPosition position)
    {
        BeginStep(position);
        _mayBeHeldOutsideIndefinitely = true;
        ServeAllWaiters();
    }

    public void Apply(LogPosition position, NodeId sender, LockOperation operation)
    {
        BeginStep(position);
        Sweep();
        if (!_incarnations.TryGetValue(sender, out var incarnation)) return;   // the sender has left the view, and its sessions with it
        var session = new SessionId(sender, incarnation, operation.Session);
        _deadlockDetector.Reset();
        switch (operation)
        {
            case LockOperation.Acquire acquire: Acquire(session, acquire); break;
            case LockOperation.AcquireBatch batch:
                foreach (var acquire in batch.Locks) Acquire(session, acquire);
                break;
            case LockOperation.Convert convert when Find(session, convert.Request) is { HeldMode: not null, WantedMode: null } entry:
                ConvertLockMode(entry, convert);
                break;
            case LockOperation.Convert convert
                when Find(session, convert.Request) is { HeldMode: { } held } entry && held == convert.Mode:
                CancelConversion(entry, held);
                break;
            case LockOperation.Release release when Find(session, release.Request) is { } entry: Release(entry, release.IsReplay); break;
            case LockOperation.Use use when Find(session, use.Request) is { IsCached: true } entry: MarkCachedLockInUse(entry); break;
            case LockOperation.Write write
                when Find(session, write.Request) is { HeldMode: LockMode.ProtectedWrite or LockMode.Exclusive } entry:
                SaveForSnapshot(entry.Queue);
                (entry.Queue.Value, entry.Queue.IsValueInDoubt) = (write.Value, false);
                break;
            case LockOperation.Close close when _owners.TryGetValue(session, out var owner):
                CloseSession(owner, isClosedCleanly: !close.IsLost);
                break;
            case LockOperation.Revoke revoke
                when _incarnations.TryGetValue(revoke.Node, out var targetIncarnation)
                    && (revoke.Incarnation == 0 || revoke.Incarnation == targetIncarnation):
                RevokeSession(new SessionId(revoke.Node, targetIncarnation, revoke.Session));
                break;
            // Locks under a restart lease move only through Reclaim.
            case LockOperation.Resume resume when FindOwner(resume.Former) is { ReservedFor: not null, ChosenMilliseconds: 0 }:
                PendingEvents.Add(new LockEvent(session, 0, LockEventKind.Resumed));
                break;
            case LockOperation.Resume resume: MigrateSession(session, resume.Former); break;
            default:
                // Any other operation refers to a lock or session that has ended.
                ApplyToReservations(session, operation);
                break;
        }
    }

    private void CloseSession(LockOwner owner, bool isClosedCleanly)
    {
        if (owner.ReservedFor is not null && !isClosedCleanly)
        {
            DetachReservedLocks(owner);
            ServeAllWaiters();
            return;
        }

        EndReservation(owner);
        StopKeeping(owner);
        if (owner.Locks.Count > LocksPerStepMax)
        {
            MarkSessionEnded(owner, isClosedCleanly);
            return;
        }

        var names = owner.Locks.Values.Select(static entry => entry.Queue).ToHashSet();
        RemoveSessionEntries(owner, isClosedCleanly);
        foreach (var queue in names.Order(_queues.Comparer)) ServeWaiters(queue);
    }

    private void RevokeSession(SessionId session)
    {
        if (_owners.TryGetValue(session, out var owner))
        {
            owner.SaveForSnapshot(_snapshotNumber);
            owner.IsRevoked = true;
        }

        PendingEvents.Add(new LockEvent(session, 0, LockEventKind.Revoked));
    }

    /// <summary>
    /// Migrates a client's locks to its new session on another node. The old node must still be a member, because then any release that it
    /// makes goes through the same total order. A node outside the view might be in a partition that still has quorum, expire the session
    /// and reassign its locks.
    /// </summary>
    private void MigrateSession(SessionId session, SessionId former)
    {
        if (!_owners.ContainsKey(session) && _incarnations.TryGetValue(former.Node, out var incarnation)
            && incarnation == former.Incarnation && _owners.TryGetValue(former, out var owner) && !owner.IsRevoked)
        {
            owner.SaveForSnapshot(_snapshotNumber);
            _owners.Remove(former);
            (_owners[session], owner.Id) = (owner, session);
            RecordUndo(owner, former);
            PendingEvents.Add(new LockEvent(former, 0, LockEventKind.Lost));
        }

        PendingEvents.Add(new LockEvent(session, 0, LockEventKind.Resumed));
    }

    private void Acquire(SessionId session, LockOperation.Acquire requested)
    {
        if (!_owners.TryGetValue(session, out var owner)) _owners[session] = owner = new LockOwner(session);
        if (owner.Locks.ContainsKey(requested.Request)) return;
        var queue = new LockQueue(requested.Name);
        if (_queues.TryGetValue(queue, out var known)) queue = known;
        else _queues.Add(queue);
        SaveForSnapshot(queue);
        var isFirst = queue.NextWaiter is null;
        var entry = new LockEntry(queue, owner, requested.Request)
        {
            WantedMode = requested.Mode,
            IsCached = requested.IsCached,
            IsTryLock = !requested.Waits,
            SemaphoreSlots = requested.Slots,
            FirstRequestOfWorkUnit = requested.FirstRequestOfWorkUnit,
        };
        Add(entry);
        if (!requested.Waits && !isFirst && !MayQueueTryLock(entry)) RefuseRequest(entry, LockEventKind.Busy);
        // A try-lock may wait without having been searched, which invalidates the cache.
        else if (!requested.Waits) _deadlockDetector.Reset();
        // An immediate grant cannot deadlock.
        else if ((!isFirst || !CanGrant(entry, requested.Mode)) && _deadlockDetector.FindCycle(entry) is { } cycle)
            RefuseRequest(entry, LockEventKind.Deadlock, cycle.Description);
        ServeWaiters(queue);
    }

    /// <summary>
    /// Returns true if all earlier waiters are try-locks for the same shareable mode. They are no reason to refuse this try-lock as busy.
    /// </summary>
    private bool MayQueueTryLock(LockEntry entry)
    {
        if (entry.Queue.PendingConversions.Count > 0) return false;
        var last = entry.Previous!;   // the entry is not first, and its predecessor passed the same check
        // A try-lock has Wanted set.
        var (mode, isShared) =
            (entry.WantedMode!.Value, entry.SemaphoreSlots > 1 || LockModes.AreCompatible(entry.WantedMode.Value, entry.WantedMode.Value));
        return isShared && last.IsTryLock && (last.WantedMode, last.SemaphoreSlots) == (mode, entry.SemaphoreSlots)
            && IsTryLockUndecided(entry);
    }

    private void ConvertLockMode(LockEntry entry, LockOperation.Convert requested)
    {
        var queue = entry.Queue;
        SaveForSnapshot(queue);

        // Conversion deadlock: an earlier conversion waits for this entry's held mode, and this one would queue behind it.
        var isDeadlock = queue.BlocksConversion(entry.HeldMode!.Value);   // a converting entry has Held set
        SetWantedMode(entry, requested.Mode);
        if (queue.PendingConversions.Count == 0 && CanGrant(entry, requested.Mode))
        {
            Grant(entry, requested.Mode);
            BreakDeadlocks(entry);
        }
        else if (!requested.Waits || isDeadlock) RefuseRequest(entry, requested.Waits ? LockEventKind.Deadlock : LockEventKind.Busy);
        else
        {
            queue.BeginConverting(entry);
            if (_deadlockDetector.FindCycle(entry) is { } cycle) RefuseRequest(entry, LockEventKind.Deadlock, cycle.Description);
        }

        ServeWaiters(queue);
    }

    /// <summary>Cancels a pending conversion and confirms the mode that the entry already holds.</summary>
    private void CancelConversion(LockEntry entry, LockMode held)
    {
        StopWaiting(entry);
        EmitGrant(entry, held);
        ServeWaiters(entry.Queue);
    }

    /// <summary>Releases a lock or cancels a waiting request.</summary>
    /// <param name="entry">The entry to remove.</param>
    /// <param name="isReplay">True if this repeats an earlier release; see <see cref="LockOperation.Release"/>.</param>
    private void Release(LockEntry entry, bool isReplay)
    {
        if (!isReplay && entry is { HeldMode: LockMode.Exclusive, SemaphoreSlots: 1, Owner.HasNodeLeftView: false })
            entry.Queue.ReleasedInEra = _viewStartEra;
        if (isReplay) MarkValueInDoubt(entry);
        Remove(entry);
        ServeWaiters(entry.Queue);
    }

    /// <summary>Marks a cached lock as in use. Waiters now depend on the holder's work unit, which may complete a deadlock cycle.</summary>
    private void MarkCachedLockInUse(LockEntry entry)
    {
        SaveForSnapshot(entry.Queue);
        entry.IsCached = false;
        BreakDeadlocks(entry);
        ServeWaiters(entry.Queue);
    }

    /// <summary>
    /// Breaks deadlocks after an entry has gained waiters. Refuses each waiting request of the entry's work unit that is part of a cycle.
    /// </summary>
    private void BreakDeadlocks(LockEntry entry)
    {
        foreach (var cycle in _deadlockDetector.FindAllCycles(entry))
        {
            RefuseRequest(cycle.Victim, LockEventKind.Deadlock, cycle.Description);
            ServeWaiters(cycle.Victim.Queue);
        }
    }

    /// <summary>Returns true if no holder inside or outside the view can conflict with granting this mode (DLM-1).</summary>
    private bool CanGrant(LockEntry entry, LockMode mode) =>
        entry.Queue.IsFreeFor(entry, mode, ref _entryVisitCount)
        && (EarlierLeasesExpired || mode == LockMode.Null
            || (!MayBeStale
                && (entry.Queue.ReleasedInEra == _viewStartEra
                    || entry.Queue.HolderRulesOutRemoteConflict(entry, mode, ref _entryVisitCount))));

    private void Grant(LockEntry entry, LockMode mode)
    {
        var queue = entry.Queue;
        SaveForSnapshot(queue);
        RecordUndo(entry);
        // Holders of other slots may have higher tokens.
        var sharesSlots = entry.SemaphoreSlots > 1;
        // An era ends before its step count overflows these bits.
        if (LockModes.HasFencingToken(mode)
            && (sharesSlots || entry.HeldMode is not { } held || !LockModes.HasFencingToken(held)
                || !LockModes.IsNoStrongerThan(mode, held)))
            entry.FencingToken = (_position.Era << 32) | (_position.Step << AcquisitionCountBits);
        if (entry.HeldMode is null)
        {
            queue.Waiters.Remove(entry);
            queue.Holders.Add(entry);
        }
        else
        {
            queue.EndConverting(entry);
            entry.SemaphoreSlots = 1;
        }

        SetWantedMode(entry, null);
        (entry.HeldMode, entry.IsNotifiedOfWaiter) = (mode, false);
        _grantsLeftInStep--;
        _entryVisitCount++;
        EmitGrant(entry, mode, entry is { HeldMode: LockMode.Exclusive, SemaphoreSlots: 1 } ? 1U << AcquisitionCountBits : 0);
    }

    private void EmitGrant(LockEntry entry, LockMode mode, uint acquisitionsAllowed = 0) =>
        PendingEvents.Add(new LockEvent(
            entry.Owner.Id, entry.RequestNumber, LockEventKind.Granted, mode, LockModes.HasFencingToken(mode) ? entry.FencingToken : 0,
            entry.Queue.Value, entry.Queue.IsValueInDoubt)
        { LocalAcquisitionsAllowed = acquisitionsAllowed });

    /// <summary>Refuses an entry's pending request. The entry keeps any mode that it already holds.</summary>
    private void RefuseRequest(LockEntry entry, LockEventKind reason, string? cycle = null)
    {
        PendingEvents.Add(new LockEvent(entry.Owner.Id, entry.RequestNumber, reason, DeadlockDescription: cycle));
        if (entry.HeldMode is null) Remove(entry);
        else StopWaiting(entry);
    }

    /// <summary>Grants a lock to its waiters in queue order until the next one is blocked.</summary>
    private void ServeWaiters(LockQueue queue)
    {
        LockMode? sharedMode = null;   // the shared mode just granted; further single-slot waiters for it need no conflict check
        for (var next = queue.NextWaiter; next is not null; next = queue.NextWaiter)
        {
            var mode = next.WantedMode!.Value;   // waiters have Wanted set
            // The sweep has not reached this entry yet.
            if (next.Owner.HasEnded || next.Owner.HasNodeLeftView) CancelWaiting(next);
            else if ((mode == sharedMode && next is { HeldMode: null, SemaphoreSlots: 1 }) || CanGrant(next, mode))
            {
                if (_grantsLeftInStep <= 0)
                {
                    BeginSweep();
                    break;
                }

                sharedMode = next is { HeldMode: null, SemaphoreSlots: 1 } && LockModes.AreCompatible(mode, mode) ? mode : null;
                Grant(next, mode);
            }

            // A try-lock never waits behind another waiter.
            else if (queue.Waiters.First is { IsTryLock: true } trying && (trying != next || !IsTryLockUndecided(trying)))
                RefuseRequest(trying, LockEventKind.Busy);
            else
            {
                NotifyBlockingHolders(queue, next);
                break;
            }
        }

        var (isHeld, isKnownToBeFree) = (queue.Holders.First is not null, !EarlierLeasesExpired && queue.ReleasedInEra == _viewStartEra);
        SetNeedsReevaluation(queue, queue.NextWaiter is not null || (!isHeld && isKnownToBeFree));
        if (!isHeld && !queue.NeedsReevaluation) _queues.Remove(queue);
    }

    /// <summary>
    /// Returns true if a try-lock's outcome is not known yet. It waits for holders of cached locks to respond, or for the leases outside
    /// the view to expire.
    /// </summary>
    private bool IsTryLockUndecided(LockEntry entry) =>
        // A try-lock has Wanted set.
        entry.Queue.IsFreeFor(entry, entry.WantedMode!.Value, ref _entryVisitCount, ignoresCached: true)
        && (EarlierLeasesExpired || !_mayBeHeldOutsideIndefinitely
            || !entry.Queue.IsFreeFor(entry, entry.WantedMode.Value, ref _entryVisitCount));

    private void SetNeedsReevaluation(LockQueue queue, bool needsReevaluation)
    {
        if (queue.NeedsReevaluation == needsReevaluation) return;
        queue.NeedsReevaluation = needsReevaluation;
        if (needsReevaluation) _needingReevaluation.Add(queue);
        else _needingReevaluation.Remove(queue);
    }

    private void NotifyBlockingHolders(LockQueue queue, LockEntry entry)
    {
        for (var holder = queue.Holders.First; holder is not null; holder = holder.Next)
        {
            _entryVisitCount++;
            // Holders have Held set, and waiters have Wanted set.
            if (holder == entry || holder.IsNotifiedOfWaiter || holder.Owner.HasNodeLeftView
                || LockModes.AreCompatible(holder.HeldMode!.Value, entry.WantedMode!.Value))
                continue;
            holder.IsNotifiedOfWaiter = true;
            PendingEvents.Add(new LockEvent(holder.Owner.Id, holder.RequestNumber, LockEventKind.Wanted, entry.WantedMode.Value));
        }
    }
}
