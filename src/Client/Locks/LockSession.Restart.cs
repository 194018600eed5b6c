using Membership.V1;

namespace Membership.Client;

/// <content>
/// Reclaims the locks on a new call while a long lease lasts: the restart lease of the client's only daemon, or the client's chosen lease.
/// The protocol is described in locks.proto.
/// </content>
internal sealed partial class LockSession
{
    private static readonly TimeSpan ReclaimRetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>The time without a response after which a client with several daemons reclaims its locks from the next.</summary>
    private static readonly TimeSpan ReclaimTimeout = TimeSpan.FromSeconds(2);

    /// <summary>One more than a daemon can restore, so that it refuses an incomplete list.</summary>
    private const int ListedLocksMax = LockClient.TogetherMax + 1;

    private volatile PendingRestart? _restart;
    private ITimer? _reclaimTimer;

    /// <summary>Whether the locks are held under a long lease, and must be reclaimed.</summary>
    public bool HasRestartLease => _restart is not null;

    private void AcceptRestartLease(LockTime lease)
    {
        lock (_gate)
        {
            if (_hasEnded || _restart is not null || _call.SessionName is not { } name) return;
            if (_grantedLockCount > 0 && RemainingLease <= TimeSpan.Zero) return;
            _restart = new PendingRestart(name, TimeSpan.FromMilliseconds(lease.OrdinaryRunMs));
            (_leaseStartedAt, _leaseDuration) = ((long)lease.Sent, TimeSpan.FromMilliseconds(lease.RunMs));
            ScheduleLeaseExpiry();

            // Other clients cannot ask for a cached lock while there is no daemon.
            foreach (var entry in _locks.Values.Where(static entry => entry.FencingToken is not null)) entry.IsWantedByOtherClient = true;
            ReleaseToDaemon([.. _cachedLocks.Values]);
            _restart.CoversUsedLocks = _locks.Values.Any(static entry => entry.FencingToken is not null);
        }
    }

    /// <summary>Replaces a call. Returns false if the session has no long lease. The caller holds the gate.</summary>
    /// <param name="failure">The reason why the call has ended, or null if the client abandons it.</param>
    /// <param name="preferred">The daemon to call, or null for the next in the list.</param>
    private bool TryReclaim(MembershipException? failure, int? preferred = null)
    {
        if (_hasEnded || _isClosing || (_restart ?? TryRelyOnChosenLease(failure)) is not { } restart) return false;
        foreach (var entry in _locks.Values.Where(static entry => !entry.IsGranted)) entry.ForgetGrant();
        restart.Outage = failure?.Reason is MembershipReason.Unavailable ? failure : null;
        LockSessionCall?[] ended = [_call, _previousCall, _nextCall];
        (_resumedLocks, restart.IsReclaimed, _previousCall, _nextCall) = ([], false, null, null);
        _daemons.SelectNext(preferred);
        var call = _call = OpenCall(ReclaimRetryDelay);
        call.ResumeSession(
            new LockResume
            {
                Session = restart.SessionName,
                Reclaims = !restart.IsChosenLease,
                ChosenLease = restart.IsChosenLease,
                HasDependents = HasDependents,
            },
            _hello);
        foreach (var other in ended) other?.Abort();
        _reclaimTimer?.Dispose();
        if (_daemons.Count > 1)
            _reclaimTimer = TimerThread.ForBlockingCallbacks(_time)
                .CreateTimer(_ => OnReclaimTimeout(call), null, ReclaimTimeout, Timeout.InfiniteTimeSpan);
        return true;
    }

    /// <summary>
    /// Leaves a silent or stopping daemon under the chosen lease, which needs nothing from it. The caller holds the gate.
    /// </summary>
    private bool TryReclaimElsewhere() => _daemons.Count > 1 && TryReclaim(null);

    /// <summary>
    /// A session without locks reclaims its lease too, because a cluster that has lost its lock table cannot know that it has none.
    /// </summary>
    private PendingRestart? TryRelyOnChosenLease(MembershipException? failure)
    {
        if (_chosenLease is not { IsValid: true, Name: { } name } || failure?.ErrorCode == DaemonErrorCodes.LocksLost) return null;
        ScheduleLeaseExpiry();
        return _restart = new PendingRestart(name, _leaseDuration)
        {
            IsChosenLease = true,
            CoversUsedLocks = _locks.Count > 0 || failure?.ErrorCode == DaemonErrorCodes.LocksReserved,
        };
    }

    private void OnReclaimTimeout(LockSessionCall call)
    {
        lock (_gate)
        {
            if (call != _call || _hasEnded || _restart is not { } restart || _resumedLocks is not { } found) return;
            if (found.Count == restart.ReportedCount) TryReclaim(null);
            else _reclaimTimer?.Change(ReclaimTimeout, Timeout.InfiniteTimeSpan);
            restart.ReportedCount = _resumedLocks.Count;
        }
    }

    /// <summary>Tells a cluster that has lost its lock table which locks this client holds.</summary>
    private void ListHeldLocks()
    {
        lock (_gate)
        {
            if (_hasEnded || !_chosenLease.IsValid) return;
            var claims = _locks.Where(static pair => pair.Value.IsGranted).Take(ListedLocksMax).Select(static pair =>
                new LockClaim { Lock = pair.Value.Spec.ToRequest(pair.Key, allowCaching: false), Token = pair.Value.FencingToken ?? 0 });
            _call.Send(new HoldRequest { Restore = new LockRestore { Locks = { claims } } });
        }
    }

    private void OnReclaimed()
    {
        lock (_gate)
        {
            if (_restart is not { } restart) return;
            restart.IsReclaimed = true;
            _call.WakeWriter();
        }
    }

    /// <summary>Returns to ordinary leases once the next daemon has issued one that leaves enough time for its renewal.</summary>
    private void ReplaceRestartLease(LockTime time)
    {
        bool isLost;
        lock (_gate)
        {
            if (_hasEnded || _restart is not { IsReclaimed: true } restart || _resumedLocks is not { } found) return;
            isLost = RemainingLease <= TimeSpan.Zero || _locks.Any(pair => pair.Value.IsGranted && !found.Contains(pair.Key));
            if (!isLost)
            {
                var duration = TimeSpan.FromMilliseconds(time.RunMs);
                if (_time.GetElapsedTime((long)time.Sent) >= duration / 2) return;
                (_restart, _resumedLocks, _leaseStartedAt, _leaseDuration) = (null, null, (long)time.Sent, duration);
                _leaseExpiry.CancelAfter(Timeout.InfiniteTimeSpan);   // OnLeaseRenewed sets the timer again.
                if (!restart.IsChosenLease) Send(new HoldRequest { EndRestartLease = new LockEndRestartLease() });
                foreach (var (request, entry) in restart.ReleasedWithValue) WriteLockValue(request, entry);
                RepeatRequests(found);
                restart.Ended.TrySetResult();
            }
        }

        if (isLost) Terminate(null);
        else OnLeaseRenewed(time);
    }

    /// <summary>Waits for the next daemon before the session closes, so that the locks do not stay reserved for the whole lease.</summary>
    private async Task WaitForRestartAsync()
    {
        Task ended;
        lock (_gate)
        {
            if (_resumedLocks is null || _restart is not { CoversUsedLocks: true } restart) return;
            ended = restart.Ended.Task;
        }

        await ended.WaitAsync(_options.CallTimeout, _time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <param name="SessionName">The session that was given the restart lease, or the name of the chosen lease.</param>
    /// <param name="OrdinaryDuration">The duration of an ordinary lease.</param>
    private sealed record PendingRestart(string SessionName, TimeSpan OrdinaryDuration)
    {
        public bool IsChosenLease { get; init; }

        /// <summary>The number of locks that the daemon had reported when its progress was last checked.</summary>
        public int ReportedCount { get; set; }

        /// <summary>Whether any lock was more than cached when the lease began.</summary>
        public bool CoversUsedLocks { get; set; }

        /// <summary>Whether the daemon of the current call has reported all locks.</summary>
        public bool IsReclaimed { get; set; }

        /// <summary>The latest failure to reach a daemon. Requests that outlast the lease treat it like any broken connection.</summary>
        public MembershipException? Outage { get; set; }

        /// <summary>The released locks whose last value may not have reached a daemon.</summary>
        public Dictionary<ulong, ClientLockEntry> ReleasedWithValue { get; } = [];

        public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
