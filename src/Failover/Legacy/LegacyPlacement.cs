using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <summary>Where a resource should be, and why.</summary>
/// <param name="Target">Null: nowhere.</param>
/// <param name="Reason">One sentence.</param>
/// <param name="Obstacles">Of each member where it cannot be: why not.</param>
internal sealed record LegacyPlacement(NodeId? Target, string Reason, IReadOnlyList<LegacyObstacle> Obstacles)
{
    /// <summary>It would have a target if it had not failed there too often.</summary>
    public bool HasFailed { get; init; }
}

/// <summary>Where all resources should be: one pure function of the table, the same on every node.</summary>
/// <remarks>
/// Resources tied by <c>with</c> are placed as one: where one of them cannot run none does, unless there is no such node at all.
/// Members run different versions during an upgrade and decide beside each other: every version has to give the same answers, to the letter of the reason.
/// </remarks>
internal sealed class LegacyPlacementRule(LegacyResourceTable table)
{
    private readonly Dictionary<string, LegacyPlacement> _placed = [];
    private readonly Dictionary<NodeId, int> _load = [];
    private readonly bool _isAnyKeeperThere = table.Members.Values.Any(member => member.Keeper == KeeperState.Answering);

    /// <summary>By name.</summary>
    public static IReadOnlyDictionary<string, LegacyPlacement> Decide(LegacyResourceTable table)
    {
        var rule = new LegacyPlacementRule(table);
        foreach (var node in table.Members.Keys) rule._load[node] = 0;
        foreach (var entry in table.Entries)
        {
            if (entry.Spec.With is null || table.Find(entry.Spec.With) is null) rule.PlaceGroup(entry);
        }

        return rule._placed;
    }

    private void PlaceGroup(LegacyResourceEntry first)
    {
        List<LegacyResourceEntry> group = [first];
        for (var i = 0; i < group.Count; i++) group.AddRange(table.FollowersOf(group[i]));
        var wanted = group.Where(entry => !entry.IsStopped && !entry.IsRemoved).ToList();
        var placement = Place(first, wanted);
        Note(first, placement);
        foreach (var entry in group.Skip(1)) Note(entry, Follow(entry));
    }

    private void Note(LegacyResourceEntry entry, LegacyPlacement placement)
    {
        _placed[entry.Spec.Name] = placement;
        if (placement.Target is { } target && _load.TryGetValue(target, out var load)) _load[target] = load + 1;
    }

    private LegacyPlacement Place(LegacyResourceEntry first, List<LegacyResourceEntry> group)
    {
        if (Unwanted(first) is { } unwanted) return unwanted;
        var (free, obstacles) = Look(group);
        if (free.Count == 0 && group.Count > 1) (free, obstacles) = Look([first]);
        if (free.Count > 1) LeaveWorseConnected(group, free, obstacles);

        if (free.Count > 0)
        {
            var (target, reason) = Choose(first, group, free);
            return new LegacyPlacement(target, reason, obstacles);
        }

        var why = obstacles.Count == 0 ? "no node is there" : string.Join("; ", obstacles.Select(static obstacle => obstacle.Reason));
        return new LegacyPlacement(null, $"it can run nowhere: {why}", obstacles) { HasFailed = obstacles.Exists(static obstacle => obstacle.IsFailure) };
    }

    private static LegacyPlacement? Unwanted(LegacyResourceEntry entry)
    {
        if (entry.IsRemoved) return new LegacyPlacement(null, "the configuration does not have it any more", []);
        if (entry.IsHandsOff) return new LegacyPlacement(entry.Owner, "an operator holds it: nothing is done to it", []);
        return entry.IsStopped ? new LegacyPlacement(null, "an operator stopped it", []) : null;
    }

    private LegacyPlacement Follow(LegacyResourceEntry entry)
    {
        if (Unwanted(entry) is { } unwanted) return unwanted;
        var with = entry.Spec.With!;   // it was found by it
        if (_placed[with].Target is not { } target) return new LegacyPlacement(null, $"it runs with {with}, which runs nowhere", []);
        var (_, obstacles) = Look([entry]);
        foreach (var obstacle in obstacles)
        {
            if (obstacle.Node == target) return new LegacyPlacement(null, $"it runs with {with}, and cannot run there: {obstacle.Reason}", obstacles) { HasFailed = entry.IsFailedOn(target) };
        }

        return new LegacyPlacement(target, $"it runs with {with}", obstacles);
    }

    /// <summary>Of nodes that could all run it those do not count on which more of its probes fail than on the best.</summary>
    private void LeaveWorseConnected(List<LegacyResourceEntry> group, List<NodeId> free, List<LegacyObstacle> obstacles)
    {
        var probed = group.FindAll(static entry => entry.Spec.Probes.Count > 0);
        if (probed.Count == 0) return;
        var failed = free.ToDictionary(static node => node, node => probed.Sum(entry => table.FailedProbes(entry, node)));
        var least = failed.Values.Min();
        free.RemoveAll(node => failed[node] > least);
        obstacles.AddRange(failed.Where(each => each.Value > least)
            .Select(each => new LegacyObstacle(each.Key, ObstacleKind.WorseConnected, "", Failed: each.Value, Least: least)));
    }

    /// <summary>Members that could run all of these, and of the others why not; both ascending.</summary>
    private (List<NodeId> Free, List<LegacyObstacle> Obstacles) Look(List<LegacyResourceEntry> group)
    {
        List<NodeId> free = [];
        List<LegacyObstacle> obstacles = [];
        var taken = group.ConvertAll(Taken);
        foreach (var (node, facts) in table.Members)
        {
            LegacyObstacle? obstacle = null;
            for (var i = 0; i < group.Count && obstacle is null; i++) obstacle = ObstacleTo(group[i], node, facts, taken[i]);
            if (obstacle is { } found) obstacles.Add(found);
            else free.Add(node);
        }

        return (free, obstacles);
    }

    private LegacyObstacle? ObstacleTo(LegacyResourceEntry entry, NodeId node, MemberFacts facts, Dictionary<NodeId, string>? taken)
    {
        table.Steps++;
        var name = entry.Spec.Name;
        if (!entry.MayRunOn(node)) return new LegacyObstacle(node, ObstacleKind.NotAmongItsNodes, name);
        if (table.Standby.Contains(node)) return new LegacyObstacle(node, ObstacleKind.Standby, name);
        if (facts.IsLeaving) return new LegacyObstacle(node, ObstacleKind.Leaving, name);
        if (table.IsGoing(node)) return new LegacyObstacle(node, ObstacleKind.Going, name);
        if (facts.Keeper == KeeperState.None) return new LegacyObstacle(node, ObstacleKind.NoKeeper, name);
        if (facts.Keeper == KeeperState.Starting && _isAnyKeeperThere) return new LegacyObstacle(node, ObstacleKind.KeeperStarts, name);
        if (entry.IsFailedOn(node)) return new LegacyObstacle(node, ObstacleKind.Failed, name, entry.Failures[node]);
        return taken?.GetValueOrDefault(node) is { } other ? new LegacyObstacle(node, ObstacleKind.Apart, name, other) : null;
    }

    /// <summary>Nodes with something that a resource has to be apart from, and the first such thing on each; null: none.</summary>
    private Dictionary<NodeId, string>? Taken(LegacyResourceEntry entry)
    {
        Dictionary<NodeId, string>? taken = null;
        foreach (var other in table.ApartFrom(entry))
        {
            if (PlaceOf(other) is { } target) (taken ??= []).TryAdd(target, other.Spec.Name);
        }

        return taken;
    }

    /// <summary>Where it will be, as far as that is known: what an operator holds stays.</summary>
    private NodeId? PlaceOf(LegacyResourceEntry entry) =>
        _placed.TryGetValue(entry.Spec.Name, out var placed) ? placed.Target : entry.IsHandsOff && table.Rules >= ProtocolVersions.V3 ? entry.Owner : null;

    /// <summary>Nodes from which nothing has to go that is not placed yet; all, where there is no such node.</summary>
    private List<NodeId> Undisturbed(List<LegacyResourceEntry> group, List<NodeId> free)
    {
        if (table.Rules < ProtocolVersions.V3) return free;
        var disturbed = group.SelectMany(table.ApartFrom).Where(other => !_placed.ContainsKey(other.Spec.Name)).Select(static other => other.Owner).ToHashSet();
        var quiet = free.FindAll(node => !disturbed.Contains(node));
        return quiet.Count > 0 ? quiet : free;
    }

    private (NodeId Target, string Reason) Choose(LegacyResourceEntry entry, List<LegacyResourceEntry> group, List<NodeId> free)
    {
        if (entry.MovedTo is { } moved && free.Contains(moved)) return (moved, $"an operator moved it to node {moved}");
        if (entry.Owner is null && entry.Spec.Type is "systemd" or "script" && table.Beside(entry) is [var only] && free.Contains(only)) return (only, $"it runs on node {only} already, and the cluster takes it over there");
        var isHere = entry.Owner is { } at && free.Contains(at);
        var goesBack = entry.Spec.Failback == Failback.Always || entry.IsFailbackDue;
        if (isHere && !goesBack) return (entry.Owner!.Value, entry.Why);
        foreach (var preferred in entry.Spec.Prefer)
        {
            table.Steps++;
            if (free.BinarySearch(preferred) >= 0) return (preferred, $"node {preferred} is the first of those it prefers that can run it");
        }

        if (isHere) return (entry.Owner!.Value, entry.Why);
        var least = Undisturbed(group, free).MinBy(node => _load[node]);
        return (least, free.Count == 1 ? $"node {least} is the only one that can run it" : $"node {least} has the least to do");
    }
}
