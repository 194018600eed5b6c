using Membership.Links;

namespace Membership.Failover.Placement;

/// <summary>Decides where all instances should be. It is a pure function, so every member gets the same result.</summary>
/// <remarks>
/// Instances tied by <c>with</c> are placed as a group: a node must suit all of them, unless no node does. A wish that cannot be carried
/// out displaces nothing: a blocked instance evicts no other, and a running one does not leave for a node on which it could not start.
/// A group that is on a node keeps its capacity there, and the others get what is left in table order.
/// </remarks>
internal sealed class PlacementPlanner(IReadOnlyList<PlacementFacts> facts, Candidate[] members)
{
    /// <summary>The work of one placement with 500 resources and 64 nodes, if constraints name few resources.</summary>
    public const int StepsMax = 100_000;

    private readonly NodeId[] _nodes = Array.ConvertAll(members, static member => member.Node);
    private readonly Wish?[] _wishes = new Wish?[facts.Count];
    private readonly bool[] _isBlocked = new bool[facts.Count];   // by instance, including through its leader
    private readonly int[] _load = new int[members.Length];       // by member
    private readonly bool _isAnyUnhealthy = Array.Exists(members, static member => member.Unhealthy.Count > 0);
    private readonly CapacityLedger _capacity = new();
    private long _steps;

    /// <summary>Returns a wish for each instance, and the number of steps that it took.</summary>
    /// <param name="instances">All instances.</param>
    /// <param name="facts">The facts about each instance, in the same order.</param>
    /// <param name="members">The members, in ascending order.</param>
    public static (Wish[] Wishes, long Steps) Place(
        IReadOnlyList<Instance> instances, IReadOnlyList<PlacementFacts> facts, Candidate[] members)
    {
        var planner = new PlacementPlanner(facts, members);
        foreach (var instance in instances)
        {
            if (instance.Spec.Needs.Count > 0) planner._capacity.Charge(instance, planner.FindOccupiedNode(instance));
        }

        foreach (var instance in instances)
        {
            if (instance.Clone is not null) planner.PlaceCopy(instance);
            else if (instance.Leader is null) planner.PlaceGroup(instance);
        }

        return (Array.ConvertAll(planner._wishes, static wish => wish ?? Wish.NotDecided), planner._steps);
    }

    /// <summary>A follower that has not started yet, or is restarting, keeps its capacity on the node of its group.</summary>
    private NodeId? FindOccupiedNode(Instance instance) =>
        facts[instance.Index].Occupies ?? (facts[instance.Index].IsWanted ? facts[instance.FindHead().Index].Occupies : null);

    /// <summary>Returns the wish for a copy. An instance that needs the copy may ask for it ahead of the table order.</summary>
    private Wish PlaceCopy(Instance copy)
    {
        if (_wishes[copy.Index] is { } placed) return placed;
        _wishes[copy.Index] = Wish.NotDecided;   // ends a cycle of with_copy, which only damaged bytes can form
        var wish = FindFixedWish(facts[copy.Index]) ?? PlaceOnOwnNode(copy);
        Record(copy, wish);
        return wish;
    }

    private Wish PlaceOnOwnNode(Instance copy)
    {
        var node = copy.Spec.Only[0];
        if (facts[copy.Index].RestartingOn is { } restarting) return new Wish(restarting, PlacementCause.DaemonRestarting, []);
        if (IndexOf(node) is not (>= 0 and var member)) return new Wish(null, PlacementCause.NodeUnavailable, []);
        var obstacle = FindObstacle(copy, members[member], taken: null)
            ?? (members[member].IsReadinessCertain ? FindNotReady([copy], members[member]) : null);
        if (obstacle is not { } found) return new Wish(node, PlacementCause.OnlyCandidate, []);
        var cause = found.Kind == members[member].Obstacle ? PlacementCause.NodeUnavailable : PlacementCause.NoEligibleNode;
        return new Wish(null, cause, [found]) { HasFailed = found.IsFailure };
    }

    private void PlaceGroup(Instance head)
    {
        var group = head.CollectGroup();
        foreach (var instance in group)
        {
            if (!facts[instance.Index].IsHeld) _capacity.Charge(instance, null);
        }

        Record(head, PlaceHead(head, group.FindAll(instance => facts[instance.Index].IsWanted)));
        for (var i = 1; i < group.Count; i++) Record(group[i], Follow(group[i]));
    }

    private void Record(Instance instance, Wish wish)
    {
        _wishes[instance.Index] = wish;
        if (!facts[instance.Index].IsHeld) _capacity.Charge(instance, wish.Target);
        _isBlocked[instance.Index] = facts[instance.Index].IsBlocked || (instance.Leader is { } leader && _isBlocked[leader.Index]);
        if (wish.Target is { } target && IndexOf(target) is >= 0 and var member) _load[member]++;
    }

    private Wish PlaceHead(Instance head, List<Instance> group)
    {
        var own = facts[head.Index];
        if (FindFixedWish(own) is { } wish) return wish;
        if (own.RestartingOn is { } restarting) return new Wish(restarting, PlacementCause.DaemonRestarting, []);
        var (eligible, obstacles) = FindEligiblePreferringReady(group);
        if (eligible.Count == 0 && group.Count > 1) (eligible, obstacles) = FindEligiblePreferringReady([head]);
        if (eligible.Count == 0)
            return new Wish(null, PlacementCause.NoEligibleNode, obstacles) { HasFailed = obstacles.Exists(static each => each.IsFailure) };

        var couldStay = own.Holder is { } holder && eligible.Contains(IndexOf(holder));
        if (couldStay) DropWithoutRunningCopies(group, own.Holder, eligible, obstacles);
        if (eligible.Count > 1) DropWorseConnected(group, eligible, obstacles);
        var (target, cause) = Choose(head, group, eligible);
        if (!couldStay || target == own.Holder || group.TrueForAll(instance => CanMove(facts[instance.Index], target)))
            return new Wish(target, cause, obstacles);
        return new Wish(own.Holder, own.HolderCause, obstacles) { DeferredTarget = target };
    }

    private static bool CanMove(PlacementFacts own, NodeId target) => !own.IsPinned || own.OnlyMovableTo == target;

    /// <summary>Returns the wish for an instance that the configuration or an operator has taken out of placement, or null.</summary>
    private static Wish? FindFixedWish(PlacementFacts own)
    {
        if (own.IsRemoved) return new Wish(null, PlacementCause.Removed, []);
        if (own.IsHeld) return new Wish(own.Holder, PlacementCause.Held, []);
        return own.IsStopped ? new Wish(null, PlacementCause.Stopped, []) : null;
    }

    private Wish Follow(Instance follower)
    {
        if (FindFixedWish(facts[follower.Index]) is { } wish) return wish;

        // Not null: a follower has a leader, which is placed before it.
        if (_wishes[follower.Leader!.Index]!.Target is not { } target) return new Wish(null, PlacementCause.LeaderNotPlaced, []);
        var (_, obstacles) = FindEligible([follower], mustBeReady: false);
        var index = obstacles.FindIndex(obstacle => obstacle.Node == target);
        if (index < 0) return new Wish(target, PlacementCause.Colocated, obstacles);
        (obstacles[0], obstacles[index]) = (obstacles[index], obstacles[0]);
        return new Wish(null, PlacementCause.CannotFollow, obstacles) { HasFailed = FindFinalFailure(follower, target) is not null };
    }

    private (List<int> Eligible, List<Obstacle> Obstacles) FindEligiblePreferringReady(List<Instance> group)
    {
        var ready = FindEligible(group, mustBeReady: true);
        var needsLastResort = ready.Eligible.Count == 0 && ready.Obstacles.Exists(static each => each.Kind == ObstacleKind.NotReady);
        return needsLastResort ? FindEligible(group, mustBeReady: false) : ready;
    }

    /// <summary>Returns the indexes of the members that can run all these instances, and the first obstacle on each other member.</summary>
    private (List<int> Eligible, List<Obstacle> Obstacles) FindEligible(List<Instance> group, bool mustBeReady)
    {
        List<int> eligible = new(members.Length);
        List<Obstacle> obstacles = [];
        var taken = group.ConvertAll(FindTakenNodes);
        var needing = group.FindAll(instance => instance.Spec.Needs.Count > 0 && !facts[instance.Index].IsHeld);
        var needs = needing.Count == 0 ? null : CapacityLedger.Sum(needing);
        for (var member = 0; member < members.Length; member++)
        {
            Obstacle? obstacle = null;
            for (var i = 0; i < group.Count && obstacle is null; i++) obstacle = FindObstacle(group[i], members[member], taken[i]);
            if (obstacle is null && needs is not null) obstacle = FindShortage(needing, needs, _nodes[member]);
            if (obstacle is null && (mustBeReady || members[member].IsReadinessCertain)) obstacle = FindNotReady(group, members[member]);
            if (obstacle is { } found) obstacles.Add(found);
            else eligible.Add(member);
        }

        return (eligible, obstacles);
    }

    private Obstacle? FindObstacle(Instance instance, in Candidate member, Dictionary<NodeId, string>? taken)
    {
        _steps++;
        var (node, name) = (member.Node, instance.Name);
        if (!instance.MayRunOn(node)) return new Obstacle(node, ObstacleKind.NotAmongItsNodes, name, instance.Spec.OnlyAttributes);
        if (member.Obstacle is { } kind) return new Obstacle(node, kind, name);
        if (FindFinalFailure(instance, node) is { } failure) return new Obstacle(node, ObstacleKind.Failed, name, failure);
        foreach (var clone in instance.RequiredClones)
        {
            _steps++;
            if (clone.FindCopyOn(node) is not { } copy || PlaceCopy(copy).Target is null)
                return new Obstacle(node, ObstacleKind.NoCopy, name, clone.Name);
        }

        return taken?.GetValueOrDefault(node) is { } other ? new Obstacle(node, ObstacleKind.Apart, name, other) : null;
    }

    /// <summary>Instances that are all on the node already stay there, even if its capacity has been lowered since.</summary>
    private Obstacle? FindShortage(List<Instance> needing, List<(CapacityNeed, long)> needs, NodeId node)
    {
        _steps += needs.Count;
        return _capacity.FindShortage(needs, node) is { } shortage && needing.Exists(instance => facts[instance.Index].Occupies != node)
            ? new Obstacle(node, ObstacleKind.NoCapacity, needing.Count == 1 ? needing[0].Name : "", shortage)
            : null;
    }

    /// <summary>A group that can stay does not move to a member until the copies that it needs have started there.</summary>
    private void DropWithoutRunningCopies(List<Instance> group, NodeId? holder, List<int> eligible, List<Obstacle> obstacles)
    {
        foreach (var instance in group)
        {
            foreach (var clone in instance.RequiredClones)
            {
                var waiting = eligible.FindAll(member =>
                    _nodes[member] != holder && clone.FindCopyOn(_nodes[member]) is { } copy && !facts[copy.Index].IsRunning);
                eligible.RemoveAll(waiting.Contains);
                obstacles.AddRange(waiting.Select(member => new Obstacle(_nodes[member], ObstacleKind.NoCopy, instance.Name, clone.Name)));
            }
        }
    }

    /// <summary>A running instance stays where it is, even if its program is being replaced at the moment.</summary>
    private Obstacle? FindNotReady(List<Instance> group, in Candidate member)
    {
        if (member.NotReady is not { } causes) return null;
        foreach (var instance in group)
        {
            _steps++;
            if (facts[instance.Index].Holder != member.Node && causes.TryGetValue(instance.Name, out var cause))
                return new Obstacle(member.Node, ObstacleKind.NotReady, instance.Name, cause);
        }

        return null;
    }

    /// <summary>Returns the instance's failure record on a node if it has used up its restarts there, or null.</summary>
    private ResourceFailure? FindFinalFailure(Instance instance, NodeId node) =>
        facts[instance.Index].Failures?.GetValueOrDefault(node) is { } failure && failure.Count > instance.Spec.Restarts ? failure : null;

    /// <summary>Returns the nodes taken by instances that this one must be apart from, with the first on each; null if none.</summary>
    private Dictionary<NodeId, string>? FindTakenNodes(Instance instance)
    {
        Dictionary<NodeId, string>? taken = null;
        _steps += instance.ApartFrom.Count;
        foreach (var other in instance.ApartFrom)
        {
            // An instance on hold stays where it is, even if it is placed later.
            var target = _wishes[other.Index] is { } wish ? wish.Target : facts[other.Index].IsHeld ? facts[other.Index].Holder : null;
            if (target is not { } node || (_isBlocked[other.Index] && facts[instance.Index].Holder == node)) continue;
            (taken ??= []).TryAdd(node, other.Name);
        }

        return taken;
    }

    /// <summary>Keeps only the members with the fewest failing connectivity probes of the group and red health attributes.</summary>
    private void DropWorseConnected(List<Instance> group, List<int> eligible, List<Obstacle> obstacles)
    {
        if (!_isAnyUnhealthy && !group.Exists(static instance => instance.Spec.Probes.Count > 0)) return;
        var probes = group.SelectMany(static instance => instance.Spec.Probes).ToList();
        var failed = eligible.ConvertAll(member =>
            (Member: member, Count: probes.Count(members[member].FailedProbes.Contains) + members[member].Unhealthy.Count));
        var fewest = failed.Min(static each => each.Count);
        foreach (var (member, count) in failed.Where(each => each.Count > fewest))
        {
            eligible.Remove(member);
            obstacles.Add(members[member].Unhealthy is [var attribute, ..]
                ? new Obstacle(_nodes[member], ObstacleKind.Unhealthy, "", attribute)
                : new Obstacle(_nodes[member], ObstacleKind.WorseConnected, "", failed: count, least: fewest));
        }
    }

    private (NodeId Target, PlacementCause Cause) Choose(Instance head, List<Instance> group, List<int> eligible)
    {
        var own = facts[head.Index];
        if (own.MovedTo is { } moved && IsEligible(moved)) return (moved, PlacementCause.Moved);

        // A group stays until its copies are adopted. If it failed back earlier, the same copies would draw it here again, endlessly.
        foreach (var instance in group)
        {
            if (facts[instance.Index].AdoptableOn is { } running && (own.Holder ?? running) == running && IsEligible(running))
                return (running, own.Holder is null ? PlacementCause.Adopted : own.HolderCause);
        }

        if (own is { Holder: null, ReturnsTo: { } earlier } && IsEligible(earlier)) return (earlier, PlacementCause.AlreadyRunning);
        var staying = (own.Holder.GetValueOrDefault(), own.HolderCause);
        var canStay = own.Holder is { } holder && IsEligible(holder);
        if (canStay && head.Spec.Failback != Failback.Always && !own.IsFailbackDue) return staying;
        foreach (var preferred in head.Spec.Prefer)
        {
            _steps++;
            if (IsEligible(preferred)) return (preferred, PlacementCause.Preferred);
        }

        if (canStay) return staying;
        var least = _nodes[PreferUndisturbed(group, eligible).MinBy(member => _load[member])];
        return (least, eligible.Count == 1 ? PlacementCause.OnlyCandidate : PlacementCause.LeastLoaded);

        bool IsEligible(NodeId node) => IndexOf(node) is >= 0 and var member && eligible.BinarySearch(member) >= 0;
    }

    /// <summary>Returns the members from which the group would evict nothing that is placed later, or all if there are none.</summary>
    private List<int> PreferUndisturbed(List<Instance> group, List<int> eligible)
    {
        var disturbed = group.SelectMany(static instance => instance.ApartFrom)
            .Where(other => _wishes[other.Index] is null)
            .Select(other => facts[other.Index].Holder)
            .ToHashSet();
        var undisturbed = disturbed.Count == 0 ? eligible : eligible.FindAll(member => !disturbed.Contains(_nodes[member]));
        return undisturbed.Count > 0 ? undisturbed : eligible;
    }

    /// <summary>Returns the index of a member, or a negative number if the node is absent.</summary>
    private int IndexOf(NodeId node) => Array.BinarySearch(_nodes, node);
}
