using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Legacy;

/// <summary>Where a resource should run, and why.</summary>
/// <param name="Target">The node; null if there is none.</param>
/// <param name="Reason">A sentence that explains the choice.</param>
/// <param name="Obstacles">The members on which the resource cannot run, with the reasons.</param>
internal sealed record LegacyPlacement(NodeId? Target, string Reason, IReadOnlyList<LegacyObstacle> Obstacles)
{
    /// <summary>The resource has no target because of its failures.</summary>
    public bool HasFailed { get; init; }
}

/// <summary>Places all resources. The result is a pure function of the table, and so the same on every member.</summary>
/// <remarks>
/// A colocation group is placed as a unit, on a node that can run all of it. If there is no such node, only the leader counts.
/// Different releases decide side by side during a rolling upgrade, so the results and their reasons must never change.
/// </remarks>
internal sealed class LegacyPlacementRule(LegacyResourceTable table)
{
    private readonly Dictionary<string, LegacyPlacement> _placed = [];
    private readonly Dictionary<NodeId, int> _load = [];
    private readonly bool _isAnyKeeperThere = table.Members.Values.Any(member => member.Keeper == KeeperState.Answering);
    private List<NodeId>? _allMembers;   // set once a group without constraints has found every member eligible

    /// <summary>Returns the placements by resource name.</summary>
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
        Record(first, placement);
        foreach (var entry in group.Skip(1)) Record(entry, Follow(entry));
    }

    private void Record(LegacyResourceEntry entry, LegacyPlacement placement)
    {
        _placed[entry.Spec.Name] = placement;
        if (placement.Target is { } target && _load.TryGetValue(target, out var load)) _load[target] = load + 1;
    }

    private LegacyPlacement Place(LegacyResourceEntry first, List<LegacyResourceEntry> group)
    {
        if (PlaceByOperator(first) is { } unwanted) return unwanted;
        var (eligible, obstacles) = FindEligible(group);
        if (eligible.Count == 0 && group.Count > 1) (eligible, obstacles) = FindEligible([first]);
        if (eligible.Count > 1) ExcludeWorseConnected(group, eligible, obstacles);

        if (eligible.Count > 0)
        {
            var (target, reason) = Choose(first, group, eligible);
            return new LegacyPlacement(target, reason, obstacles);
        }


        var why = obstacles.Count == 0 ? "no node is there" : string.Join("; ", obstacles.Select(static obstacle => obstacle.Reason));
        return new LegacyPlacement(null, $"it can run nowhere: {why}", obstacles)
        { HasFailed = obstacles.Exists(static obstacle => obstacle.IsFailure) };
    }

    private static LegacyPlacement? PlaceByOperator(LegacyResourceEntry entry)
    {
        if (entry.IsRemoved) return new LegacyPlacement(null, "the configuration does not have it any more", []);
        if (entry.IsHandsOff) return new LegacyPlacement(entry.Owner, "an operator holds it: nothing is done to it", []);
        return entry.IsStopped ? new LegacyPlacement(null, "an operator stopped it", []) : null;
    }

    private LegacyPlacement Follow(LegacyResourceEntry entry)
    {
        if (PlaceByOperator(entry) is { } unwanted) return unwanted;
        var with = entry.Spec.With!;   // a follower always has a leader
        if (_placed[with].Target is not { } target) return new LegacyPlacement(null, $"it runs with {with}, which runs nowhere", []);
        var (_, obstacles) = FindEligible([entry]);
        foreach (var obstacle in obstacles)
        {
            if (obstacle.Node == target)
            {
                return new LegacyPlacement(null, $"it runs with {with}, and cannot run there: {obstacle.Reason}", obstacles)
                { HasFailed = entry.IsFailedOn(target) };
            }
        }


        return new LegacyPlacement(target, $"it runs with {with}", obstacles);
    }

    /// <summary>Excludes the nodes on which more connectivity probes fail than on the best eligible node.</summary>
    private void ExcludeWorseConnected(List<LegacyResourceEntry> group, List<NodeId> eligible, List<LegacyObstacle> obstacles)
    {
        var probed = group.FindAll(static entry => entry.Spec.Probes.Count > 0);
        if (probed.Count == 0) return;
        var failed = eligible.ToDictionary(static node => node, node => probed.Sum(entry => table.FailedProbes(entry, node)));
        var least = failed.Values.Min();
        eligible.RemoveAll(node => failed[node] > least);
        obstacles.AddRange(failed.Where(each => each.Value > least)
            .Select(each => new LegacyObstacle(each.Key, ObstacleKind.WorseConnected, "", Failed: each.Value, Least: least)));
    }

    /// <summary>Returns the members that can run the whole group, and the obstacles of the others, both in ascending order.</summary>
    private (List<NodeId> Free, List<LegacyObstacle> Obstacles) FindEligible(List<LegacyResourceEntry> group)
    {
        var occupied = group.ConvertAll(FindOccupied);
        var isUnconstrained = group is [{ Failures.Count: 0, Spec.Only.Count: 0 }] && occupied[0] is null;
        if (isUnconstrained && _allMembers is not null) return ([.. _allMembers], []);
        List<NodeId> eligible = new(table.Members.Count);
        List<LegacyObstacle> obstacles = [];
        foreach (var (node, facts) in table.Members)
        {
            LegacyObstacle? obstacle = null;
            for (var i = 0; i < group.Count && obstacle is null; i++) obstacle = ObstacleTo(group[i], node, facts, occupied[i]);
            if (obstacle is { } found) obstacles.Add(found);
            else eligible.Add(node);
        }

        if (isUnconstrained && obstacles.Count == 0) _allMembers = [.. eligible];
        return (eligible, obstacles);
    }

    private LegacyObstacle? ObstacleTo(LegacyResourceEntry entry, NodeId node, MemberFacts facts, Dictionary<NodeId, string>? occupied)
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
        return occupied?.GetValueOrDefault(node) is { } other ? new LegacyObstacle(node, ObstacleKind.Apart, name, other) : null;
    }

    /// <summary>
    /// Returns the nodes that anti-colocation excludes, each with the first conflicting resource; null if there are none.
    /// </summary>
    private Dictionary<NodeId, string>? FindOccupied(LegacyResourceEntry entry)
    {
        Dictionary<NodeId, string>? occupied = null;
        foreach (var other in table.ApartFrom(entry))
        {
            if (FindTarget(other) is { } target) (occupied ??= []).TryAdd(target, other.Spec.Name);
        }


        return occupied;
    }

    /// <summary>Returns a resource's target if it is already known. A held resource stays where it is.</summary>
    private NodeId? FindTarget(LegacyResourceEntry entry) =>
        _placed.TryGetValue(entry.Spec.Name, out var placed) ? placed.Target
        : entry.IsHandsOff && table.Rules >= ProtocolVersions.V3 ? entry.Owner
        : null;

    /// <summary>Returns the nodes on which the group would evict nothing, or all of them if there is no such node.</summary>
    private List<NodeId> PreferWithoutEviction(List<LegacyResourceEntry> group, List<NodeId> eligible)
    {
        if (table.Rules < ProtocolVersions.V3) return eligible;
        var disturbed = group.SelectMany(table.ApartFrom).Where(other => !_placed.ContainsKey(other.Spec.Name))
            .Select(static other => other.Owner).ToHashSet();
        var quiet = eligible.FindAll(node => !disturbed.Contains(node));
        return quiet.Count > 0 ? quiet : eligible;
    }

    private (NodeId Target, string Reason) Choose(LegacyResourceEntry entry, List<LegacyResourceEntry> group, List<NodeId> eligible)
    {
        if (entry.MovedTo is { } moved && eligible.Contains(moved)) return (moved, $"an operator moved it to node {moved}");
        if (entry.Owner is null && entry.Spec.Type is "systemd" or "script" && table.Beside(entry) is [var only] && eligible.Contains(only))
            return (only, $"it runs on node {only} already, and the cluster takes it over there");
        var isHere = entry.Owner is { } at && eligible.Contains(at);
        var failsBack = entry.Spec.Failback == Failback.Always || entry.IsFailbackDue;
        if (isHere && !failsBack) return (entry.Owner!.Value, entry.Why);
        foreach (var preferred in entry.Spec.Prefer)
        {
            table.Steps++;
            if (eligible.BinarySearch(preferred) >= 0)
                return (preferred, $"node {preferred} is the first of those it prefers that can run it");
        }


        if (isHere) return (entry.Owner!.Value, entry.Why);
        var least = PreferWithoutEviction(group, eligible).MinBy(node => _load[node]);
        return (least, eligible.Count == 1 ? $"node {least} is the only one that can run it" : $"node {least} has the least to do");
    }
}
