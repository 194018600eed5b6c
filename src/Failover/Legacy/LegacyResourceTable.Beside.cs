using Membership.Links;

namespace Membership.Failover.Legacy;

/// <content>
/// Unmanaged copies: resources that run on a node although the cluster did not start them. The cluster adopts such a copy where it runs,
/// and starts an exclusive resource nowhere else meanwhile.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly Dictionary<string, List<NodeId>> _beside = new(StringComparer.Ordinal);   // by resource name
    private readonly List<NodeId> _unseen = [];   // members that have not reported their unmanaged copies

    /// <summary>Returns the members with an unmanaged copy of a resource, in ascending order.</summary>
    public IReadOnlyList<NodeId> Beside(LegacyResourceEntry entry) =>
        _beside.Count > 0 && _beside.TryGetValue(entry.Spec.Name, out var nodes) ? [.. nodes.Where(node => node != entry.Owner)] : [];

    /// <summary>Returns a phrase that names the nodes with unmanaged copies, or null if there are none.</summary>
    public string? RunsBeside(LegacyResourceEntry entry) =>
        Beside(entry) is { Count: > 0 } nodes ? $"on node {string.Join(" and node ", nodes)}, where the cluster has not started it" : null;

    /// <summary>An exclusive resource waits for the report of every member that may be running it.</summary>
    private string? WaitsForUnmanaged(LegacyResourceEntry entry, NodeId target)
    {
        if (Rules == 0 || !entry.Spec.Exclusive) return null;
        if (Beside(entry).Any(node => node != target))
            return $"it runs already {RunsBeside(entry)}, and must not run twice; it starts when somebody stops it there";
        return _unseen.FindIndex(node => entry.MayRunOn(node) && IsAnswering(node)) is >= 0 and var unseen
            ? $"node {_unseen[unseen]} has not said yet whether it runs there"
            : null;
    }

    private void SetUnmanaged(NodeId node, IReadOnlyList<string> names)
    {
        Members[node] = Members[node] with { Unmanaged = names };
        IndexUnmanaged();
    }

    /// <summary>Forgets an unmanaged copy when the resource ends on that node, because it was the same copy.</summary>
    private void ForgetUnmanaged(NodeId node, string name)
    {
        if (Members.TryGetValue(node, out var facts) && facts.Unmanaged?.Contains(name) == true)
            SetUnmanaged(node, [.. facts.Unmanaged.Where(other => other != name)]);
    }

    private void IndexUnmanaged()
    {
        _beside.Clear();
        _unseen.Clear();
        foreach (var (node, facts) in Members)
        {
            if (facts.Unmanaged is null) _unseen.Add(node);
            foreach (var name in facts.Unmanaged ?? [])
            {
                if (!_beside.TryGetValue(name, out var nodes)) _beside.Add(name, nodes = []);
                nodes.Add(node);
            }
        }
    }
}
