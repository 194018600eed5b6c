using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Ends the grace of the nodes that have awaited grants. A view change does not restart it.</summary>
internal sealed class GraceTimers(LocalContext context)
{
    private readonly SortedDictionary<NodeId, Instant> _ends = [];
    private readonly HashSet<NodeId> _submitted = [];   // in this view

    /// <summary>The time at which each running grace ends.</summary>
    public IReadOnlyDictionary<NodeId, Instant> Ends => _ends;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    public void OnView() => _submitted.Clear();

    public void Settle(Instant now, IFailoverEffects effects)
    {
        NextDeadline = Instant.Never;
        if (!context.IsLive) return;
        var graces = context.Table.GetAwaitedGraces();
        foreach (var node in _ends.Keys.Except(graces.Keys).ToList()) _ends.Remove(node);
        foreach (var (node, grace) in graces) _ends.TryAdd(node, now + grace);
        if (!context.IsFirstMember) return;
        foreach (var (node, end) in _ends)
        {
            if (end <= now && _submitted.Add(node)) effects.Submit(new Operation.GraceEnded(node));
            if (end > now && end < NextDeadline) NextDeadline = end;
        }
    }
}
