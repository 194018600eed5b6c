using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Replication;

namespace Membership.Node;

/// <content>Resource inputs: operator commands, and status reports from the local keeper (the privileged resource executor).</content>
public sealed partial class MembershipNode
{
    /// <summary>This node's current view of all resources.</summary>
    public FailoverState Resources => _resources.Failover.State;

    /// <summary>
    /// Predicts the effect of a failure on the resources. Null if this node's view cannot make decisions or no resource is at stake.
    /// </summary>
    public Forecast? FailoverForecast => _resources.Failover.Forecast;

    /// <summary>The replication state of the resource table, including its log position. Callers must only read from it.</summary>
    public ReplicationNode Replication => _resources.Replication;

    /// <summary>
    /// Submits an operator command for resources and returns its number, or 0 if too many are in flight.
    /// <see cref="INodeObserver.OperationDone"/> reports the number once the command is committed.
    /// </summary>
    public ulong Operate(Instant now, Operation operation, INodeEffects effects)
    {
        BeginInput(now, effects);
        var number = _resources.SubmitOperatorCommand(operation);
        EndInput();
        return number;
    }

    /// <summary>Has the members synchronize a resource table that nothing has used yet, so that it can take a command.</summary>
    public void BeginUsingResources(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        Replication.BeginUse(_resources);
        EndInput();
    }

    /// <summary>
    /// Cancels a pending operation so that it cannot take effect later. An operation that is currently being ordered may still take effect.
    /// </summary>
    public void CancelOperation(ulong number) => _resources.CancelOperation(number);

    /// <summary>
    /// Reports the resources that the local keeper holds. Null means that the keeper has been unresponsive for too long to be given
    /// resources.
    /// </summary>
    public void OnKeeper(Instant now, IReadOnlyList<HeldResource>? held, INodeEffects effects)
    {
        BeginInput(now, effects);
        if (held is null) _resources.Failover.OnKeeperGone(_resources);
        else _resources.Failover.OnKeeper(held, _resources);
        EndInput();
    }

    /// <summary>
    /// Reports that the connection to the keeper closed and commands in flight were lost. No further commands are issued until
    /// <see cref="OnKeeper"/> is called.
    /// </summary>
    public void OnKeeperLost() => _resources.Failover.OnKeeperLost();

    /// <summary>
    /// Reports that the keeper can take probes, although its inventory has not been passed on yet. <see cref="OnKeeper"/> implies this.
    /// </summary>
    public void OnKeeperConnected(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnKeeperConnected(now, _resources);
        EndInput();
    }

    /// <summary>Reports the result of <see cref="KeeperCommand.Scan"/>.</summary>
    public void OnActivityProbeResult(Instant now, ActivityProbeResult result, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnActivityProbeResult(now, result, _resources);
        EndInput();
    }

    /// <summary>Reports the complete set of resource probes that currently fail on this node.</summary>
    public void OnProbes(Instant now, IReadOnlyList<string> failed, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnConnectivityProbes(failed, _resources);
        EndInput();
    }

    /// <summary>
    /// Moves this node's resources to other nodes before a shutdown. Call <see cref="Leave"/> once <see cref="HasReleasedResources"/> is
    /// true.
    /// </summary>
    public void ReleaseResources(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.BeginLeaving(_resources);
        EndInput();
    }

    /// <inheritdoc cref="FailoverNode.HasReleasedResources"/>
    public bool HasReleasedResources => _resources.Failover.HasReleasedResources;

    /// <summary>True if this node runs an exclusive resource, which would stay blocked if the daemon did not return.</summary>
    public bool HoldsExclusiveResource => _resources.Failover.HoldsExclusive;

    /// <inheritdoc cref="FailoverNode.ResourceThatEndsWithDaemon"/>
    public string? ResourceThatEndsWithDaemon => _resources.Failover.ResourceThatEndsWithDaemon;

    /// <summary>
    /// Announces a daemon restart during which the resources keep running. Once <see cref="RestartAcknowledgedUntil"/> has a value, extend
    /// their lease by the given time, counted from before this call, but not beyond that value. Then call <see cref="Leave"/>. Returns
    /// false if the other nodes would not wait.
    /// </summary>
    /// <param name="time">The time allowed for the next daemon to start, or null for no limit.</param>
    public bool KeepResources(Instant now, TimeSpan? time, INodeEffects effects)
    {
        BeginInput(now, effects);
        var isAnnounced = _resources.Failover.AnnounceRestart(time, _resources);
        EndInput();
        return isAnnounced;
    }

    /// <summary>
    /// The time until which no other node starts this node's resources if it restarts now. Null until the restart is acknowledged, and
    /// <see cref="Instant.Never"/> if the members wait for the announced time.
    /// </summary>
    public Instant? RestartAcknowledgedUntil =>
        !_resources.Failover.IsRestartAcknowledged ? null
        : _resources.Failover.DoesRestartNeedWitness ? _quorum.GrantKeptUntil
        : Instant.Never;

    /// <inheritdoc cref="FailoverNode.IsAwaitingKeeper"/>
    public bool IsAwaitingKeeper => _resources.Failover.IsAwaitingKeeper;

    /// <summary>
    /// Announces that this daemon stops for good, so that the other nodes need not wait for it or fence it. No lease is renewed afterwards.
    /// Call this after <see cref="ReleaseResources"/> and never for a restart, then call <see cref="Leave"/> once
    /// <see cref="IsDepartureComplete"/> is true.
    /// </summary>
    public void Depart(Instant now, INodeEffects effects)
    {
        BeginInput(now, effects);
        if (CanAnnounceDeparture) Checkpoints.OnDeparting();
        if (CanAnnounceDeparture) _resources.Failover.Depart(now, _resources);
        EndInput();
    }

    /// <summary>True once the departure has been ordered, or if no departure is possible or needed.</summary>
    public bool IsDepartureComplete => _resources.Failover.HasDeparted || !CanAnnounceDeparture;

    private bool CanAnnounceDeparture =>
        _quorum.State is { IsQuorate: true } quorum
        && View is { Members.Count: > 1 }
        && (!((IReplicatedTable)_resources.Failover).IsUnused || quorum.NodesQuorateAlone.Count > 0);

    /// <summary>True if no resource is left on this node.</summary>
    public bool HoldsNoResources => _resources.Failover.HoldsNothing;

    /// <inheritdoc cref="FailoverNode.OnKeeperEvent"/>
    public void OnKeeperEvent(Instant now, KeeperEvent keeperEvent, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnKeeperEvent(keeperEvent, _resources);
        EndInput();
    }

    /// <inheritdoc cref="FailoverNode.OnKeeperEvents"/>
    public void OnKeeperEvents(Instant now, IReadOnlyList<KeeperEvent> keeperEvents, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnKeeperEvents(keeperEvents, _resources);
        EndInput();
    }

    /// <summary>
    /// Reports the inventory of a keeper that has connected: first the runs that have ended, perhaps unnoticed, and then the active ones.
    /// All others count as lost. The times in it must be on this node's clock.
    /// </summary>
    /// <param name="heldByClients">The resources that local clients serve.</param>
    public void OnKeeperInventory(
        Instant now, IReadOnlyList<RunStatus> inventory, IEnumerable<HeldResource> heldByClients, INodeEffects effects)
    {
        foreach (var ended in inventory.Where(static run => run.HasEnded)) OnKeeperEvent(now, ended.ToStopped(), effects);
        var held = inventory.Where(static run => !run.HasEnded).Select(run =>
            new HeldResource(_resources.Failover.Self, run.Name, run.StartNumber, run.State is RunState.Running)
            {
                IsExclusive = run.Exclusive,
                IsOnHold = run.IsOnHold,
                Policy = run.Policy ?? LeaseExpiryPolicy.Stop,
                ExternalStopLimit = TimeSpan.FromMilliseconds(run.ExternalStopLimitMs),
            });
        OnKeeper(now, [.. held, .. heldByClients], effects);
        foreach (var run in inventory)
        {
            if (run.CoveredAtNs is { } coveredAt)
                OnKeeperEvent(now, new KeeperEvent.Suspended(run.Name, run.StartNumber, coveredAt), effects);
        }
    }

    /// <inheritdoc cref="FailoverNode.FindResource"/>
    public ResourceSpec? FindResource(string name) => _resources.Failover.FindResource(name);

    /// <inheritdoc cref="RideThrough.SetGrace"/>
    public void SetGrace(TimeSpan grace) => _resources.Failover.RideThrough.SetGrace(grace);

    /// <inheritdoc cref="RideThrough.OnKeeperConnected"/>
    public void SetKeeperCanSuspend(bool canSuspend) => _resources.Failover.RideThrough.OnKeeperConnected(canSuspend);

    /// <inheritdoc cref="FailoverNode.OnKeeperFrozen"/>
    public void OnKeeperFrozen(Instant now, bool isFrozen, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnKeeperFrozen(isFrozen, _resources);
        EndInput();
    }

    /// <inheritdoc cref="FailoverNode.OnStateDisk"/>
    public void OnStateDisk(Instant now, bool isFull, bool isHung, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnStateDisk(isFull, isHung);
        EndInput();
    }

    /// <inheritdoc cref="FailoverNode.OnServersObserved"/>
    public void OnServersObserved(Instant now, Operation.ServerReport report, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnServersObserved(report, _resources);
        EndInput();
    }

    /// <inheritdoc cref="FailoverNode.OnCopyStatus"/>
    public void OnCopyStatus(Instant now, CopyStatus status, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnCopyStatus(status);
        EndInput();
    }

    /// <summary>Supplies the fencing configuration from this node's configuration file.</summary>
    public void OnPowerPlan(Instant now, FencingPlan plan, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnFencingPlan(plan);
        EndInput();
    }

    /// <summary>
    /// Reports the result of <see cref="KeeperCommand.FenceOrder"/>. It comes from the keeper, or from the host if the keeper does
    /// not respond.
    /// </summary>
    public void OnPower(Instant now, ulong number, PowerStatus answer, string reason, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnFenceResult(now, number, answer, reason, _resources);
        EndInput();
    }

    /// <summary>Reports the response of a node's fence devices to a request that an operator made.</summary>
    public void OnPowerSaid(Instant now, NodeId node, PowerStatus answer, string reason, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnPowerStatusQueried(now, node, answer, reason);
        EndInput();
    }

    /// <summary>
    /// Reports the local watchdog's timeout, or zero if there is no usable watchdog. Call this before <see cref="OnKeeper"/> and before
    /// disarming the watchdog.
    /// </summary>
    public void OnWatchdog(Instant now, TimeSpan time, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnWatchdog(time);
        EndInput();
    }

    /// <summary>
    /// Reports whether any local client has waited a long time for a lock that only an absent node, able to be quorate alone, could hold.
    /// </summary>
    public void OnLocksWait(Instant now, bool areWaiting, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnLocksWait(areWaiting);
        EndInput();
    }

    /// <inheritdoc cref="FailoverNode.OnFencingRequests"/>
    public void OnFencingRequests(Instant now, IReadOnlyList<FencingRequest> requests, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Failover.OnFencingRequests(requests);
        EndInput();
    }

    /// <summary>Reports that a record from <see cref="INodeEffects.PersistTables"/> is durable.</summary>
    public void OnTablesPersisted(Instant now, PersistedTableState record, INodeEffects effects)
    {
        BeginInput(now, effects);
        _resources.Replication.OnPersisted(record, _resources);
        _locks.Locks.OnLongLeasesPersisted(record.LockLongLeases);
        EndInput();
    }
}
