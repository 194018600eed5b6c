using Membership.Failover;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>A simulated host with its clock, disk, socket queue and, while it runs, the daemon process.</summary>
public sealed partial class SimulatedHost : INodeEffects, INodeObserver, IKeeperLink
{
    /// <summary>
    /// The maximum number of datagrams that the socket queues while the daemon does not read. Further datagrams are dropped.
    /// </summary>
    public const int MaxQueuedDatagrams = 1000;

    /// <summary>The maximum number of datagrams passed to the node in one batch, as in the daemon.</summary>
    public const int MaxDatagramsPerBatch = 64;

    private const int MaxViewsPerInstant = 50;
    private const int MaxTicksPerInstant = 1000;

    private readonly SimulatedCluster _world;
    private readonly Queue<SimulatedDatagram> _socketQueue = new();
    private readonly SeededRandom _random;
    private long _nextTickAt = long.MaxValue;
    private (long At, int Count) _viewsAtCurrentInstant;
    private (long At, int Count) _ticksAtCurrentInstant;
    private bool _isWakeScheduled;
    private bool _isWithoutPower;
    private bool _isLeaving;
    private long _unpaidProcessorTime;
    private Instant? _pausedSince;
    private View? _oversleptView;
    private long? _deliveredAfterSleep;

    internal SimulatedHost(SimulatedCluster world, int position, NodeId id, SeededRandom random)
    {
        (_world, NodeIndex, Id, _random, KnownNodes, ConfigurationFile) =
            (world, position, id, random, world.Nodes, world.GetInitialConfiguration(id));
        Keeper = new VirtualKeeper(world, this, random.Fork(400));
        Prober = new VirtualProber(world, this, random.Fork(402));
        Unmanaged = new UnmanagedServices(world, this);
        ResourceFile = world.InitialResources;
        if (world.FencingOptions is not { } power) return;
        if (power.PowerSupplyCounts[position] > 0)
            Outlets = new SimulatedPowerOutlets(world, this, power, power.PowerSupplyCounts[position], random.Fork(401));
        if (power.WatchdogTimeouts[position] > 0) Watchdog = new SimulatedWatchdog(world, this, power.WatchdogTimeouts[position]);
    }

    /// <summary>This host's index in the node table.</summary>
    public int NodeIndex { get; }

    public NodeId Id { get; }

    public VirtualDisk Disk { get; } = new();

    /// <summary>The contents of this host's cluster key file.</summary>
    public IReadOnlyList<ClusterKey> Keys { get; private set; } = SimulatedCluster.InitialKeys;

    /// <summary>The keys with which the next daemon starts.</summary>
    public IReadOnlyList<ClusterKey> KeyFile { get; set; } = SimulatedCluster.InitialKeys;

    /// <summary>The running node, or null while the daemon is not running.</summary>
    public MembershipNode? Node { get; private set; }

    public IncarnationId IncarnationId { get; private set; }

    /// <summary>The index of the current daemon run in the history, or -1 before the first start.</summary>
    public int IncarnationIndex { get; private set; } = -1;

    /// <summary>The number of daemon starts. Events scheduled for an earlier generation are ignored.</summary>
    public int DaemonGeneration { get; private set; }

    /// <summary>The daemon processes no input before this time.</summary>
    public long BusyUntil { get; private set; }

    /// <summary>The time in nanoseconds that the daemon needs for each batch of inputs.</summary>
    public long BatchDelay { get; set; }

    /// <summary>
    /// The daemon's processor budget: the time in nanoseconds that it needs to send or to receive one datagram. Input waits meanwhile.
    /// </summary>
    public long DatagramCost { get; set; }

    /// <summary>The time at which the host last started after a power loss, or 0 if it has never lost power.</summary>
    internal long PoweredOnAt { get; private set; }

    /// <summary>Disk writes fail while this is set.</summary>
    public bool DiskFails { get; set; }

    /// <summary>The duration of a disk write in nanoseconds.</summary>
    public long DiskLatency { get; set; } = 5_000_000;

    /// <summary>The offset of this host's clock from the simulator's clock, in nanoseconds.</summary>
    public long ClockOffset { get; set; }

    public long ClockDriftPpm { get; set; }

    public NodeSet TripwireNeighbours { get; private set; }

    /// <summary>The number of views that the current daemon run has installed.</summary>
    public int InstalledViewCount { get; private set; }

    /// <summary>The last regular view that the current daemon run has installed.</summary>
    public View? LastRegularView { get; private set; }

    public bool IsRunning => Node is not null;

    /// <summary>True if the last daemon has left the cluster without keeping a grant, and no other has started since.</summary>
    public bool HasReleasedWitnessGrant { get; private set; }

    /// <summary>True if the daemon is running and has been asked to leave the cluster.</summary>
    public bool IsLeaving => IsRunning && (_isLeaving || _handover is not null);

    /// <summary>True if the daemon is handing over its resources because no other daemon follows.</summary>
    public bool IsStoppingForGood => _handover?.Kind == ShutdownKind.ForGood;

    /// <summary>The current time on this host's clock.</summary>
    public Instant LocalTime => ToLocalTime(_world.Now);

    internal Instant ToLocalTime(long global) => new(ClockOffset + global + DriftAt(global));

    /// <summary>
    /// Updates the incarnation index after the history has started a new segment, which numbers incarnations differently.
    /// </summary>
    internal void UpdateIncarnationIndex()
    {
        if (IncarnationIndex >= 0) IncarnationIndex = _world.History.IndexOf(new ViewMember(Id, IncarnationId.ShortId));
    }

    /// <summary>Takes a snapshot of the disk: the ring sequence reservations, the quorum record and the replicated tables.</summary>
    public DiskImage TakeDiskImage() => new(Disk.TakeImage(), _quorumOnDisk) { Tables = TablesOnDisk };

    /// <summary>Starts the daemon from an older disk snapshot. Everything written after the snapshot is lost.</summary>
    public void StartFromDiskImage(DiskImage image)
    {
        if (IsRunning) return;
        Disk.Restore(image.Reservations);
        _quorumOnDisk = image.Quorum;
        TablesOnDisk = image.Tables;
        Start(hasDisk: true, isOlderDisk: true);
    }

    /// <summary>Starts the daemon, either with the current disk contents or with a new, empty disk.</summary>
    public void Start(bool hasDisk) => Start(hasDisk, isOlderDisk: false);

    private void Start(bool hasDisk, bool isOlderDisk)
    {
        if (IsRunning) return;
        HasMainsPower = true;
        if (IsPoweredOffByFencing) return;
        if (!hasDisk || isOlderDisk) _world.Exemptions.OnStateLost();
        if (!hasDisk)
        {
            Disk.ReplaceWithEmptyDisk();
            Keeper.ClearStateAndProcesses();
            (_isWithoutPower, HasHadGrant) = (true, false);
            // A new disk means replaced hardware, so operators may confirm the old host as down.
            if (_world.KeeperTiming is not null) foreach (var program in LockClients) program.LosePower();
        }

        if (_isWithoutPower) _bootCount++;
        if (_isWithoutPower || DaemonGeneration == 0) Unmanaged.StartEnabledServices();
        if (_isWithoutPower) (_isWithoutPower, PoweredOnAt) = (false, _world.Now);
        _world.DaemonStarting?.Invoke(this);
        HasReleasedWitnessGrant = false;
        DaemonGeneration++;
        IncarnationId = new IncarnationId(_random.NextUInt64(), _random.NextUInt64());
        IncarnationIndex = _world.History.AddIncarnation(new ViewMember(Id, IncarnationId.ShortId), hasDisk && !isOlderDisk);
        (LastRegularView, InstalledViewCount, BusyUntil, BatchDelay, _nextTickAt, TripwireNeighbours) =
            (null, 0, 0, 0, long.MaxValue, NodeSet.Empty);
        (_isLeaving, _pausedSince, _oversleptView, _deliveredAfterSleep) = (false, null, null, null);
        (_isReconfigureScheduled, _hasKeeperReported, _leaseExpiry, _restartGraceUntil, _isRestartGraceActive) =
            (false, false, 0, 0, false);
        _absentSince.Clear();
        _awaitedSince.Clear();
        LastCheckedLockPosition = default;
        ResetSessions();
        ResetRecords(hasDisk);
        Installer?.OnDaemonStarting(hasDisk);
        _recordedLease = null;
        var sequence = Disk.ReadHighestRingSequence();
        Node = _world.CreateNode(this, sequence, TakePredecessor());
        _world.WriteTraceLine(this, $"started incarnation {IncarnationId.ShortId:x16} after ring sequence {sequence:x}");
        Node.Start(LocalTime, this);
        DeliverFencingPlan(Node);
        ConnectKeeper();
        AfterInput();
    }

    /// <summary>Crashes the daemon. Its memory is lost, and pending disk writes may be torn.</summary>
    public void Crash() => Crash(closesConnections: true);

    /// <summary>Cuts the host's power until it is started again. All its processes end, and its peers see no connection close.</summary>
    public void LosePower()
    {
        if (HasMainsPower && _world.Hosts.All(host => host == this || !host.HasMainsPower)) _world.PowerCutCount++;
        HasMainsPower = false;
        PowerOff();
    }

    private void PowerOff()
    {
        Crash(closesConnections: false);
        Keeper.ClearStateAndProcesses();
        _isWithoutPower = true;
        foreach (var program in LockClients) program.LosePower();
        _world.WriteTraceLine(this, "lost power");
    }

    /// <summary>Returns true if the host was powered off at some time since the given instant.</summary>
    public bool WasOffSince(long instant) => _isWithoutPower || PoweredOnAt > instant;

    private void Crash(bool closesConnections)
    {
        if (!IsRunning) return;
        _world.History.RecordCrash(IncarnationIndex, _world.Now);
        _world.WriteTraceLine(this, "crashed");
        Disk.Crash(_random.Chance(0.8));
        Stop();
        if (closesConnections) _world.CloseTripwires(this);
    }

    /// <summary>Asks the node to leave the cluster cleanly.</summary>
    public void LeaveCluster()
    {
        if (Node is not { } node) return;
        _world.WriteTraceLine(this, "is asked to leave");
        _isLeaving = true;
        node.Leave(LocalTime, this);
        AfterInput();
    }

    /// <summary>Replaces the cluster key file and makes the daemon reload it, as an operator would.</summary>
    public void ReplaceKeys(IReadOnlyList<ClusterKey> keys)
    {
        Keys = KeyFile = keys;
        if (GetAwakeNode() is not { } node) return;
        _world.WriteTraceLine(this, $"reads keys ({string.Join(',', keys.Select(key => $"{key.Id}{(key.Active ? " active" : "")}"))})");
        node.ReplaceKeys(LocalTime, keys, this);
        AfterInput();
    }

    /// <summary>Pauses the daemon as if it were not scheduled. Its socket queue fills meanwhile.</summary>
    public void PauseDaemon(long nanoseconds)
    {
        if (!IsRunning) return;
        _world.WriteTraceLine(this, $"paused for {nanoseconds / 1_000_000} ms");
        _pausedSince ??= LocalTime;
        BusyUntil = Math.Max(BusyUntil, _world.Now + nanoseconds);
        ScheduleWake();
    }

    /// <summary>Ends a pause or slowdown of the daemon immediately.</summary>
    public void ResumeDaemon()
    {
        (BusyUntil, BatchDelay) = (0, 0);
        if (IsRunning) RunEventLoop();
    }

    /// <summary>Submits a message the given number of times, and then notifies the node that no more messages are waiting.</summary>
    public SubmitResult Submit(ReadOnlySpan<byte> payload, DeliveryLevel level, int count = 1)
    {
        if (Node is not { } node || _world.Now < BusyUntil) return new SubmitResult(SubmitStatus.NotRunning, 0);
        DetectOversleep();
        var result = default(SubmitResult);
        var hash = KeyedHashCipherSuite.ComputeHash(0, payload);
        for (var i = 0; i < count; i++)
        {
            result = node.Submit(LocalTime, payload, level, this);
            if (result.Status != SubmitStatus.Accepted) break;
            _world.History.RecordSend(IncarnationIndex, _world.Now, result.Counter, hash, payload.Length, level);
        }
        node.OnSubmitted(LocalTime, this);
        AfterInput();
        return result;
    }

    internal void ReceiveDatagram(SimulatedDatagram datagram)
    {
        if (!IsRunning)
        {
            _world.SendPortUnreachable(this, datagram);
            datagram.Release();
            return;
        }
        if (_socketQueue.Count >= MaxQueuedDatagrams) datagram.Release();
        else _socketQueue.Enqueue(datagram);
        if (_world.Now >= BusyUntil) RunEventLoop();
        else ScheduleWake();
    }

    internal void Tick(long at)
    {
        if (at != _nextTickAt) return;
        CheckForLivelock(at, ref _ticksAtCurrentInstant, MaxTicksPerInstant, "ticks");
        _nextTickAt = long.MaxValue;
        if (_world.Now >= BusyUntil) RunEventLoop();
        else ScheduleWake();
    }

    /// <summary>Returns true if the timer is still set to this time, that is, it has not been rescheduled.</summary>
    internal bool IsNextTick(long at) => at == _nextTickAt;

    internal void Wake()
    {
        _isWakeScheduled = false;
        if (!IsRunning) return;
        if (_world.Now >= BusyUntil) RunEventLoop();
        else ScheduleWake();
    }

    internal void ReceiveLinkHint(NodeId peer, CrashHint hint)
    {
        if (Node is not { } node || _world.Now < BusyUntil) return;
        DetectOversleep();
        node.OnHint(LocalTime, peer, hint, this);
        AfterInput();
    }

    internal void CompleteDiskWrite()
    {
        if (Node is not { } node) return;
        if (_world.Now < BusyUntil)
        {
            _world.Schedule(BusyUntil, ScheduledEventKind.DiskWrite, NodeIndex, DaemonGeneration, 0, null);
            return;
        }
        DetectOversleep();
        if (DiskFails)
        {
            // Like the daemon, retry a failed write. Meanwhile the node continues with the ring sequences that it has already reserved.
            _world.Schedule(_world.Now + 1_000_000_000, ScheduledEventKind.DiskWrite, NodeIndex, DaemonGeneration, 0, null);
            return;
        }
        node.OnReserved(LocalTime, Disk.CompleteWrite(), this);
        AfterInput();
    }

    /// <summary>
    /// Runs the daemon's event loop until the socket queue is empty: a batch of datagrams, the end of the batch, then the timer.
    /// </summary>
    private void RunEventLoop()
    {
        DetectOversleep();
        do
        {
            var now = LocalTime;
            for (var i = 0; i < MaxDatagramsPerBatch && Node is not null && _socketQueue.TryDequeue(out var datagram); i++)
            {
                var source = datagram.SenderIndex >= 0 ? _world.Nodes[datagram.SenderIndex] : (NodeId?)null;
                Node.OnDatagram(now, new LinkId(datagram.Link), source, datagram.Bytes, this);
                _unpaidProcessorTime += DatagramCost;
                datagram.Release();
            }
            Node?.OnBatchEnd(now, this);
            if (Node is { } node && node.NextDeadline <= now) node.OnTick(now, this);
        }
        while (Node is not null && _socketQueue.Count > 0);
        if (BatchDelay + _unpaidProcessorTime > 0) BusyUntil = _world.Now + BatchDelay + _unpaidProcessorTime;
        _unpaidProcessorTime = 0;
        AfterInput();
    }

    /// <summary>After a pause, detects whether the node overslept, that is, woke too long after its next deadline (D15, D21).</summary>
    private void DetectOversleep()
    {
        if (_pausedSince is not { } since || _world.Now < BusyUntil || Node is not { } node) return;
        _pausedSince = null;
        var awake = since < node.NextDeadline ? node.NextDeadline : since;
        var limit = _linkDownTimeout + BroadcastPacing.For(_world.Hosts.Count, _linkDownTimeout).ToleratedStall;
        if (LocalTime - awake >= limit && !_isLeaving) (_oversleptView, _deliveredAfterSleep) = (LastRegularView, null);
    }

    /// <summary>
    /// Checks D15: a node that overslept in a view delivers nothing more in that view, except at the instant at which it leaves the view.
    /// </summary>
    private void CheckDeliveryAfterOversleep(bool isRegularView)
    {
        if (_oversleptView is null || _isLeaving) return;
        if (_deliveredAfterSleep < _world.Now)
        {
            throw new InvariantViolationException(
                "D15",
                $"node {Id} was paused longer than link_down in view {_oversleptView.Id} but continued to deliver in that view, "
                + $"{(_world.Now - _deliveredAfterSleep) / 1e6:F3} ms before it left the view");
        }
        if (isRegularView) _oversleptView = null;
        else _deliveredAfterSleep = _world.Now;
    }

    /// <summary>
    /// Counts the events at one instant and throws if there are too many. A node that never lets time advance would hang its daemon.
    /// </summary>
    private void CheckForLivelock(long now, ref (long At, int Count) seen, int max, string what)
    {
        seen = seen.At == now ? (now, seen.Count + 1) : (now, 1);
        if (seen.Count > max) throw new LivelockException($"node {Id} had more than {max} {what} at {now / 1e6:F3} ms");
    }

    private void AfterInput()
    {
        if (Node is not { } node) return;
        RecordLease(node);
        _world.Managed?.Checker.Check(this, node);
        LeaveIfRestartConfirmed(node);
        _handover?.Advance();
        CheckLockTable(node);
        var deadline = node.NextDeadline;
        if (deadline == Instant.Never) return;
        var at = Math.Max(ToGlobalTime(deadline), _world.Now);
        if (at >= _nextTickAt) return;
        _nextTickAt = at;
        _world.Schedule(at, ScheduledEventKind.Tick, NodeIndex, DaemonGeneration, at, null);
    }

    private void ScheduleWake()
    {
        if (_isWakeScheduled) return;
        _isWakeScheduled = true;
        _world.Schedule(BusyUntil, ScheduledEventKind.Wake, NodeIndex, DaemonGeneration, 0, null);
    }

    internal long ToGlobalTime(Instant local)
    {
        var elapsed = local.Nanoseconds - ClockOffset;
        if (ClockDriftPpm == 0) return elapsed;
        var at = elapsed is > -MaxInt64SafeTime and < MaxInt64SafeTime
            ? elapsed * 1_000_000 / (1_000_000 + ClockDriftPpm)
            : (long)((Int128)elapsed * 1_000_000 / (1_000_000 + ClockDriftPpm));
        while (at + DriftAt(at) < elapsed) at++;
        return at;
    }

    /// <summary>
    /// Returns the accumulated clock drift at a time. It is computed in two parts, because nanoseconds times parts per million overflows
    /// after a day.
    /// </summary>
    private long DriftAt(long time) => (time / 1_000_000 * ClockDriftPpm) + (time % 1_000_000 * ClockDriftPpm / 1_000_000);

    /// <summary>Below this time (a few hours), 64-bit arithmetic cannot overflow and is much faster than 128-bit arithmetic.</summary>
    private const long MaxInt64SafeTime = long.MaxValue / 1_000_000;

    private void Stop()
    {
        _world.CommandDurabilityChecker?.OnDaemonEnded(this);
        CheckDecisionReplay();
        SaveGroupCounters();
        Node = null;
        (_handover, ReportedResources) = (null, null);
        LastRegularView = null;
        _isWakeScheduled = false;
        ClearSocket();
    }

    private void ClearSocket()
    {
        while (_socketQueue.TryDequeue(out var datagram)) datagram.Release();
    }

    INodeObserver INodeEffects.Observer => this;

    IKeeperLink INodeObserver.Keeper => this;

    void INodeEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        _unpaidProcessorTime += DatagramCost * targets.Count * ((datagrams.Length + segmentBytes - 1) / segmentBytes);
        _world.Network.Send(_world, NodeIndex, link, ToClusterNodeSet(targets), datagrams, segmentBytes);
    }

    void INodeObserver.Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        CheckDeliveryAfterOversleep(isRegularView: false);
        for (var times = _world.HistoryDistortion?.TimesDelivered?.Invoke(this, delivery) ?? 1; times > 0; times--)
        {
            _world.History.RecordDelivery(
                IncarnationIndex, _world.Now, delivery, KeyedHashCipherSuite.ComputeHash(0, payload), payload.Length);
        }
        _world.OnDelivered(this, delivery, payload);
    }

    void INodeObserver.InstallView(View view)
    {
        CheckForLivelock(_world.Now, ref _viewsAtCurrentInstant, MaxViewsPerInstant, "views");
        if (!view.IsTransitional) CheckDeliveryAfterOversleep(isRegularView: true);
        // Not null: only a running node installs a view.
        if (view.IsTransitional) _world.History.RecordJoinListStatus(IncarnationIndex, !Node!.Groups.IsExchangingJoinLists);
        _world.History.RecordViewInstall(IncarnationIndex, _world.Now, view.Id, view.Members);
        InstalledViewCount++;
        if (!view.IsTransitional) TrackAbsentNodes(view);
        if (!view.IsTransitional) TrackRejoinedFencers(view);
        _isBetweenViews = view.IsTransitional;
        if (!view.IsTransitional) LastRegularView = view;
        ScheduleReconfigure();
        _world.OnViewInstalled(this, view);
    }

    void INodeObserver.MessageFailed(ulong counter)
    {
        _world.History.RecordSendFailure(IncarnationIndex, _world.Now, counter);
        _world.MessageFailed?.Invoke(this, counter);
        _world.WriteTraceLine(this, $"own message {counter} failed");
    }

    void INodeEffects.ReserveRingSequence(ulong upTo)
    {
        Disk.BeginWrite(upTo);
        _world.WriteTraceLine(this, $"reserves ring sequences up to {upTo:x}");
        _world.Schedule(_world.Now + DiskLatency, ScheduledEventKind.DiskWrite, NodeIndex, DaemonGeneration, 0, null);
    }

    void INodeEffects.NeighboursChanged(NodeSet neighbours) => TripwireNeighbours = ToClusterNodeSet(neighbours);

    void INodeEffects.DiscardReceivedDatagrams()
    {
        _world.WriteTraceLine(this, $"discards {_socketQueue.Count} datagrams");
        ClearSocket();
    }

    void INodeObserver.ExpulsionReceived(NodeId from, Expulsion expulsion)
    {
        var generation = DaemonGeneration;
        if (expulsion.Target == new ViewMember(Id, IncarnationId.ShortId))
            _world.ScheduleAt(_world.Now, () => { if (generation == DaemonGeneration) Crash(); });
    }

    void INodeObserver.LogEvent(NodeLogEvent nodeEvent) => _world.OnLogEvent(this, nodeEvent);

    void INodeEffects.LeaveCompleted()
    {
        _world.History.RecordGracefulLeave(IncarnationIndex, _world.Now);
        _world.WriteTraceLine(this, "left the cluster");
        HasReleasedWitnessGrant = ReportedResources is not { KeepsWitnessGrant: true };
        Stop();
        _world.CloseTripwires(this);
    }
}

/// <summary>A snapshot of a host's disk.</summary>
public sealed record DiskImage(IReadOnlyList<ulong?> Reservations, Quorum.QuorumRecord? Quorum)
{
    public Replication.PersistedTableState? Tables { get; init; }
}

/// <summary>Thrown when a node repeats an action endlessly without letting time advance.</summary>
public sealed class LivelockException(string message) : Exception(message);

/// <summary>Thrown when a guarantee that the history checker does not cover is violated.</summary>
/// <param name="id">
/// The ID of the violated invariant (docs/internals/protocol/invariants.md) or deviation (docs/internals/protocol/deviations.md).
/// </param>
public sealed class InvariantViolationException(string id, string message) : Exception(message)
{
    public string Id { get; } = id;
}
