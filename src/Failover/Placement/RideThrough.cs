using Membership.Failover.Fencing;
using Membership.Failover.Local;
using Membership.Links;

namespace Membership.Failover;

/// <summary>One node's part in riding through a disturbance (docs/internals/protocol/grace.md).</summary>
/// <remarks>Part of <see cref="FailoverNode"/>, whose <see cref="FailoverNode.Settle"/> acts on these inputs.</remarks>
public sealed class RideThrough
{
    private readonly LocalContext _context;
    private readonly LeaseExpiryCoordinator _policies;
    private readonly SuspensionCoordinator _suspensions;
    private readonly GraceTimers _graces;
    private readonly ResourceGraceTimers _resourceGraces;
    private readonly LeaseReliability _reliability;

    internal RideThrough(LocalContext context, KeeperTracker keeper)
    {
        _context = context;
        _policies = new LeaseExpiryCoordinator(context, keeper);
        _suspensions = new SuspensionCoordinator(context, keeper);
        Views = new MissedViews(context, keeper);
        _graces = new GraceTimers(context);
        _resourceGraces = new ResourceGraceTimers(context);
        _reliability = new LeaseReliability(context);
    }

    /// <summary>The value of <c>timing.grace</c> that is in effect.</summary>
    public TimeSpan Grace => _context.Grace;

    internal MissedViews Views { get; }

    internal Instant NextDeadline =>
        FailoverNode.Min(FailoverNode.Min(_graces.NextDeadline, _resourceGraces.NextDeadline), _reliability.NextDeadline);

    internal (Instant End, TimeSpan Length)? FindGrace(NodeId node) => _graces.Find(node);

    internal Instant LeaseEnd => _suspensions.LeaseEnd;

    internal Dictionary<string, LeaseExpiryPolicy> SuspendedResources => _suspensions.ListSuspended();

    /// <summary>Supplies <c>timing.grace</c>. It is zero until then.</summary>
    public void SetGrace(TimeSpan grace) => (_context.Grace, _context.HasChanged) = (grace, true);

    /// <summary>Reports whether a keeper can suspend resources. Call it before the keeper's inventory is passed on.</summary>
    public void OnKeeperConnected(bool canSuspend) => _policies.IsSupportedByKeeper = canSuspend;

    /// <summary>Reports a renewal of this node's lease.</summary>
    public void OnLeaseRenewed(Instant now, Instant until)
    {
        _suspensions.OnLeaseRenewed(until);
        _reliability.OnLeaseRenewed(now, until);
    }

    internal void OnPolicySet(KeeperEvent.ExpiryPolicySet set) => _policies.OnPolicyConfirmed(set.Name, set.StartNumber, set.Policy);

    internal void OnExternalWorkload(KeeperEvent.ExternalWorkload workload) => _policies.OnExternalWorkload(workload);

    internal void OnSuspended(KeeperEvent.Suspended suspended) =>
        _suspensions.OnSuspended(suspended.Name, suspended.StartNumber, new Instant(suspended.CoveredAtNs));

    internal void BeforeView(ulong era, IReadOnlyList<ReportingMember> members)
    {
        Views.BeforeView(era, members);
        _suspensions.OnView();
        _reliability.BeforeView(members);
        _policies.OnView();
        _graces.OnView();
    }

    internal void OnOwnOperation(Operation operation)
    {
        if (operation is Operation.TermsChanged changed) _policies.OnOwnChangeApplied(changed);
    }

    internal IReadOnlyList<NodeAttribute> AddHealthMark(Instant now, IReadOnlyList<NodeAttribute> attributes) =>
        _reliability.AddMark(now, attributes);

    internal void Settle(Instant now, IReadOnlyList<InstanceView> instances, bool isKeeperReady, IFailoverEffects effects)
    {
        _suspensions.Settle(now, isKeeperReady, effects);
        if (isKeeperReady) _policies.Settle(instances, effects);
        _graces.Settle(now, effects);
        _resourceGraces.Settle(now, LeaseEnd, effects);
        if (!_context.IsLive || _context.Grace == TimeSpan.Zero) return;
        var fencing = _context.Table.Fencing;
        var endangered = fencing.KnownNodes.Where(node => !_context.Table.IsMember(node) && fencing.GetNeed(node) == FencingNeed.Off);
        foreach (var node in endangered.Union(_graces.Nodes)) effects.EndHoldDown(node);
    }
}
