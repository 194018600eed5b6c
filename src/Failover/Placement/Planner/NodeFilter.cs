using Membership.Links;

namespace Membership.Failover.Planner;

/// <summary>Finds the members that can run an instance or a group, given what has been placed so far, and why the others cannot.</summary>
/// <param name="wishes">The wishes so far, by instance; null for an instance that is placed later.</param>
/// <param name="isBlocked">Whether each instance that has been placed cannot start yet, itself or through its leader.</param>
/// <param name="placeCopy">Returns the wish for a copy, and places it first if necessary.</param>
internal sealed class NodeFilter(
    IReadOnlyList<PlacementFacts> facts, Candidate[] members, Wish?[] wishes, bool[] isBlocked, CapacityLedger capacity,
    Func<Instance, Wish> placeCopy)
{
    private readonly bool _isAnyUnhealthy = Array.Exists(members, static member => member.Unhealthy.Count > 0);
    private readonly bool _areAllAvailable = Array.TrueForAll(members, static member => member is { Obstacle: null, NotReady: null });

    /// <summary>The work done so far. See <see cref="PlacementPlanner.StepsMax"/>.</summary>
    public long Steps { get; private set; }

    /// <summary>Returns true if no filter can reject any member for the instance. This usual case needs no step per member.</summary>
    public bool AcceptsEveryMember(Instance instance) =>
        members.Length > 0 && _areAllAvailable && !_isAnyUnhealthy
        && instance is { RequiredClones.Count: 0, ApartFrom.Count: 0, Spec: { Only.Count: 0, Needs.Count: 0, Probes.Count: 0 } }
        && facts[instance.Index] is { Failures: null, CopySet: null, HeldFollower: null };

    /// <summary>Returns what keeps a copy off its own node, or null.</summary>
    public Obstacle? FindObstacleForCopy(Instance copy, in Candidate member) =>
        FindObstacle(copy, member, taken: null, countsFailures: true) ?? (member.IsReadinessCertain ? FindNotReady([copy], member) : null);

    public (List<int> Eligible, List<Obstacle> Obstacles) FindEligiblePreferringReady(List<Instance> group)
    {
        var ready = FindEligible(group, mustBeReady: true);
        var needsLastResort = ready.Eligible.Count == 0 && ready.Obstacles.Exists(static each => each.Kind == ObstacleKind.NotReady);
        return needsLastResort ? FindEligible(group, mustBeReady: false) : ready;
    }

    /// <summary>Returns the indexes of the members that can run all these instances, and the first obstacle on each other member.</summary>
    public (List<int> Eligible, List<Obstacle> Obstacles) FindEligible(List<Instance> group, bool mustBeReady)
    {
        List<int> eligible = new(members.Length);
        List<Obstacle> obstacles = new(group[0].Spec.Only.Count > 0 ? members.Length : 0);
        var constrained = group.FindAll(instance => !AcceptsEveryMember(instance));
        var taken = constrained.ConvertAll(FindTakenNodes);
        var countsFailures = constrained.ConvertAll(instance => instance == group[0] || !facts[instance.Index].IsUnproven);
        var needing = group.FindAll(instance => instance.Spec.Needs.Count > 0 && !facts[instance.Index].IsHeld);
        var needs = needing.Count == 0 ? null : CapacityLedger.Sum(needing);
        for (var member = 0; member < members.Length; member++)
        {
            Obstacle? obstacle = null;
            for (var i = 0; i < constrained.Count && obstacle is null; i++)
                obstacle = FindObstacle(constrained[i], members[member], taken[i], countsFailures[i]);
            if (obstacle is null && needs is not null) obstacle = FindShortage(needing, needs, members[member].Node);
            if (obstacle is null && (mustBeReady || members[member].IsReadinessCertain)) obstacle = FindNotReady(group, members[member]);
            if (obstacle is { } found) obstacles.Add(found);
            else eligible.Add(member);
        }

        return (eligible, obstacles);
    }

    /// <summary>For a set that no node can run completely: returns those on which the fewest instances fail.</summary>
    public (List<int> Eligible, List<Obstacle> Obstacles) FindLeastFailed(List<Instance> set)
    {
        var (head, taken) = (set[0], FindTakenNodes(set[0]));
        var needs = head.Spec.Needs.Count == 0 ? null : CapacityLedger.Sum([head]);
        var fixedObstacles = Array.ConvertAll(members, member =>
            FindObstacle(head, member, taken, countsFailures: false) ?? (needs is null ? null : FindShortage([head], needs, member.Node)));
        var faults = Array.ConvertAll(members, member => set.Select(each => FindFault(each, member)).OfType<Obstacle>().ToList());
        var allowed = Enumerable.Range(0, members.Length).Where(member => fixedObstacles[member] is null).ToList();
        var fewest = allowed.Min(member => (int?)faults[member].Count);
        var eligible = allowed.FindAll(member => faults[member].Count == fewest);
        var others = Enumerable.Range(0, members.Length).Except(eligible);
        return (eligible, [.. others.Select(member => fixedObstacles[member] ?? faults[member][0])]);

        Obstacle? FindFault(Instance instance, in Candidate member) =>
            FindFailingProbe(instance, member) ?? (facts[instance.Index].IsUnproven ? null : FindFailureOfNode(instance, member.Node))
            ?? FindNotReady([instance], member);
    }

    /// <summary>A duplicate of an address would follow its set to any node, so it is no reason to interrupt the other members.</summary>
    private Obstacle? FindFailureOfNode(Instance instance, NodeId node) =>
        FindFinalFailure(instance, node) is { } failure && !(failure.Kind == RunFailureKind.AddressInUse && facts[instance.Index].IsInSet)
            ? new Obstacle(node, ObstacleKind.Failed, instance.Name, failure)
            : null;

    private Obstacle? FindObstacle(Instance instance, in Candidate member, Dictionary<NodeId, string>? taken, bool countsFailures)
    {
        Steps++;
        var (node, name) = (member.Node, instance.Name);
        if (!instance.MayRunOn(node)) return new Obstacle(node, ObstacleKind.NotAmongItsNodes, name, instance.Spec.OnlyAttributes);
        if (member.Obstacle is { } kind) return new Obstacle(node, kind, name, member.StopsFor);
        if (facts[instance.Index].HeldFollower is { } held && held.Node != node)
            return new Obstacle(node, ObstacleKind.HeldElsewhere, name, held.Name);
        if (FindFailingProbe(instance, member) is { } excluded) return excluded;
        if (countsFailures && FindFailureOfNode(instance, node) is { } failed) return failed;
        foreach (var clone in instance.RequiredClones)
        {
            Steps++;
            if (clone.FindCopyOn(node) is not { } copy || placeCopy(copy).Target is null)
                return new Obstacle(node, ObstacleKind.NoCopy, name, clone.Name);
        }

        if (facts[instance.Index].CopySet is { } copySet
            && (copySet.FindObstacle(node) ?? FindWaitForPeer(instance, copySet, node)) is { } cause)
            return new Obstacle(node, ObstacleKind.NotPromotable, name, new PromotionRefusal(cause, copySet.Unheard));
        if (facts[instance.Index] is { FollowedCopies: { } followed } own && own.MovedTo != node
            && followed.MayBeStale(node, isBeingRead: own.Occupies == node))
            return new Obstacle(node, ObstacleKind.NoReadableSecondary, name, followed.Spec.Name);
        return taken?.GetValueOrDefault(node) is { } other ? new Obstacle(node, ObstacleKind.Apart, name, other) : null;
    }

    private static Obstacle? FindFailingProbe(Instance instance, in Candidate member) => member.FindFailingProbe(instance.Spec) is { } probe
        ? new Obstacle(member.Node, ObstacleKind.RequiredProbeFails, instance.Name, probe)
        : null;

    /// <summary>Returns the obstacle if a required probe of the group has no result on a member yet, or null.</summary>
    public Obstacle? FindPendingProbe(List<Instance> group, int member)
    {
        foreach (var instance in group)
        {
            if (members[member].FindPendingProbe(instance.Spec) is { } probe)
                return new Obstacle(members[member].Node, ObstacleKind.RequiredProbePending, instance.Name, probe);
        }

        return null;
    }

    /// <summary>A cold copy is also compared with an in-sync copy that is about to start, after its mount or in a restart.</summary>
    private PromotionObstacle? FindWaitForPeer(Instance role, CopySet set, NodeId node)
    {
        if (set.Primary?.Node == node || set.FindCopy(node)?.Report is not { IsCold: true }) return null;
        var peers = set.Copies.Where(peer => (!peer.IsStarted || peer.IsStopping) && set.GetSyncState(peer) == SyncState.InSync)
            .Select(peer => role.RequiredClones.Find(clone => clone.Name == role.Name)?.FindCopyOn(peer.Node)).OfType<Instance>();
        return peers.Select(placeCopy)
            .Any(static wish => wish is { Target: not null } or { Obstacles: [{ Kind: ObstacleKind.KeeperStarts }] })
            ? PromotionObstacle.Recovering
            : null;
    }

    /// <summary>Instances that are all on the node already stay there, even if its capacity has been lowered since.</summary>
    private Obstacle? FindShortage(List<Instance> needing, List<(CapacityNeed, long)> needs, NodeId node)
    {
        Steps += needs.Count;
        return capacity.FindShortage(needs, node) is { } shortage && needing.Exists(instance => facts[instance.Index].Occupies != node)
            ? new Obstacle(node, ObstacleKind.NoCapacity, needing.Count == 1 ? needing[0].Name : "", shortage)
            : null;
    }

    /// <summary>A group that can stay does not move to a member until the copies that it needs have started there.</summary>
    public void DropWithoutRunningCopies(List<Instance> group, NodeId? holder, List<int> eligible, List<Obstacle> obstacles)
    {
        foreach (var instance in group)
        {
            foreach (var clone in instance.RequiredClones)
            {
                var waiting = eligible.FindAll(member =>
                    members[member].Node != holder && clone.FindCopyOn(members[member].Node) is { } copy && !facts[copy.Index].IsRunning);
                eligible.RemoveAll(waiting.Contains);
                obstacles.AddRange(
                    waiting.Select(member => new Obstacle(members[member].Node, ObstacleKind.NoCopy, instance.Name, clone.Name)));
            }
        }
    }

    /// <summary>A running instance stays where it is, even if its program is being replaced at the moment.</summary>
    private Obstacle? FindNotReady(List<Instance> group, in Candidate member)
    {
        if (member.NotReady is not { } causes) return null;
        foreach (var instance in group)
        {
            Steps++;
            var own = facts[instance.Index];
            if (!causes.TryGetValue(instance.Name, out var cause) || Stays(instance, member.Node, cause)) continue;
            if (own.IsUnproven && facts[group[0].Index].Occupies == member.Node) continue;
            // No other node may start it, and this node's keeper may be able to clean up what confuses the probe.
            if (cause == NotReadyCause.ProbeFails && !member.IsReadinessCertain && own.UnprobedNodes.Contains(member.Node)) continue;
            return new Obstacle(member.Node, ObstacleKind.NotReady, instance.Name, cause);
        }

        return null;
    }

    /// <summary>The start of an address does not wait for a dead service, unless it is a restart that the file asks for.</summary>
    private bool Stays(Instance instance, NodeId node, NotReadyCause cause)
    {
        var own = facts[instance.Index];
        if (cause != NotReadyCause.ServiceDown) return own.Holder == node;
        return (own.Holder == node && own.IsRunning) || (own.ReturnsTo == node && instance.Spec.HasConfiguredRestarts);
    }

    /// <summary>Returns the instance's failure record on a node if it has used up its restarts there, or null.</summary>
    public ResourceFailure? FindFinalFailure(Instance instance, NodeId node) =>
        facts[instance.Index].Failures?.GetValueOrDefault(node) is { } failure && failure.IsFinalFor(instance.Spec) ? failure : null;

    /// <summary>Returns the nodes taken by instances that this one must be apart from, with the first on each; null if none.</summary>
    private Dictionary<NodeId, string>? FindTakenNodes(Instance instance)
    {
        Dictionary<NodeId, string>? taken = null;
        Steps += instance.ApartFrom.Count;
        foreach (var other in instance.ApartFrom)
        {
            // An instance on hold stays where it is, even if it is placed later.
            var target = wishes[other.Index] is { } wish ? wish.Target : facts[other.Index].IsHeld ? facts[other.Index].Holder : null;
            if (target is not { } node || (isBlocked[other.Index] && facts[instance.Index].Holder == node)) continue;
            (taken ??= []).TryAdd(node, other.Name);
        }

        return taken;
    }

    /// <summary>Drops the members whose copies have failed while another kept running. This never displaces a working primary.</summary>
    public void DropFailedCopies(Instance role, List<int> eligible, List<Obstacle> obstacles)
    {
        if (facts[role.Index] is not { CopySet: { } copySet } own) return;
        var copies = eligible.Select(member => copySet.FindCopy(members[member].Node)).OfType<DataCopy>().ToList();
        foreach (var failed in copies.Where(copy => copies.Exists(other => other.HasOutlasted(copy))))
        {
            if (!failed.IsGoingDown && (failed.Node == own.Holder || failed.Node == own.MovedTo)) continue;
            eligible.RemoveAll(member => members[member].Node == failed.Node);
            var refusal = new PromotionRefusal(PromotionObstacle.FailedLately, []);
            obstacles.Add(new Obstacle(failed.Node, ObstacleKind.NotPromotable, role.Name, refusal));
        }
    }

    /// <summary>Drops the members whose copies are not ready to take over, if a better one or the primary itself is eligible.</summary>
    public void DropLessReady(Instance role, List<int> eligible, List<Obstacle> obstacles)
    {
        if (facts[role.Index] is not { CopySet: { } copySet } own) return;
        var isLeaving = own.Holder is not { } holder || own.IsStopping
            || (copySet.FindCopy(holder)?.Report is { Switchover.NeedsPreparation: false }
                && role.CollectGroup().Exists(each => facts[each.Index] is { IsWanted: true, IsRunning: false }));
        var best = eligible.Min(member => copySet.GetReadiness(members[member].Node));
        foreach (var member in eligible.ToList())
        {
            var node = members[member].Node;
            var isUnderWay = isLeaving && (node == own.MovedTo || node == own.ReturnsTo);
            if (isUnderWay || copySet.GetReadiness(node) == best || copySet.FindSwitchoverObstacle(node) is not { } cause) continue;
            eligible.Remove(member);
            obstacles.Add(new Obstacle(node, ObstacleKind.NotPromotable, role.Name, new PromotionRefusal(cause, [])));
        }
    }

    /// <summary>Keeps only the members whose copies have the highest promotion score. A score never displaces a primary.</summary>
    public void DropLowerScores(Instance role, List<int> eligible, List<Obstacle> obstacles)
    {
        if (facts[role.Index] is not { CopySet: { } copySet, Holder: null } own) return;
        var highest = eligible.Max(GetScore);
        foreach (var member in eligible.FindAll(member => GetScore(member) < highest && members[member].Node != own.MovedTo))
        {
            eligible.Remove(member);
            var refusal = new PromotionRefusal(PromotionObstacle.LowerScore, []);
            obstacles.Add(new Obstacle(members[member].Node, ObstacleKind.NotPromotable, role.Name, refusal));
        }

        int GetScore(int member) => copySet.FindCopy(members[member].Node)?.Report?.Score ?? 0;
    }

    /// <summary>Drops the members whose logs are known to be shorter than another's, which would have to be rewound.</summary>
    public void DropShorterLogs(Instance role, List<int> eligible, List<Obstacle> obstacles)
    {
        if (facts[role.Index] is not { CopySet: { PrefersLongestLog: true } copySet, Holder: null } own) return;
        var longest = eligible.Max(GetEnd);
        foreach (var member in eligible.FindAll(member => GetEnd(member) < longest && members[member].Node != own.MovedTo))
        {
            eligible.Remove(member);
            var refusal = new PromotionRefusal(PromotionObstacle.Behind, []);
            obstacles.Add(new Obstacle(members[member].Node, ObstacleKind.NotPromotable, role.Name, refusal));
        }

        ulong? GetEnd(int member) => copySet.FindCopy(members[member].Node)?.Report?.Position?.Offset;
    }

    /// <summary>Keeps only the members with a readable secondary, or else the primary's, and the one that an operator chose.</summary>
    public void DropWithoutReadableCopy(Instance head, List<int> eligible, List<Obstacle> obstacles)
    {
        if (facts[head.Index] is not { FollowedCopies: { } set } own) return;
        var best = eligible.Max(Rank);
        foreach (var member in eligible.FindAll(member => Rank(member) != best && members[member].Node != own.MovedTo))
        {
            eligible.Remove(member);
            obstacles.Add(new Obstacle(members[member].Node, ObstacleKind.NoReadableSecondary, head.Name, set.Spec.Name));
        }

        // A problem that the primary has too, such as a refused parameter, is no reason to go there.
        (bool IsReadable, bool HasNoProblem, bool IsSecondary) Rank(int member) =>
            set.FindCopy(members[member].Node) is { Report: { } report } copy
            && (set.IsReplicating(copy) || copy.Node == set.OpenPrimary?.Node)
                ? (true, !report.Conditions.HasFlag(CopyConditions.NeedsAttention), set.IsReplicating(copy))
                : default;
    }

    /// <summary>Keeps only the members whose failing probes of the group and red health attributes weigh the least.</summary>
    public void DropWorseConnected(List<Instance> group, List<int> eligible, List<Obstacle> obstacles)
    {
        if (!_isAnyUnhealthy && !group.Exists(static instance => instance.Spec.Probes.Count > 0)) return;
        var probes = group.SelectMany(static instance => instance.Spec.Probes)
            .Where(static text => !ResourceProbe.IsRequired(text))
            .Select(static text => (Text: text, Score: ResourceProbe.ReadScore(text))).ToList();
        var tolerance = probes.Count == 0 ? 0 : probes.Max(static probe => probe.Score.Tolerance);
        var unhealthyWeight = probes.Aggregate(tolerance + 1, static (most, probe) => Math.Max(most, probe.Score.Weight));
        var fewest = eligible.Min(Weigh);
        eligible.RemoveAll(member =>
        {
            var count = Weigh(member);
            if (count <= fewest + tolerance) return false;
            obstacles.Add(members[member].Unhealthy is [var attribute, ..]
                ? new Obstacle(members[member].Node, ObstacleKind.Unhealthy, "", attribute)
                : new Obstacle(members[member].Node, ObstacleKind.WorseConnected, "", failed: count, least: fewest));
            return true;
        });

        int Weigh(int member)
        {
            var weight = members[member].Unhealthy.Count * unhealthyWeight;
            foreach (var (text, score) in probes) weight += members[member].FailedProbes.Contains(text) ? score.Weight : 0;
            return weight;
        }
    }
}
