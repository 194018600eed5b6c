using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>Decides where all instances should be. It is a pure function, so every member gets the same result.</summary>
/// <remarks>
/// Instances tied by <c>with</c> are placed as a group: a node must suit all of them, unless no node does. A wish that cannot be carried
/// out displaces nothing: a blocked instance evicts no other, and a running one does not leave for a node on which it could not start.
/// A group that is on a node keeps its capacity there, and the others get what is left in table order. A set (<c>same_node_as</c>) is a
/// group that has a node even if its head cannot run there.
/// </remarks>
internal sealed class PlacementPlanner(IReadOnlyList<PlacementFacts> facts, Candidate[] members)
{
    /// <summary>The work of one placement with 500 resources and 64 nodes, if constraints name few resources.</summary>
    public const int StepsMax = 100_000;

    private readonly NodeId[] _nodes = Array.ConvertAll(members, static member => member.Node);
    private readonly Wish?[] _wishes = new Wish?[facts.Count];
    private readonly List<int> _allMembers = [.. Enumerable.Range(0, members.Length)];
    private readonly bool[] _isBlocked = new bool[facts.Count];   // by instance, including through its leader
    private readonly int[] _load = new int[members.Length];       // by member
    private readonly CapacityLedger _capacity = new();
    private long _steps;

    private NodeFilter Filter => field ??= new NodeFilter(facts, members, _wishes, _isBlocked, _capacity, PlaceCopy);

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
            planner.AddToHoldersLoad(instance, 1);
            if (instance.Spec.Needs.Count > 0) planner._capacity.Charge(instance, planner.FindOccupiedNode(instance));
        }

        foreach (var instance in instances)
        {
            if (instance.Clone is not null) planner.PlaceCopy(instance);
            else if (instance.Leader is null) planner.PlaceGroup(instance);
        }

        return (Array.ConvertAll(planner._wishes, static wish => wish ?? Wish.NotDecided), planner._steps + planner.Filter.Steps);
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
        if (Filter.FindObstacleForCopy(copy, members[member]) is not { } found) return new Wish(node, PlacementCause.OnlyCandidate, []);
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

        // An unwanted head has a fixed wish, so a group of one needs no filtering.
        var wish = KeepForRepair(head, group) ?? PlaceHead(head, group.Count == 1 ? group : group.FindAll(HasInfluence));
        Record(head, FailInSet(head, wish));
        foreach (var follower in group.Skip(1))
        {
            // Not null: a follower has a leader, which is placed before it.
            var leading = facts[follower.Index].IsInSet ? wish : _wishes[follower.Leader!.Index]!;
            Record(follower, FailInSet(follower, Follow(follower, leading.Target)));
        }
    }

    /// <summary>A group with a member under repair leaves its node only if its head has to, or if an operator moves it.</summary>
    private Wish? KeepForRepair(Instance head, List<Instance> group)
    {
        if (facts[head.Index] is not { Holder: { } holder, IsStopping: false } own || !IsUnderRepairOn(holder, group)) return null;
        if (FindFixedWish(own) is not null) return null;
        if (own.MovedTo is { } moved && Filter.FindEligiblePreferringReady(group.FindAll(HasInfluence)).Eligible.Contains(IndexOf(moved)))
            return null;

        // A new or changed member may only be mistyped, so it does not keep the others from failing over.
        var isProven = group.Exists(member => facts[member.Index] is { IsUnproven: false } each && each.KeepsGroupOn == holder);
        var (eligible, obstacles) =
            Filter.FindEligible(isProven ? [head] : group.FindAll(member => member == head || HasInfluence(member)), mustBeReady: false);
        return eligible.Contains(IndexOf(holder)) ? new Wish(holder, own.HolderCause, obstacles) : null;
    }

    private bool IsUnderRepairOn(NodeId node, List<Instance> group) => group.Exists(member => facts[member.Index].KeepsGroupOn == node);

    /// <summary>Takes the target from a member of a set that has used up its restarts there. The other members keep it.</summary>
    private Wish FailInSet(Instance member, Wish wish) =>
        facts[member.Index] is { IsInSet: true, IsHeld: false, IsPinnedByHold: false } && wish.Target is { } target
        && Filter.FindFinalFailure(member, target) is { } failure
            ? new Wish(null, PlacementCause.CannotFollow, [new(target, ObstacleKind.Failed, member.Name, failure), .. wish.Obstacles])
            { HasFailed = true }
            : wish;

    /// <summary>Returns the facts about the head of a group. The head of a set counts as being where its members are.</summary>
    private PlacementFacts GetGroupFacts(Instance head) =>
        facts[head.Index] is { SetHolder: { } holder } own ? own with { Holder = holder } : facts[head.Index];

    private bool HasInfluence(Instance member) => facts[member.Index] is { IsWanted: true, FailsAlone: false };

    private void Record(Instance instance, Wish wish)
    {
        _wishes[instance.Index] = wish;
        if (!facts[instance.Index].IsHeld) _capacity.Charge(instance, wish.Target);
        _isBlocked[instance.Index] = facts[instance.Index].IsBlocked || (instance.Leader is { } leader && _isBlocked[leader.Index]);
        if (wish.Target is { } target && IndexOf(target) is >= 0 and var member) _load[member]++;
        AddToHoldersLoad(instance, -1);
    }

    /// <summary>An instance counts on its holder until it is placed itself.</summary>
    private void AddToHoldersLoad(Instance instance, int count)
    {
        if (facts[instance.Index].Holder is { } holder && IndexOf(holder) is >= 0 and var member) _load[member] += count;
    }

    private Wish PlaceHead(Instance head, List<Instance> group)
    {
        var own = GetGroupFacts(head);
        if (FindFixedWish(own) is { } wish) return wish;
        if (own.RestartingOn is { } restarting) return new Wish(restarting, PlacementCause.DaemonRestarting, []);
        if (own.RestartingCopy is { } copy && PlaceCopy(copy).Target is { } same) return new Wish(same, PlacementCause.AlreadyRunning, []);
        if (group.Count == 1 ? Filter.AcceptsEveryMember(head) : group.TrueForAll(Filter.AcceptsEveryMember))
            return CreateWish(head, group, _allMembers, [], couldStay: own.Holder is { } present && IndexOf(present) >= 0);

        var (eligible, obstacles) = Filter.FindEligiblePreferringReady(group);
        if (eligible.Count == 0 && own.IsInSet) (eligible, obstacles) = Filter.FindLeastFailed(group);
        else if (eligible.Count == 0 && group.Count > 1) (eligible, obstacles) = Filter.FindEligiblePreferringReady([head]);
        if (eligible.Count == 0)
            return new Wish(null, PlacementCause.NoEligibleNode, obstacles) { HasFailed = obstacles.Exists(static each => each.IsFailure) };

        var couldStay = own.Holder is { } holder && eligible.Contains(IndexOf(holder));
        if (couldStay) Filter.DropWithoutRunningCopies(group, own.Holder, eligible, obstacles);
        if (eligible.Count > 1) Filter.DropFailedCopies(head, eligible, obstacles);
        if (eligible.Count > 1) Filter.DropWorseConnected(group, eligible, obstacles);
        if (eligible.Count > 1) Filter.DropLessReady(head, eligible, obstacles);
        if (eligible.Count > 1) Filter.DropLowerScores(head, eligible, obstacles);
        if (eligible.Count > 1) Filter.DropShorterLogs(head, eligible, obstacles);
        if (eligible.Count > 1) Filter.DropWithoutReadableCopy(head, eligible, obstacles);
        return CreateWish(head, group, eligible, obstacles, couldStay);
    }

    private Wish CreateWish(Instance head, List<Instance> group, List<int> eligible, IReadOnlyList<Obstacle> obstacles, bool couldStay)
    {
        var own = GetGroupFacts(head);
        var (target, cause) = Choose(head, group, eligible);

        // The group waits for the result instead of going elsewhere, or the quickest probe would override the preference.
        if (target != own.Occupies && Filter.FindPendingProbe(group, IndexOf(target)) is { } pending)
        {
            return couldStay
                ? new Wish(own.Holder, own.HolderCause, [.. obstacles, pending])
                : new Wish(null, PlacementCause.AwaitsProbe, [pending, .. obstacles]);
        }

        if (!couldStay || target == own.Holder || group.TrueForAll(instance => CanMove(facts[instance.Index], target)))
            return new Wish(target, cause, obstacles);
        return new Wish(own.Holder, own.HolderCause, obstacles) { DeferredTarget = target };
    }

    private static bool CanMove(PlacementFacts own, NodeId target) => !own.IsPinned || own.OnlyMovableTo == target;

    /// <summary>Returns the wish for an instance that is taken out of placement, or null.</summary>
    private Wish? FindFixedWish(PlacementFacts own)
    {
        if (own.IsPinnedByHold) return new Wish(own.Holder, PlacementCause.KeptForHold, []);
        if (own.IsRemoved) return new Wish(null, PlacementCause.Removed, []);
        if (own.IsHeld) return new Wish(own.Holder, PlacementCause.Held, []);
        if (own.IsStopped) return new Wish(null, PlacementCause.Stopped, []);
        return own is { Holder: { } holder, IsStopping: false } && IndexOf(holder) is >= 0 and var member
            && members[member].KeepsInstances
            ? new Wish(holder, own.HolderCause, [])
            : null;
    }

    /// <summary>A follower may outlast its leader on a former one, but not on a node that shuts down.</summary>
    private List<Obstacle> ListShutdownOfHolder(Instance follower) =>
        facts[follower.Index].Holder is { } holder && IndexOf(holder) is >= 0 and var member
        && members[member].Obstacle == ObstacleKind.Leaving
            ? [new Obstacle(holder, ObstacleKind.Leaving, follower.Name, members[member].StopsFor)]
            : [];

    private Wish Follow(Instance follower, NodeId? leaderTarget)
    {
        if (FindFixedWish(facts[follower.Index]) is { } wish) return wish;
        if (leaderTarget is not { } target) return new Wish(null, PlacementCause.LeaderNotPlaced, ListShutdownOfHolder(follower));
        if (Filter.AcceptsEveryMember(follower)) return new Wish(target, PlacementCause.Colocated, []);
        var (_, obstacles) = Filter.FindEligible([follower], mustBeReady: false);
        var index = obstacles.FindIndex(obstacle => obstacle.Node == target);
        if (index < 0) return new Wish(target, PlacementCause.Colocated, obstacles);
        // It could run nowhere else, so a stop would only cause an outage.
        if (obstacles[index].Kind == ObstacleKind.Standby && facts[follower.Index] is { IsStopping: false } own
            && own.Holder == target)
            return new Wish(target, PlacementCause.KeptForHold, obstacles);
        (obstacles[0], obstacles[index]) = (obstacles[index], obstacles[0]);
        var hasFailed = Filter.FindFinalFailure(follower, target) is not null;
        return new Wish(null, PlacementCause.CannotFollow, obstacles) { HasFailed = hasFailed };
    }

    private (NodeId Target, PlacementCause Cause) Choose(Instance head, List<Instance> group, List<int> eligible)
    {
        var own = GetGroupFacts(head);
        if (own.MovedTo is { } moved && IsEligible(moved)) return (moved, PlacementCause.Moved);

        // A group stays until its copies are adopted. If it failed back earlier, the same copies would draw it here again, endlessly.
        foreach (var instance in group)
        {
            if (facts[instance.Index].AdoptableOn is { } running && (own.Holder ?? running) == running && IsEligible(running))
                return (running, own.Holder is null ? PlacementCause.Adopted : own.HolderCause);
        }

        if (own is { Holder: null, ReturnsTo: { } earlier } && IsEligible(earlier)) return (earlier, PlacementCause.AlreadyRunning);
        if (own.Holder is null && FindNodeOfFollowers(head, group) is { } used && IsEligible(used))
            return (used, PlacementCause.AlreadyRunning);
        var staying = (own.Holder.GetValueOrDefault(), own.HolderCause);
        var canStay = own.Holder is { } holder && IsEligible(holder);
        if (canStay && head.Spec.Failback != Failback.Always && !own.IsFailbackDue) return staying;

        // A restart finishes before a failback. Otherwise its grant would be revoked and made here again, endlessly.
        if (canStay && own is { IsRunning: false, IsStopping: false } && own.ReturnsTo == own.Holder) return staying;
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

    /// <summary>Returns the node of a running follower. A group that would fail back at once stays only for one on hold.</summary>
    private NodeId? FindNodeOfFollowers(Instance head, List<Instance> group) => group.Count == 1 ? null : group
        .Select(instance => facts[instance.Index])
        .FirstOrDefault(each => each is { Holder: not null, IsStopping: false } && (each.IsHeld || head.Spec.Failback != Failback.Always))
        ?.Holder;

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
    private int IndexOf(NodeId node) => _nodes.AsSpan().BinarySearch(node);
}
