using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>
/// Simulates the protocol between a host's daemon and its keeper, as the daemon implements it, and operator commands for
/// resources.
/// </summary>
public sealed partial class SimulatedHost
{
    /// <summary>A keeper that has not reported its resources within this time (in nanoseconds) counts as unresponsive.</summary>
    private const long KeeperTimeout = 3_000_000_000;

    /// <summary>
    /// How long a restarting daemon waits, in nanoseconds, for the other nodes to learn and persist that its resources keep running.
    /// </summary>
    private const long RestartAnnouncementTimeout = 3_000_000_000;

    /// <summary>How long the daemon holds back a keeper's report, in nanoseconds, to wait for the result of the first probe.</summary>
    private const long FirstProbeTimeout = 1_000_000_000;

    private const long UnmanagedStopTime = 100_000_000;

    private readonly Queue<KeeperEvent> _keeperEvents = new();   // sent on the present connection, and not yet read
    private int _keeperSession;
    private int _connectedKeeperSession;       // the last session in which the keeper accepted the connection
    private List<ResourceSpec> _scanTargets = [];
    private bool _isProbeInFlight;
    private int _respondedKeeperSession;       // the last session in which the keeper responded
    private bool _hasKeeperReported;    // the keeper has reported its resources; until then the previous daemon's lease is not renewed
    private long _leaseExpiry;
    private long _restartGraceUntil;     // during a daemon restart, the keeper keeps the resources running until this time
    private bool _isRestartGraceActive;
    private readonly Dictionary<NodeId, long> _absentSince = [];
    private Dictionary<Absence, long> _awaitedSince = [];   // as the daemon reports it to operators
    private ulong _lastSeenEra;
    private long _savedUntil;
    private SimulatedHandover? _handover;
    private byte[]? _inheritancePage;   // survives a loss of power too, like a file
    private int _bootCount;

    internal VirtualKeeper Keeper { get; }

    internal VirtualProber Prober { get; }

    internal UnmanagedServices Unmanaged { get; }

    /// <summary>Lets a simulated agent take the commands that are meant for it. Returns true for those.</summary>
    internal Func<KeeperCommand, bool>? KeeperCommandFilter { get; set; }

    /// <summary>The resources in this host's configuration file.</summary>
    public IReadOnlyList<ResourceSpec> ResourceFile { get; internal set; }

    /// <summary>The resource state that the running daemon reported last, or null if there is none.</summary>
    internal FailoverState? ReportedResources { get; private set; }

    /// <summary>The protocol version that the running daemon uses, or 0 if there is no daemon.</summary>
    internal uint ActiveProtocolVersion => Node?.Quorum.ProtocolVersion ?? 0;

    /// <summary>The time at which a daemon on this host last began a clean departure.</summary>
    internal long LastDepartureAt { get; set; }

    /// <summary>The time in nanoseconds that each orderly stop of a service takes on this host; null for a random time.</summary>
    public long? SlowStopTime { get; set; }

    /// <summary>True while the host is a saved guest. It counts as off, although its processes will continue.</summary>
    internal bool IsSaved => _world.Now < _savedUntil;

    /// <summary>The number of resource starts on this host since the run began.</summary>
    public int ResourceStartCount => Keeper.ResourceStartCount;

    /// <summary>True if this host has carried out a grant since its disk was last replaced.</summary>
    internal bool HasHadGrant { get; set; }

    /// <summary>
    /// Returns true if this host's keeper currently holds the resource under a valid lease, whatever the state of the daemon.
    /// </summary>
    public bool HoldsResource(string resource) => Keeper.GetLeaseExpiry(resource) is not null;

    /// <summary>Returns true if the resource has finished starting on this host and the lease covers it.</summary>
    public bool ServesResource(string resource) =>
        HoldsResource(resource) && Keeper.HeldResources.Any(held => held.Name == resource && held.Runs);

    /// <summary>Returns how many times this host's keepers have been told to start the resource.</summary>
    public int CountStarts(string resource) => Keeper.CountStartCommands(resource);

    /// <summary>Pauses the daemon and the keeper for the given time in nanoseconds, as a snapshot of a virtual machine does.</summary>
    public void PauseHost(long duration)
    {
        PauseDaemon(duration);
        Keeper.Freeze(duration);
    }

    /// <summary>Saves the host as a hypervisor does, and restores it with all its processes after the time in nanoseconds.</summary>
    public void SaveAsGuest(long duration)
    {
        _savedUntil = _world.Now + duration;
        PauseHost(duration);
    }

    /// <summary>Returns true if a process of the service really runs on this host, whoever started it.</summary>
    public bool RunsService(string name) => Keeper.Processes.Find(name) is not null || RunsUnmanagedCopy(name);

    /// <summary>Returns the definition and the start number of each resource of which a process really runs under the keeper.</summary>
    public IEnumerable<(ResourceSpec Spec, ulong StartNumber)> ListProcesses() =>
        Keeper.Processes.All.Select(static process => (process.Spec, process.StartNumber));

    /// <summary>Returns true if the service runs on this host although the keeper did not start it.</summary>
    public bool RunsUnmanagedCopy(string name) => Unmanaged.Find(name) is not null;

    /// <summary>Starts a script or unit on this host without the cluster. Does nothing if the host has no power.</summary>
    public void StartServiceByHand(string name)
    {
        if (_isWithoutPower) return;
        _world.WriteTraceLine(this, $"an operator starts {name} by hand");
        if (Keeper.Holds(name)) Keeper.SetRunningByHand(name, isRunning: true);
        else Unmanaged.Start(name);
    }

    /// <summary>Stops a script or unit on this host without the cluster, whoever started it.</summary>
    public void StopServiceByHand(string name)
    {
        if (!RunsService(name)) return;
        _world.WriteTraceLine(this, $"an operator stops {name} by hand");
        if (!Unmanaged.Remove(name)) Keeper.SetRunningByHand(name, isRunning: false);
    }

    /// <summary>Sets whether this host starts a script or unit by itself when it boots.</summary>
    public void SetServiceEnabledAtBoot(string name, bool isEnabled) => Unmanaged.SetEnabledAtBoot(name, isEnabled);

    /// <summary>Makes the activity probes that begin within the duration take the given delay. Both are in nanoseconds.</summary>
    public void DelayProbes(long delay, long duration) => Prober.Delay(delay, duration);

    /// <summary>Makes the activity probes that begin within the given time in nanoseconds hang until they time out.</summary>
    public void HangProbes(long duration) => Prober.Delay(long.MaxValue, duration);

    /// <summary>Makes activity probes fast again.</summary>
    public void RepairProbes() => Prober.Repair();

    /// <summary>Replaces the resources in this host's configuration file, and makes the daemon reload it.</summary>
    public void ReloadResources(IReadOnlyList<ResourceSpec> resources)
    {
        ResourceFile = resources;
        _world.WriteTraceLine(this, $"reloads the resources {string.Join(' ', resources.Select(static spec => spec.Name))}");
        DeliverToNode(DaemonGeneration, node => node.OnFileRead(LocalTime, new VoterSet(ConfigurationFile, ""), "", ResourceFile, this));
    }

    /// <summary>Stops the daemon for good: it releases its resources, announces its departure and leaves.</summary>
    public void StopCleanly() => BeginHandover(ShutdownKind.ForGood);

    /// <summary>Ends the daemon as a restart under systemd does, also if the members do not acknowledge it.</summary>
    public void StopForRestart() => BeginHandover(ShutdownKind.Restart);

    private void BeginHandover(ShutdownKind kind)
    {
        if (IsLeaving || _restartGraceUntil != 0 || _isRestartGraceActive || GetAwakeNode() is not { } node) return;
        _world.WriteTraceLine(this, kind == ShutdownKind.Restart ? "is asked to restart" : "is asked to stop cleanly");
        _handover = new SimulatedHandover(_world, this, node, kind);
        AfterInput();
    }

    /// <summary>Asks the daemons of all members to stop.</summary>
    public void StopCluster() => DeliverToNode(DaemonGeneration, node => node.StopCluster(LocalTime, this));

    void INodeObserver.ClusterStopRequested(NodeId from) => _world.ScheduleAt(_world.Now, StopCleanly);

    /// <inheritdoc cref="VirtualKeeper.KilledProcessCount"/>
    public int KilledProcessCount => Keeper.KilledProcessCount;

    /// <summary>Submits an operator command to this node.</summary>
    public void SubmitOperatorCommand(Operation operation)
    {
        if (GetAwakeNode() is not { } node) return;
        _world.WriteTraceLine(this, $"receives command {operation}");
        if (operation is Operation.SkipProbe skip) _world.UnmanagedCopyChecker.OnProbeSkipped(skip.Name, skip.Node);
        _world.CommandDurabilityChecker?.OnSubmitted(this, operation, node.Replication.NextOperationNumber);
        node.Operate(LocalTime, operation, this);
        AfterInput();
    }

    /// <summary>
    /// Submits an operator command like <see cref="SubmitOperatorCommand(Operation)"/>, and withdraws it if it has not completed within the
    /// timeout (in nanoseconds).
    /// </summary>
    public void SubmitOperatorCommand(Operation operation, long timeout)
    {
        if (GetAwakeNode() is not { } targetNode) return;
        var (generation, number) = (DaemonGeneration, targetNode.Replication.NextOperationNumber);
        SubmitOperatorCommand(operation);
        _world.ScheduleAt(_world.Now + timeout, () =>
            DeliverToNode(generation, node => { if (node.Replication.LastCompletedOperation < number) node.CancelOperation(number); }));
    }

    /// <summary>
    /// Makes the daemon leave for a restart. Its resources keep running for the given time (in nanoseconds), provided that the other nodes
    /// learn of this in time.
    /// </summary>
    public void LeaveForRestart(long time)
    {
        if (_handover is not null || GetAwakeNode() is not { } node) return;
        _restartGraceUntil = ToGlobalTime(LocalTime + TimeSpan.FromMicroseconds(time / 1000));
        var (generation, isAnnounced) = (DaemonGeneration, node.KeepResources(LocalTime, TimeSpan.FromMicroseconds(time / 1000), this));
        AfterInput();
        if (isAnnounced) _world.ScheduleAt(_world.Now + RestartAnnouncementTimeout, () => FinishLeaveForRestart(generation));
        else FinishLeaveForRestart(generation);
    }

    private void FinishLeaveForRestart(int generation)
    {
        if (generation != DaemonGeneration || _restartGraceUntil == 0) return;
        _restartGraceUntil = 0;
        LeaveCluster();
    }

    /// <summary>
    /// Extends the keeper's lease and leaves, in the same input that confirms the restart announcement. A later view could contain nodes
    /// that do not know of it.
    /// </summary>
    private void LeaveIfRestartConfirmed(MembershipNode node)
    {
        if (_restartGraceUntil == 0 || _isRestartGraceActive || node.RestartAcknowledgedUntil is not { } limit) return;
        WriteFinalLease(limit == Instant.Never ? _restartGraceUntil : Math.Min(_restartGraceUntil, ToGlobalTime(limit)));
        FinishLeaveForRestart(DaemonGeneration);
    }

    /// <summary>Lets the keeper run its resources without a daemon until the given time. This daemon renews no later lease.</summary>
    internal void WriteFinalLease(long until)
    {
        _isRestartGraceActive = true;
        Keeper.ExtendLeaseForRestart(until);
        _world.WriteTraceLine(this, "resources keep running without a daemon");
    }

    /// <summary>Takes over the page of the previous daemon. A daemon without resources has none.</summary>
    private Predecessor TakePredecessor()
    {
        if (!_world.HasResources) return default;
        var bootId = BitConverter.GetBytes(_bootCount);
        var predecessor = new Predecessor(_inheritancePage?.ToArray(), bootId, Keeper.HasLease);
        InheritancePage.Begin(_inheritancePage ??= new byte[InheritancePage.Bytes], bootId);
        return predecessor;
    }

    /// <summary>Makes exactly the given probes fail on this host from now on.</summary>
    public void FailProbes(IReadOnlyList<string> failed) => DeliverToNode(DaemonGeneration, node => node.OnProbes(LocalTime, failed, this));

    /// <summary>Makes the keeper report the node's transient attributes.</summary>
    public void ReportAttributes(IReadOnlyList<NodeAttribute> attributes)
    {
        _world.WriteTraceLine(this, $"has [{string.Join(' ', attributes.Select(static each => $"{each.Name}={each.Value}"))}]");
        var report = new KeeperEvent.TransientAttributes(attributes.ToDictionary(static each => each.Name, static each => each.Value));
        DeliverToNode(DaemonGeneration, node => node.OnKeeperEvent(LocalTime, report, this));
    }

    /// <summary>Ends the process of a resource that the keeper runs here, if there is one. The keeper notices at its next check.</summary>
    public void KillResource(string name) => Keeper.SetRunningByHand(name, isRunning: false);

    /// <inheritdoc cref="VirtualKeeper.YieldToForeignMaster"/>
    public void YieldToForeignMaster(string name, long until) => Keeper.YieldToForeignMaster(name, until);

    /// <summary>Makes the keeper report that it could not start the given resources. Their starts still succeed.</summary>
    public void ReportNotReady(IReadOnlyList<NotReadyResource> notReady)
    {
        _world.WriteTraceLine(this, $"is not ready for [{string.Join(' ', notReady.Select(static each => each.Name))}]");
        DeliverToNode(DaemonGeneration, node => node.OnKeeperEvent(LocalTime, new KeeperEvent.Readiness(notReady), this));
    }

    /// <summary>Freezes this host's keeper for the given time in nanoseconds.</summary>
    public void FreezeKeeper(long duration) => Keeper.Freeze(duration);

    /// <summary>Kills this host's keeper. A new keeper takes over after the given time in nanoseconds.</summary>
    public void KillKeeper(long duration, bool withProcesses)
    {
        Keeper.Kill(duration, withProcesses);
        ConnectKeeper();
    }

    /// <summary>Ends a freeze or outage of this host's keeper immediately.</summary>
    public void WakeKeeper() => Keeper.Wake();

    /// <summary>
    /// Returns the nodes that an operator on this node can truthfully confirm as down: they have been powered off at some time since this
    /// node lost them, or since this daemon started. Nodes that could be quorate alone under an earlier voting configuration are excluded.
    /// Confirming one promises that it stays off until it can reach the others, and the simulation does not enforce that.
    /// </summary>
    public IReadOnlyList<NodeId> GetConfirmableDownNodes()
    {
        if (LastRegularView is null || Node is not { Quorum: var quorum }) return [];
        var mustStayOff = !quorum.IsTwoNode;
        return
        [
            .. _world.Hosts
                .Where(host =>
                    _absentSince.TryGetValue(host.Id, out var since) && host.WasOffSince(Math.Max(since, GetAbsenceWaitStartTime(host.Id)))
                    && !(mustStayOff && quorum.NodesQuorateAlone.Contains(host.Id)))
                .Select(host => host.Id),
        ];
    }

    /// <summary>
    /// Returns the time since which this node's resource table has waited for the absent node. Other current members may have seen that
    /// node later than this node did.
    /// </summary>
    private long GetAbsenceWaitStartTime(NodeId node) =>
        _awaitedSince.Where(absence => absence.Key.Node == node).Select(static absence => absence.Value).DefaultIfEmpty().Max();

    private void TrackAwaitedNodes(FailoverState state)
    {
        if (state.Awaited.Count > 0 || _awaitedSince.Count > 0)
            _awaitedSince = state.Awaited.ToDictionary(
                static absence => absence, absence => _awaitedSince.GetValueOrDefault(absence, _world.Now));
    }

    private void TrackAbsentNodes(View view)
    {
        foreach (var host in _world.Hosts)
        {
            if (view.Members.Any(member => member.Node == host.Id)) _absentSince.Remove(host.Id);
            else _absentSince.TryAdd(host.Id, _world.Now);
        }
    }

    /// <summary>Checks that, at rest, each resource runs on one node and this node reports the correct owner.</summary>
    internal void CheckResourcesAtRest()
    {
        if (Node is not { } node || node.Resources.Resources.Count == 0) return;
        var state = node.Resources;
        if (!state.IsPrimary || !state.IsClear)
            throw new InvariantViolationException(
                "I42",
                $"at rest, node {Id} "
                + $"{(state.IsPrimary ? "has not confirmed that all earlier leases have expired" : "has no resource table")}");
        foreach (var resource in state.Resources)
        {
            var owner = _world.Hosts.FirstOrDefault(host => host.HoldsResource(resource.Spec.Name))?.Id;
            if (resource.Owner != owner || (resource.State != ResourceState.Running))
                throw new InvariantViolationException(
                    "I42",
                    $"at rest, node {Id} reports {resource.Spec.Name} as {resource.State} on {resource.Owner} ({resource.Reason}), "
                    + $"but the actual owner is {owner}");
        }
    }

    /// <summary>
    /// Connects the daemon to the keeper after either of them has restarted. The keeper reports its resources as soon as it can.
    /// </summary>
    private void ConnectKeeper()
    {
        if (!_world.HasResources || !IsRunning) return;
        Node?.OnKeeperLost();
        var (generation, session) = (DaemonGeneration, ++_keeperSession);
        _world.ScheduleAt(_world.Now + Keeper.NextResponseDelay(), () => ReceiveKeeperReport(generation, session));
        if (_world.KeeperTiming is not null) _world.ScheduleAt(_world.Now + KeeperTimeout, () => OnKeeperTimeout(generation, session));
    }

    private void ReceiveKeeperReport(int generation, int session)
    {
        if (generation != DaemonGeneration || session != _keeperSession) return;
        if (Keeper.IsUnavailable)
        {
            _world.ScheduleAt(Keeper.AvailableAt, () => ReceiveKeeperReport(generation, session));
            return;
        }

        DeliverToNode(generation, node =>
        {
            if (session != _keeperSession) return;
            (_connectedKeeperSession, _isProbeInFlight) = (session, false);
            if (_world.KeeperTiming is not null) node.OnKeeperConnected(LocalTime, this);
            if (!_isProbeInFlight) PassOnKeeperReport(node, session);
            else
                _world.ScheduleAt(
                    _world.Now + FirstProbeTimeout, () => DeliverToNode(generation, later => PassOnKeeperReport(later, session)));
        });
    }

    private void PassOnKeeperReport(MembershipNode node, int session)
    {
        if (session != _keeperSession || _respondedKeeperSession == session) return;
        var inventory = Keeper.TakeInventory();
        _keeperEvents.Clear();
        _respondedKeeperSession = session;
        ArmAndReportWatchdog(node);
        node.SetKeeperCanSuspend(_world.Grace is not null);
        node.OnKeeperInventory(LocalTime, inventory, [], this);
        Keeper.RepeatReports();
    }

    private void OnKeeperTimeout(int generation, int session)
    {
        if (session != _keeperSession || _connectedKeeperSession == session) return;
        _world.WriteTraceLine(this, "timed out waiting for its keeper");
        DeliverToNode(generation, node =>
        {
            // A daemon that was frozen may have received the response first.
            if (_connectedKeeperSession != session) node.OnKeeper(LocalTime, null, this);
        });
    }

    /// <summary>
    /// Delivers an input to the given daemon run as soon as the daemon is not paused. The input is dropped if that run has ended.
    /// </summary>
    internal void DeliverToNode(int generation, Action<MembershipNode> input)
    {
        if (generation != DaemonGeneration || Node is not { } node) return;
        if (_world.Now < BusyUntil)
        {
            _world.ScheduleAt(BusyUntil, () => DeliverToNode(generation, input));
            return;
        }

        DetectOversleep();
        input(node);
        AfterInput();
    }

    /// <summary>Delivers the keeper's events in order, from its inventory until the connection ends.</summary>
    internal void DeliverFromKeeper(KeeperEvent keeperEvent)
    {
        if (AnsweredKeeperSession is not { } session) return;
        _keeperEvents.Enqueue(keeperEvent);
        if (_world.BatchesKeeperEvents)
        {
            var generation = DaemonGeneration;
            _world.ScheduleAt(_world.Now + _random.Between(1, 20_000_000), () => DeliverToNode(generation, ReadBatch));
            return;
        }

        DeliverToNode(DaemonGeneration, node =>
        {
            if (session == _keeperSession) node.OnKeeperEvent(LocalTime, _keeperEvents.Dequeue(), this);
        });

        void ReadBatch(MembershipNode node)
        {
            if (session != _keeperSession) return;
            KeeperEvent[] batch = [.. _keeperEvents];
            _keeperEvents.Clear();
            node.OnKeeperEvents(LocalTime, batch, this);
        }
    }

    /// <summary>
    /// True if commands reach the keeper. They reach only a keeper that has reported its resources; a new keeper is sent the commands that
    /// its report shows to be missing.
    /// </summary>
    private bool IsKeeperConnected => _world.KeeperTiming is null || _respondedKeeperSession == _keeperSession;

    void IKeeperLink.Send(KeeperCommand command)
    {
        if (KeeperCommandFilter?.Invoke(command) == true) return;
        switch (command)
        {
            case KeeperCommand.AddScanTarget target: _scanTargets.Add(new ResourceSpec(target.Name, target.Type, target.Settings)); break;
            case KeeperCommand.Scan scan: RunActivityProbe(scan.Number); break;
            case KeeperCommand.FenceOrder order: RunFenceOrder(order); break;
            case KeeperCommand.OrderCopy order: OrderCopy(order); break;
            case KeeperCommand.StopUnmanaged stop: StopUnmanagedCopy(stop.Target.Name); break;
            default: SendToSupervisor(command); break;
        }
    }

    private void StopUnmanagedCopy(string name) => Keeper.RunWhenAwake(UnmanagedStopTime, () =>
    {
        Unmanaged.Remove(name);
        DeliverFromKeeper(new KeeperEvent.UnmanagedStopEnded(name, Error: null));
    });

    private void SendToSupervisor(KeeperCommand command)
    {
        // The keeper accepts commands only from the connection that it has answered last.
        var session = _respondedKeeperSession;
        var spec = command is KeeperCommand.Start start ? Node?.FindResource(start.Name) : null;
        if (IsKeeperConnected) Keeper.Receive(command, spec, isAccepted: () => session == _respondedKeeperSession);
    }

    private void RunActivityProbe(ulong number)
    {
        (var generation, var session, var targets, _scanTargets) = (DaemonGeneration, _keeperSession, _scanTargets, []);
        _isProbeInFlight = true;
        Keeper.HandleProbeCommand(number, targets, result => DeliverToNode(generation, node =>
        {
            if (session != _keeperSession) return;
            node.OnActivityProbeResult(LocalTime, result, this);
            PassOnKeeperReport(node, session);
        }));
    }

    void IKeeperLink.KeeperKnown()
    {
        if (_hasKeeperReported) return;
        _hasKeeperReported = true;
        if (_leaseExpiry > 0 && _world.KeeperTiming is not null) Keeper.RenewLease(_leaseExpiry);
    }

    void INodeObserver.LeaseRenewed(Instant until)
    {
        _leaseExpiry = ToGlobalTime(until);
        if (_inheritancePage is { } page) InheritancePage.Stamp(page, LocalTime, default);
        if (_isRestartGraceActive) return;
        if (_hasKeeperReported || _world.KeeperTiming is null) Keeper.RenewLease(_leaseExpiry);
    }

    // Not null: the node is the caller.
    void INodeObserver.OperationDone(ulong number) =>
        _world.CommandDurabilityChecker?.OnAcknowledged(this, number, Node!.Replication.Position);

    void INodeObserver.ResourcesChanged(FailoverState state)
    {
        _world.CommandDurabilityChecker?.OnResourcesChanged(this, state);
        if (state.IsPrimary && state.Position.Era != _lastSeenEra) _world.CommandDurabilityChecker?.CheckCommandsAreDurable(this, state);
        _lastSeenEra = state.Position.Era;
        ReportedResources = state;
        var inheritance = _world.RecallsConfirmations ? state.Inheritance : state.Inheritance with { Confirmed = [] };
        if (_inheritancePage is { } page) InheritancePage.Write(page, inheritance, LocalTime, default);
        _world.UnmanagedCopyChecker.OnResourcesChanged(this, state);
        TrackFencingNeed(state);
        TrackAwaitedNodes(state);
        _world.ResourcesChanged?.Invoke(this, state);
        if (_world.TraceSink is null) return;
        var resources = state.Resources.Select(resource => $"{resource.Spec.Name}={resource.State}@{resource.Owner}");
        _world.WriteTraceLine(
            this,
            $"resources {(state.IsPrimary ? state.IsClear ? "earlier leases expired" : "awaiting lease expiry" : "unknown")} "
            + $"{state.Position.Era}.{state.Position.Step}: {string.Join(' ', resources)}");
    }
}
