using Membership.V1;

namespace Membership.Client;

/// <content>Keeps the locks while the client's only daemon restarts. The protocol is described in locks.proto.</content>
internal sealed partial class LockSession
{
    private static readonly TimeSpan ReclaimRetryDelay = TimeSpan.FromMilliseconds(100);

    private volatile PendingRestart? _restart;

    /// <summary>Whether the locks are held under a restart lease.</summary>
    public bool HasRestartLease => _restart is not null;

    private void AcceptRestartLease(LockTime lease)
    {
        lock (_gate)
        {
            if (_hasEnded || _restart is not null || _call.SessionName is not { } name) return;
            if (_grantedLockCount > 0 && RemainingLease <= TimeSpan.Zero) return;
            _restart = new PendingRestart(name, TimeSpan.FromMilliseconds(lease.OrdinaryRunMs));
            (_leaseStartedAt, _leaseDuration) = ((long)lease.Sent, TimeSpan.FromMilliseconds(lease.RunMs));
            _leaseExpiry.CancelAfter(RemainingLease is var left && left > TimeSpan.Zero ? left : TimeSpan.Zero);

            // Other clients cannot ask for a cached lock while there is no daemon.
            foreach (var entry in _locks.Values.Where(static entry => entry.FencingToken is not null)) entry.IsWantedByOtherClient = true;
            ReleaseToDaemon([.. _cachedLocks.Values]);
            _restart.CoversUsedLocks = _locks.Values.Any(static entry => entry.FencingToken is not null);
        }
    }

    /// <summary>Replaces a call that has ended. Returns false if the session has no restart lease. The caller holds the gate.</summary>
    private bool TryReclaim(MembershipException failure)
    {
        if (_hasEnded || _isClosing || _restart is not { } restart) return false;
        foreach (var entry in _locks.Values.Where(static entry => !entry.IsGranted)) entry.ForgetGrant();
        restart.Outage = failure.Reason is MembershipReason.Unavailable ? failure : null;
        var ended = _call;
        (_resumedLocks, restart.IsReclaimed) = ([], false);
        _call = OpenCall(ReclaimRetryDelay);
        _call.ResumeSession(new LockResume { Session = restart.SessionName, Reclaims = true, HasDependents = HasDependents });
        ended.Abort();
        return true;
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
                Send(new HoldRequest { EndRestartLease = new LockEndRestartLease() });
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

    /// <param name="SessionName">The session that was given the lease.</param>
    /// <param name="OrdinaryDuration">The duration of an ordinary lease.</param>
    private sealed record PendingRestart(string SessionName, TimeSpan OrdinaryDuration)
    {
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
