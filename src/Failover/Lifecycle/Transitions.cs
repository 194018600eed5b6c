using Membership.Failover.Activity;
using Membership.Failover.Placement;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Takes every start and stop that the wishes call for and that is possible now. Each instance takes at most one step.</summary>
internal sealed class Transitions
{
    private readonly InstanceCatalog _catalog;
    private readonly bool?[] _mustStop;   // by instance, so that a long chain of followers is walked only once

    private Transitions(InstanceCatalog catalog) => (_catalog, _mustStop) = (catalog, new bool?[catalog.Entries.Count]);

    /// <summary>Places all instances, without acting on the result. Returns the number of steps that it took.</summary>
    public static long Plan(InstanceCatalog catalog, Candidate[] members)
    {
        var entries = catalog.Entries;
        PlacementFacts[] facts = [.. entries.Select(entry => ActivitySummary.Summarize(catalog, entry))];
        var (wishes, steps) = PlacementPlanner.Place([.. entries.Select(static entry => entry.Instance)], facts, members);
        for (var i = 0; i < wishes.Length; i++) entries[i].Wish = wishes[i];
        return steps;
    }

    /// <summary>Places all instances and acts on the result. Returns the number of placement steps.</summary>
    public static long Advance(InstanceCatalog catalog, Candidate[] members)
    {
        catalog.DropInactiveRemovedInstances();
        ReplicaSets.DropStaleRequests(catalog);
        ChooseSurvivors(catalog);
        var steps = Plan(catalog, members);
        var transitions = new Transitions(catalog);
        foreach (var entry in catalog.Entries) transitions.WithdrawStaleReservation(entry);
        foreach (var entry in catalog.Entries)
        {
            if (!transitions.NeedsNotifications(entry)) transitions.Step(entry);
            else if (entry.Spec.IsPrimaryRole) transitions.StepWithNotifications(entry);
        }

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

    private void WithdrawStaleReservation(InstanceEntry entry)
    {
        if (entry.Activity.CurrentGrant is not { Phase: GrantPhase.Reserved, Node: var node }) return;
        var head = _catalog[entry.Instance.FindHead()];
        if (entry.Wish.Target != node || head.Activity.ActiveGrant is not { IsStopping: false } leading || leading.Node != node)
            ActivityTable.Revoke(entry.Activity, node);
    }

    private void Step(InstanceEntry entry)
    {
        if (CanStep(entry)) TakeStep(entry);
    }

    private bool CanStep(InstanceEntry entry)
    {
        if (entry.Activity.IsHeld) return false;
        if (entry.Activity.ActiveGrant is { } grant)
            return !grant.IsStopping && MustStop(entry) && !HasActiveFollowers(entry) && !IsNeededByLeavingPrimary(entry);
        return entry.Wish.Target is { } target && StartConditions.FindWait(_catalog, entry, target) is null
            && !IsLosingPrerequisite(entry, target);
    }

    private void TakeStep(InstanceEntry entry)
    {
        if (entry.Holder is { } holder) ActivityTable.Revoke(entry.Activity, holder);
        else if (entry.Wish.Target is { } target) Start(entry, target);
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
            var isLeaving = entry.Activity.ActiveGrant is { } grant && (grant.IsStopping || MustStop(entry));
            if (isLeaving && entry.Holder is { } holder)
                due.TryAdd(new(entry == role ? RoleAction.Demote : RoleAction.Stop, holder), entry);
            if ((isLeaving || entry.Holder is null) && entry.Wish.Target is { } target)
                due.TryAdd(new(entry == role ? RoleAction.Promote : RoleAction.Start, target), entry);
        }

        RoleTransitions.Advance(
            _catalog, role, [.. due.Keys.OrderBy(static step => (step.Action, step.Node))],
            step => (step.Action >= RoleAction.Start) == (due[step].Holder is null) && CanStep(due[step]), step => TakeStep(due[step]));
    }

    /// <summary>
    /// A secondary outlasts a primary that stops with it, so that it stays in sync and the primary's last commits finish.
    /// </summary>
    private bool IsNeededByLeavingPrimary(InstanceEntry copy) =>
        copy is { Spec: { CopyOf: { } name, Replication: not null }, AwaitsStopAfterFailure: false }
        && _catalog.Find(name) is { Spec.IsPrimaryRole: true, Activity.ActiveGrant: { Phase: not GrantPhase.StopFailed } grant } role
        && _catalog.Activity.Nodes.IsAnswering(grant.Node) && role.Wish.Target is null && IsLeaving(role, grant.Node);

    private void Start(InstanceEntry entry, NodeId target)
    {
        if (!_catalog.Activity.TryGrant(entry.Activity, target, GrantPhase.Starting)) return;
        var record = entry.Record;
        (record.PlacedBy, record.PlacedNumber, record.IsFailbackDue, record.Trouble) = (entry.Wish.Cause, entry.StartNumber, false, null);
        record.Restart = null;
        ReserveFollowers(entry, target);

        // Followers that were to stop only because this instance ran nowhere may stay.
        if (HasActiveFollowers(entry)) Array.Clear(_mustStop);
    }

    /// <summary>Reserves the followers in their leader's step, so that a group waits for the disks only once.</summary>
    private void ReserveFollowers(InstanceEntry leader, NodeId node)
    {
        foreach (var follower in leader.Instance.Followers.Select(instance => _catalog[instance]))
        {
            if (follower.Activity.Grants.Count > 0 || follower.Activity.IsHeld || follower.Wish.Target != node) continue;
            if (_catalog.Activity.TryGrant(follower.Activity, node, GrantPhase.Reserved)) ReserveFollowers(follower, node);
        }
    }

    /// <summary>Returns true if the instance is on the wrong node, has failed, must restart, or is losing what it runs with.</summary>
    private bool MustStop(InstanceEntry entry)
    {
        var index = entry.Instance.Index;
        if (_mustStop[index] is { } known) return known;
        _mustStop[index] = false;   // ends a cycle of with_copy, which only damaged bytes can form
        var mustStop = entry.Wish.Target != entry.Holder || entry.AwaitsStopAfterFailure || MustRestart(entry)
            || IsLosingPrerequisite(entry, entry.Holder);
        _mustStop[index] = mustStop;
        return mustStop;
    }

    private bool MustRestart(InstanceEntry entry) =>
        entry.Activity.ActiveGrant is { } grant && entry.IsRestartDue(grant)
        && (grant.Phase == GrantPhase.Starting || StartConditions.FindDoubtAfterStop(_catalog, entry, grant.Node) is null)
        && RollingRestart.FindAwaitedCopy(_catalog, entry) is null;

    /// <summary>Returns true if the instance's leader, or a copy that it needs, is not on the node or is about to stop there.</summary>
    private bool IsLosingPrerequisite(InstanceEntry entry, NodeId? node)
    {
        if (entry.Instance.Leader is { } leader && IsLeaving(_catalog[leader], node)) return true;
        foreach (var clone in entry.Instance.RequiredClones)
        {
            if (clone.FindCopyOn(node.GetValueOrDefault()) is { } copy && IsLeaving(_catalog[copy], node)) return true;
        }

        return false;
    }

    private bool IsLeaving(InstanceEntry entry, NodeId? node) =>
        !entry.Activity.IsHeld
        && (entry.Holder != node || entry.IsBackup || entry.Activity.ActiveGrant is { IsStopping: true } || MustStop(entry));

    private bool HasActiveFollowers(InstanceEntry entry) =>
        entry.Instance.Followers.Exists(follower => _catalog[follower] is { Holder: not null, Activity.IsHeld: false })
        || (entry.Instance.Clone is { } clone && clone.Dependents.Exists(dependent =>
            _catalog[dependent] is { Holder: { } node, Activity.IsHeld: false } && clone.FindCopyOn(node) == entry.Instance));
}
