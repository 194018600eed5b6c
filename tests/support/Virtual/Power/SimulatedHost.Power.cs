using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>Simulates a host's power state and the fencing actions that its node runs through its keeper.</summary>
public sealed partial class SimulatedHost
{
    private readonly SortedSet<NodeId> _fencedBy = [];   // the nodes that fenced this host and have not shared a view with it since
    private long _fencingNeededUntil;   // the last time at which this node's resource table required fencing
    private SimulatedFencingClient? _fencingClient;

    /// <summary>The fence devices of this host, or null if it has none.</summary>
    internal SimulatedPowerOutlets? Outlets { get; }

    internal SimulatedWatchdog? Watchdog { get; }

    public SimulatedFencingClient FencingClient => _fencingClient ??= new SimulatedFencingClient(_world, this);

    /// <summary>True if the host has mains power, so that it runs unless it has been fenced.</summary>
    internal bool HasMainsPower { get; private set; } = true;

    /// <summary>What the devices report while the host does not boot, such as "on" if it hangs. Null for a loss of mains power.</summary>
    public PowerStatus? StatusWhileDown { get; set; }

    /// <summary>True if fence devices have cut the host's power. The host stays off until it is powered on again.</summary>
    public bool IsPoweredOffByFencing => Outlets is { AreAllOff: true };

    /// <summary>How many times this host has been fenced since the run began.</summary>
    public int TimesFenced { get; private set; }

    /// <summary>How many times the watchdog has reset this host.</summary>
    public int WatchdogResetCount { get; private set; }

    /// <summary>True if this host has a watchdog.</summary>
    public bool HasWatchdog => Watchdog is not null;

    /// <summary>The power status that this host's fence devices would currently report.</summary>
    public PowerStatus PowerStatus => Outlets?.Status ?? PowerStatus.Unknown;

    /// <summary>Makes this host's fence devices unresponsive for the given time in nanoseconds.</summary>
    public void DisableFenceDevices(long duration) => Outlets?.MakeUnresponsive(duration);

    /// <summary>Configures a watchdog with a longer timeout. Does nothing unless the keeper is idle and the daemon can report it.</summary>
    public void ReplaceWatchdog(long timeout)
    {
        if (Watchdog is not { } watchdog || Keeper.IsUnavailable || timeout < watchdog.Timeout.TotalNanoseconds) return;
        if (GetAwakeNode() is not { HoldsNoResources: true }) return;
        watchdog.SetTimeout(timeout);
        DeliverToNode(DaemonGeneration, node => node.OnWatchdog(LocalTime, watchdog.Timeout, this));
    }

    /// <summary>Powers the host on manually, as an operator on site would.</summary>
    public void PowerOnManually() => Outlets?.PowerOnManually();

    /// <summary>Returns the global time at which the given number of nanoseconds will have passed on this host's clock.</summary>
    internal long GlobalTimeAfter(long nanoseconds) => ToGlobalTime(new Instant(LocalTime.Nanoseconds + nanoseconds));

    /// <summary>Handles this host being fenced by another node.</summary>
    internal void OnFenced(SimulatedHost fencer)
    {
        TimesFenced++;
        if (Outlets is { HasSwitchedLate: false }) _fencedBy.Add(fencer.Id);
        PowerOff();
        _world.CheckNotAllFenced(fencer, this);
    }

    /// <summary>Resets the host because its watchdog was not fed in time.</summary>
    internal void ResetByWatchdog()
    {
        _world.WriteTraceLine(this, "is reset by its watchdog");
        _world.CheckNoFencingWithoutFault($"node {Id} is reset by its watchdog");
        WatchdogResetCount++;
        PowerOff();
        ScheduleBoot();
    }

    /// <summary>Schedules the automatic boot of the host after its power has returned.</summary>
    // Not null: only fence devices and watchdogs call this.
    internal void ScheduleBoot() =>
        _world.ScheduleAt(_world.Now + (long)_random.NextLogUniform(100e6, _world.FencingOptions!.MaxBootTime), () =>
        {
            if (_isWithoutPower && HasMainsPower) Start(hasDisk: true);
        });

    /// <summary>Passes the fencing configuration to the node, as the daemon does at startup.</summary>
    private void DeliverFencingPlan(MembershipNode node)
    {
        if (_world.FencingOptions is not { } power) return;
        var targets = _world.Hosts.Where(host => host != this && host.Outlets is not null)
            .Select(host => new FenceTarget(host.Id, power.PowerOffTimeout, power.StaysOff));
        node.OnPowerPlan(LocalTime, new FencingPlan([.. targets], power.TwoNodeFencingDelay, power.ForLocks), this);
        if (power.ForLocks) new SimulatedLockWaitMonitor(_world, this).ScheduleScan();
    }

    /// <summary>
    /// Arms the watchdog once the keeper responds, and reports it to the node. The other nodes must know of the watchdog before they assign
    /// resources to this one.
    /// </summary>
    private void ArmAndReportWatchdog(MembershipNode node)
    {
        if (Watchdog is null) return;
        Keeper.ArmWatchdog(Watchdog);
        node.OnWatchdog(LocalTime, Watchdog.Timeout, this);
    }

    private void RunFenceOrder(KeeperCommand.FenceOrder order)
    {
        var target = _world.Hosts.First(host => host.Id.Value == order.Node);
        if (_world.TraceSink is not null)
            _world.WriteTraceLine(
                this, $"asks its keeper to run {order.Action} on node {order.Node} within {order.Within.TotalMilliseconds:F0} ms");
        if (order.Action == FenceAction.PowerOff) _world.CheckFencingDecision(this, target);
        if (!IsKeeperConnected || target.Outlets is not { } outlets) return;   // the node continues when the action times out
        var generation = DaemonGeneration;
        Keeper.RunFenceOrder(order, outlets, ToGlobalTime(LocalTime + order.Within), status =>
        {
            if (_world.TraceSink is not null) _world.WriteTraceLine(this, $"receives power status {status} for node {order.Node}");
            DeliverToNode(generation, node => node.OnPower(LocalTime, order.Number, status, $"the fence devices report {status}", this));
        });
    }

    /// <summary>Returns true if the other host fenced this one and the two have not shared a view since.</summary>
    internal bool HasNotRejoinedSinceFencedBy(SimulatedHost other) => _fencedBy.Contains(other.Id);

    /// <summary>
    /// Returns true if this node's resource table has contained a reason for fencing at some time since the given instant.
    /// </summary>
    internal bool NeededFencingSince(long instant) => _fencingNeededUntil >= instant;

    private void TrackRejoinedFencers(View view) => _fencedBy.ExceptWith(view.Members.Select(static member => member.Node));

    private void TrackFencingNeed(FailoverState state)
    {
        _fencingClient?.OnState(state);
        if (_world.FencingOptions is null) return;
        var isNeeded = state.IsPrimary
            && state.Resources.Any(
                static resource => !resource.IsHeld
                    && resource is { Spec.Exclusive: true, State: ResourceState.Blocked or ResourceState.Stopping or ResourceState.Unknown }
                        or { State: ResourceState.Blocked, Code: ReasonCodes.LostGrant });
        if (isNeeded || state.FencingRequests.Any(static request => request.Proof is null)) _fencingNeededUntil = long.MaxValue;
        else if (_fencingNeededUntil == long.MaxValue) _fencingNeededUntil = _world.Now;
    }
}
