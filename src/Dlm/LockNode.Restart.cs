using Membership.Links;

namespace Membership.Dlm;

/// <content>The local sessions' part in a daemon restart. See <see cref="LongLeaseTracker"/> for the safety argument.</content>
public sealed partial class LockNode
{
    private bool _isRestarting;   // requests go unanswered, and clients repeat them to the next daemon
    private bool _wantsRestartLease;

    /// <summary>The progress of <see cref="AnnounceRestart"/>.</summary>
    public LockRestartState RestartState
    {
        get
        {
            if (!_wantsRestartLease) return LockRestartState.NothingReserved;
            if (!HasCurrentTableInPrimaryView || _isSuspended || _needsReconciliation) return LockRestartState.Pending;
            if (!_table.HasReservations(GetSessionId(0)))
                return _longLeases.HasAnnounced ? LockRestartState.NothingReserved : LockRestartState.Pending;
            return _longLeases.IsOwnRestartLeaseStored && CanProtectRestartLease ? LockRestartState.Stored : LockRestartState.Pending;
        }
    }

    private bool CanProtectRestartLease => _quorum is not null && _longLeases.CanProtectRestartLease(_quorum);

    /// <summary>
    /// Asks the cluster to reserve the locks of the given sessions while this daemon restarts, and stops passing on requests for locks.
    /// Returns false, and changes nothing, if the cluster could not honor a restart lease.
    /// </summary>
    public bool AnnounceRestart(IEnumerable<uint> sessions, TimeSpan duration, ILockEffects effects)
    {
        if (_isRestarting || IsLeaseExpired || !CanProtectRestartLease) return false;
        var announcement = new LockOperation.AnnounceRestart(
            (uint)Math.Ceiling(duration.TotalMilliseconds), [.. sessions.Where(session => Find(session) is { Locks.Count: > 0 }).Order()]);
        if (announcement.ToBytes().Length > OperationBytesMax) return false;
        (_isRestarting, _wantsRestartLease) = (true, announcement.Sessions.Count > 0);
        if (_wantsRestartLease) SubmitOrQueue(announcement, effects);
        return true;
    }

    /// <summary>Returns true if the session's client may be given the restart lease now, counted from before the announcement.</summary>
    public bool MayGiveRestartLease(uint session) =>
        RestartState == LockRestartState.Stored && Find(session) is { IsRevoked: false } && _table.IsReserved(GetSessionId(session));

    /// <summary>Withdraws the announcement. No client may have been given the restart lease.</summary>
    public void WithdrawRestart(ILockEffects effects)
    {
        if (_wantsRestartLease) SubmitOrQueue(new LockOperation.EndRestartLease(new DaemonRunId(_self, _incarnation)), effects);
        _wantsRestartLease = false;
    }

    /// <summary>
    /// Like <see cref="ResumeMigratedSession"/>, for a client that has a restart lease from an earlier daemon of this node. Its requests
    /// for locks are ignored until <see cref="EndReservation"/>.
    /// </summary>
    public bool Reclaim(uint session, SessionId former, ILockEffects effects)
    {
        if (_isRestarting || Find(session) is not { Locks.Count: 0 } found) return true;
        found.ResumeOperationNumber = Submit(new LockOperation.Reclaim(session, former), effects);
        if (found.ResumeOperationNumber > 0) (found.ExpiresAt, found.IsReclaiming) = (Instant.Never, true);
        return found.ResumeOperationNumber > 0;
    }

    /// <summary>Reports that a session's client has given up its long lease, or has exited. This is always accepted.</summary>
    /// <param name="session">The local session number.</param>
    /// <param name="now">The current time.</param>
    /// <param name="lease">The duration of an ordinary lease, which the client may just have promised to its application.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void EndReservation(uint session, Instant now, TimeSpan lease, ILockEffects effects)
    {
        if (Find(session) is not { } found || !(found.IsReclaiming || _wantsRestartLease || MayHaveChosenLease(found))) return;
        found.IsReclaiming = false;
        found.RecordLease(now, now + lease);
        if (found.MayUseLocksUntil > found.ExpiresAt) found.ExpiresAt = found.MayUseLocksUntil;
        SubmitOrQueue(new LockOperation.EndReservation(session), effects);
    }
}
