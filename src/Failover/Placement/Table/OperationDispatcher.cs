using Membership.Failover.Activity;
using Membership.Failover.Fencing;
using Membership.Failover.Lifecycle;
using Membership.Links;

namespace Membership.Failover.Table;

/// <summary>Passes an ordered operation from a member to the part of the table that it concerns.</summary>
/// <remarks>An operation that refers to something that has changed since it was sent has no effect.</remarks>
internal readonly struct OperationDispatcher(TableState state)
{
    private InstanceCatalog Catalog => state.Catalog;

    private ActivityTable Activity => state.Activity;

    private FencingSteps Fencing => new(state.Fencing, Activity, state);

    public void Apply(NodeId sender, Operation operation)
    {
        if (!ApplyToInstance(sender, operation) && !ApplyToNode(sender, operation) && !CopySets.Apply(Catalog, sender, operation))
            Fencing.Apply(sender, operation);

        // An operator's command is acknowledged only once enough disks have it.
        if (operation is Operation.ResourceCommand or Operation.Standby or Operation.ConfirmAbsence or Operation.SkipProbe
            or Operation.DepartureRecalled or Operation.Promote or Operation.Rebuild or Operation.ServerCommand
            or Operation.ConfirmStopped)
            Activity.Disks.Await(Activity.Position);
    }

    /// <summary>Applies a command of another history. One for an instance that is not configured waits for the configuration.</summary>
    public void ApplyMerged(RecordedCommand merged)
    {
        var entry = merged.Instance is { } name && Catalog.Find(name) is { Activity.IsRemoved: false } found ? found : null;
        switch (merged.Command)
        {
            case Operation.Standby standby: SetStandby(standby); break;
            case Operation.ResourceCommand command when entry is not null: InstanceEvents.OnCommand(Catalog, entry, command); break;
            case Operation.ServerCommand command when entry is not null: entry.Record.Servers = entry.Record.Servers.After(command); break;
            default: break;
        }
    }

    /// <summary>Applies an operation about one instance. Returns false if it is of another kind or the instance is unknown.</summary>
    private bool ApplyToInstance(NodeId sender, Operation operation)
    {
        switch (operation)
        {
            case Operation.Runs runs when Catalog.Find(runs.Name) is { } entry:
                InstanceEvents.OnRunning(entry, sender, runs.StartNumber);
                break;
            case Operation.Ended ended when Catalog.Find(ended.Name) is { } entry:
                InstanceEvents.OnEnded(Catalog, entry, sender, ended);
                RepairRule.OnEnded(entry, sender, ended);
                break;
            case Operation.Troubled trouble when Catalog.Find(trouble.Name) is { } entry:
                InstanceEvents.OnTroubled(entry, sender, trouble);
                break;
            case Operation.StopFailed failed when Activity.Find(failed.Name) is { } instance:
                KeeperEvidence.OnStopFailed(instance, sender, failed.StartNumber, requestsFencing: true);
                break;
            case Operation.ExclusivityConfirmed confirmed when Activity.Find(confirmed.Name) is { } instance:
                KeeperEvidence.OnExclusivityConfirmed(instance, sender, confirmed.StartNumber, confirmed.IsExclusive);
                break;
            case Operation.StartNumberUsed used when Activity.Find(used.Name) is { } instance:
                KeeperEvidence.OnNumberRefused(Activity, instance, sender, used.StartNumber, used.Highest);
                break;
            case Operation.FailbackDue due when Catalog.Find(due.Name) is { } entry && entry.StartNumber == due.StartNumber:
                entry.Record.IsFailbackDue = true;
                break;
            case Operation.ResetFailures reset when Catalog.Find(reset.Name) is { } entry && entry.StartNumber == reset.StartNumber:
                InstanceEvents.OnRetry(Catalog, entry, reset);
                break;
            case Operation.ResourceCommand command:
                foreach (var entry in Catalog.FindAll(command.Name)) ApplyCommand(entry, command);
                break;
            case Operation.ServerCommand command when Catalog.Find(command.Name) is { } entry:
                entry.Record.Servers = entry.Record.Servers.After(command);
                if (!entry.Activity.IsRemoved) Record(command);
                break;
            case Operation.ServerReport report when Catalog.Find(report.Name) is { } entry:
                if (entry.IsCurrentHolder(sender, report.StartNumber)) entry.Record.Servers = entry.Record.Servers.After(report);
                break;
            case Operation.ResourceGraceEnded grace when Activity.Find(grace.Name) is { } instance:
                if (grace.ViewBeganAt == state.Nodes.ViewBeganAt) AbsenceEvidence.OnResourceGraceEnded(Activity, instance, grace.Node);
                break;
            case Operation.ClaimsResolved resolved when Activity.Find(resolved.Name) is { } instance:
                ClaimEvidence.OnResolved(Activity, instance, sender, resolved.StartNumber, resolved.Claims);
                break;
            case Operation.ProbeRequired required when Activity.Find(required.Name) is { } instance:
                ProbeEvidence.RequireProbeAfterRun(Activity, instance, sender);
                break;
            case Operation.ConfirmStopped confirmed when Catalog.Find(confirmed.Name) is { } entry:
                if (state.Nodes.IsMember(confirmed.Node)) InstanceEvents.OnStopConfirmed(entry, confirmed);
                break;
            case Operation.StayedUp steady when Catalog.Find(steady.Name) is { } entry:
                entry.Record.IsUnproven &= !entry.IsCurrentHolder(sender, steady.StartNumber);
                if (entry.IsCurrentHolder(sender, steady.StartNumber)) entry.Record.RepairNode = null;
                break;
            case Operation.CheckPassed passed when Catalog.Find(passed.Name) is { } entry:
                CheckTrials.OnPassed(entry, passed);
                break;
            case Operation.SkipProbe skip when Catalog.Find(skip.Name) is { } entry:
                InstanceEvents.OnSkipProbe(Catalog, entry, skip.Node);
                break;
            default: return false;
        }

        return true;
    }

    /// <summary>Applies an operation about a node, its keeper or its disk. Returns false if it is of another kind.</summary>
    private bool ApplyToNode(NodeId sender, Operation operation)
    {
        var member = state.Members[sender];
        switch (operation)
        {
            case Operation.KeeperInventory inventory: ApplyInventory(sender, inventory); break;
            case Operation.KeeperChanged { IsThere: false } or Operation.KeeperLeaving:
                state.Members[sender] = member with { IsKeeperLeaving = operation is Operation.KeeperLeaving };
                KeeperEvidence.OnKeeperMissing(Activity, sender);
                break;
            case Operation.ProbeReport report: ProbeEvidence.OnProbe(Activity, sender, report); break;
            case Operation.TermsChanged terms:
                KeeperEvidence.OnTermsChanged(Activity, sender, terms.Changes);
                break;
            case Operation.GraceEnded grace:
                AbsenceEvidence.OnGraceEnded(Activity, grace.Node);
                break;
            case Operation.Stored stored: Activity.Disks.OnStored(sender, stored.Position); break;
            case Operation.RestartAnnounced restart: AbsenceEvidence.OnRestartAnnounced(Activity, sender, restart.Milliseconds); break;
            case Operation.RestartLeaseEnded ended: EndRestartLease(ended); break;
            case Operation.Leaving:
                state.Members[sender] = member with { IsLeaving = true };
                Fencing.OnLeaving(sender);
                break;
            case Operation.VoteLeaving: state.Members[sender] = member with { IsVoteLeaving = true }; break;
            case Operation.QuorumEnding { IsEnding: true }: state.EndingQuorum.Add(sender); break;
            case Operation.QuorumEnding: state.EndingQuorum.Remove(sender); break;
            case Operation.Departure departure:
                AbsenceEvidence.OnDeparture(Activity, sender, departure);
                Fencing.OnDeparture(sender);
                break;
            case Operation.DepartureRecalled recalled:
                AbsenceEvidence.OnDepartureRecalled(Activity, recalled.Node, recalled.AbsenceId);
                break;
            case Operation.ConfirmAbsence down:
                AbsenceEvidence.OnConfirmedDown(Activity, down.Node, down.AbsenceId, down.IsPermanent);
                break;
            case Operation.Standby standby:
                SetStandby(standby);
                Record(standby);
                if (standby.IsOn && !state.Nodes.IsMember(standby.Node)) RecordLastOnlineNodes();
                break;
            case Operation.ConfigurationRead read: state.Members[sender] = member with { Digest = read.Digest }; break;
            case Operation.ReadinessReport readiness: state.Members[sender] = member.WithNotReady(readiness.NotReady); break;
            case Operation.ConnectivityReport report:
                state.Members[sender] = member with { ReportedFailedProbes = report.Failed };
                RestartSettleTime();
                break;
            case Operation.AttributeReport report:
                state.Members[sender] = member with { Attributes = report.Attributes };
                if (!NodeAttribute.ListUnhealthy(report.Attributes).SequenceEqual(NodeAttribute.ListUnhealthy(member.Attributes)))
                    RestartSettleTime();
                break;
            case Operation.ApplyConnectivity apply when apply.ReportCount == state.ConnectivityReports: ApplyConnectivity(); break;
            default: return false;
        }

        return true;
    }

    private void ApplyCommand(InstanceEntry entry, Operation.ResourceCommand command)
    {
        if (command.Action == ResourceAction.Release && entry is { Activity.IsHeld: true, Holder: { } node }
            && state.Members.TryGetValue(node, out var member) && member.IsLeaving)
            state.Members[node] = member with { WasReleasedWhileLeaving = true };
        InstanceEvents.OnCommand(Catalog, entry, command);
        if (!entry.Activity.IsRemoved) Record(command with { Name = entry.Name });
    }

    private void SetStandby(Operation.Standby standby)
    {
        if (standby.IsOn) state.Standby.Add(standby.Node);
        else state.Standby.Remove(standby.Node);
    }

    /// <summary>
    /// The standby of the last absent node also means that the members are to serve. Otherwise a standby that they have missed would
    /// leave no node online after a merge.
    /// </summary>
    private void RecordLastOnlineNodes()
    {
        var online = state.Nodes.AllNodes.Except(state.Standby).ToList();
        if (!online.TrueForAll(state.Nodes.IsMember)) return;
        foreach (var node in online) Record(new Operation.Standby(node, IsOn: false));
    }

    private void Record(Operation command) => state.History.Record(Activity.Position, command);

    private void ApplyInventory(NodeId sender, Operation.KeeperInventory inventory)
    {
        state.Members[sender] = state.Members[sender] with { IsKeeperLeaving = false };
        KeeperEvidence.OnInventory(Activity, sender, inventory.Session, inventory.Held);
    }

    private void EndRestartLease(Operation.RestartLeaseEnded ended)
    {
        if (!AbsenceEvidence.OnRestartLeaseEnded(Activity, ended.Node, ended.Incarnation)) return;
        Fencing.OnLeasesExpired();
        if (state.Nodes.IsMember(ended.Node)) return;
        foreach (var entry in Catalog.Entries) InstanceEvents.ForgetMove(entry, ended.Node);
    }

    private void RestartSettleTime() => (state.ConnectivityReports, state.HasPendingConnectivity) = (state.ConnectivityReports + 1, true);

    private void ApplyConnectivity()
    {
        foreach (var (node, member) in state.Members.ToArray())
            state.Members[node] = member.WithReportsApplied();
        state.HasPendingConnectivity = false;
    }
}
