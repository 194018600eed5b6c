using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>The policy that an instance should have in the keeper, and the terms that its grant should have in the table.</summary>
internal readonly record struct LeaseExpiryPlan(LeaseExpiryPolicy Policy, LeaseExpiryTerms Terms);

/// <summary>Decides how each instance on one node rides through an expiry of that node's lease. It changes nothing.</summary>
internal sealed class LeaseExpiryPlanner
{
    private readonly InstanceCatalog _catalog;
    private readonly CarrierRule _carrier;
    private readonly NodeId _node;
    private readonly TimeSpan _grace;
    private readonly IReadOnlySet<string> _neverFrozen;
    private readonly IReadOnlyDictionary<string, TimeSpan> _ownGraces;
    private readonly HashSet<Instance> _keptForHold = [];
    private readonly HashSet<Instance> _sharingLocks = [];
    private readonly HashSet<Instance> _exclusiveGroups = [];   // by their heads
    private readonly HashSet<Instance> _awaitedGroups = [];     // by their heads
    private readonly Dictionary<Instance, LeaseExpiryTerms> _timedGroups = [];   // by their heads
    private readonly Dictionary<Instance, LeaseExpiryAction> _actions = [];

    /// <param name="neverFrozen">The instances that opt out of freezing.</param>
    /// <param name="ownGraces">The instances that have their own grace.</param>
    public LeaseExpiryPlanner(
        InstanceCatalog catalog, Candidate[] members, NodeId node, TimeSpan grace, IReadOnlySet<string> neverFrozen,
        IReadOnlyDictionary<string, TimeSpan> ownGraces)
    {
        (_catalog, _node, _grace, _neverFrozen, _ownGraces) = (catalog, node, grace, neverFrozen, ownGraces);
        _carrier = new CarrierRule(catalog, members, node, grace);
        foreach (var entry in catalog.Entries.Where(entry => entry.Activity.FindGrant(node) is not null))
        {
            var (instance, spec) = (entry.Instance, entry.Spec);
            if (entry.Activity.IsHeld) AddWithSupports(_keptForHold, instance);
            if (spec.SharesLocks) AddWithSupports(_sharingLocks, instance);
            if (spec is { Exclusive: true, Capabilities.RunsInClient: false }) _exclusiveGroups.Add(instance.FindHead());
            if (spec.FailsOverAfterGrace) _awaitedGroups.Add(instance.FindHead());
        }

        foreach (var entry in catalog.Entries.Where(entry => entry.Activity.FindGrant(node) is not null))
        {
            if (FindOwnGrace(entry.Instance) is not { } own || ChooseAction(entry.Instance) != LeaseExpiryAction.Run) continue;
            var head = entry.Instance.FindHead();
            _timedGroups[head] = _timedGroups.GetValueOrDefault(head).Union(LeaseExpiryTerms.Create(LeaseExpiryKind.Timed, own));
        }
    }

    /// <summary>Plans for an instance of the table.</summary>
    public LeaseExpiryPlan Plan(Instance instance)
    {
        var (spec, head, action) = (instance.Spec, instance.FindHead(), ChooseAction(instance));
        var isKept = _keptForHold.Contains(instance);
        var isCostlyToMove = isKept || _exclusiveGroups.Contains(head) || _awaitedGroups.Contains(head);
        var carrierGraceMs = spec.Capabilities.IsAddress ? (long)_carrier.GetGrace(instance, isCostlyToMove).TotalMilliseconds : 0;
        if (action == LeaseExpiryAction.Stop)
            return new LeaseExpiryPlan(LeaseExpiryPolicy.Stop with { CarrierGraceMs = carrierGraceMs }, default);

        // A silenced address serves nobody, but must not leave the held service behind it. No other node can run this node's copy.
        var isGuarded = spec.Exclusive || (isKept && spec.CopyOf is null && !_catalog[instance].Activity.IsHeld)
            || (action == LeaseExpiryAction.Run && spec.CopyOf is null && (isKept || _exclusiveGroups.Contains(head)));
        var ownGrace = FindOwnGrace(instance);
        long? graceMs = isKept ? null : (long)(ownGrace ?? _grace).TotalMilliseconds;
        var policy = new LeaseExpiryPolicy(action, graceMs, isGuarded, [.. ListSupports(instance).Select(static each => each.Name)])
        {
            CarrierGraceMs = carrierGraceMs,
            Timed = ownGrace is not null,
        };
        var isAwaited = !isGuarded && _grace > TimeSpan.Zero && _awaitedGroups.Contains(head);
        if (isAwaited && !policy.Timed) return new LeaseExpiryPlan(policy, LeaseExpiryTerms.Create(LeaseExpiryKind.Awaited, _grace));

        // The whole group waits. An address that moved ahead would take its service along, even from a node that is back in time.
        return new LeaseExpiryPlan(policy, policy.RequiredTerms.Union(_timedGroups.GetValueOrDefault(head)));
    }

    /// <summary>Returns the instance's own grace, unless a hold or an exclusive member of its group keeps it running anyway.</summary>
    private TimeSpan? FindOwnGrace(Instance instance) =>
        _ownGraces.TryGetValue(instance.Name, out var grace) && instance.Spec.CanHaveGrace && !_keptForHold.Contains(instance)
        && !_exclusiveGroups.Contains(instance.FindHead())
            ? grace
            : null;

    private LeaseExpiryAction ChooseAction(Instance instance)
    {
        if (_actions.TryGetValue(instance, out var known)) return known;
        _actions[instance] = LeaseExpiryAction.Stop;   // ends a cycle of with_copy, which only damaged bytes can form
        var (spec, type) = (instance.Spec, instance.Spec.Capabilities);
        var isKept = _keptForHold.Contains(instance);
        var mustStop = !isKept && (_grace == TimeSpan.Zero || _sharingLocks.Contains(instance)
            || ListSupports(instance).Any(support => ChooseAction(support) == LeaseExpiryAction.Stop));
        var keepsRunning = isKept || spec.CopyOf is not null || spec.Exclusive || _exclusiveGroups.Contains(instance.FindHead())
            || (spec.IsPrimaryRole && type.KeepsInSyncSet) || FindOwnGrace(instance) is not null
            || spec.IsNotification;   // It holds nothing, and reports the removal of an address, not its silence.
        return _actions[instance] =
            mustStop || type.RunsInClient ? LeaseExpiryAction.Stop
            : type.IsSilencedByKernel ? LeaseExpiryAction.Silence
            : keepsRunning ? LeaseExpiryAction.Run
            : type.CanFreeze && !_neverFrozen.Contains(instance.Name) ? LeaseExpiryAction.Freeze
            : LeaseExpiryAction.Stop;
    }

    private void AddWithSupports(HashSet<Instance> set, Instance instance)
    {
        if (!set.Add(instance)) return;
        foreach (var support in ListSupports(instance)) AddWithSupports(set, support);
    }

    /// <summary>Returns the instances on this node on which an instance stands directly.</summary>
    private IEnumerable<Instance> ListSupports(Instance instance) =>
        from edge in new DependencyGraph(_catalog).ListSupports(_catalog[instance], _node)
        where edge.Kind != EdgeKind.Follows && edge.Other.Activity.FindGrant(_node) is not null
        select edge.Other.Instance;
}
