using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Confirms the grant of each instance that the keeper has suspended, or has the instance stopped (invariant I80).</summary>
internal sealed class SuspensionCoordinator(LocalContext context, KeeperTracker keeper)
{
    private readonly List<(string Name, Instant CoveredAt, long? GraceMs)> _resumed = [];   // during one call of Settle
    private Instant _viewBeganAt = Instant.Never;   // also until the first input in a view
    private bool _awaitsLease;

    /// <summary>The end of this node's latest lease.</summary>
    public Instant LeaseEnd { get; private set; }

    public Dictionary<string, LeaseExpiryPolicy> ListSuspended() => keeper.Entries
        .Where(static entry => entry.Value is { IsStopping: false, LeaseExpiry.SuspendedAfter: not null })
        .ToDictionary(static entry => entry.Key, static entry => entry.Value.LeaseExpiry.Confirmed);

    public void OnSuspended(string name, ulong startNumber, Instant coveredAt)
    {
        keeper.Find(name, startNumber)?.LeaseExpiry.SuspendedAfter = coveredAt;
        context.HasChanged = true;
    }

    public void OnLeaseRenewed(Instant until)
    {
        LeaseEnd = until;
        context.HasChanged |= _awaitsLease;
    }

    public void OnView() => _viewBeganAt = Instant.Never;

    /// <param name="isKeeperReady">The members know what the keeper holds, and it is connected.</param>
    public void Settle(Instant now, bool isKeeperReady, IFailoverEffects effects)
    {
        _awaitsLease = false;
        if (!context.CanDecide) return;
        if (_viewBeganAt == Instant.Never) _viewBeganAt = now;
        foreach (var entry in keeper.Entries.Values.Where(static entry => entry.LeaseExpiry.UnprovenAt == Instant.Never))
            entry.LeaseExpiry.UnprovenAt = now;
        foreach (var (name, entry) in keeper.Entries)
        {
            if (!isKeeperReady || entry.IsStopping || entry.LeaseExpiry.SuspendedAfter is null) continue;
            _awaitsLease |= now >= LeaseEnd;
            if (now < LeaseEnd) Decide(name, effects);
        }

        if (_resumed.Count == 0) return;

        // A keeper that has never seen the lease cannot tell when it expired, but no suspension outlasts its grace.
        var pauseMs = _resumed.Max(each => Math.Min((long)(now - each.CoveredAt).TotalMilliseconds, each.GraceMs ?? uint.MaxValue));
        effects.Submit(new Operation.Resumed([.. _resumed.Select(static each => each.Name)], (uint)Math.Max(pauseMs, 0)));
        _resumed.Clear();
    }

    /// <summary>Returns true if the instance stays suspended.</summary>
    private bool Decide(string name, IFailoverEffects effects)
    {
        if (keeper.Entries.GetValueOrDefault(name) is not { IsStopping: false, LeaseExpiry.SuspendedAfter: { } coveredAt } entry)
            return false;

        // The reconciler stops whatever has no grant.
        if (context.Table.State.Catalog.Find(name) is not { Activity: var activity, Spec: var spec }) return true;
        if (activity.FindGrant(context.Self) is not { IsStopping: false } grant || grant.Number != entry.StartNumber) return true;

        // No other node can have had a grant meanwhile in these cases. The present view may have made one before the keeper answered.
        var (policy, isLastGrant) = (entry.LeaseExpiry.Confirmed, activity.LastGrantNumber == grant.Number);
        var isUncontested = policy.Guarded || policy.Timed || spec.CopyOf is not null || (isLastGrant && _viewBeganAt < coveredAt);

        // A process must not continue with what it knew before another node ran it. An address knows nothing.
        var mayHaveSuccessor = !isLastGrant
            || (spec.Only.Count != 1 && entry.LeaseExpiry.UnprovenAt >= coveredAt && !IsLastRecordedPrimary(spec, grant.Number));
        if (!isUncontested && mayHaveSuccessor && policy.Action != LeaseExpiryAction.Silence)
        {
            entry.IsStopping = true;
            effects.Keeper.Send(new KeeperCommand.Stop(name, grant.Number, (long)spec.StopTimeout.TotalMilliseconds));
            return false;
        }

        if (!isUncontested && !SafetyRule.HaveLeasesExpired(context.Table.State.Activity, activity)) return true;

        // The health checks that resume with the instance may need its address.
        if (policy.StandsOn.Any(support => Decide(support, effects))) return true;
        entry.LeaseExpiry.SuspendedAfter = null;
        if (policy.Action != LeaseExpiryAction.Run) _resumed.Add((name, coveredAt, policy.GraceMs));
        effects.Keeper.Send(new KeeperCommand.Resume(name, grant.Number, KeeperCommand.Resume.Unbound));
        return false;
    }

    /// <summary>A primary opens only once its record is durable, so no restart of a daemon can forget an open successor.</summary>
    private bool IsLastRecordedPrimary(ResourceSpec spec, ulong startNumber) =>
        spec is { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true }
        && context.Table.FindCopySet(spec.Name) is { IsCurrent: true, Record: { } record } && record.RoleStart == startNumber;
}
