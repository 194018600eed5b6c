using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Ends the grace of the nodes that have awaited grants. A view change does not restart it.</summary>
internal sealed class GraceTimers(LocalContext context)
{
    private readonly SortedDictionary<NodeId, (Instant End, TimeSpan Length)> _ends = [];
    private readonly HashSet<NodeId> _submitted = [];   // in this view

    /// <summary>The nodes whose grace is running.</summary>
    public IEnumerable<NodeId> Nodes => _ends.Keys;

    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>Returns the grace that is running for a node, or null.</summary>
    public (Instant End, TimeSpan Length)? Find(NodeId node) => _ends.TryGetValue(node, out var grace) ? grace : null;

    public void OnView() => _submitted.Clear();

    public void Settle(Instant now, IFailoverEffects effects)
    {
        NextDeadline = Instant.Never;
        if (!context.IsLive) return;
        var graces = context.Table.GetAwaitedGraces();
        foreach (var node in _ends.Keys.Except(graces.Keys).ToList()) _ends.Remove(node);
        foreach (var (node, grace) in graces) _ends.TryAdd(node, (now + grace, grace));
        if (!context.IsFirstMember) return;
        foreach (var (node, (end, _)) in _ends)
        {
            if (end <= now && _submitted.Add(node)) effects.Submit(new Operation.GraceEnded(node));
            if (end > now && end < NextDeadline) NextDeadline = end;
        }
    }
}
