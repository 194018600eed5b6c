using Membership.Links;

namespace Membership.Failover.Legacy;

/// <content>
/// What runs on a machine though the cluster has not started it there: at boot, by hand, by a socket or timer. The keepers look for it. It is taken over where it runs; what must never run twice starts nowhere else meanwhile.
/// </content>
internal sealed partial class LegacyResourceTable
{
    private readonly Dictionary<string, List<NodeId>> _beside = new(StringComparer.Ordinal);   // by resource; few of them
    private readonly List<NodeId> _unseen = [];   // members that have not said what runs there

    /// <summary>Members on whose machines a resource runs and was not started by the cluster, ascending.</summary>
    public IReadOnlyList<NodeId> Beside(LegacyResourceEntry entry) =>
        _beside.Count > 0 && _beside.TryGetValue(entry.Spec.Name, out var nodes) ? [.. nodes.Where(node => node != entry.Owner)] : [];

    /// <summary>For sentences: where a resource runs too; null: nowhere.</summary>
    public string? RunsBeside(LegacyResourceEntry entry) =>
        Beside(entry) is { Count: > 0 } nodes ? $"on node {string.Join(" and node ", nodes)}, where the cluster has not started it" : null;

    /// <summary>What must never run twice waits for the word of every machine that may have it.</summary>
    private string? WaitsForBeside(LegacyResourceEntry entry, NodeId target)
    {
        if (Rules == 0 || !entry.Spec.Exclusive) return null;
        if (Beside(entry).Any(node => node != target)) return $"it runs already {RunsBeside(entry)}, and must not run twice; it starts when somebody stops it there";
        return _unseen.FindIndex(node => entry.MayRunOn(node) && IsAnswering(node)) is >= 0 and var unseen ? $"node {_unseen[unseen]} has not said yet whether it runs there" : null;
    }

    private void See(NodeId node, IReadOnlyList<string> names)
    {
        Members[node] = Members[node] with { Unmanaged = names };
        NoteBeside();
    }

    /// <summary>It has ended there: what was seen before that was the same.</summary>
    private void ForgetBeside(NodeId node, string name)
    {
        if (Members.TryGetValue(node, out var facts) && facts.Unmanaged?.Contains(name) == true) See(node, [.. facts.Unmanaged.Where(other => other != name)]);
    }

    private void NoteBeside()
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
