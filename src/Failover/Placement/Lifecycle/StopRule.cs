using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>The clause of the stop rule that refuses a stop.</summary>
internal enum StopRefusal : byte
{
    None,

    /// <summary>An instance on hold stands on it.</summary>
    Pinned,

    /// <summary>The stop only prepares a start, which the safety rule would refuse.</summary>
    StartBlocked,

    /// <summary>Another copy of the same data has to restart first.</summary>
    RollingRestart,

    /// <summary>The service keeps running under a new name.</summary>
    Renamed,

    /// <summary>A primary first does the slow part of its shutdown.</summary>
    Preparing,
}

/// <summary>A reason to stop an instance now, and whether the stop rule accepts it.</summary>
/// <param name="Reason">The reason.</param>
/// <param name="Origin">The instance that the reason concerns: this one, or one on which it stands.</param>
/// <param name="Refusal">The clause that refuses the stop, if any.</param>
internal sealed record StopVerdict(StopReason Reason, InstanceEntry Origin, StopRefusal Refusal = StopRefusal.None)
{
    /// <summary>For <see cref="StopRefusal.StartBlocked"/>, the instance that could not start, and why.</summary>
    public (InstanceEntry Entry, Refusal Refusal)? BlockedStart { get; init; }

    public bool IsAllowed => Refusal == StopRefusal.None;
}

/// <summary>The one rule that allows a stop (invariant I83). Reasons are never stored ahead: each is judged in the present state.</summary>
/// <remarks>An object serves one pass over the wishes. It remembers its verdicts, so that a chain of followers is walked once.</remarks>
internal sealed class StopRule(InstanceCatalog catalog)
{
    private readonly Dictionary<InstanceEntry, StopVerdict?> _verdicts = [];
    private readonly Dictionary<Instance, InstanceEntry?> _awaitedBySets = [];
    private readonly DependencyGraph _graph = new(catalog);

    /// <summary>The unheld instances that must stay, each with the instance on hold that stands on it.</summary>
    public IReadOnlyDictionary<InstanceEntry, InstanceEntry> Pins { get; } = new DependencyGraph(catalog).FindPins();

    /// <inheritdoc cref="MountOrder.FindUsersToStop"/>
    public IReadOnlySet<(InstanceEntry User, NodeId Node)> UsersToStop => field ??= new MountOrder(catalog).FindUsersToStop();

    /// <summary>Returns the verdict if the instance's grant may be revoked now, or else null.</summary>
    public StopVerdict? Check(InstanceEntry entry) =>
        Judge(entry) is { IsAllowed: true } verdict && FindAwaitedDependent(entry) is null && !IsNeededByLeavingPrimary(entry)
            ? verdict
            : null;

    /// <summary>Returns why the instance should stop, once all that stand on it have stopped. Null if it has no reason to.</summary>
    public StopVerdict? Judge(InstanceEntry entry)
    {
        if (entry.Activity is not { IsHeld: false, ActiveGrant: { IsStopping: false } grant }) return null;
        if (entry.Wish.Target == grant.Node && entry.Instance.StandsOnNothing && !entry.AwaitsStopAfterFailure
            && !entry.IsRestartDue(grant))
            return null;
        if (IsBeingTakenOverToStop(entry, grant)) return null;
        if (!_verdicts.TryAdd(entry, null)) return _verdicts[entry];   // null ends a cycle, which only damaged bytes can form
        StopVerdict? refused = null;
        foreach (var demand in ListReasons(entry, grant))
        {
            var verdict = ApplyClauses(entry, grant, demand);
            if (verdict.IsAllowed && CanWait(demand.Reason) && Switchover.AwaitsPreparation(catalog, entry))
                verdict = verdict with { Refusal = StopRefusal.Preparing };
            if (verdict.IsAllowed) return _verdicts[entry] = verdict;
            refused ??= verdict;
        }

        return _verdicts[entry] = refused;
    }

    /// <summary>Returns an instance that stands on this one and has to stop first, or null.</summary>
    /// <remarks>The members of a set move in one step, so each also waits for what stands on the others, unless that is stuck.</remarks>
    public InstanceEntry? FindAwaitedDependent(InstanceEntry entry)
    {
        if ((FindOwnAwaitedDependent(entry) ?? FindAwaitedSuccessorElsewhere(entry)) is { } own) return own;
        if (!IsMoving(entry) || entry.Instance.SetHead is not { } head) return null;
        if (_awaitedBySets.TryGetValue(head, out var awaited)) return awaited;
        return _awaitedBySets[head] = AddressSets.ListMembers(catalog, head).Where(IsMoving).Select(FindOwnAwaitedDependent)
            .FirstOrDefault(static dependent => dependent is { Activity.ActiveGrant.Phase: not GrantPhase.StopFailed });

        static bool IsMoving(InstanceEntry each) => each is { Holder: { } holder, Wish.Target: { } target } && holder != target;
    }

    /// <summary>Returns true if something that the instance needs on the node is not there, or is about to stop.</summary>
    public bool IsLosingSupport(InstanceEntry entry, NodeId node) => FindLostSupport(entry, node) is not null;

    /// <summary>Returns true if the instance has a grant on the node that has been revoked or is about to be.</summary>
    public bool IsStopping(InstanceEntry entry, NodeId node) =>
        entry.Activity.FindGrant(node) is { IsStopping: true } || (entry.Holder == node && Judge(entry) is { IsAllowed: true });

    /// <summary>Returns true if all nodes stop, but a failed stop keeps the instance running.</summary>
    public bool IsStuckInClusterStop(InstanceEntry entry) =>
        entry is { Wish.IsPartOfClusterStop: true, Holder: { } node } && _graph.CannotLeave(entry, node);

    /// <summary>Discards the verdicts after a grant that may have taken away a reason.</summary>
    public void Reconsider() => _verdicts.Clear();

    private InstanceEntry? FindOwnAwaitedDependent(InstanceEntry entry)
    {
        if (entry.Holder is not { } node) return null;
        foreach (var (other, kind) in _graph.ListDependents(entry, node))
        {
            if (other.Activity.FindGrant(node) is not { Phase: not GrantPhase.Reserved }) continue;
            if (kind != EdgeKind.Follows) return other;
            var isOrdered = other.Instance.Leader != entry.Instance || other.Instance.Dependencies.Contains(entry.Instance);
            if (isOrdered && IsStopping(other, node)) return other;
        }

        return null;
    }

    /// <summary>When all nodes stop, <c>after</c> orders the stops across them. A stop that cannot finish is not awaited.</summary>
    private InstanceEntry? FindAwaitedSuccessorElsewhere(InstanceEntry entry) =>
        entry is { Wish.IsPartOfClusterStop: true, AwaitsStopAfterFailure: false }
            ? entry.Instance.Successors.Select(later => catalog[later]).FirstOrDefault(other =>
                other.Holder is { } node && node != entry.Holder && catalog.Activity.Nodes.IsAnswering(node) && IsStopping(other, node)
                && !_graph.CannotLeave(other, node))
            : null;

    private static bool CanWait(StopReason reason) =>
        reason is StopReason.OperatorMove or StopReason.Failback or StopReason.Standby or StopReason.NewSettings
            or StopReason.OperatorRestart;

    /// <summary>A stop would leave an unmanaged copy running if it reached the keeper before the adoption.</summary>
    private bool IsBeingTakenOverToStop(InstanceEntry entry, in Grant grant) =>
        grant.Phase == GrantPhase.Starting && entry.Activity.HasDoubt(grant.Node, DoubtCause.Unmanaged)
        && !entry.Activity.IsOutdated(grant) && UsersToStop.Contains((entry, grant.Node));

    private IEnumerable<StopVerdict> ListReasons(InstanceEntry entry, Grant grant)
    {
        if (entry.AwaitsStopAfterFailure) yield return new StopVerdict(StopReason.Failed, entry);
        var blocksMount = UsersToStop.Contains((entry, grant.Node));
        if (blocksMount && entry.Record.PlacedBy == PlacementCause.Adopted)
            yield return new StopVerdict(StopReason.StartedBeforeMount, entry);
        if (FindDisplacement(entry, grant.Node) is { } displacement)
        {
            yield return new StopVerdict(displacement, entry);

            // A stop for a move or a replacement can be deferred. An operator's stop, a standby and a node stop cannot.
            if (entry.Record.IsStopped) yield return new StopVerdict(StopReason.OperatorStop, entry);
            if (entry.Wish.Eviction is { } eviction)
                yield return new StopVerdict(eviction == ObstacleKind.Standby ? StopReason.Standby : StopReason.NodeLeaving, entry);
        }

        if (entry.IsRestartDue(grant))
            yield return new StopVerdict(entry.Activity.IsOutdated(grant) ? StopReason.NewSettings : StopReason.OperatorRestart, entry);
        if ((FindLostSupport(entry, grant.Node) ?? FindDepartureOfSet(entry, grant.Node)) is { } lost) yield return lost;
        if (AddressSets.FindLostHead(catalog, entry, grant.Node) is { } head) yield return new StopVerdict(StopReason.SupportLost, head);
        if (blocksMount) yield return new StopVerdict(StopReason.StartedBeforeMount, entry);
    }

    private StopVerdict ApplyClauses(InstanceEntry entry, Grant grant, StopVerdict demand)
    {
        if (Pins.ContainsKey(entry)) return demand with { Refusal = StopRefusal.Pinned };
        if (Succession.IsChangingName(catalog, entry)) return demand with { Refusal = StopRefusal.Renamed };
        // The stop of a support has been judged together with all that stand on it.
        if (demand.Origin != entry) return demand;
        var isRestart = demand.Reason is StopReason.NewSettings or StopReason.OperatorRestart;
        var preparesStart = isRestart || demand.Reason == StopReason.StartedBeforeMount
            || demand.Reason is StopReason.OperatorMove or StopReason.Failback or StopReason.NewLeader or StopReason.Removed;
        var target = isRestart ? grant.Node : entry.Wish.Target ?? grant.Node;
        if (preparesStart && grant.Phase != GrantPhase.Starting
            && StartOutlook.FindBlockedStart(catalog, Pins, entry, target) is { } blocked)
            return demand with { Refusal = StopRefusal.StartBlocked, BlockedStart = blocked };
        return isRestart && RollingRestart.FindAwaitedCopy(catalog, entry) is not null
            ? demand with { Refusal = StopRefusal.RollingRestart }
            : demand;
    }

    /// <summary>Returns why placement wants the instance off its node, or null.</summary>
    private StopReason? FindDisplacement(InstanceEntry entry, NodeId node)
    {
        var wish = entry.Wish;
        if (wish.Target == node) return null;
        if (wish.Cause == PlacementCause.Removed) return StopReason.Removed;
        if (wish.Cause == PlacementCause.Stopped) return StopReason.OperatorStop;
        var obstacle = wish.Obstacles.Where(each => each.Node == node).Select(static each => (ObstacleKind?)each.Kind).FirstOrDefault();
        if (obstacle == ObstacleKind.Standby) return StopReason.Standby;
        if (obstacle == ObstacleKind.Leaving) return StopReason.NodeLeaving;
        if (entry.Instance.Leader is { } leader && wish.Cause is PlacementCause.Colocated or PlacementCause.LeaderNotPlaced)
        {
            // A follower beside its leader stops only for that leader, whose own stop may be refused.
            if (catalog[leader].Holder == node) return null;
            return DescribeMissingLeader(entry, catalog[leader]);
        }

        return obstacle switch
        {
            ObstacleKind.NotAmongItsNodes => StopReason.NodeNotAllowed,
            null or ObstacleKind.Failed when wish.Cause == PlacementCause.Moved => StopReason.OperatorMove,
            ObstacleKind.Failed => StopReason.Failed,
            ObstacleKind.NoCopy => StopReason.SupportLost,
            null when wish.Cause == PlacementCause.Preferred => StopReason.Failback,
            _ => StopReason.NodeIneligible,
        };
    }

    private StopVerdict? FindLostSupport(InstanceEntry entry, NodeId node)
    {
        foreach (var (support, kind) in _graph.ListSupports(entry, node))
        {
            if (kind == EdgeKind.Follows || support.Activity.IsHeld) continue;
            if (support.Holder != node || support.IsBackup)
            {
                if (kind == EdgeKind.Requires && !MayBeAdopted(support, node))
                    return new StopVerdict(DescribeMissingLeader(entry, support), entry);
            }
            else if (support.Activity.ActiveGrant is { IsStopping: true })
            {
                return new StopVerdict(StopReason.SupportLost, entry);
            }
            else if (Judge(support) is { IsAllowed: true } verdict)
            {
                return verdict;
            }
        }

        return null;
    }

    /// <summary>A member leaves with the first address of its set, and for the same reason. It stays when that only restarts.</summary>
    private StopVerdict? FindDepartureOfSet(InstanceEntry entry, NodeId node)
    {
        if (entry.Wish.Target == node || entry.Instance.Leader is not { } leader || !entry.Instance.IsIndependent) return null;
        var head = catalog[leader];
        if (head.Holder != node) return null;
        if (head.Activity.ActiveGrant is { IsStopping: false }) return Judge(head) is { IsAllowed: true } verdict ? verdict : null;
        return new StopVerdict(head.Record.LastStop?.Reason ?? StopReason.SupportLost, head);
    }

    /// <summary>Returns true if an instance is to start on the node, and has been or may still be found running there.</summary>
    private static bool MayBeAdopted(InstanceEntry support, NodeId node) =>
        support is { Holder: null, Activity: var activity } && support.Wish.Target == node
        && (activity.HasDoubt(node, DoubtCause.Unmanaged) || (activity.IsNew && activity.HasDoubt(node, DoubtCause.NotProbed)));

    /// <summary>Tells a support that has ended from one that a new configuration has put under a running instance.</summary>
    private static StopReason DescribeMissingLeader(InstanceEntry entry, InstanceEntry support) =>
        support.Activity.IsNew || (support.Holder is not null && !support.IsBackup && support.StartNumber < entry.StartNumber)
            ? StopReason.NewLeader
            : StopReason.SupportLost;

    /// <summary>
    /// A secondary outlasts a primary that stops with it, so that it stays in sync and the primary's last commits finish.
    /// </summary>
    private bool IsNeededByLeavingPrimary(InstanceEntry copy) =>
        copy is { Spec: { CopyOf: { } name, Replication: not null }, AwaitsStopAfterFailure: false }
        && catalog.Find(name) is { Spec.IsPrimaryRole: true, Activity.ActiveGrant: { Phase: not GrantPhase.StopFailed } grant } role
        && catalog.Activity.Nodes.IsAnswering(grant.Node) && role is { Wish.Target: null, Activity.IsHeld: false }
        && IsStopping(role, grant.Node) && !IsStuckInClusterStop(role);
}
