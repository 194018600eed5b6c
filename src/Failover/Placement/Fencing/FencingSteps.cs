using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Fencing;

/// <summary>Applies the ordered steps of fencing, and turns their results into evidence about an absence.</summary>
/// <remarks>
/// The steps are <see cref="Operation.FenceDecided"/>, <see cref="Operation.FenceFinished"/> and <see cref="Operation.PoweredOn"/>. The
/// decision is on disk before the executor begins. An operation ends at the latest with <see cref="Operation.FenceExpired"/>; until then
/// its target gets no resources, even if it has rejoined.
/// </remarks>
internal readonly struct FencingSteps(FencingState state, ActivityTable activity, IFencingDemand demand)
{
    private FencingRecords Records => state.Records;

    private NodeEvidence Nodes => activity.Nodes;

    /// <summary>Applies an operation from a member. Operations that are not about fencing, or are out of date, change nothing.</summary>
    public void Apply(NodeId sender, Operation operation)
    {
        var open = Records.FenceOperation;
        switch (operation)
        {
            case Operation.FenceCapabilities reported: state.Capabilities[sender] = reported.Capabilities; break;
            case Operation.LocksWaiting { AreWaiting: true }: state.LockWaiters.Add(sender); break;
            case Operation.LocksWaiting: state.LockWaiters.Remove(sender); break;
            case Operation.FencingRequests { Requests.Count: 0 }: state.Requests.Remove(sender); break;
            case Operation.FencingRequests reported: state.Requests[sender] = reported.Requests; break;
            case Operation.WatchdogChanged watchdog: ChangeWatchdog(Records.GetOrAdd(sender), watchdog.Milliseconds); break;
            case Operation.FenceDecided decided: Decide(sender, decided); break;
            case Operation.FenceFinished finished when open?.DecidedAt == finished.DecidedAt && open.Executor == sender:
                Finish(open, finished);
                break;
            case Operation.FenceExpired expired when open?.DecidedAt == expired.DecidedAt: Expire(open); break;
            case Operation.FenceForgotten forgotten: Records.Find(forgotten.Node)?.RecentAttempts.Remove(forgotten.DecidedAt); break;
            case Operation.NodeProvedDown { Proof: DownProof.Watchdog } reset:
                AbsenceEvidence.OnWatchdogExpired(activity, reset.Node, reset.AbsenceId);
                break;
            case Operation.NodeProvedDown off: AbsenceEvidence.OnConfirmedDown(activity, off.Node, off.AbsenceId, off.IsPermanent); break;
            case Operation.PoweredOn on when Records.Find(on.Node) is { } record:
                (record.IsPowerOnPending, record.IsBooting) = (false, !Nodes.IsMember(on.Node));
                break;
            case Operation.PowerCommand command: ApplyCommand(command); break;
            default: break;
        }
    }

    /// <summary>A member that runs another incarnation has been powered on, which voids all earlier requests about its power.</summary>
    public void BeginView(IReadOnlyList<ReportingMember> members)
    {
        state.Capabilities.Clear();
        state.LockWaiters.Clear();
        state.Requests.Clear();
        foreach (var (node, incarnation, report) in members)
        {
            state.Capabilities[node] = report.Capabilities;
            if (report.LocksWait) state.LockWaiters.Add(node);
            if (report.FencingRequests.Count > 0) state.Requests[node] = report.FencingRequests;
            if (Records.Find(node) is null && report.Watchdog == 0) continue;
            var record = Records.GetOrAdd(node);

            // Until the keeper has answered a new daemon, it goes on feeding the watchdog that it had.
            if (report.Keeper != KeeperState.Starting) record.Watchdog = report.Watchdog;
            (record.IsClear, record.IsBooting, record.WatchdogChangedAt) = (false, false, null);
            record.HasLeftCleanly &= Nodes.Departures.ContainsKey(node);
            if (!record.HasLeftCleanly) record.LeftBehind = null;
            if (record.Incarnation != incarnation) (record.IsWantedOff, record.IsPowerOnPending, record.Incarnation) = (false, false, 0);
        }

        if (Records.FenceOperation is not null) activity.Disks.Await(activity.Position);
    }

    /// <summary>Starts the watchdog time of the absent nodes whose leases, including restart leases, have all expired.</summary>
    public void OnLeasesExpired()
    {
        if (!Nodes.IsClear) return;
        foreach (var (node, record) in Records.Nodes) record.IsClear |= !Nodes.IsMember(node) && !Nodes.RestartLeases.ContainsKey(node);
    }

    /// <summary>A member is stopping on purpose, so the cluster must not power it on after an earlier fencing attempt.</summary>
    public void OnLeaving(NodeId node)
    {
        if (Records.Find(node) is { } record) record.IsPowerOnPending = false;
    }

    /// <summary>A member has departed. It may still be fenced if its keeper has not stopped an exclusive instance.</summary>
    public void OnDeparture(NodeId node)
    {
        var (record, table) = (Records.GetOrAdd(node), demand);
        record.HasLeftCleanly = !activity.Instances.Any(
            instance => instance is { Traits.IsExclusive: true, IsHeld: false } && !table.WasLeftForHold(instance, node)
                && (instance.FindGrant(node) is not null || instance.HasDoubt(node, DoubtCause.LostGrant)));
        var leftBehind =
            from instance in activity.Instances
            where instance.FindGrant(node) is not null || instance.Doubts.Any(doubt => doubt.Node == node)
            select instance.Name;
        record.LeftBehind = record.HasLeftCleanly && (Nodes.IsAnswering(node) || Nodes.RunsNoResources(node)) ? [.. leftBehind] : null;
    }

    /// <summary>A grant may be on the disks already, together with the earlier timeout.</summary>
    private void ChangeWatchdog(NodePowerRecord record, uint milliseconds)
    {
        if (record.Watchdog == milliseconds) return;
        record.Watchdog = milliseconds;
        record.WatchdogChangedAt = activity.Position;
        activity.Disks.Await(activity.Position);
    }

    /// <summary>
    /// The sender has judged the need from its quorum state, which may already differ here, so only the timing is checked.
    /// </summary>
    private void Decide(NodeId sender, Operation.FenceDecided decided)
    {
        if (Records.FenceOperation is not null) return;
        var (node, record) = (decided.Node, Records.Find(decided.Node));
        var isAllowed = record is { IsWantedOff: true } || FencingPolicy.HasAttemptsLeft(record);
        var isInTime = decided.AbsenceId == 0
            ? (state.Evacuating.Contains(node) && demand.HasReleasedAllItCan(node))
                || (Nodes.IsMember(node) && new RequestedFencing(state, activity, demand).JustifiesFencing(node))
            : (Nodes.IsClear || Nodes.IsParted) && Nodes.IsAbsentSince(node, decided.AbsenceId) && !Nodes.ConfirmedDown.Contains(node);
        if (!(isAllowed && isInTime) && !decided.HasBegun) return;
        Records.FenceOperation =
            new FenceOperation(sender, node, decided.AbsenceId, activity.Position, decided.Milliseconds, decided.StaysOff);
        if (decided.AbsenceId == 0) demand.OnMemberFenced(node);
        activity.Disks.Await(activity.Position);
    }

    private void Finish(FenceOperation operation, Operation.FenceFinished finished)
    {
        var isOff = finished.Answer == PowerStatus.Off;
        Records.FenceOperation = !finished.HasBegun || isOff ? null : operation with { HasFailed = true };
        if (!finished.HasBegun) return;
        RecordAttempt(operation, isOff ? FenceOutcome.Off : FenceOutcome.Failed, finished.Reason);
        if (!isOff) return;
        var isConfirmed = AbsenceEvidence.OnConfirmedDown(activity, operation.Node, operation.AbsenceId, finished.IsPermanent);
        SetPowerOnPending(operation.Node, !operation.StaysOff && !(isConfirmed && finished.IsPermanent));
    }

    /// <summary>The operation's time has passed without proof. The node may be off all the same, so it is powered on again.</summary>
    private void Expire(FenceOperation operation)
    {
        Records.FenceOperation = null;
        if (!operation.HasFailed) RecordAttempt(operation, FenceOutcome.TimedOut, "");
        SetPowerOnPending(operation.Node, !operation.StaysOff);
    }

    private void RecordAttempt(FenceOperation operation, FenceOutcome outcome, string deviceOutput)
    {
        var record = Records.GetOrAdd(operation.Node);
        record.RecentAttempts.Add(operation.DecidedAt);
        (record.LastResult, record.Outcome) = ((outcome, operation.Executor), deviceOutput);

        // An operator is told of the failure and may ask again at once.
        if (outcome != FenceOutcome.Off) record.IsWantedOff = false;
    }

    /// <summary>
    /// An operator wants a node off or on. It may have been powered on since it was confirmed down, so its devices are asked again.
    /// </summary>
    private void ApplyCommand(Operation.PowerCommand command)
    {
        var record = Records.GetOrAdd(command.Node);
        (record.IsWantedOff, record.IsBooting) = (!command.IsOn, false);
        if (!command.IsOn) Nodes.ConfirmedDown.Remove(command.Node);
        SetPowerOnPending(command.Node, command.IsOn && !Nodes.IsMember(command.Node));
        activity.Disks.Await(activity.Position);
    }

    private void SetPowerOnPending(NodeId node, bool isPending)
    {
        var record = Records.GetOrAdd(node);
        (record.IsPowerOnPending, record.Incarnation) = (isPending, Nodes.IsMember(node) ? Nodes.Keepers[node].Incarnation : 0);
    }
}
