using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>
/// The local sessions' part in long leases, above all in those that clients choose. See <see cref="LongLeaseTracker"/> for the safety
/// argument. A chosen lease adds to the ordinary one, so its client is never worse off when it cannot be renewed.
/// </content>
public sealed partial class LockNode
{
    /// <summary>The maximum number of long leases in the cluster. Each member reports all of them at the start of a view.</summary>
    public const int LongLeasesMax = 4096;

    /// <summary>How soon a silent session ends after it has been revoked or its connection has ended.</summary>
    private static readonly TimeSpan SilentSessionCheckInterval = TimeSpan.FromMilliseconds(500);

    private readonly LongLeaseTracker _longLeases;
    private QuorumState? _quorum;

    /// <summary>True while this node knows of any long lease.</summary>
    public bool HasLongLeases => !_longLeases.IsEmpty;

    /// <summary>The time at which <see cref="AdvanceLongLeases"/> must next be called.</summary>
    public Instant NextLongLeaseExpiry => _longLeases.NextDeadline;

    /// <summary>The leases whose locks the table has lost. No lock is granted until each has been restored or has ended.</summary>
    public IEnumerable<SessionId> UnlistedLeases => _longLeases.Missing.Select(static lease => lease.Id);

    /// <summary>The clients whose long leases block locks although they have no session.</summary>
    public IEnumerable<AbsentClient> AbsentClients => !HasCurrentTableInPrimaryView
        ? []
        : _table.ReservedOwners.Where(static owner => owner.HasNodeLeftView)
            .Select(static owner => new AbsentClient(owner.ReservedFor!.Value, owner.Profile?.Processes ?? []))   // reserved owners have it
            .Concat(_longLeases.Missing.Select(static lease => new AbsentClient(lease.Id, lease.Processes)));

    /// <summary>The list must leave room in a report for the sessions.</summary>
    private ushort LongLeaseLimit => (ushort)Math.Min(LongLeasesMax, OperationBytesMax / 2 / LongLease.BytesMax);

    /// <summary>Returns the timing of a long lease, or null if it has ended.</summary>
    public LongLeaseTiming? FindLongLease(SessionId id) => _longLeases.Find(id) is { } lease
        ? new LongLeaseTiming(TimeSpan.FromMilliseconds(lease.Milliseconds), _longLeases.FindExpiry(id))
        : null;

    /// <summary>
    /// Names a session's client, and the lease that it chooses. The cluster learns of both with the first request for a lock.
    /// </summary>
    /// <param name="session">The local session number.</param>
    /// <param name="profile">The client.</param>
    /// <param name="lease">The chosen lease, or zero for none.</param>
    public void DescribeSession(uint session, ClientProfile profile, TimeSpan lease)
    {
        if (Find(session) is { } found) (found.Profile, found.ChosenMilliseconds) = (profile, (uint)Math.Ceiling(lease.TotalMilliseconds));
    }

    /// <summary>Renews a session's chosen lease if that is possible now.</summary>
    public ChosenLease RenewChosenLease(uint session, Instant now, ILockEffects effects)
    {
        if (Find(session) is not { } found || !MayHaveChosenLease(found)) return default;
        if (found.Locks.Count > 0) DescribeIfNeeded(session, found, effects);
        var state = _needsReconciliation ? ChosenLeaseState.Pending : GetChosenLeaseState(session, found, out _);
        if (state != ChosenLeaseState.Valid || _table.FindOwner(GetSessionId(session)) is not { Lease: { } id } owner)
            return new ChosenLease(state);
        var duration = TimeSpan.FromMilliseconds(owner.ChosenMilliseconds);
        (found.ChosenLease, found.KnowsChosenLease) = (id, true);
        ExtendChosenLease(found, now, duration);
        return new ChosenLease(state, id, duration);
    }

    /// <summary>
    /// Like <see cref="ResumeMigratedSession"/>, for a client with a valid chosen lease, wherever its previous session was. If the locks
    /// cannot be moved yet, the session ends, and the client tries again.
    /// </summary>
    /// <param name="session">The local session number.</param>
    /// <param name="lease">The id of the lease.</param>
    /// <param name="isQuorate">Whether this node has quorum. Otherwise the client may have more luck at another node.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void ReclaimChosenLease(uint session, SessionId lease, bool isQuorate, ILockEffects effects)
    {
        if (Find(session) is not { Locks.Count: 0, MayBeInTable: false, ResumeOperationNumber: 0 } found) return;
        found.ChosenLease = lease;
        if (isQuorate && !_isRestarting) found.ResumeOperationNumber = Submit(new LockOperation.Reclaim(session, lease), effects);
        if (found.ResumeOperationNumber > 0) found.ExpiresAt = Instant.Never;
        else EndSession(session, effects);
    }

    /// <summary>Takes the client's answer to <see cref="LockEventKind.Unlisted"/>. The session then resumes like any other.</summary>
    /// <param name="session">The local session number.</param>
    /// <param name="locks">All locks that the client holds under its valid lease.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void RestoreLocks(uint session, IReadOnlyList<LockClaim> locks, ILockEffects effects)
    {
        if (Find(session) is not { IsAwaitingLocks: true, ChosenLease: { } lease, Profile: { } profile } found) return;
        var restore = new LockOperation.Restore(session, lease, found.AskedForLocksIn, profile, locks);
        found.IsAwaitingLocks = false;
        if (locks.Count > LockClaim.ClaimsMax || restore.ToBytes().Length > OperationBytesMax)
            CompleteMigration(GetSessionId(session), found, effects);
        else if (Submit(restore, effects) is > 0 and var number) found.ResumeOperationNumber = number;
        else EndSession(session, effects);
    }

    /// <summary>Reports that a client's connection has ended, so that its session need not wait for the chosen lease.</summary>
    public void OnClientDisconnected(uint session, ILockEffects effects)
    {
        if (Find(session) is not { } found) return;
        found.IsDisconnected = true;
        if (found.IsAwaitingLocks) EndSession(session, effects);
    }

    /// <summary>Frees the reserved locks of a client that has exited or has given up its lease. This is always accepted.</summary>
    public void EndLease(SessionId lease, ILockEffects effects) => SubmitOrQueue(new LockOperation.EndLease(lease), effects);

    /// <summary>Restores the last record that <see cref="AdvanceLongLeases"/> returned in an earlier daemon run.</summary>
    public void RestoreLongLeases(ReadOnlySpan<byte> record) => _longLeases.Restore(record);

    /// <summary>Reports that a record from <see cref="AdvanceLongLeases"/> is durable.</summary>
    public void OnLongLeasesPersisted(ReadOnlySpan<byte> record) => _longLeases.OnPersisted(record);

    /// <summary>Acknowledges and expires long leases at the end of an input. Returns a record to persist, or null.</summary>
    public byte[]? AdvanceLongLeases(Instant now, ILockEffects effects)
    {
        if (!_longLeases.HasWork(now)) return null;
        var record = _longLeases.TakeRecordToPersist();
        foreach (var operation in _longLeases.Advance(now, HasCurrentTableInPrimaryView)) SubmitOrQueue(operation, effects);
        return record;
    }

    private static bool MayHaveChosenLease(Session session) => session.ChosenMilliseconds > 0 || session.ChosenLease is not null;

    private static void ExtendChosenLease(Session session, Instant from, TimeSpan duration)
    {
        var end = from + ReplicationOptions.GetLeaseExpiryWait(duration);
        if (end > session.ChosenLeaseExpiresAt) session.ChosenLeaseExpiresAt = end;
    }

    private void DescribeIfNeeded(uint number, Session session, ILockEffects effects)
    {
        if (_isRestarting || session is not { Profile: { } profile, IsDescribing: false, ResumeOperationNumber: 0, IsReclaiming: false })
            return;
        if (_table.FindOwner(GetSessionId(number)) is { IsKeptWithoutLocks: true } owner
            && (session.ChosenMilliseconds == 0 || owner.ReservedFor is not null || owner.IsRevoked || IsAtLongLeaseLimit))
            return;
        (session.IsDescribing, session.MayBeInTable) = (true, true);
        SubmitOrQueue(new LockOperation.Describe(number, profile, session.ChosenMilliseconds, LongLeaseLimit), effects);
    }

    private bool IsAtLongLeaseLimit => _table.LongLeaseCount >= LongLeaseLimit;

    private ChosenLeaseState GetChosenLeaseState(uint number, Session session, out SessionId? lease)
    {
        lease = null;
        if (!HasCurrentTableInPrimaryView || _isSuspended || _quorum is not { } quorum) return ChosenLeaseState.Pending;
        if (IsLeaseExpired || session.IsRevoked || session.ResumeOperationNumber > 0) return ChosenLeaseState.Pending;
        if (_table.FindOwner(GetSessionId(number)) is not { ChosenMilliseconds: > 0, IsRevoked: false, Lease: { } id })
            return IsAtLongLeaseLimit ? ChosenLeaseState.LimitReached : ChosenLeaseState.Pending;
        lease = id;
        return _longLeases.IsProtected(id, quorum) ? ChosenLeaseState.Valid
            : _longLeases.CanProtectChosenLease(quorum) ? ChosenLeaseState.Pending
            : ChosenLeaseState.TooFewNodes;
    }

    /// <summary>Adds to an event what it means for the session's chosen lease.</summary>
    private LockEvent AddChosenLeaseState(in LockEvent lockEvent, Session session)
    {
        if (!MayHaveChosenLease(session)) return lockEvent;
        if (lockEvent.Kind == LockEventKind.Lost)
            return session.ChosenLease is null ? lockEvent : lockEvent with { ChosenLease = ChosenLeaseState.Valid };
        if (lockEvent.Kind != LockEventKind.Granted) return lockEvent;
        var state = GetChosenLeaseState(lockEvent.Session.Number, session, out var lease);
        var isKnown = session.KnowsChosenLease && session.ChosenLease == lease;
        return lockEvent with { ChosenLease = state == ChosenLeaseState.Valid && !isKnown ? ChosenLeaseState.Pending : state };
    }

    /// <summary>
    /// Returns true if a session has no use any more, because the table has lost the locks of its chosen lease or has taken them from the
    /// session. Only the client knows which of them it still holds.
    /// </summary>
    private bool MustReclaim(uint number, Session session)
    {
        if (session.IsAwaitingLocks) return true;
        var id = GetSessionId(number);
        var lease = session.ChosenLease ?? id;
        return session.ResumeOperationNumber == 0
            && (_longLeases.IsMissing(lease) || (_table.FindReservedOwner(lease) is { ChosenMilliseconds: > 0 } owner && owner.Id != id));
    }

    /// <summary>
    /// Handles the outcome of a migration for a chosen lease. Returns false if the session must not resume yet: it has ended so that the
    /// client tries again, or the client has been asked for its locks.
    /// </summary>
    private bool TryTakeOverChosenLease(SessionId id, Session session, ILockEffects effects)
    {
        if (_table.FindOwner(id) is { ChosenMilliseconds: > 0 } owner)
        {
            session.ChosenLease = owner.Lease;
            ExtendChosenLease(session, _remoteLeasesExpireAt, TimeSpan.FromMilliseconds(owner.ChosenMilliseconds));
            return true;
        }

        if (session.ChosenLease is not { } lease) return true;
        if (_longLeases.Find(lease) is null || _table.FindReservedOwner(lease) is { IsRevoked: true }
            || (_longLeases.IsMissing(lease) && session.AskedForLocksIn == _longLeases.ViewStart))
        {
            session.ChosenLease = null;   // the client's locks are lost
            return true;
        }

        if (_longLeases.IsMissing(lease) && _haveOrdinaryLeasesExpired)
        {
            (session.AskedForLocksIn, session.IsAwaitingLocks) = (_longLeases.ViewStart, true);
            effects.OnLockEvent(new LockEvent(id, 0, LockEventKind.Unlisted));
        }
        else EndSession(id.Number, effects);
        return false;
    }

    /// <summary>
    /// Handles a session whose ordinary lease has expired. A paused client keeps it for as long as its chosen lease lasts.
    /// </summary>
    private void OnSessionSilent(uint number, Session session, Instant now, ILockEffects effects)
    {
        if (now < session.ChosenLeaseExpiresAt
            && session is { Locks.Count: > 0, HasLostLocks: false, IsRevoked: false, IsDisconnected: false })
        {
            var next = now + SilentSessionCheckInterval;
            session.ExpiresAt = next < session.ChosenLeaseExpiresAt ? next : session.ChosenLeaseExpiresAt;
            return;
        }

        if (session is { ResumeOperationNumber: 0, IsReclaiming: false, MayBeInTable: true } && MayHaveChosenLease(session)
            && (now >= session.ChosenLeaseExpiresAt || session.Locks.Count == 0))
        {
            session.ChosenLease = null;   // there is nothing to reclaim
            if (!_wantsRestartLease && now >= session.ChosenLeaseExpiresAt)
                SubmitOrQueue(new LockOperation.EndReservation(number), effects);
        }

        if (session.HoldsAnyLock) _expiryCount++;
        EndSession(number, effects);
    }
}
