using Membership.Failover.Activity;
using Membership.Failover.Planner;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Lifecycle;

/// <summary>Applies operator commands, keeper reports and timers to one instance, and keeps its failure counts.</summary>
internal static class InstanceEvents
{
    public static void OnCommand(InstanceCatalog catalog, InstanceEntry entry, Operation.ResourceCommand command)
    {
        var record = entry.Record;
        RepairRule.OnCommand(record, command);
        switch (command.Action)
        {
            case ResourceAction.Move:
                record.MovedTo = command.Node == default ? null : command.Node;
                foreach (var instance in entry.Instance.CollectGroup()) catalog[instance].Record.Failures.Remove(command.Node);
                break;
            case ResourceAction.Restart when entry.Activity is { IsHeld: false, ActiveGrant: { IsStopping: false } grant }:
                if (RollingRestart.MayAwaitCopies(catalog, entry)) record.Restart = (grant.Node, grant.Number);
                break;
            case ResourceAction.Start: record.IsStopped = false; break;
            case ResourceAction.Stop: (record.IsStopped, record.Restart) = (true, null); break;
            case ResourceAction.Hold or ResourceAction.Release:
                SetHeld(catalog, entry, command.Action == ResourceAction.Hold);
                break;
            case ResourceAction.Clear when command.Node == default:
                record.Failures.Clear();
                ClaimEvidence.ForgetResolved(entry.Activity);
                break;
            case ResourceAction.Clear: record.Failures.Remove(command.Node); break;
            default: break;   // an action that does not concern the table, or a restart of an instance that is not running
        }
    }

    /// <summary>The operator's confirmation covers the resource and all that run with it.</summary>
    public static void OnSkipProbe(InstanceCatalog catalog, InstanceEntry entry, NodeId node)
    {
        foreach (var instance in entry.Instance.CollectGroup()) ProbeEvidence.SkipProbe(catalog[instance].Activity, node);
    }

    /// <summary>Ends a failed stop on the operator's word. The keeper gives the instance up, and its report ends the grant.</summary>
    public static void OnStopConfirmed(InstanceEntry entry, Operation.ConfirmStopped confirmed)
    {
        if (entry.StartNumber != confirmed.StartNumber) return;
        if (entry.Activity.FindGrant(confirmed.Node) is { IsStopping: true } grant) entry.Record.AbandonedNumber = grant.Number;
        KeeperEvidence.OnStopConfirmed(entry.Activity, confirmed.Node);
    }

    public static void OnRunning(InstanceEntry entry, NodeId node, ulong number)
    {
        KeeperEvidence.OnRunning(entry.Activity, node, number);
        if (!IsCurrent(entry, node, number)) return;
        entry.Record.Trouble = null;
        if (entry.Record.Restart == (node, 0)) entry.Record.Restart = null;
        if (entry.Record.FencedFor?.Number != number) entry.Record.FencedFor = null;
    }

    public static void OnTroubled(InstanceEntry entry, NodeId node, Operation.Troubled troubled)
    {
        if (IsCurrent(entry, node, troubled.StartNumber)) entry.Record.Trouble = troubled;
        if (troubled.Trouble == Trouble.Stuck)
            KeeperEvidence.OnStopFailed(entry.Activity, node, troubled.StartNumber, requestsFencing: false);
    }

    public static void OnEnded(InstanceCatalog catalog, InstanceEntry entry, NodeId node, Operation.Ended ended)
    {
        var record = entry.Record;
        var wasSuperseded = entry.Activity.FindGrant(node) is { IsSuperseded: true };

        // A service that an operator stopped by hand during a hold has not failed.
        var wasStoppedByHand = record.Trouble is { Trouble: Trouble.StoppedOnHold } trouble && trouble.StartNumber == ended.StartNumber;
        if (!KeeperEvidence.OnEnded(catalog.Activity, entry.Activity, node, ended.StartNumber, ended.LeaseEnded)) return;
        if (record.Trouble?.StartNumber == ended.StartNumber) record.Trouble = null;
        if (record.AbandonedNumber == ended.StartNumber) record.AbandonedNumber = 0;
        record.RenamedFrom = null;   // The keeper could not take the service over, so that is stopped and started.
        if (!ended.HasFailed || ended.LeaseEnded || wasSuperseded || wasStoppedByHand) return;
        var count = record.Failures.TryGetValue(node, out var before) ? before.Count : 0;
        var kind = IsServiceDown(entry.Instance, ended.Failure, catalog.Activity.ProtocolVersion)
            ? RunFailureKind.ServiceDown
            : ended.Failure;
        record.Failures[node] = new ResourceFailure(catalog.Activity.Nodes.Keepers[node].Incarnation, count + 1, ended.Reason, kind);
        record.Restart = entry.HasFailedOn(node) || record.IsStopped ? null : (node, ended.StartNumber);

        // An earlier move does not ask for the promotion of a copy that has failed since.
        if (CopySets.MayHaveLostData(entry) && catalog.Find(entry.Spec.ConfiguredName) is { } role) ForgetMove(role, node);
        if (!entry.HasFailedOn(node)) return;
        if (ended.Failure == RunFailureKind.AddressInUse && entry.Instance.SetHead is not null) return;

        // The whole group leaves that node.
        ForgetMove(entry, node);
        if (!record.IsUnproven && !entry.Instance.FailsAlone) ForgetMove(catalog[entry.Instance.FindHead()], node);
    }

    /// <summary>Restarting an address cannot repair the service that it checks, and each attempt takes a whole start timeout.</summary>
    /// <remarks>A service that the address runs with gets one such timeout, because it may be coming up after a restart.</remarks>
    private static bool IsServiceDown(Instance instance, RunFailureKind? failure, uint protocolVersion) =>
        instance.Spec is { Capabilities.IsAddress: true, HasConfiguredRestarts: false } && failure switch
        {
            RunFailureKind.StartTimedOut => true,
            RunFailureKind.CheckFailed => protocolVersion < ProtocolFeatures.CheckedAddresses || !RunsWithService(instance),
            _ => false,
        };

    private static bool RunsWithService(Instance address) => address.Spec.WithCopy.Count > 0
        || (address is { Leader: { } leader, Spec.IsIndependent: false }
            && (!leader.Spec.Capabilities.IsAddress || RunsWithService(leader)));

    /// <summary>Forgets old failures. A waiting follower is tried again beside its group, and does not take the group elsewhere.</summary>
    public static void OnResetFailures(InstanceCatalog catalog, InstanceEntry entry)
    {
        var head = entry.Instance.FindHead();
        if (entry.Holder is null && (catalog[head].Holder ?? AddressSets.FindHolder(catalog, head)) is { } node)
            entry.Record.Failures.Remove(node);
        else entry.Record.Failures.Clear();
    }

    /// <summary>Applies a retry. Only a critical follower that has worked before moves its group again, and never with a disk.</summary>
    public static void OnRetry(InstanceCatalog catalog, InstanceEntry entry, Operation.ResetFailures retry)
    {
        if (RepairRule.FindActiveRepair(catalog, entry) is { } node) entry.Record.Failures.Remove(node);
        else if (retry.MayMoveGroup && !entry.Instance.FailsAlone && !entry.Record.IsUnproven) entry.Record.Failures.Clear();
        else OnResetFailures(catalog, entry);
    }

    /// <summary>Forgets troubles, moves to absent nodes that had no grant, and failures under daemons that have since restarted.</summary>
    public static void OnViewBegan(InstanceCatalog catalog, InstanceEntry entry)
    {
        var (nodes, record) = (catalog.Activity.Nodes, entry.Record);
        record.Trouble = null;
        if (record.MovedTo is { } moved && !nodes.IsMember(moved) && !nodes.IsRestarting(moved)
            && !entry.Activity.HasDoubt(moved, DoubtCause.LostGrant))
            record.MovedTo = null;

        // A node without failures would draw the disk away from its repair.
        if (RepairRule.FindActiveRepair(catalog, entry) is not null) return;
        foreach (var (node, failure) in record.Failures.ToArray())
        {
            if (nodes.IsMember(node) && nodes.Keepers[node].Incarnation != failure.Incarnation) record.Failures.Remove(node);
        }
    }

    public static void ForgetMove(InstanceEntry entry, NodeId node)
    {
        if (entry.Record.MovedTo == node) entry.Record.MovedTo = null;
    }

    /// <summary>Returns true if a node that the instance prefers to its holder could run it once the failback delay has passed.</summary>
    public static bool MayFailBack(NodeEvidence nodes, InstanceEntry entry)
    {
        if (entry.Spec.Failback != Failback.After || entry.Record.MovedTo is not null || entry.Record.IsFailbackDue) return false;
        return entry.Spec.Prefer.TakeWhile(node => node != entry.Holder)
            .Any(node => nodes.IsMember(node) && entry.Wish.Obstacles.All(obstacle => obstacle.Node != node));
    }

    /// <summary>A hold covers all names of a renamed service. After a release, a removed instance is stopped like any other.</summary>
    private static void SetHeld(InstanceCatalog catalog, InstanceEntry entry, bool isHeld)
    {
        ProbeEvidence.SetHeld(catalog.Activity, entry.Activity, isHeld);
        entry.Activity.IsForgotten &= isHeld;
        if (!isHeld && !entry.Activity.IsRemoved)
            entry.Record.FormerSupports =
                [.. entry.Record.FormerSupports.Where(name => catalog.Find(name) is { Activity.IsReplaced: true })];
        foreach (var former in catalog.Entries.Where(static each => each.Activity is { IsRemoved: true, IsForgotten: false }))
        {
            if (former.Spec.IsRenamedAs(entry.Spec)) ProbeEvidence.SetHeld(catalog.Activity, former.Activity, isHeld);
        }
    }

    private static bool IsCurrent(InstanceEntry entry, NodeId node, ulong number) =>
        entry.Activity.CurrentGrant is { } grant && grant.Node == node && grant.Number == number;
}
