using Membership.Links;

namespace Membership.Failover.Tests.Earlier;

/// <summary>The node on which a resource should run, and the reason.</summary>
/// <param name="Target">The chosen node, or null if the resource should run nowhere.</param>
/// <param name="Reason">The reason for the choice, as one sentence.</param>
/// <param name="Obstacles">For each member that cannot run the resource, the reason.</param>
internal sealed record Placement(NodeId? Target, string Reason, IReadOnlyList<KeyValuePair<NodeId, string>> Obstacles)
{
    /// <summary>True if the resource has no target because it has failed too often on every node that it may run on.</summary>
    public bool HasFailed { get; init; }
}

/// <summary>Computes the placement of all resources. It is a pure function of the table, so every node gets the same result.</summary>
/// <remarks>
/// Resources colocated by <c>with</c> are placed as a group. A node that cannot run one of them gets none, unless no node can run the whole
/// group.
/// </remarks>
internal sealed class PlacementRule(ResourceTable table)
{
    private readonly Dictionary<string, Placement> _placed = [];
    private readonly SortedDictionary<NodeId, int> _load = [];
    private readonly bool _isAnyKeeperThere = table.Members.Values.Any(member => member.Keeper == KeeperState.Answering);

    /// <summary>Returns the placement of each resource, keyed by resource name.</summary>
    public static IReadOnlyDictionary<string, Placement> Decide(ResourceTable table)
    {
        var rule = new PlacementRule(table);
        foreach (var node in table.Members.Keys) rule._load[node] = 0;
        foreach (var entry in table.Entries)
        {
            if (entry.Spec.With is null || table.Find(entry.Spec.With) is null) rule.PlaceGroup(entry);
        }

        return rule._placed;
    }

    private void PlaceGroup(ResourceEntry first)
    {
        List<ResourceEntry> group = [first];
        for (var i = 0; i < group.Count; i++)
            group.AddRange(table.Entries.Where(entry => entry.Spec.With == group[i].Spec.Name && !group.Contains(entry)));
        var wanted = group.Where(entry => !entry.IsStopped && !entry.IsRemoved).ToList();
        var placement = Place(first, wanted);
        Note(first, placement);
        foreach (var entry in group.Skip(1)) Note(entry, Follow(entry));
    }

    private void Note(ResourceEntry entry, Placement placement)
    {
        _placed[entry.Spec.Name] = placement;
        if (placement.Target is { } target && _load.TryGetValue(target, out var load)) _load[target] = load + 1;
    }

    private Placement Place(ResourceEntry first, List<ResourceEntry> group)
    {
        if (Unwanted(first) is { } unwanted) return unwanted;
        var obstacles = Obstacles(group);
        var free = Free(obstacles);
        if (free.Count == 0 && group.Count > 1)
        {
            obstacles = Obstacles([first]);
            free = Free(obstacles);
        }

        if (free.Count > 1)
        {
            obstacles.AddRange(WorseConnected(group, free));
            free = Free(obstacles);
        }

        if (free.Count > 0)
        {
            var (target, reason) = Choose(first, free);
            return new Placement(target, reason, obstacles);
        }

        var hasFailed = obstacles.Count > 0 && table.Members.Keys.All(node => IsFailedOn(first, node) || !MayRunOn(first, node));
        var why = obstacles.Count == 0 ? "no node is there" : string.Join("; ", obstacles.Select(obstacle => obstacle.Value));
        return new Placement(null, $"it can run nowhere: {why}", obstacles)
        {
            HasFailed = hasFailed && table.Members.Keys.Any(node => IsFailedOn(first, node)),
        };
    }

    private static Placement? Unwanted(ResourceEntry entry)
    {
        if (entry.IsRemoved) return new Placement(null, "the configuration does not have it any more", []);
        if (entry.IsHeld) return new Placement(entry.Owner, "an operator holds it: nothing is done to it", []);
        return entry.IsStopped ? new Placement(null, "an operator stopped it", []) : null;
    }

    private Placement Follow(ResourceEntry entry)
    {
        if (Unwanted(entry) is { } unwanted) return unwanted;
        var with = entry.Spec.With!;   // not null: the entry joined the group through this setting
        if (_placed[with].Target is not { } target) return new Placement(null, $"it runs with {with}, which runs nowhere", []);
        var obstacles = Obstacles([entry]);
        foreach (var (node, obstacle) in obstacles)
        {
            if (node == target)
                return new Placement(
                    null, $"it runs with {with}, and cannot run there: {obstacle}", obstacles)
                { HasFailed = IsFailedOn(entry, node) };
        }

        return new Placement(target, $"it runs with {with}", obstacles);
    }

    /// <summary>Returns an obstacle for each eligible node on which more of the group's probes fail than on the best node.</summary>
    private List<KeyValuePair<NodeId, string>> WorseConnected(List<ResourceEntry> group, List<NodeId> nodes)
    {
        var failed = nodes.ToDictionary(static node => node, node => group.Sum(entry => table.FailedProbes(entry, node)));
        var least = failed.Values.Min();
        return
        [
            .. failed.Where(each => each.Value > least)
                .Select(
                    each => KeyValuePair.Create(each.Key, $"more probes fail on node {each.Key} ({each.Value}) than elsewhere ({least})")),
        ];
    }

    private List<NodeId> Free(List<KeyValuePair<NodeId, string>> obstacles) =>
        [.. table.Members.Keys.Where(node => !obstacles.Exists(obstacle => obstacle.Key == node))];

    private List<KeyValuePair<NodeId, string>> Obstacles(List<ResourceEntry> group)
    {
        List<KeyValuePair<NodeId, string>> obstacles = [];
        foreach (var node in table.Members.Keys)
        {
            foreach (var entry in group)
            {
                if (Obstacle(entry, node) is not { } obstacle) continue;
                obstacles.Add(new KeyValuePair<NodeId, string>(node, obstacle));
                break;
            }
        }

        return obstacles;
    }

    private string? Obstacle(ResourceEntry entry, NodeId node)
    {
        var name = entry.Spec.Name;
        if (!MayRunOn(entry, node)) return $"node {node} is not among those where {name} may run";
        if (table.Standby.Contains(node)) return $"node {node} is in standby";
        if (table.Members[node].IsLeaving) return $"node {node} is leaving the cluster";
        if (table.Members[node].Keeper == KeeperState.None) return $"no keeper answers on node {node}";
        if (table.Members[node].Keeper == KeeperState.Starting && _isAnyKeeperThere)
            return $"the keeper of node {node} has not answered yet";
        if (IsFailedOn(entry, node))
            return $"{name} failed {entry.Failures[node].Count} times on node {node} ({entry.Failures[node].Reason})";
        return ApartFrom(entry, node) is { } other ? $"{other} is on node {node}, and {name} has to be apart from it" : null;
    }

    private string? ApartFrom(ResourceEntry entry, NodeId node)
    {
        foreach (var other in table.ApartFrom(entry))
        {
            if (_placed.TryGetValue(other.Spec.Name, out var placed) && placed.Target == node) return other.Spec.Name;
        }

        return null;
    }

    private static bool MayRunOn(ResourceEntry entry, NodeId node) => entry.Spec.Only.Count == 0 || entry.Spec.Only.Contains(node);

    private static bool IsFailedOn(ResourceEntry entry, NodeId node) =>
        entry.Failures.TryGetValue(node, out var failure) && failure.Count > entry.Spec.Restarts;

    private (NodeId Target, string Reason) Choose(ResourceEntry entry, List<NodeId> free)
    {
        if (entry.MovedTo is { } moved && free.Contains(moved)) return (moved, $"an operator moved it to node {moved}");
        var isHere = entry.Owner is { } at && free.Contains(at);
        var goesBack = entry.Spec.Failback == Failback.Always || entry.IsFailbackDue;
        if (isHere && !goesBack) return (entry.Owner!.Value, entry.Why);
        foreach (var preferred in entry.Spec.Prefer)
        {
            if (free.Contains(preferred)) return (preferred, $"node {preferred} is the first of those it prefers that can run it");
        }

        if (isHere) return (entry.Owner!.Value, entry.Why);
        var least = free.MinBy(node => _load[node]);
        return (least, free.Count == 1 ? $"node {least} is the only one that can run it" : $"node {least} has the least to do");
    }
}
