using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>
/// Marks this node as unhealthy while it keeps losing its lease, so that its resources move to a node that does not. Without that, riding
/// through each lease expiry would leave them suspended most of the time.
/// </summary>
internal sealed class LeaseReliability(LocalContext context)
{
    private static readonly TimeSpan Window = TimeSpan.FromSeconds(30);

    /// <summary>The time without a lease expiry after which the node is healthy again.</summary>
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromMinutes(1);

    private readonly Queue<(Instant From, Instant To)> _expiries = new();   // those that ended within the window
    private Instant? _leaseEnd;
    private bool? _hasMissedView;   // null if no primary view has begun since the last renewal

    /// <summary>The time at which the node is healthy again; <see cref="Instant.Never"/> while it is healthy.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    private bool IsUnreliable => NextDeadline != Instant.Never;

    /// <summary>Notes whether there was a primary view without this node. Call it before the view changes the adopted table.</summary>
    public void BeforeView(IReadOnlyList<ReportingMember> members)
    {
        var nodes = context.Table.State.Nodes;
        var ownEra = nodes.LastSharedEras.GetValueOrDefault(context.Self);
        _hasMissedView = _hasMissedView is true
            || members.Any(nodes.WasPrimaryApart) || nodes.LastSharedEras.Values.Any(era => era > ownEra);
    }

    public void OnLeaseRenewed(Instant now, Instant until)
    {
        if (until <= now) return;
        (var expiredAt, _leaseEnd) = (_leaseEnd ?? until, until);

        // If no partition had quorum, the resources would have fared no better on another node.
        (var wasShared, _hasMissedView) = (_hasMissedView is false, null);
        if (wasShared) return;

        // After a longer time without a lease, the resources have failed over anyway.
        if (now < expiredAt || now - expiredAt >= context.Grace) return;
        _expiries.Enqueue((expiredAt, now));
        while (now - _expiries.Peek().To >= Window) _expiries.Dequeue();
        var missing = _expiries.Sum(expiry => Math.Min((expiry.To - expiry.From).Ticks, (Window - (now - expiry.To)).Ticks));
        if (!IsUnreliable && (_expiries.Count < 2 || missing * 2 < Window.Ticks)) return;
        (NextDeadline, context.HasChanged) = (now + RecoveryTime, true);
    }

    /// <summary>Returns the keeper's attributes, and the mark if it applies.</summary>
    public IReadOnlyList<NodeAttribute> AddMark(Instant now, IReadOnlyList<NodeAttribute> attributes)
    {
        if (now >= NextDeadline) NextDeadline = Instant.Never;
        return IsUnreliable ? NodeAttribute.Add(attributes, NodeAttribute.LeaseHealthName, "red") : attributes;
    }
}
