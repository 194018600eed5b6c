using System.Globalization;
using Membership.Cpg;
using Membership.Failover;
using Membership.Invariants;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Virtual;

/// <summary>The settings that all nodes of a simulation run share.</summary>
public sealed record SimulatedClusterOptions
{
    public int NodeCount { get; init; } = 5;

    public int LinkCount { get; init; } = 1;

    public LinkPolicy Policy { get; init; } = LinkPolicy.Passive;

    /// <summary>The priority of each link. If the list is empty, all links have equal priority.</summary>
    public IReadOnlyList<int> LinkPriorities { get; init; } = [];

    public TimeSpan TokenTimeout { get; init; } = TimeSpan.FromMilliseconds(1000);

    public TimeSpan ConsensusTimeout { get; init; } = TimeSpan.FromMilliseconds(1200);

    public TimeSpan LinkDownTimeout { get; init; } = TimeSpan.FromMilliseconds(600);

    public int PostTokenBytes { get; init; }

    /// <summary>
    /// If true, events due at the same instant run in a seeded random order instead of the order in which they were scheduled.
    /// </summary>
    public bool ShufflesSimultaneousEvents { get; init; }

    public IReadOnlyList<ulong> Votes { get; init; } = [];

    /// <summary>The largest datagram size that the nodes try, in bytes.</summary>
    public int DatagramBytesMax { get; init; } = 8952;

    /// <summary>
    /// The maximum number of frames that are in flight and not yet stable; a power of two. Half the window must hold the frames of one
    /// token visit and two rotations.
    /// </summary>
    public int WindowFrames { get; init; } = 16384;

    /// <summary>The number of bytes that all members together may send in one token rotation.</summary>
    public int WindowBytes { get; init; } = 512 * 1024;

    /// <summary>The number of bytes that one member may send in one token visit.</summary>
    public int BytesPerTokenVisit { get; init; } = 192 * 1024;

    /// <summary>The maximum message size in bytes.</summary>
    public int MessageBytesMax { get; init; } = 16 * 1024 * 1024;

    /// <summary>The maximum number of bytes that may be queued while waiting for the token.</summary>
    public int QueueBytesMax { get; init; } = 32 * 1024 * 1024;

    /// <summary>The quorum settings; the node's own ID is replaced for each host. Null means a majority with one vote per node.</summary>
    public QuorumOptions? Quorum { get; init; }

    /// <summary>The maximum number of lock operations that one node's clients may have submitted but not yet had ordered.</summary>
    public int LockOperationsMax { get; init; } = 65536;

    /// <summary>The resources that the cluster manages.</summary>
    public IReadOnlyList<ResourceSpec> Resources { get; init; } = [];

    /// <summary>Whether a daemon reads its keeper's events a little late, and then all that have arrived at once.</summary>
    public bool BatchesKeeperEvents { get; init; }

    /// <summary>The delays of keepers and resource processes. If null, they execute commands immediately.</summary>
    public KeeperDelays? KeeperTiming { get; init; }

    /// <summary>The value of <c>timing.grace</c>. If null, the keepers suspend nothing.</summary>
    public TimeSpan? Grace { get; init; }

    /// <summary>The fence devices and watchdogs of the hosts, or null if there are none.</summary>
    public VirtualFencingOptions? Fencing { get; init; }

    /// <summary>If true, a restarted daemon repeats the confirmations and clean departures that its predecessor knew of.</summary>
    public bool RecallsConfirmations { get; init; }

    /// <summary>If true, the first node records its decisions and replays them (I59), which takes a fifth of a run's time.</summary>
    public bool ReplaysDecisions { get; init; } = true;
}

/// <summary>Falsifies the events recorded in the history, to test that the invariant checker detects violations.</summary>
public sealed record HistoryDistortion
{
    /// <summary>Returns how many times a delivery is recorded. The correct value is 1.</summary>
    public Func<SimulatedHost, Delivery, int>? TimesDelivered { get; init; }

    /// <summary>Returns the quorum state to record instead of the real one.</summary>
    public Func<SimulatedHost, QuorumState, QuorumState>? RecordedQuorumOverride { get; init; }

    /// <summary>Returns false to omit a group membership change from the history.</summary>
    public Func<SimulatedHost, GroupChange, bool>? RecordsGroupChange { get; init; }
}

/// <summary>A callback for each message that a host delivers.</summary>
public delegate void DeliveryListener(SimulatedHost host, in Delivery delivery);

/// <summary>
/// A complete simulated cluster that runs in virtual time on one thread: the hosts, the network and the recorded history. The seed
/// determines the whole run.
/// </summary>
public sealed partial class SimulatedCluster
{
    /// <summary>
    /// The number of proposed rings that are kept when a history segment ends, because one of them may be about to start recovery.
    /// </summary>
    private const int MaxProposedRingsKept = 256;

    private static readonly byte[] ClusterSecret = [.. Enumerable.Range(1, 32).Select(value => (byte)value)];
    private static readonly byte[] ForeignSecret = [.. Enumerable.Range(101, 32).Select(value => (byte)value)];

    /// <summary>The cluster keys that every host has until they are replaced.</summary>
    public static readonly IReadOnlyList<ClusterKey> InitialKeys = [new ClusterKey(1, true, [.. ClusterSecret])];

    private readonly SimulatedClusterOptions _options;
    private readonly ICipherSuite _ciphers;
    private readonly SeededRandom _random;
    private readonly IEventScheduler _scheduler;
    private readonly Dictionary<RingId, NodeId[]> _proposedRings = [];
    private readonly Dictionary<long, Action> _callbacks = [];
    private long _callbackNumber;
    private ulong _tieBreaker;

    /// <param name="scheduler">Holds the pending events. If null, events run in time order.</param>
    public SimulatedCluster(SimulatedClusterOptions options, ulong seed, ICipherSuite ciphers, IEventScheduler? scheduler = null)
    {
        (_options, _ciphers, _scheduler) = (options, ciphers, scheduler ?? new EventQueue());
        _random = new SeededRandom(seed);
        Nodes = new NodeTable(Enumerable.Range(1, options.NodeCount).Select(number => new NodeId((ushort)number)));
        Network = new SimulatedNetwork(options.NodeCount, options.LinkCount, _random.Fork(1));
        Hosts =
        [
            .. Enumerable.Range(0, options.NodeCount)
                .Select(position => new SimulatedHost(this, position, Nodes[position], _random.Fork(100 + (ulong)position))),
        ];
    }

    public NodeTable Nodes { get; }

    public IReadOnlyList<SimulatedHost> Hosts { get; }

    public SimulatedNetwork Network { get; }

    public TimeSpan LinkDownTimeout => _options.LinkDownTimeout;

    internal KeeperDelays? KeeperTiming => _options.KeeperTiming;

    internal bool BatchesKeeperEvents => _options.BatchesKeeperEvents;

    internal bool RecallsConfirmations => _options.RecallsConfirmations;

    internal bool ReplaysDecisions => _options.ReplaysDecisions;

    internal IReadOnlyList<ResourceSpec> InitialResources => _options.Resources;

    /// <summary>True if the run has resources for the keepers to manage.</summary>
    public bool HasResources => _options.Resources.Count > 0;

    public Exemptions Exemptions => field ??= new Exemptions(this);

    /// <summary>Checks that operator commands are durable. Null until that check is enabled.</summary>
    internal OperatorCommandChecker? CommandDurabilityChecker { get; private set; }

    /// <summary>Starts checking that every resource table reflects the acknowledged operator commands (I43).</summary>
    public void EnableOperatorCommandCheck() => CommandDurabilityChecker = new OperatorCommandChecker(this);

    /// <summary>Null unless the cluster has opted in to the managed configuration.</summary>
    internal ManagedCluster? Managed { get; set; }

    public HistoryChecker History { get; private set; } = new();

    /// <summary>
    /// Checks the history so far and discards it, so that a run of several days needs bounded memory. Returns false if the cluster is
    /// currently too busy for that.
    /// </summary>
    public bool TryEndHistorySegment()
    {
        if (!History.CanEndSegment) return false;
        History = History.EndSegment();
        foreach (var host in Hosts) host.UpdateIncarnationIndex();
        foreach (var ring in _proposedRings.Keys.OrderBy(static ring => ring.Sequence).SkipLast(MaxProposedRingsKept).ToList())
            _proposedRings.Remove(ring);
        return true;
    }

    /// <summary>The virtual time in nanoseconds since the run began.</summary>
    public long Now { get; private set; }

    /// <summary>A hash of all events in execution order. Two runs with the same seed have the same hash.</summary>
    public ulong TraceHash { get; private set; }

    public long EventsProcessed { get; private set; }

    /// <summary>Counters of process group activity over all daemon runs.</summary>
    public GroupStatistics GroupStatistics =>
        new(
            History.GroupChangeCount, History.GroupDeliveryCount, Hosts.Sum(host => host.JoinListExchangeCount),
            Hosts.Sum(host => host.AbortedJoinListExchangeCount));

    /// <summary>If set, receives one trace line for each event.</summary>
    public Action<string>? TraceSink { get; set; }

    /// <summary>Called for each log event that a node reports.</summary>
    public Action<SimulatedHost, NodeLogEvent>? LogEventReported { get; set; }

    /// <summary>Called for each message delivery. The payload is copied only if this callback is set.</summary>
    public Action<SimulatedHost, Delivery, byte[]>? MessageDelivered { get; set; }

    /// <summary>Called for each message delivery, without the payload.</summary>
    public DeliveryListener? DeliveryObserved { get; set; }

    /// <summary>Falsifies the recorded history to test the invariant checker. If null, the real events are recorded.</summary>
    public HistoryDistortion? HistoryDistortion { get; set; }

    /// <summary>Called for each message that its sending node reports as failed.</summary>
    public Action<SimulatedHost, ulong>? MessageFailed { get; set; }

    /// <summary>Called whenever a node reports the state of the resources.</summary>
    public Action<SimulatedHost, FailoverState>? ResourcesChanged { get; set; }

    /// <summary>Called whenever a node reports its quorum state.</summary>
    public Action<SimulatedHost, QuorumState>? QuorumChanged { get; set; }

    /// <summary>Called for each view that a node installs.</summary>
    public Action<SimulatedHost, View>? ViewInstalled { get; set; }

    /// <summary>Called before a host creates a new daemon.</summary>
    public Action<SimulatedHost>? DaemonStarting { get; set; }

    /// <summary>Called with the stamp of each request for a promise that a node makes to the witness.</summary>
    public Action<SimulatedHost, Instant>? WitnessPromiseRequested { get; set; }

    /// <summary>Processes the next event. Returns false if no event is pending.</summary>
    public bool ProcessNextEvent()
    {
        if (_scheduler.Count == 0) return false;
        ProcessEvent(_scheduler.Pop());
        return true;
    }

    /// <summary>Processes one event taken from the scheduler, on time or late. Virtual time never moves backwards.</summary>
    public void ProcessEvent(in ScheduledEvent due)
    {
        Now = Math.Max(Now, due.At);
        EventsProcessed++;
        UpdateTraceHash(due);
        switch (due.Kind)
        {
            case ScheduledEventKind.Datagram: Hosts[due.Node].ReceiveDatagram(due.Datagram!); break;
            case ScheduledEventKind.Tick when IsForCurrentDaemonRun(due): Hosts[due.Node].Tick(due.Argument); break;
            case ScheduledEventKind.Wake when IsForCurrentDaemonRun(due): Hosts[due.Node].Wake(); break;
            case ScheduledEventKind.DiskWrite when IsForCurrentDaemonRun(due): Hosts[due.Node].CompleteDiskWrite(); break;
            case ScheduledEventKind.Hint when IsForCurrentDaemonRun(due):
                Hosts[due.Node].ReceiveLinkHint(Nodes[(int)(due.Argument >> 8)], (CrashHint)(byte)due.Argument);
                break;
            case ScheduledEventKind.Call: TakeCallback(due.Argument)(); break;
            default: break; // the event belongs to a daemon run that has ended
        }
    }

    /// <summary>Returns true if an event would have no effect, because its daemon run has ended or its timer was rescheduled.</summary>
    public bool IsEventObsolete(in ScheduledEvent due) => due.Kind switch
    {
        ScheduledEventKind.Tick => !IsForCurrentDaemonRun(due) || !Hosts[due.Node].IsNextTick(due.Argument),
        ScheduledEventKind.Wake or ScheduledEventKind.DiskWrite or ScheduledEventKind.Hint => !IsForCurrentDaemonRun(due),
        _ => false,
    };

    /// <summary>Processes all events up to a time. Stops early if a violation is found or <paramref name="until"/> returns true.</summary>
    public bool RunTo(long time, Func<bool>? until = null)
    {
        while (_scheduler.Count > 0 && _scheduler.NextEventTime <= time)
        {
            ProcessNextEvent();
            if (History.Violations.Count > 0) return false;
            if (until?.Invoke() == true) return true;
        }
        Now = Math.Max(Now, time);
        return until is null;
    }

    /// <summary>Schedules a callback at a virtual time. Used for events that are too rare to have their own event kind.</summary>
    internal void ScheduleAt(long at, Action call)
    {
        _callbacks.Add(++_callbackNumber, call);
        Schedule(Math.Max(at, Now), ScheduledEventKind.Call, 0, 0, _callbackNumber, null);
    }

    private Action TakeCallback(long number)
    {
        _callbacks.Remove(number, out var call);
        return call!; // not null: each callback is scheduled once, under a unique number
    }

    /// <summary>Replays a recorded datagram to a node, with the original sender's address.</summary>
    public void ReplayDatagram(int from, byte link, int to, ReadOnlySpan<byte> bytes) => Network.Inject(this, from, link, to, bytes);

    /// <summary>Schedules an event. Events due at the same time run in scheduling order, or in random order if ties are shuffled.</summary>
    internal void Schedule(long at, ScheduledEventKind kind, int node, int generation, long argument, SimulatedDatagram? datagram)
    {
        var tie = ++_tieBreaker;
        if (_options.ShufflesSimultaneousEvents) tie = (_random.NextUInt64() << 32) | (tie & uint.MaxValue);
        _scheduler.Push(new ScheduledEvent(at, tie, kind, node, generation, argument, datagram));
    }

    internal MembershipNode CreateNode(SimulatedHost host, ulong ringSequence, Predecessor predecessor) =>
        new(
            CreateStartOptions(host, ringSequence) with
            {
                PersistedTables = host.TablesOnDisk,
                Checkpoints = host.CheckpointsOnDisk,
                Predecessor = predecessor,
            },
            _ciphers);

    /// <summary>Creates a node with the same configuration but a different cluster key, to simulate an intruder.</summary>
    internal MembershipNode CreateNodeWithWrongKey(NodeId id) =>
        new(new NodeStartOptions(
            CreateLinkOptions(id, Nodes, _options.LinkDownTimeout, [new ClusterKey(1, true, [.. ForeignSecret])]),
            CreateTotemOptions(id, Nodes, GetInitialConfiguration(id)), GetInitialConfiguration(id), null, new CpgOptions { Self = id },
            new IncarnationId(_random.NextUInt64(), _random.NextUInt64()), 0, 0, 1), _ciphers);

    private NodeStartOptions CreateStartOptions(SimulatedHost host, ulong ringSequence)
    {
        var (record, activeOptions) =
            (host.QuorumRecordOnDisk, host.QuorumRecordOnDisk?.Voting.VoterSet?.Options ?? host.ConfigurationFile);
        host.KnownNodes = new NodeTable(
            (record?.Pending ?? [])
                .Select(voting => voting.VoterSet!.Options)
                .Append(activeOptions)
                .Append(host.ConfigurationFile)
                .SelectMany(each => each.Voters)
                .Select(voter => voter.Node)
                .Distinct());
        return new NodeStartOptions(
            CreateLinkOptions(host.Id, host.KnownNodes, activeOptions.LinkDownTimeout, host.LoadKeyFile(null)),
            CreateTotemOptions(host.Id, host.KnownNodes, activeOptions),
            host.ConfigurationFile with
            {
                Self = host.Id,
                OldestProtocolVersion = host.OldestProtocolVersion,
                SupportedProtocolVersion = host.SupportedProtocolVersion,
            }, record,
            new CpgOptions { Self = host.Id }, host.IncarnationId, ringSequence,
            ringSequence, (int)(_random.NextUInt64() >> 33))
        // Small chunks, so that a simulated table snapshot spans several.
        {
            Resources = host.ResourceFile,
            FileOrigin = host.Installer?.OriginAtStart ?? FileOrigin.Unmanaged,
            Grace = Grace ?? TimeSpan.Zero,
            SnapshotChunkBytes = 100,
            PendingLockOperationsMax = _options.LockOperationsMax,
            DecisionRecorder = host.StartDecisionLog(),
        };
    }

    /// <summary>Returns the initial configuration file of a node.</summary>
    public QuorumOptions GetInitialConfiguration(NodeId id) =>
        (_options.Quorum
            ?? new QuorumOptions { Self = id, Voters = [.. Nodes.ToNodeIds(Nodes.All).Select(node => new Voter(node, 1))] }) with
        {
            Self = id,
            LeaseDuration = _options.TokenTimeout + _options.ConsensusTimeout,
            LinkDownTimeout = _options.LinkDownTimeout,
        };

    internal LinkOptions CreateLinkOptions(NodeId id, NodeTable nodes, TimeSpan linkDown, IReadOnlyList<ClusterKey> keys) => new()
    {
        ClusterName = "simulated",
        Nodes = nodes,
        Self = id,
        LinkCount = _options.LinkCount,
        Policy = _options.Policy,
        LinkPriorities = _options.LinkPriorities,
        LinkDownTimeout = linkDown,
        Keys = keys,
        DatagramBytesMax = _options.DatagramBytesMax,
    };

    /// <summary>
    /// Creates the ring options with the run's timeouts. After a reload has changed the lease, the consensus timeout is 1.2 x the token
    /// timeout.
    /// </summary>
    internal TotemOptions CreateTotemOptions(NodeId id, NodeTable nodes, QuorumOptions activeOptions)
    {
        var token = activeOptions.LeaseDuration == _options.TokenTimeout + _options.ConsensusTimeout
            ? _options.TokenTimeout
            : activeOptions.LeaseDuration / 2.2;
        return new TotemOptions
        {
            Nodes = nodes,
            Self = id,
            PostTokenBytes = _options.PostTokenBytes,
            FramesInFlightMax = _options.WindowFrames,
            FlowControlWindowBytes = _options.WindowBytes,
            BytesPerTokenVisitMax = _options.BytesPerTokenVisit,
            MessageBytesMax = _options.MessageBytesMax,
            SendQueueBytesMax = _options.QueueBytesMax,
            Votes = _options.Votes.Count == 0
                ? []
                : [.. nodes.ToNodeIds(nodes.All).Select(node => _options.Votes[Nodes.GetPosition(node)])],
        }.WithTimingProfile(token, activeOptions.LeaseDuration - token, activeOptions.LinkDownTimeout);
    }

    /// <summary>
    /// Closes the tripwires (idle TCP connections that detect a crash) of an ended daemon's ring neighbours, unless a partition hides the
    /// close from them.
    /// </summary>
    internal void CloseTripwires(SimulatedHost endedHost)
    {
        foreach (var host in Hosts)
        {
            if (!host.IsRunning || !host.TripwireNeighbours.Contains(endedHost.NodeIndex)
                || Network.IsBlocked(endedHost.NodeIndex, host.NodeIndex))
                continue;
            Schedule(
                Now + Network.Options.Latency, ScheduledEventKind.Hint, host.NodeIndex, host.DaemonGeneration,
                ((long)endedHost.NodeIndex << 8) | (byte)CrashHint.TripwireClosed, null);
        }
    }

    internal void SendPortUnreachable(SimulatedHost dead, SimulatedDatagram datagram)
    {
        if (datagram.SenderIndex < 0 || !_random.Chance(Network.Options.PortUnreachableProbability)) return;
        if (Network.IsBlocked(dead.NodeIndex, datagram.SenderIndex, datagram.Link)) return;
        var sender = Hosts[datagram.SenderIndex];
        Schedule(
            Now + Network.Options.Latency, ScheduledEventKind.Hint, sender.NodeIndex, sender.DaemonGeneration,
            ((long)dead.NodeIndex << 8) | (byte)CrashHint.PortUnreachable, null);
    }

    internal void OnLogEvent(SimulatedHost host, NodeLogEvent logEvent)
    {
        if (logEvent is NodeLogEvent.Ring { Event: TotemLogEvent.ConsensusReached consensus })
            _proposedRings[consensus.Ring] = host.KnownNodes.ToNodeIds(consensus.Members);
        if (logEvent is NodeLogEvent.Ring { Event: TotemLogEvent.Recovering recovering }
            && _proposedRings.TryGetValue(recovering.Ring, out var members))
            History.RecordRecovery(host.IncarnationIndex, recovering.OldRing, members);
        if (logEvent is NodeLogEvent.Ring { Event: TotemLogEvent.Committing committing } && committing.Members != committing.Proposal)
            throw new InvariantViolationException("D7", $"node {host.Id}: {NodeEventFormatter.Format(committing, host.KnownNodes)}");
        LogEventReported?.Invoke(host, logEvent);
        if (TraceSink is not null) WriteTraceLine(host, NodeEventFormatter.Format(logEvent, host.KnownNodes));
    }

    internal void OnDelivered(SimulatedHost host, in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        DeliveryObserved?.Invoke(host, delivery);
        MessageDelivered?.Invoke(host, delivery, payload.ToArray());
        if (TraceSink is not null) WriteTraceLine(host, NodeEventFormatter.Format(delivery, payload.Length));
    }

    internal void OnViewInstalled(SimulatedHost host, View view)
    {
        ViewInstalled?.Invoke(host, view);
        if (TraceSink is not null) WriteTraceLine(host, NodeEventFormatter.Format(view));
    }

    internal void WriteTraceLine(SimulatedHost host, string text)
    {
        if (TraceSink is { } sink) sink(string.Create(CultureInfo.InvariantCulture, $"{Now / 1e6,12:F3} {host.Id,2} {text}"));
    }

    private bool IsForCurrentDaemonRun(in ScheduledEvent due) => due.Generation == Hosts[due.Node].DaemonGeneration;

    private void UpdateTraceHash(in ScheduledEvent due)
    {
        var hash = TraceHash ^ (ulong)due.At ^ ((ulong)due.Kind << 56) ^ ((ulong)(uint)due.Node << 48);
        if (due.Datagram is { Length: > 0 } datagram)
            hash ^= (ulong)datagram.Length << 32 ^ datagram.Bytes[^1] ^ ((ulong)datagram.Bytes[datagram.Length / 2] << 8);
        TraceHash = Math.BigMul(hash ^ 0x9E3779B97F4A7C15, 0xA0761D6478BD642F, out var low) ^ low;
    }
}
