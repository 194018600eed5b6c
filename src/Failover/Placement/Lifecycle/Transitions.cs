using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Takes every start and stop that the wishes call for and that is possible now. Each instance takes at most one step.</summary>
internal sealed class Transitions
{
    private readonly InstanceCatalog _catalog;
    private readonly StopRule _stops;

    private Transitions(InstanceCatalog catalog) => (_catalog, _stops) = (catalog, new StopRule(catalog));

    /// <summary>Places all instances, without acting on the result. Returns the number of steps that it took.</summary>
    public static long Plan(InstanceCatalog catalog, Candidate[] members)
    {
        var entries = catalog.Entries;
        var pins = new DependencyGraph(catalog).FindPins();
        PlacementFacts[] facts = [.. entries.Select(entry => ActivitySummary.Summarize(catalog, entry, pins.ContainsKey(entry)))];
        var steps = Place(catalog, facts, members);

        // A move that the stop rule will refuse is deferred, so that a follower that is down starts beside its leader meanwhile.
        var deferred = entries.Where(IsMoveBlocked).ToList();
        foreach (var index in deferred.Select(static head => head.Instance.Index))
            facts[index] = facts[index] with { IsPinned = true, OnlyMovableTo = null };
        if (deferred.Count > 0) steps += Place(catalog, facts, members);
        foreach (var head in entries.Where(static entry => entry.Instance.Set.Count > 0))
            AddressSets.AwaitDepartures(catalog, head, pins.ContainsKey);
        return steps;

        bool IsMoveBlocked(InstanceEntry head) =>
            head is { IsRunning: true, Wish: { Cause: PlacementCause.Moved or PlacementCause.Preferred, Target: { } target } }
            && target != head.Holder && StartOutlook.FindBlockedStart(catalog, pins, head, target) is not null;
    }

    private static long Place(InstanceCatalog catalog, PlacementFacts[] facts, Candidate[] members)
    {
        var entries = catalog.Entries;
        var (wishes, steps) = PlacementPlanner.Place([.. entries.Select(static entry => entry.Instance)], facts, members);
        for (var i = 0; i < wishes.Length; i++) entries[i].Wish = wishes[i];
        foreach (var member in members.Where(static each => each.Obstacle is ObstacleKind.Standby or ObstacleKind.Leaving))
        {
            foreach (var entry in entries.Where(entry => entry.Holder == member.Node && entry.Wish.Target != member.Node))
                entry.Wish = entry.Wish with { Eviction = member.Obstacle, IsPartOfClusterStop = member.IsQuorumEnding };
        }

        return steps;
    }

    /// <summary>Places all instances and acts on the result. Returns the number of placement steps.</summary>
    public static long Advance(InstanceCatalog catalog, Candidate[] members)
    {
        catalog.DropInactiveRemovedInstances();
        DefaultProtection.Advance(catalog);
        CopySets.DropStaleRequests(catalog);
        ChooseSurvivors(catalog);
        ClaimEvidence.DropEndedDefinitions(catalog.Activity);
        StopSuperseded(catalog);
        Succession.ContinueRenamed(catalog);
        HoldNodes.Update(catalog);

        var steps = Plan(catalog, members);
        if (RepairRule.Update(catalog)) steps += Plan(catalog, members);
        RepairRule.EndObsoleteWaits(catalog);
        var transitions = new Transitions(catalog);
        foreach (var entry in catalog.Entries) transitions.WithdrawStaleReservation(entry);
        foreach (var entry in catalog.Entries)
        {
            if (!transitions.NeedsNotifications(entry)) transitions.Step(entry);
            else if (entry.Spec.IsPrimaryRole) transitions.StepWithNotifications(entry);
            Switchover.EndFailedMove(catalog, entry);
        }

        transitions.TakeOverUsersToStop();
        return steps;
    }

    /// <summary>
    /// After both partitions have served an instance, one node keeps it: the one that the head of its group prefers, or else the one that
    /// had that head first. So a whole group stays on one node.
    /// </summary>
    private static void ChooseSurvivors(InstanceCatalog catalog)
    {
        foreach (var entry in catalog.Entries)
        {
            if (entry.Activity.Grants.Count < 2) continue;
            var rivals = entry.Activity.Grants.Where(static grant => !grant.IsSuperseded).ToList();
            if (rivals.Count < 2) continue;
            var head = catalog[entry.Instance.FindHead()];
            var ranking = head.Activity.Grants
                .OrderBy(static grant => (grant.IsSuperseded, grant.Phase != GrantPhase.Running))
                .ThenBy(grant => head.Spec.Prefer.TakeWhile(node => node != grant.Node).Count())
                .ThenBy(static grant => grant.Number)
                .Concat(rivals.OrderByDescending(static grant => grant.Number));
            ActivityTable.KeepOnly(entry.Activity, ranking.First(grant => rivals.Exists(rival => rival.Node == grant.Node)).Node);
        }
    }

    /// <summary>
    /// The stop rule never refuses to stop a superseded grant and what stands on it. The node's daemon orders those stops.
    /// </summary>
    private static void StopSuperseded(InstanceCatalog catalog)
    {
        foreach (var entry in catalog.Entries)
        {
            for (var i = 0; i < entry.Activity.Grants.Count; i++)
            {
                if (entry.Activity.Grants[i] is not { IsSuperseded: true, Node: var node } superseded) continue;
                if (entry.Record.LastStop?.StartNumber != superseded.Number)
                    entry.Record.LastStop = new RecordedStop(superseded.Number, node, StopReason.Superseded);
                foreach (var dependent in new DependencyGraph(catalog).CollectDependents(entry, node, EdgeKind.Uses))
                {
                    if (dependent.Activity.FindGrant(node) is { IsStopping: false, Phase: not GrantPhase.Reserved } grant)
                        Revoke(dependent, grant, new StopVerdict(StopReason.Superseded, entry));
                }
            }
        }
    }

    private static void Revoke(InstanceEntry entry, in Grant grant, StopVerdict verdict)
    {
        entry.Record.LastStop =
            new RecordedStop(grant.Number, grant.Node, verdict.Reason, verdict.Origin == entry ? "" : verdict.Origin.Name);
        ActivityTable.Revoke(entry.Activity, grant.Node);
    }

    private void WithdrawStaleReservation(InstanceEntry entry)
    {
        if (entry.Activity.CurrentGrant is not { Phase: GrantPhase.Reserved, Node: var node }) return;
        var head = _catalog[entry.Instance.FindHead()];
        if (entry.Wish.Target != node || head.Activity.ActiveGrant is not { IsStopping: false } leading || leading.Node != node)
            ActivityTable.Revoke(entry.Activity, node);
    }

    /// <summary>A keeper stops only what it holds, so an unmanaged copy that blocks a mount is adopted first, from the top down.</summary>
    private void TakeOverUsersToStop()
    {
        foreach (var (user, node) in _stops.UsersToStop.OrderBy(static each => (each.User.Instance.Index, each.Node)))
        {
            if (user.Holder is not null || user.HasFailedOn(node) || new MountOrder(_catalog).ListRunningUsers(user, node).Any()) continue;
            if (_catalog.Activity.TryGrant(user.Activity, node, GrantPhase.Starting))
                (user.Record.PlacedBy, user.Record.PlacedNumber) = (PlacementCause.Adopted, user.StartNumber);
        }
    }

    private void Step(InstanceEntry entry)
    {
        if (entry.Activity is { IsBeingAbandoned: true, ActiveGrant: { IsStopping: false } grant })
        {
            entry.Record.AbandonedNumber = grant.Number;
            Revoke(entry, grant, new StopVerdict(StopReason.Forgotten, entry));
        }
        else if (CanStep(entry))
        {
            TakeStep(entry);
        }
    }

    private bool CanStep(InstanceEntry entry)
    {
        if (entry.Activity.IsHeld) return false;
        if (entry.Holder is not null) return _stops.Check(entry) is not null;
        return entry.Wish.Target is { } target && StartConditions.FindWait(_catalog, entry, target) is null
            && !_stops.IsLosingSupport(entry, target);
    }

    private void TakeStep(InstanceEntry entry)
    {
        if (entry.Activity.ActiveGrant is { } grant && _stops.Check(entry) is { } verdict) Stop(entry, grant, verdict);
        else if (entry is { Holder: null, Wish.Target: { } target }) Start(entry, target);
    }

    private void Stop(InstanceEntry entry, in Grant grant, StopVerdict verdict)
    {
        // The stop rule has judged the start with the new settings on this node, so it must not go to a preferred one.
        if (verdict.Reason == StopReason.NewSettings && entry.Spec.Replication is null)
            entry.Record.Restart = (grant.Node, 0);
        if (verdict.Reason is StopReason.NewSettings or StopReason.OperatorRestart && Switchover.ShouldRestartInPlace(_catalog, entry))
            entry.Record.Restart = (grant.Node, 0);
        Revoke(entry, grant, verdict);
    }

    /// <summary>Returns true for the primary role and the copies of an OCF agent with roles.</summary>
    private bool NeedsNotifications(InstanceEntry entry) =>
        entry.Spec is { Replication: not null, Capabilities.KeepsInSyncSet: false }
        && _catalog.Find(entry.Spec.ConfiguredName) is { Spec: { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: false } };

    private void StepWithNotifications(InstanceEntry role)
    {
        Dictionary<RoleStep, InstanceEntry> due = [];
        foreach (var entry in _catalog.FindAll(role.Name).Where(entry => !entry.Activity.IsHeld && NeedsNotifications(entry)))
        {
            var isLeaving = entry.Holder is { } node && _stops.IsStopping(entry, node);
            if (isLeaving && entry.Holder is { } holder)
                due.TryAdd(new(entry == role ? RoleAction.Demote : RoleAction.Stop, holder), entry);
            if ((isLeaving || entry.Holder is null) && entry.Wish.Target is { } target)
                due.TryAdd(new(entry == role ? RoleAction.Promote : RoleAction.Start, target), entry);
        }

        // A failed primary may come back empty, so it starts only after its secondaries have a new primary to follow.
        RoleTransitions.Advance(
            _catalog, role, [.. due.Keys.OrderBy(step => (IsRecovery(step), step.Action, step.Node))],
            step => (step.Action >= RoleAction.Start) == (due[step].Holder is null) && CanStep(due[step]), step => TakeStep(due[step]));

        bool IsRecovery(RoleStep step) => step.Action == RoleAction.Start && CopySets.MayHaveLostData(due[step]);
    }

    private void Start(InstanceEntry entry, NodeId target)
    {
        if (!_catalog.Activity.TryGrant(entry.Activity, target, GrantPhase.Starting)) return;
        var record = entry.Record;
        (record.PlacedBy, record.PlacedNumber, record.IsFailbackDue, record.Trouble) = (entry.Wish.Cause, entry.StartNumber, false, null);
        (record.FormerSupports, record.RenamedFrom) = ([], null);
        if (record.MovedTo is { } moved && !_catalog.Activity.Nodes.IsMember(moved) && !_catalog.Activity.Nodes.IsRestarting(moved))
            record.MovedTo = null;

        // The keeper may hand the grant back with the claims that it has resolved. The next grant goes to the same node.
        record.Restart = record.Restart?.Node == target ? (target, 0) : null;
        ReserveFollowers(entry, target);

        // Followers that were to stop only because this instance ran nowhere may stay.
        if (_stops.FindAwaitedDependent(entry) is not null) _stops.Reconsider();
    }

    /// <summary>Reserves the followers in their leader's step, so that a group waits for the disks only once.</summary>
    private void ReserveFollowers(InstanceEntry leader, NodeId node)
    {
        foreach (var follower in leader.Instance.Followers.Select(instance => _catalog[instance]))
        {
            if (follower.Activity.Grants.Count > 0 || follower.Activity.IsHeld || follower.Wish.Target != node) continue;
            if (follower.Instance.IsIndependent) continue;
            if (_catalog.Activity.TryGrant(follower.Activity, node, GrantPhase.Reserved)) ReserveFollowers(follower, node);
        }
    }
}
