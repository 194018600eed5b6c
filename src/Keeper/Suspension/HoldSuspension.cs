using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Suspension;

/// <summary>Carries one hold through an expiry of the lease, as its policy says, until the daemon resumes it or it is stopped.</summary>
/// <remarks>Thread-safe. The policy changes, and a suspension begins and ends, only under the lock of the lease monitor.</remarks>
internal sealed class HoldSuspension(HoldRecord record, IResource resource, LeaseMonitor lease, ChildProcesses children)
{
    private const long NanosecondsPerMillisecond = 1_000_000;

    private readonly Lock _gate = new();
    private volatile LeaseExpiryPolicy? _policy = record.ExpiryPolicy;
    private LeaseExpiryPolicy? _nextPolicy;   // Arrived during the suspension.
    private LeaseExpiry? _expiry;
    private long _expiryCount = lease.HandledExpiryCount;
    private bool _isStopping = record.State is HeldState.Stopping;
    private volatile TaskCompletionSource _resumed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // A previous keeper may have left them frozen.
    private List<ControlGroup> _frozen = [.. FindCgroups(record).OfType<ControlGroup>().Where(static group => group.IsFrozen)];

    /// <summary>The policy that applies, or null if the hold is stopped when the lease expires.</summary>
    public LeaseExpiryPolicy? Policy => _policy;

    /// <summary>The expiry count of the lease under which the hold was started or last resumed.</summary>
    public long ExpiryCount => Volatile.Read(ref _expiryCount);

    /// <summary>The expiry that suspended the hold, or null while it is not suspended.</summary>
    public LeaseExpiry? Expiry
    {
        get
        {
            lock (_gate) return _expiry;
        }
    }

    public bool IsCovered => lease.IsValidSince(ExpiryCount);

    /// <summary>Whether the other nodes still allow for the watchdog to be fed on this hold's account.</summary>
    public bool MayFeedWatchdog =>
        Policy is { Guarded: true } policy && (policy.GraceMs is not { } grace || lease.IsValidOrExpiredWithin(grace));

    /// <summary>Whether the hold is suspended, and its grace has passed.</summary>
    public bool IsOverdue => SuspendedMs >= Policy?.GraceMs;

    /// <summary>The milliseconds since the lease expired, or null while the hold is not suspended.</summary>
    public long? SuspendedMs => (LeasePage.MonotonicNowNs - Expiry?.ExpiredAt) / NanosecondsPerMillisecond;

    /// <summary>Sets the policy. Returns false if it has to wait for the end of a suspension that began under the present one.</summary>
    public bool TrySetPolicy(LeaseExpiryPolicy policy)
    {
        lock (_gate)
        {
            if (_expiry is null) _policy = policy;
            else _nextPolicy = policy;
            return _expiry is null;
        }
    }

    /// <summary>Suspends the hold, unless it is suspended already. Returns false if it must be stopped instead.</summary>
    /// <param name="current">The hold's present record.</param>
    public bool TrySuspend(HoldRecord current, LeaseExpiry expiry)
    {
        lock (_gate)
        {
            if (_expiry is not null) return true;
            var isRunning = current.State is HeldState.Running && !_isStopping;
            var isSuspended = _policy?.Action switch
            {
                LeaseExpiryAction.Run => true,
                LeaseExpiryAction.Silence => isRunning,
                LeaseExpiryAction.Freeze => isRunning && TryFreeze(current),
                _ => false,
            };
            if (isSuspended) _expiry = expiry;
            return isSuspended;
        }
    }

    /// <summary>Ends the suspension under the current lease. Returns false if there is none, or the hold is stopping.</summary>
    /// <param name="hasNewPolicy">A policy that was waiting applies now.</param>
    public bool TryResume(out bool hasNewPolicy)
    {
        lock (_gate)
        {
            hasNewPolicy = _nextPolicy is not null;
            if (_expiry is null || _isStopping) return false;
            (_expiry, _policy, _nextPolicy) = (null, _nextPolicy ?? _policy, null);
            resource.OnLeaseRestored(lease.HandledExpiryCount);
            SignalFrozen(ProcessCalls.SignalContinue);
            Thaw();
            Volatile.Write(ref _expiryCount, lease.HandledExpiryCount);
            Interlocked.Exchange(ref _resumed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
            return true;
        }
    }

    /// <summary>Completes when a valid lease covers the hold.</summary>
    public async Task WaitUntilCoveredAsync(CancellationToken cancellationToken)
    {
        for (var resumed = _resumed; !IsCovered; resumed = _resumed) await resumed.Task.WaitAsync(cancellationToken);
    }

    /// <summary>Rules out resuming. Frozen processes are killed before they are thawed: another node may run the resource.</summary>
    public void BeginStop()
    {
        lock (_gate)
        {
            _isStopping = true;
            if (_frozen.Count > 0) resource.ForceStop();
            Thaw();
        }
    }

    /// <summary>Leaves a SIGSTOP pending in the frozen processes, so that they stay halted if another program thaws them.</summary>
    public void SecureFreeze()
    {
        lock (_gate)
        {
            if (_frozen.Count == 0) return;
            SignalFrozen(ProcessCalls.SignalStop);
            resource.OnFrozen();
        }
    }

    /// <summary>Returns whether another program has thawed the hold, as systemd does before it reloads, starts or stops a unit.</summary>
    public bool WasThawed()
    {
        lock (_gate) return _frozen.Exists(static group => !group.IsFrozen);
    }

    /// <summary>Returns whether the hold is frozen although some of its processes are not. This reads all of /proc.</summary>
    public bool IsFrozenInPart() => Policy?.Action is LeaseExpiryAction.Freeze && resource.HasEscapedProcesses() && Expiry is not null;

    private static IEnumerable<ControlGroup?> FindCgroups(HoldRecord record) => record.CgroupsToFreeze?.Select(ControlGroup.Find) ?? [];

    private bool TryFreeze(HoldRecord current)
    {
        var groups = FindCgroups(current).ToList();
        _frozen = [.. groups.OfType<ControlGroup>().Where(children.TryFreeze)];
        return groups.Count > 0 && _frozen.Count == groups.Count;
    }

    private void SignalFrozen(int signal) => ProcessFamily.Signal(_frozen.SelectMany(static group => group.ListProcessKeys()), signal);

    /// <summary>Thawing fails only for a cgroup that no longer exists.</summary>
    private void Thaw()
    {
        foreach (var group in _frozen) _ = group.TrySetFrozen(false);
        _frozen = [];
    }
}
