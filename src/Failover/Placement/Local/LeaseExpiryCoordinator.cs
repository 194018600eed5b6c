using Membership.Failover.Lifecycle;
using Membership.Quorum;

namespace Membership.Failover.Local;

/// <summary>Gives the keeper its policy for each instance, and keeps the table's terms ahead of it (invariant I79).</summary>
/// <remarks>
/// The keeper gets a policy that needs stronger terms only once those are on enough disks. The terms are weakened only once the keeper has
/// confirmed a policy that needs no more.
/// </remarks>
internal sealed class LeaseExpiryCoordinator(LocalContext context, KeeperTracker keeper)
{
    private bool _isChangeInFlight;

    /// <summary>The resources run in a keeper, which can suspend them. An in-process test cluster has none.</summary>
    public bool IsSupportedByKeeper { get; set; }

    /// <summary>Starts a view. A change that the previous view did not order is dropped, and made again.</summary>
    public void OnView()
    {
        _isChangeInFlight = false;
        foreach (var entry in keeper.Entries.Values) entry.LeaseExpiry.TermsSetAt = null;
    }

    public void OnOwnChangeApplied(Operation.TermsChanged changed)
    {
        if (changed.Changes.Count == 0) return;
        _isChangeInFlight = false;
        foreach (var (name, startNumber, _) in changed.Changes) keeper.Find(name, startNumber)?.LeaseExpiry.TermsSetAt = context.Position;
    }

    public void OnPolicyConfirmed(string name, ulong startNumber, LeaseExpiryPolicy policy)
    {
        keeper.Find(name, startNumber)?.LeaseExpiry.Confirmed = policy;
        context.HasChanged = true;
    }

    public void OnExternalWorkload(KeeperEvent.ExternalWorkload workload)
    {
        keeper.Find(workload.Name, workload.StartNumber)?.LeaseExpiry.ExternalStopLimit = TimeSpan.FromMilliseconds(workload.StopLimitMs);
        context.HasChanged = true;
    }

    /// <summary>Takes the next step for each instance. The keeper must be known and connected.</summary>
    public void Settle(IReadOnlyList<InstanceView> instances, IFailoverEffects effects)
    {
        if (!IsSupportedByKeeper || !context.CanDecide || context.IsDeparting || keeper.Entries.Count == 0) return;
        var catalog = context.Table.State.Catalog;
        var neverFrozen = context.OwnResources.Where(static spec => spec.MustNotFreeze).Select(static spec => spec.Name).ToHashSet();
        var ownGraces = context.OwnResources
            .Where(static spec => spec.Grace is not null)
            .ToDictionary(static spec => spec.Name, static spec => spec.Grace.GetValueOrDefault());
        var planner = new LeaseExpiryPlanner(
            catalog, context.Table.State.GetCandidates(), context.Self, context.Grace, neverFrozen, ownGraces);
        List<GrantTerms> changes = [];
        for (var index = 0; index < instances.Count; index++)
        {
            var instance = instances[index];
            if (instance.Grant is not { } grant || keeper.Find(instance.Name, grant.StartNumber) is not { LeaseExpiry: var expiry })
                continue;
            var plan = planner.Plan(catalog.Entries[index].Instance);
            if (plan.Policy != expiry.Sent && expiry.Sent == expiry.Confirmed && MaySend(instance, grant, expiry, plan.Policy))
            {
                expiry.Sent = plan.Policy;
                effects.Keeper.Send(new KeeperCommand.SetExpiryPolicy(instance.Name, grant.StartNumber, plan.Policy));
            }

            var terms = AddStopLimit(plan.Terms.Union(expiry.TermsInKeeper), instance.Spec, expiry.ExternalStopLimit);
            var awaitsDisks = expiry.TermsSetAt is null && !expiry.TermsInKeeper.Covers(plan.Policy.RequiredTerms);
            if (terms != grant.Terms || awaitsDisks) changes.Add(new GrantTerms(instance.Name, grant.StartNumber, terms));
        }

        if (_isChangeInFlight || changes.Count == 0) return;
        _isChangeInFlight = true;
        effects.Submit(new Operation.TermsChanged(changes));
    }

    /// <summary>The stop of an external workload only begins when its lease or its own grace ends (invariant I123).</summary>
    private LeaseExpiryTerms AddStopLimit(LeaseExpiryTerms terms, ResourceSpec spec, TimeSpan limit) =>
        limit > TimeSpan.Zero && !terms.IsGuarded && spec is { Exclusive: false, ServesBothPartitions: false, CopyOf: null }
        && context.ProtocolVersion >= ProtocolFeatures.StopLimitTerms
            ? terms.Union(LeaseExpiryTerms.Create(LeaseExpiryKind.Stopping, terms.IsTimed ? terms.Grace + limit : limit))
            : terms;

    /// <summary>A change in flight may weaken the terms that the table has now.</summary>
    private bool MaySend(in InstanceView instance, LocalGrant grant, EntryLeaseExpiry expiry, LeaseExpiryPolicy policy) =>
        expiry.TermsInKeeper.Covers(policy.RequiredTerms)
        || (!_isChangeInFlight && grant.Terms.Covers(policy.RequiredTerms) && expiry.TermsSetAt is { } position
            && context.Table.AreTermsDurable(context.Self, instance.Spec, position));
}
