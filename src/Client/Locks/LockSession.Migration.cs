using System.Diagnostics.CodeAnalysis;
using Membership.V1;

namespace Membership.Client;

/// <content>Migration of a lock session from one daemon to another.</content>
internal sealed partial class LockSession
{
    private readonly InternalErrorRetryBudget _internalErrors;
    private LockSessionCall? _previousCall;               // The call being left. It is closed when the new daemon has all the locks.
    private long _lastRenewalToPreviousAt;                    // The timestamp of the last renewal sent to the previous daemon.
    private HashSet<ulong>? _resumedLocks;     // During a migration: the locks that the new daemon reports as held.
    private int _migrationAttempts;                      // Migration attempts since a daemon last hosted the session.
    private int _untriedDaemonCount;                 // The number of daemons not yet tried.
    // A call to another daemon that has not responded yet. The stopping daemon keeps serving the session until it does.
    private LockSessionCall? _nextCall;
    private Task? _warmUp;                // The warm-up of the next daemon.

    /// <summary>Whether the session ended because successive daemons failed with internal errors.</summary>
    public bool HasGivenUp => _internalErrors.IsExhausted;

    /// <summary>Whether other processes work under the locks. They do not keep the connection to a later daemon open.</summary>
    public bool HasDependents { get; set; }

    /// <summary>The daemon that the session is using or waiting for.</summary>
    public int DaemonIndex
    {
        get
        {
            lock (_gate) return _call.DaemonIndex;
        }
    }

    /// <summary>Moves the session to a better daemon. If it has no locks and cannot move, its requests are repeated on a new one.</summary>
    public void LeaveDaemon(int daemon, int better)
    {
        lock (_gate)
        {
            if (_hasEnded || _isClosing || _call.DaemonIndex != daemon) return;
            if (TryReclaim(null, better) || TryMigrate(better) || _grantedLockCount > 0) return;
            Terminate(null);   // Under the gate, so that no grant intervenes. Without locks there are no loss callbacks to wait for.
        }
    }

    /// <summary>Handles a daemon's first response, and migrates the session if this is the call that it was waiting for.</summary>
    public void OnOpened(LockSessionCall call)
    {
        lock (_gate)
        {
            HasEverConnected = true;
            if (call == _nextCall) TryMigrate();
        }
    }

    /// <summary>
    /// Prepares a migration when the current daemon announces its shutdown. That daemon keeps serving the session until another has
    /// responded.
    /// </summary>
    private void PrepareMigration()
    {
        lock (_gate)
        {
            if (_nextCall is not null || _resumedLocks is not null || TryReclaimElsewhere()) return;
            if (CanMigrate(out _)) OpenCallToNextDaemon(_daemons.Count - 1);
        }
    }

    private void OpenCallToNextDaemon(int others)
    {
        _daemons.SelectNext();
        // Stop after all other daemons; the next would be the current one.
        (_nextCall, _untriedDaemonCount) = (others > 0 ? OpenCall() : null, others - 1);
    }

    /// <summary>
    /// Abandons the current daemon and resumes the session on the next. Returns false if there is no other daemon or no time left.
    /// </summary>
    private bool TryMigrate(int? preferred = null)
    {
        lock (_gate)
        {
            if (!CanMigrate(out var name)) return false;
            if (_nextCall is null) _daemons.SelectNext(preferred);
            var next = _nextCall ?? OpenCall();
            // This last renewal must cover the whole migration.
            if (_previousCall is null) _call.RenewLease(_lastRenewalToPreviousAt = _time.GetTimestamp());
            next.ResumeSession(new LockResume { Session = name, HasDependents = HasDependents }, _hello);
            // These grants have not been used yet.
            foreach (var entry in _locks.Values.Where(static entry => !entry.IsGranted)) entry.ForgetGrant();
            if (_previousCall is null) _previousCall = _call;
            else _call.Abort();
            (_call, _nextCall, _resumedLocks, _migrationAttempts) = (next, null, [], _migrationAttempts + 1);
            return true;
        }
    }

    /// <summary>
    /// Accepts a lease from the previous daemon for a renewal sent before the migration. This is safe because the new daemon allows for
    /// such a lease and grants the locks to no one else before it expires.
    /// </summary>
    private void AcceptLeaseFromPreviousDaemon(LockTime time)
    {
        if (_hasEnded || (long)time.Sent > _lastRenewalToPreviousAt || RemainingLease <= TimeSpan.Zero) return;
        var run = TimeSpan.FromMilliseconds(time.RunMs);
        // No extension: the previous daemon has already handed the session over.
        if (run - _time.GetElapsedTime((long)time.Sent) <= RemainingOrdinaryLease) return;
        (_leaseStartedAt, _leaseDuration) = ((long)time.Sent, run);
        if (_grantedLockCount > 0) ScheduleLeaseExpiry();
    }

    /// <summary>
    /// Counts an internal error and returns true at the limit. Otherwise a session that holds locks would migrate between failing daemons
    /// forever.
    /// </summary>
    private bool ShouldGiveUp(MembershipException failure)
    {
        lock (_gate)
        {
            if (failure.Reason is not MembershipReason.Internal) return false;
            _internalErrors.RecordError(_time.GetElapsedTime(0));
            return _internalErrors.IsExhausted;
        }
    }

    private bool CanMigrate([NotNullWhen(true)] out string? name)
    {
        name = (_previousCall ?? _call).SessionName;
        return !_hasEnded && !_isClosing && _daemons.Count > 1 && name is not null
            && (_grantedLockCount > 0 || _migrationAttempts < _daemons.Count);
    }

    /// <summary>
    /// Completes a migration after the new daemon has reported the session's locks. Repeats pending requests, or ends the session if a held
    /// lock is missing.
    /// </summary>
    private void CompleteMigration()
    {
        lock (_gate)
        {
            if (_resumedLocks is not { } found) return;

            // Abort on the thread pool: closing a call is slow on a busy host, and lease renewals wait for this lock.
            if (_previousCall is { } left) _ = Task.Run(() => BackgroundWork.RunAndReportFailure(left.Abort));
            (_previousCall, _resumedLocks, _migrationAttempts, _warmUp) = (null, null, 0, BackgroundWork.Start(_daemons.WarmUpNextAsync));
            if (_locks.All(entry => !entry.Value.IsGranted || found.Contains(entry.Key)))
            {
                RepeatRequests(found);
                return;
            }
        }

        Terminate(null);
    }

    /// <summary>Sends everything that a new daemon may have missed, given the locks that it has reported as held.</summary>
    private void RepeatRequests(HashSet<ulong> found)
    {
        foreach (var request in found.Where(request => !_locks.ContainsKey(request))) SendRelease(request);
        foreach (var (request, entry) in _locks)
        {
            if (!found.Contains(request)) Send(CreateAcquireRequest([(request, entry)]));
            else if (entry.IsWantedByOtherClient) SendLockInUse(request);
            if (entry.HasWrittenValue) WriteLockValue(request, entry);
        }

        _call.WakeWriter();
    }

    private LockSessionCall OpenCall(TimeSpan? pause = null)
    {
        var daemon = _daemons.CurrentIndex;
        return ClientTelemetry.StartOutsideTrace(() => new LockSessionCall(
            _daemons.GetService(daemon), this, _options, _daemons.FastPathAddress, _daemons.Count > 1, pause ?? _options.ReconnectDelayMin)
        { DaemonIndex = daemon });
    }

    private void AbortCalls()
    {
        LockSessionCall?[] all;
        lock (_gate) all = [_previousCall, _nextCall, _call];
        _reclaimTimer?.Dispose();
        foreach (var call in all) call?.Abort();
    }
}
