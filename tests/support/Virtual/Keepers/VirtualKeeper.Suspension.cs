using Membership.Failover;

namespace Membership.Virtual;

/// <content>Suspends resources when the lease expires, as src/Keeper/Suspension does.</content>
internal sealed partial class VirtualKeeper
{
    private const long GracePollInterval = 100_000_000;

    /// <summary>The number of renewals that came after the lease had expired.</summary>
    public long ExpiryCount { get; private set; }

    /// <summary>The number of suspensions that have ended without a stop.</summary>
    public int ResumeCount { get; private set; }

    /// <summary>Returns the policy of a resource's run, or null if the keeper has no run of it.</summary>
    public LapsePolicy? FindPolicy(string name) => _resourceRuns.Values.FirstOrDefault(run => run.Spec.Name == name)?.Policy;

    /// <summary>Returns true if the resource runs under a guarded policy that lets it go on without a lease.</summary>
    public bool RunsGuarded(string name) =>
        _resourceRuns.Values.Any(run => run.Spec.Name == name && Processes.Contains(run.StartNumber)
            && run is { HasLeaseExpired: false, Policy: { Action: LapseAction.Run, IsGuarded: true } });

    /// <param name="isConnected">Returns false once another daemon has connected, after which the keeper rejects the command.</param>
    public void HandlePolicyCommand(string name, ulong startNumber, LapsePolicy policy, Func<bool> isConnected) =>
        RunWhenAwake(NextCommandDelay(), () =>
        {
            if (!isConnected() || !_resourceRuns.TryGetValue((name, startNumber), out var run)) return;
            if (!HasLease) HandleLeaseExpiry();
            if (run.SuspendedAt is null) SetPolicy(run, policy);
            else run.NextPolicy = policy;
        });

    /// <param name="expiryCount">The value of <see cref="ExpiryCount"/> when the daemon issued the command.</param>
    public void HandleResumeCommand(string name, ulong startNumber, long expiryCount) => RunWhenAwake(NextCommandDelay(), () =>
    {
        if (!_resourceRuns.TryGetValue((name, startNumber), out var run) || run.SuspendedAt is null) return;
        if (!HasLease || expiryCount != ExpiryCount) ReportSuspension(run);
        else if (!run.IsStopping) Resume(run);
    });

    /// <summary>Reports the suspended resources again, for a new connection.</summary>
    public void RepeatSuspensions()
    {
        foreach (var run in _resourceRuns.Values.ToList()) ReportSuspension(run);
    }

    private void SetPolicy(ResourceRun run, LapsePolicy policy)
    {
        (run.Policy, run.NextPolicy) = (policy, null);
        world.WriteTraceLine(host, $"{run.Spec.Name} gets {policy.Action}, grace {policy.Grace}, guarded {policy.IsGuarded}");
        host.DeliverFromKeeper(node => node.OnLapsePolicySet(host.LocalTime, run.Spec.Name, run.StartNumber, policy, host));
    }

    private void Resume(ResourceRun run)
    {
        world.WriteTraceLine(host, $"resumes {run.Spec.Name} ({run.StartNumber:x})");
        world.CheckResourceResumes(host, run.Spec, run.Policy.Action);
        run.SuspendedAt = null;
        ResumeCount++;
        if (run.NextPolicy is { } next) SetPolicy(run, next);
        WatchLease();
        CheckHealth(run);
    }

    /// <summary>Returns false if the run has to be stopped instead.</summary>
    private bool TrySuspend(ResourceRun run)
    {
        if (run.SuspendedAt is not null) return true;
        if (!CanSuspend(run)) return false;
        if (run.Spec.CopyOf is { } role && _resourceRuns.Values.Any(other => other.Spec.Name == role && !CanSuspend(other))) return false;
        run.SuspendedAt = Math.Min(world.Now, _leaseEnd);
        world.WriteTraceLine(host, $"suspends {run.Spec.Name} ({run.StartNumber:x}): {run.Policy.Action}");
        RunWhenAwake(0, () => ReportSuspension(run));
        WatchGrace(run);
        return true;
    }

    private static bool CanSuspend(ResourceRun run) =>
        run is { HasLeaseExpired: false, IsWaitingForEarlierRun: false }
            and ({ SuspendedAt: not null } or { Policy.Action: LapseAction.Run }
                or { Policy.Action: not LapseAction.Stop, IsRunning: true, IsStopping: false, HasFailed: false });

    private void ReportSuspension(ResourceRun run)
    {
        if (!IsRunTracked(run) || run.SuspendedAt is not { } since) return;

        // The time is overestimated by more than any clock drift, as the real keeper reports its last look at the lease.
        host.DeliverFromKeeper(node => node.OnResourceSuspended(
            host.LocalTime, run.Spec.Name, run.StartNumber, new(host.LocalTime.Nanoseconds - ((world.Now - since) * 5 / 4)), host));
    }

    private void WatchGrace(ResourceRun run)
    {
        if (run.SuspendedAt is not { } since || run.Policy.Grace is not { } grace) return;
        RunWhenAwake(Math.Max(since + ToGlobalDuration(grace) - world.Now, 0), StopInOrder);

        void StopInOrder()
        {
            if (!IsRunTracked(run) || run.SuspendedAt != since || run.IsStopping) return;
            if (_resourceRuns.Values.Any(other => other.Policy.Grace is not null && other.Policy.StandsOn.Contains(run.Spec.Name)))
                RunWhenAwake(GracePollInterval, StopInOrder);
            else if (Delays is null) FinishResourceRun(run, hasFailed: true, leaseEnded: true, "the grace is over");
            else Stop(run);
        }
    }

    private bool MayFeedWatchdog() =>
        HasLease || _resourceRuns.Values.Where(static run => run.Spec.Exclusive || run.Policy.IsGuarded).All(
            run => run.Policy is { IsGuarded: true, Grace: var grace }
                && (grace is null || world.Now - ToGlobalDuration(grace.Value) < _leaseEnd));

    private long ToGlobalDuration(TimeSpan time) => host.GlobalTimeAfter((long)time.TotalNanoseconds) - world.Now;
}
