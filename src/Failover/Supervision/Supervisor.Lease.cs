namespace Membership.Supervision;

/// <content>The expiry of the lease, the end of the grace, and the rule for the watchdog.</content>
public sealed partial class Supervisor
{
    private long _handledExpiryCount;
    private long _lastValidAt;

    /// <summary>Whether a resource may be active whose end the other nodes need proof of. Any thread may read this.</summary>
    public bool HasExclusiveResource => Runs.Any(static run => NeedsProofOfEnd(run.Record));

    /// <summary>Whether all remaining runs are ones that an operator keeps running without a lease.</summary>
    public bool HasOnlyUnlimitedSuspensions => Runs.All(static run => run is { IsSuspended: true, Record.ExpiryPolicy.GraceMs: null });

    /// <summary>Whether each run that an expiry has killed is gone or stuck.</summary>
    public bool HasCompletedKills => Runs.All(static run => !run.IsKilled || run.IsSuspended || run.IsStuck);

    /// <summary>Returns whether the other nodes still allow for all that runs here. Any thread may call this.</summary>
    public bool MayFeedWatchdog(Moment now) =>
        now.HasLease || Runs.All(run => run.Record is var record && (!NeedsProofOfEnd(record) || IsInGrace(now, record)));

    private static bool NeedsProofOfEnd(RunRecord record) => record.Exclusive is not false || record.ExpiryPolicy is { Guarded: true };

    private static bool IsInGrace(Moment now, RunRecord record) =>
        record.ExpiryPolicy is { Guarded: true } policy
        && (policy.GraceMs is not { } grace || now.Ns - (grace * Moment.NanosecondsPerMillisecond) < now.LeaseDeadlineNs);

    /// <summary>Suspends or kills every run.</summary>
    private void OnLeaseExpired(bool repeatsKills)
    {
        var expiry = new LeaseExpiry(_lastValidAt, Math.Min(_context.Now.Ns, _context.Now.LeaseDeadlineNs));
        HashSet<string> killedRoles = [];

        // A primary role has no processes, so only killing its copy ends it at once. The roles are therefore decided first.
        foreach (var run in Runs.OrderBy(static run => run.Record.Name.Contains('@', StringComparison.Ordinal)))
        {
            var hasLostRole = killedRoles.Count > 0 && killedRoles.Contains(run.Record.Name.Split('@')[0]);
            if (!hasLostRole && run.TrySuspend(expiry)) continue;
            if (!run.IsKilled || repeatsKills) run.Kill();
            if (run.Descriptor.CanHaveRoles) killedRoles.Add(run.Record.Name);
        }
    }

    /// <summary>Reports the oldest first, or the daemon would resume a run before it knows that its support is frozen.</summary>
    private void ReportSuspensions()
    {
        if (Runs.Any(static run => run.PendingFreezeVerifications > 0)) return;
        foreach (var run in Runs) run.ReportNewSuspension();
    }

    /// <summary>Kills the timed runs whose grace has passed, even during their stop, because another node may start them now.</summary>
    private void KillOverdueTimedRuns(bool repeatsKills)
    {
        foreach (var run in Runs)
        {
            if (run is { IsOverdue: true, Record.ExpiryPolicy.Timed: true } && (!run.IsKilled || repeatsKills)) KillWithDependents(run);
        }
    }

    private void KillWithDependents(Run support)
    {
        support.Kill();
        foreach (var run in Runs)
        {
            if (run is { IsKilled: false, IsSuspended: true, Record.ExpiryPolicy: { Guarded: false, GraceMs: not null } policy }
                && policy.StandsOn.Contains(support.Record.Name))
                KillWithDependents(run);
        }
    }

    /// <summary>Stops the runs whose grace has passed, each after those that stand on it.</summary>
    private void StopOverdueRuns()
    {
        HashSet<string>? needed = null;
        foreach (var run in Runs)
        {
            if (!run.IsOverdue || run.IsStopRequested) continue;
            needed ??= [.. Runs.SelectMany(static each => each.Record.ExpiryPolicy is { GraceMs: not null } policy ? policy.StandsOn : [])];
            if (!needed.Contains(run.Record.Name)) run.StopAfterGrace();
        }
    }
}
