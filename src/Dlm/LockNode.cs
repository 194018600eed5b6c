using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Dlm;

/// <summary>The lock manager of one node: the replicated lock table, and the sessions of this daemon's clients.</summary>
/// <remarks>
/// Single-threaded; performs no I/O. A session is notified only of events that the next primary view will also know, so events ordered
/// during a view change are withheld until that view starts. A session lives as long as its client renews its lease. It loses all its locks
/// if it misses a renewal, or if this node's lease expires while it holds a lock. In both cases the client detects the loss by its own
/// clock.
/// </remarks>
public sealed partial class LockNode : ISnapshotReplicatedTable
{
    /// <summary>The maximum number of lock entries in the cluster. They take about 700 MB on each node.</summary>
    public const int LockEntriesMax = 2_000_000;

    /// <summary>The maximum number of holders and waiters of one lock: enough for every client on 64 nodes.</summary>
    public const int EntriesPerLockMax = 262_144;

    /// <summary>
    /// The number of waiters in the cluster above which a work unit cannot request an additional lock. This bounds the deadlock detection
    /// that every node must run.
    /// </summary>
    public const int WaitersMax = 500_000;

    private const int SweepsInFlightMax = 8;

    private readonly NodeId _self;
    private readonly ulong _incarnation;
    private readonly IReplicatedTable _resources;
    private readonly SortedDictionary<uint, Session> _sessions = [];
    private readonly Queue<LockOperation> _backlog = new();   // operations that must not be dropped, queued while too many are in flight
    private LockTable _table = new();
    private LockTable? _incomingSnapshot;   // the snapshot being received
    private uint _lastSessionNumber;
    private long _grantCount;
    private long _expiryCount;
    private Instant _remoteLeasesExpireAt;
    private bool _isSuspended;
    private bool _wasInterrupted;
    private bool _needsReconciliation;
    private bool _haveOrdinaryLeasesExpired;
    private bool _isSweeper;     // this member submits the Sweep operations for the view
    private int _sweepsInFlight;         // Sweep operations in flight

    /// <param name="self">The id of the local node.</param>
    /// <param name="incarnation">The short incarnation id of this daemon run.</param>
    /// <param name="resources">The resource table, which knows the absent nodes that an operator has confirmed as down.</param>
    public LockNode(NodeId self, ulong incarnation, IReplicatedTable resources) =>
        (_self, _incarnation, _resources, _longLeases) =
            (self, incarnation, resources, new LongLeaseTracker(new DaemonRunId(self, incarnation)));

    /// <summary>
    /// True if this node's lease has expired. If that happens outside a primary view, other nodes may have reassigned every lock that the
    /// table lists for this node's sessions, including grants and releases that the sessions have not yet been notified of. Inside a
    /// primary view the sessions still own those locks.
    /// </summary>
    public bool IsLeaseExpired
    {
        get;
        set
        {
            field = value;
            _wasInterrupted |= value && !HasCurrentTableInPrimaryView;
        }
    }

    /// <summary>The size of the largest operation that the ring can carry, in bytes.</summary>
    public int OperationBytesMax { get; init; } = int.MaxValue;

    /// <summary>True if any session of this node holds a lock.</summary>
    public bool HoldsAnyLock { get; private set; }

    /// <summary>True if this node is in a primary view and has the current lock table.</summary>
    public bool HasCurrentTableInPrimaryView { get; private set; }

    /// <summary>
    /// True if all earlier leases have expired. No node outside the view can hold a lock, so any free lock may be granted.
    /// </summary>
    public bool EarlierLeasesExpired => HasCurrentTableInPrimaryView && _table.EarlierLeasesExpired;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <inheritdoc cref="LockTable.EntryCount"/>
    public int EntryCount => _table.EntryCount;

    public LockStatistics Statistics => new(EntryCount - _table.WaiterCount, _table.WaiterCount, _grantCount, _expiryCount);

    /// <summary>All holders and waiters, ordered by lock name.</summary>
    public IEnumerable<LockEntryState> Entries => _table.Queues.SelectMany(static queue => ToEntryStates(queue));

    /// <summary>Lazily enumerates the locks whose names sort after the given one, in ascending order.</summary>
    public IEnumerable<LockState> LocksAfter(string name) => _table.QueuesAfter(name).Select(ToLockState);

    /// <summary>Returns the state of a lock, or null if it has no holders or waiters.</summary>
    public LockState? Find(string name) => _table.Find(name) is { } queue ? ToLockState(queue) : null;

    /// <inheritdoc cref="LockQueue.FindOtherSlotCount"/>
    public int? FindOtherSlotCount(string name, int slots) => _table.Find(name)?.FindOtherSlotCount(slots);

    /// <summary>Returns true if a present holder of the lock has the fencing token.</summary>
    public bool IsHeldWithToken(string name, ulong token) => _table.Find(name) is { } queue && LockTable.IsHeldWithToken(queue, token);

    /// <summary>Returns true if a present holder of any lock has the token. A table that is too large is not searched.</summary>
    public bool IsAnyHeldWithToken(ulong token) =>
        _table.EntryCount <= _table.LocksPerStepMax && _table.Queues.Any(queue => LockTable.IsHeldWithToken(queue, token));

    bool IReplicatedTable.IsUnused => _sessions.Count == 0 && _table.IsEmpty && _longLeases.IsEmpty;

    IReadOnlyCollection<NodeId> IReplicatedTable.ConfirmedDown => _resources.ConfirmedDown;

    /// <summary>Opens a session and returns its number. The client must renew it regularly with <see cref="RenewSessionLease"/>.</summary>
    public uint OpenSession(Instant now, Instant holdsUntil, TimeSpan lease)
    {
        do _lastSessionNumber++;
        // After the counter wraps, early sessions may still be open.
        while (_lastSessionNumber == 0 || _sessions.ContainsKey(_lastSessionNumber));
        _sessions[_lastSessionNumber] = new Session();
        RenewSessionLease(_lastSessionNumber, now, holdsUntil, lease);
        return _lastSessionNumber;
    }

    /// <summary>Returns the cluster-wide id of a local session.</summary>
    public SessionId GetSessionId(uint session) => new(_self, _incarnation, session);

    /// <summary>
    /// Returns the number of locks that a session holds or has requested. For a local session this includes requests that are not ordered
    /// yet.
    /// </summary>
    public int CountSessionLocks(SessionId id) =>
        id == GetSessionId(id.Number) ? Find(id.Number)?.Locks.Count ?? 0 : _table.LocksOf(id).Count();

    /// <summary>
    /// Renews a session's lease. Returns the time until which the client may use its locks, or null if the session has ended.
    /// </summary>
    /// <param name="session">The local session number.</param>
    /// <param name="now">The current time.</param>
    /// <param name="holdsUntil">The expiry of this node's lease.</param>
    /// <param name="lease">The duration of a new lease.</param>
    public Instant? RenewSessionLease(uint session, Instant now, Instant holdsUntil, TimeSpan lease)
    {
        if (!_sessions.TryGetValue(session, out var found) || found.IsRevoked || found.HasLostLocks) return null;
        if (found.ResumeOperationNumber > 0) return now;   // the session is still migrating, and its locks are not known yet
        found.RecordLease(now, holdsUntil);
        var end = holdsUntil > now + lease ? holdsUntil : now + lease;

        // Apply the drift margin to the whole remaining time, which exceeds one lease if the duration was just shortened. Never move the
        // expiry back, because the client may rely on an earlier response.
        var expiresAt = end + ((end - now) / QuorumOptions.ClockDriftDivisor);
        if (expiresAt > found.ExpiresAt) found.ExpiresAt = expiresAt;
        if (found.ExpiresAt < NextDeadline) NextDeadline = found.ExpiresAt;
        return holdsUntil;
    }

    /// <summary>
    /// Lets a new session take over from a session of another member, which the client has left permanently. The client receives its locks
    /// and then <see cref="LockEventKind.Resumed"/>, and must not send requests or use its locks before that. Returns false if too many
    /// operations are in flight.
    /// </summary>
    public bool ResumeMigratedSession(uint session, SessionId former, ILockEffects effects)
    {
        // Either the client is notified that the session has ended, or the request is invalid.
        if (Find(session) is not { Locks.Count: 0 } found) return true;
        found.ResumeOperationNumber = Submit(new LockOperation.Resume(session, former), effects);
        // The previous node may have issued a longer lease; the expiry is set when the migration completes.
        if (found.ResumeOperationNumber > 0) found.ExpiresAt = Instant.Never;
        return found.ResumeOperationNumber > 0;
    }

    /// <summary>
    /// Cancels the requests that were still waiting when the session migrated to this node. Returns their request numbers.
    /// </summary>
    public IReadOnlyList<ulong> CancelInheritedRequests(uint session, ILockEffects effects)
    {
        if (Find(session) is not { } found) return [];
        ulong[] requested = [.. found.InheritedRequests];
        found.InheritedRequests.Clear();
        foreach (var request in requested) Release(session, request, effects);
        return requested;
    }

    /// <summary>
    /// Requests one or more locks at a single log position. The results arrive through <see cref="ILockEffects.OnLockEvent"/>.
    /// </summary>
    public LockSubmitResult Acquire(uint session, IReadOnlyList<LockOperation.Acquire> requested, ILockEffects effects)
    {
        if (Find(session) is not { } found) return LockSubmitResult.Accepted;   // the client is notified that the session has ended
        if (_isRestarting || found.IsReclaiming) return LockSubmitResult.Accepted;   // the client repeats the request
        // Inherited requests are still queued or already granted.
        if (found.InheritedRequests.Count > 0)
            requested = [.. requested.Where(one => !found.InheritedRequests.Remove(one.Request) || !found.Locks.ContainsKey(one.Request))];
        if (requested.Count == 0) return LockSubmitResult.Accepted;
        // A lock that a paused client has merely cached would wait for its lease.
        if (found.ChosenMilliseconds > 0) requested = [.. requested.Select(static one => one with { IsCached = false })];
        if (requested.Any(one => found.Locks.ContainsKey(one.Request))) return LockSubmitResult.NumberInUse;
        if (_table.EntryCount + requested.Count > LockEntriesMax) return LockSubmitResult.TableFull;
        if (requested.Any(one => _table.Find(one.Name) is { EntryCount: >= EntriesPerLockMax })) return LockSubmitResult.QueueFull;
        if (_table.WaiterCount > WaitersMax && requested.Any(static one => one.FirstRequestOfWorkUnit > 0))
            return LockSubmitResult.TooManyWaiters;
        if (requested.Count > 1 && new LockOperation.AcquireBatch(session, requested).ToBytes().Length > OperationBytesMax)
            return LockSubmitResult.TooLarge;
        DescribeIfNeeded(session, found, effects);
        var number = requested is [var only]
            ? Submit(
                only, effects, IsUncontendedByOtherNodes(_table.Find(only.Name)) ? LatencyHint.SenderWaits : LatencyHint.AnyMemberWaits)
            : Submit(new LockOperation.AcquireBatch(session, requested), effects);
        if (number == 0) return LockSubmitResult.TooManyInFlight;
        foreach (var one in requested) found.Locks[one.Request] = new LocalLock(null, one, number);
        return LockSubmitResult.Accepted;
    }

    /// <summary>
    /// Requests a different mode for a held lock. The session keeps the old mode while it waits. Requesting the old mode cancels a pending
    /// conversion.
    /// </summary>
    public LockSubmitResult ConvertLockMode(uint session, LockOperation.Convert requested, ILockEffects effects)
    {
        if (Find(session) is not { } found) return LockSubmitResult.Accepted;   // the client is notified that the session has ended
        if (_isRestarting || found.IsReclaiming) return LockSubmitResult.Accepted;   // the client repeats the request
        if (!found.Locks.TryGetValue(requested.Request, out var local) || local.Held is null) return LockSubmitResult.NotHeld;
        if (local.PendingRequest is not null && local.Held != requested.Mode) return LockSubmitResult.Converting;
        return SubmitRequest(found, requested.Request, local, requested, effects)
            ? LockSubmitResult.Accepted
            : LockSubmitResult.TooManyInFlight;
    }

    /// <summary>Reports that a session is using a lock that it may otherwise have been caching.</summary>
    public void MarkCachedLockInUse(uint session, ulong request, ILockEffects effects)
    {
        if (Find(session)?.Locks.ContainsKey(request) == true) SubmitOrQueue(new LockOperation.Use(session, request), effects);
    }

    /// <summary>
    /// Stores a lock value for later holders. The session must hold a mode that may write it. Returns false if too many operations are in
    /// flight.
    /// </summary>
    public bool WriteLockValue(uint session, ulong request, byte[] value, ILockEffects effects) =>
        Find(session)?.Locks.ContainsKey(request) != true || Submit(new LockOperation.Write(session, request, value), effects) > 0;

    /// <summary>Revokes a session of any node on an operator's request. Returns false if too many operations are in flight.</summary>
    public static bool RevokeSession(SessionId session, ILockEffects effects) =>
        effects.SubmitLockOperation(new LockOperation.Revoke(session.Number, session.Node, session.Incarnation).ToBytes()) > 0;

    /// <summary>Releases a lock or cancels a waiting request. This is always accepted.</summary>
    public void Release(uint session, ulong request, ILockEffects effects)
    {
        if (Find(session)?.Locks.Remove(request) != true) return;
        SubmitOrQueue(
            new LockOperation.Release(session, request), effects,
            _table.Find(GetSessionId(session), request) is { Queue.EntryCount: 1 }
                ? LatencyHint.NoMemberWaits
                : LatencyHint.AnyMemberWaits);
    }

    /// <summary>Returns true if a constant-time check shows that no client of another node holds or waits for this lock.</summary>
    private bool IsUncontendedByOtherNodes(LockQueue? queue) =>
        queue is null || (queue.EntryCount == 1 && queue.Holders.First?.Owner.Id.Node == _self);

    /// <summary>Closes a session whose client no longer uses its locks. This is always accepted.</summary>
    /// <param name="session">The local session number.</param>
    /// <param name="isLost">True if the client did not close the session itself. It may have been about to write a lock value.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void CloseSession(uint session, bool isLost, ILockEffects effects)
    {
        if (_sessions.Remove(session, out var found) && (found.Locks.Count > 0 || found.ResumeOperationNumber > 0 || found.MayBeInTable))
            SubmitOrQueue(new LockOperation.Close(session, isLost), effects);
    }

    /// <summary>Handles the expiry of this node's lease. Every session that holds a lock loses all its locks and is notified.</summary>
    public void OnLeaseExpired(ILockEffects effects)
    {
        HoldsAnyLock = false;
        // Copied, because a notified client may close its session immediately.
        foreach (var (session, lost) in _sessions.Where(static session => session.Value is { HoldsAnyLock: true, HasLostLocks: false })
            .ToList())
        {
            MarkLocksLost(lost, lost.MayUseLocksUntil);
            effects.OnLockEvent(AddChosenLeaseState(new LockEvent(GetSessionId(session), 0, LockEventKind.Lost), lost));
        }
    }

    /// <summary>
    /// Marks a session as having lost its locks. They are released only at <paramref name="mayUseLocksUntil"/>, because the client may be
    /// on another host, miss the notification and have a slow clock.
    /// </summary>
    private void MarkLocksLost(Session session, Instant mayUseLocksUntil)
    {
        (session.HasLostLocks, session.ExpiresAt) = (true, mayUseLocksUntil);
        if (mayUseLocksUntil < NextDeadline) NextDeadline = mayUseLocksUntil;
    }

    /// <summary>Returns a local session, or null if it has ended or lost its locks.</summary>
    private Session? Find(uint session) => _sessions.TryGetValue(session, out var found) && !found.HasLostLocks ? found : null;

    /// <summary>Ends the sessions whose leases have expired. Early or repeated calls have no effect.</summary>
    public void OnTick(Instant now, ILockEffects effects)
    {
        if (now >= NextDeadline) EndExpiredSessions(now, effects);
    }

    /// <summary>True if <see cref="ProcessPendingWork"/> has work to do.</summary>
    public bool HasPendingWork =>
        _needsReconciliation || _table.PendingEvents.Count > 0 || _table.LocksFreedByFailures.Count > 0
        || (HasCurrentTableInPrimaryView && (_backlog.Count > 0 || MaySweep));

    private bool MaySweep => _isSweeper && _table.IsSweeping && _sweepsInFlight < SweepsInFlightMax && !_isSuspended;

    /// <summary>Delivers the events that an input produced, and submits queued operations.</summary>
    /// <param name="applied">The number of this node's last operation that has been applied to the table.</param>
    /// <param name="remoteLeasesExpireAt">The time until which a client may still rely on a lease from another node.</param>
    /// <param name="hasLease">
    /// True if this node's lease is valid. Without a lease, a client could not use a grant and would lose it on the next input, so events
    /// are withheld until there is one.
    /// </param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void ProcessPendingWork(ulong applied, Instant remoteLeasesExpireAt, bool hasLease, ILockEffects effects)
    {
        _remoteLeasesExpireAt = remoteLeasesExpireAt;
        NotifySessions(applied, hasLease, effects);
        _table.PendingEvents.Clear();
        foreach (var freed in _table.LocksFreedByFailures) effects.LocksFreed(freed);
        _table.LocksFreedByFailures.Clear();
        while (_backlog.TryPeek(out var operation) && effects.SubmitLockOperation(operation.ToBytes()) > 0) _backlog.Dequeue();
        while (MaySweep && Submit(new LockOperation.Sweep(), effects) > 0) _sweepsInFlight++;
    }

    private void NotifySessions(ulong applied, bool hasLease, ILockEffects effects)
    {
        // The next view may have a different table; sessions are reconciled then.
        if (_isSuspended || (_needsReconciliation && !HasCurrentTableInPrimaryView)) return;
        if (!hasLease)
        {
            _needsReconciliation |= _table.PendingEvents.Count > 0;
            // The end of a session is reported even without a lease.
            foreach (var end in _table.PendingEvents.Where(static lockEvent => lockEvent is { Request: 0, Kind: LockEventKind.Lost }))
                NotifySession(end, effects);
        }
        else if (_needsReconciliation) ReconcileSessions(applied, effects);
        else
        {
            foreach (var lockEvent in _table.PendingEvents) NotifySession(lockEvent, effects);
        }
    }

    private static LockState ToLockState(LockQueue queue) => new(queue.Name, queue.Value, queue.IsValueInDoubt, [.. ToEntryStates(queue)]);

    private static IEnumerable<LockEntryState> ToEntryStates(LockQueue queue) => queue.Holders.All.Concat(queue.Waiters.All)
        .Select(entry =>
            new LockEntryState(
                queue.Name, entry.Owner.Id, entry.RequestNumber, entry.HeldMode, entry.WantedMode, entry.FencingToken,
                entry.Owner.HasNodeLeftView, entry.SemaphoreSlots, entry.IsCached)
            {
                Client = entry.Owner.HasEnded ? null : entry.Owner.Profile?.Description,
                LongLease = entry.Owner.Lease,
            });

    /// <summary>Closes a session and notifies its client that all its locks are lost, unless it can reclaim them.</summary>
    private void EndSession(uint session, ILockEffects effects)
    {
        var lost = new LockEvent(GetSessionId(session), 0, LockEventKind.Lost);
        if (_sessions.TryGetValue(session, out var found)) lost = AddChosenLeaseState(lost, found);
        CloseSession(session, isLost: true, effects);
        effects.OnLockEvent(lost);
    }

    private void EndExpiredSessions(Instant now, ILockEffects effects)
    {
        foreach (var (number, session) in _sessions.Where(session => now >= session.Value.ExpiresAt).ToList())
            OnSessionSilent(number, session, now, effects);
        NextDeadline = _sessions.Count == 0 ? Instant.Never : _sessions.Values.Min(static session => session.ExpiresAt);
    }

    /// <summary>Submits an operation that must not be dropped, or queues it if too many are in flight.</summary>
    private void SubmitOrQueue(LockOperation operation, ILockEffects effects, LatencyHint whoWaits = LatencyHint.AnyMemberWaits)
    {
        if (Submit(operation, effects, whoWaits) == 0) _backlog.Enqueue(operation);
    }

    /// <summary>
    /// Submits an operation and returns its number, or 0 if too many are in flight. Also returns 0 while the backlog is not empty, to
    /// preserve order.
    /// </summary>
    private ulong Submit(LockOperation operation, ILockEffects effects, LatencyHint whoWaits = LatencyHint.AnyMemberWaits) =>
        _backlog.Count > 0 ? 0 : effects.SubmitLockOperation(operation.ToBytes(), whoWaits);

    /// <summary>
    /// Marks the queued releases as replays, because a new view may have granted those locks to others since.
    /// <see cref="ReconcileSessions"/> can miss them, because the original acquire may still be in flight.
    /// </summary>
    private void MarkQueuedReleasesAsReplays()
    {
        for (var left = _backlog.Count; left > 0; left--)
        {
            var operation = _backlog.Dequeue();
            _backlog.Enqueue(operation is LockOperation.Release release ? release with { IsReplay = true } : operation);
        }
    }

    /// <summary>Submits a request and records it as pending. Returns false if too many operations are in flight.</summary>
    private bool SubmitRequest(Session session, ulong request, LocalLock local, LockOperation pendingRequest, ILockEffects effects)
    {
        if (_isRestarting) return true;   // the announcement has cancelled the request
        var number = Submit(pendingRequest, effects);
        if (number > 0) session.Locks[request] = local with { PendingRequest = pendingRequest, OperationNumber = number };
        return number > 0;
    }

    private void NotifySession(in LockEvent lockEvent, ILockEffects effects)
    {
        if (lockEvent.Session.Node != _self || lockEvent.Session.Incarnation != _incarnation
            || !_sessions.TryGetValue(lockEvent.Session.Number, out var session))
            return;
        // The session ends when its lease expires or when it migrates.
        if (session.HasLostLocks && lockEvent is not { Kind: LockEventKind.Lost, Request: 0 }) return;
        if (lockEvent.Kind == LockEventKind.Revoked)
        {
            session.IsRevoked = true;   // renewals now fail, so the session expires normally
            return;
        }

        if (lockEvent.Kind == LockEventKind.Resumed) CompleteMigration(lockEvent.Session, session, effects);
        else if (lockEvent.Request == 0) EndSession(lockEvent.Session.Number, effects);
        if (!session.Locks.TryGetValue(lockEvent.Request, out var local) || local.IsUnrequested(lockEvent)) return;
        if (lockEvent.Kind == LockEventKind.Granted)
        {
            session.Locks[lockEvent.Request] = LocalLock.ForHeldMode(lockEvent.Mode);
            HoldsAnyLock = true;
            _grantCount++;
        }
        else if (lockEvent.Kind == LockEventKind.Lost || (lockEvent.Kind != LockEventKind.Wanted && local.Held is null))
            session.Locks.Remove(lockEvent.Request);
        // An entry without a held mode was removed above.
        else if (lockEvent.Kind != LockEventKind.Wanted) session.Locks[lockEvent.Request] = LocalLock.ForHeldMode(local.Held!.Value);
        effects.OnLockEvent(AddChosenLeaseState(lockEvent, session));
    }

    /// <summary>Completes a migration: reports to the session the locks that it took over from another node.</summary>
    private void CompleteMigration(SessionId id, Session session, ILockEffects effects)
    {
        if (session.ResumeOperationNumber == 0 || session.IsAwaitingLocks || !TryTakeOverChosenLease(id, session, effects)) return;
        session.MayBeInTable |= _table.FindOwner(id) is not null;
        (session.ResumeOperationNumber, session.ExpiresAt, session.MayUseLocksUntil) = (0, _remoteLeasesExpireAt, _remoteLeasesExpireAt);
        if (_remoteLeasesExpireAt < NextDeadline) NextDeadline = _remoteLeasesExpireAt;
        foreach (var entry in _table.LocksOf(id).OrderBy(static entry => entry.RequestNumber))
        {
            LockOperation? requested = entry switch
            {
                { WantedMode: null } => null,
                { HeldMode: null, WantedMode: { } first } =>
                    new LockOperation.Acquire(
                        id.Number, entry.RequestNumber, entry.Queue.Name, first, !entry.IsTryLock, entry.IsCached, entry.SemaphoreSlots,
                        entry.FirstRequestOfWorkUnit),
                { WantedMode: { } other } => new LockOperation.Convert(id.Number, entry.RequestNumber, other, Waits: true),
            };
            session.Locks[entry.RequestNumber] = new LocalLock(null, requested);
            if (entry.HeldMode is null) session.InheritedRequests.Add(entry.RequestNumber);
            ReportEntryState(id, entry, null, effects);
            if (entry is { HeldMode: not null, WantedMode: not null })
                session.Locks[entry.RequestNumber] = new LocalLock(entry.HeldMode, requested);
        }

        effects.OnLockEvent(new LockEvent(id, 0, LockEventKind.Resumed));
    }

    /// <summary>
    /// Notifies a session if the mode that it holds differs from the one last reported, and if others are waiting for the lock.
    /// </summary>
    private void ReportEntryState(SessionId id, LockEntry entry, LockMode? reportedMode, ILockEffects effects)
    {
        if (entry.HeldMode is not { } held) return;
        // The client may have downgraded, and a node outside the view may have been granted the difference.
        var mayHaveDowngraded = _table.MayBeStale && reportedMode is { } has && !LockModes.IsNoStrongerThan(held, has);
        if (reportedMode != held && !mayHaveDowngraded)
            NotifySession(
                new LockEvent(
                    id, entry.RequestNumber, LockEventKind.Granted, held, LockModes.HasFencingToken(held) ? entry.FencingToken : 0,
                    entry.Queue.Value, entry.Queue.IsValueInDoubt), effects);
        if (entry.IsNotifiedOfWaiter)
            NotifySession(new LockEvent(id, entry.RequestNumber, LockEventKind.Wanted, LockMode.Exclusive), effects);
    }

    /// <summary>
    /// Reports the state of a lock to its session. A table from another history may lack a conversion that the client was told of, and a
    /// client expects no grant that it has not requested. A lost downgrade is therefore repeated, and a lost upgrade ends the lock.
    /// </summary>
    private void ReconcileLock(SessionId id, LockEntry entry, LocalLock local, ILockEffects effects)
    {
        var reportedMode = local.Held;
        if (entry.HeldMode is { } held && local.Held is { } known && held != known && held != local.RequestedMode)
        {
            var isLostDowngrade = LockModes.IsNoStrongerThan(known, held);
            if (isLostDowngrade && !_table.MayBeStale)
            {
                reportedMode = held;
                if (local.PendingRequest is null)
                    SubmitOrQueue(new LockOperation.Convert(id.Number, entry.RequestNumber, known, Waits: false), effects);
            }
            else if (!isLostDowngrade && local.PendingRequest is null)
            {
                NotifySession(new LockEvent(id, entry.RequestNumber, LockEventKind.Lost), effects);
                SubmitOrQueue(new LockOperation.Release(id.Number, entry.RequestNumber, IsReplay: true), effects);
                return;
            }
        }

        ReportEntryState(id, entry, reportedMode, effects);
    }

    /// <summary>
    /// Reconciles each session with the table after a view change or a lease gap. The table may be stale, so requests that vanished
    /// unanswered are resent, and releases are repeated.
    /// </summary>
    private void ReconcileSessions(ulong applied, ILockEffects effects)
    {
        _needsReconciliation = false;
        foreach (var lost in _sessions.Values.Where(
            static session => session is { HasLostLocks: true } && session.ExpiresAt == Instant.Never))
            MarkLocksLost(lost, _remoteLeasesExpireAt);
        var backlog = _backlog.ToHashSet();
        foreach (var (number, session) in _sessions.Where(static session => !session.Value.HasLostLocks).ToList())
        {
            var id = GetSessionId(number);
            session.IsRevoked |= _table.IsRevoked(id);
            if (MustReclaim(number, session)) EndSession(number, effects);
            else if (session.ResumeOperationNumber <= applied) CompleteMigration(id, session, effects);
            if (!_sessions.ContainsKey(number)) continue;
            session.IsDescribing = false;
            if (session.Locks.Count > 0) DescribeIfNeeded(number, session, effects);
            foreach (var release in _table.LocksOf(id)
                .Where(entry => !session.Locks.ContainsKey(entry.RequestNumber))
                .Select(entry => new LockOperation.Release(number, entry.RequestNumber, IsReplay: true))
                .OrderBy(static release => release.Request)
                .ToList())
            {
                if (!backlog.Contains(release)) SubmitOrQueue(release, effects);
            }

            foreach (var (request, local) in session.Locks.ToList())
            {
                var entry = _table.Find(id, request);
                if (entry is not null) ReconcileLock(id, entry, local, effects);
                else if (local.Held is not null) NotifySession(new LockEvent(id, request, LockEventKind.Lost), effects);
                if (entry?.WantedMode is null && session.Locks.GetValueOrDefault(request) is { PendingRequest: { } pendingRequest } now
                    && now.OperationNumber <= applied && !SubmitRequest(session, request, now, pendingRequest, effects))
                    NotifySession(new LockEvent(id, request, LockEventKind.Busy), effects);
            }
        }
    }
}
