using Membership.Configuration;
using Membership.Daemon.State;
using Membership.Links;
using Membership.Linux;
using Membership.Node;
using Membership.Requests;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <summary>
/// The ring thread's event loop. Each iteration waits for input, then processes datagrams, failure hints, commands and timers. No other
/// code accesses the node.
/// </summary>
/// <remarks>
/// An iteration first drains the ring sockets, then runs a bounded number of commands, and checks deadlines last. This order ensures that
/// the token never waits for an application, and that unread datagrams never make a peer look silent.
/// </remarks>
internal sealed partial class RingLoop : IDatagramHandler, IDisposable
{
    /// <summary>The maximum number of commands run per iteration. Client messages have a separate limit.</summary>
    private const int CommandsPerIteration = 32;

    /// <summary>
    /// The nice value requested for the ring thread (see setpriority(2)). It gives three times the CPU share of the daemon's other threads.
    /// A much larger share would starve them while the ring thread spins until they stop for a garbage collection (ADR 0009).
    /// </summary>
    private const int RingThreadNiceValue = -5;

    /// <summary>
    /// A tick that is later than this indicates that the thread was delayed. The sockets are then read again before timeouts are evaluated.
    /// </summary>
    private static readonly TimeSpan LateTickThreshold = TimeSpan.FromMilliseconds(5);

    /// <summary>
    /// The time after which the ring thread stops even though a graceful leave has not finished. The node normally leaves within its token
    /// timeout.
    /// </summary>
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The upper bound on one backpressure pause for slow clients, regardless of the timing profile.</summary>
    private static readonly TimeSpan BackpressurePauseLimit = TimeSpan.FromMilliseconds(20);

    private static readonly DropReason[] DropReasons = Enum.GetValues<DropReason>();

    private readonly RingHostOptions _options;
    private readonly MembershipNode _node;
    private readonly MonotonicClock _clock;
    private readonly RingThreadMailbox _mailbox;
    private readonly IRingObserver _observer;
    private readonly INodeStateStore _reservationStore;
    private readonly IPersistenceResultSink _reservationSink;
    private readonly PacketLossInjector? _faults;
    private readonly IRingTransport _transport;

    private NodeTable _nodes;
    private byte[] _keyIdByPeer;
    private TimeSpan _maxBackpressurePause;
    private Instant _now;
    private Instant _leaveDeadline = Instant.Never;
    private Submission _heldSubmission;
    private bool _hasHeldSubmission;
    private long _iterationCount;
    private long _tokensReceived;
    private bool _hasMoreWork;
    private bool _hasReported;
    private bool _hasLeft;
    private TimeSpan _freezeDuration;
    private TimeSpan _backpressurePause;
    private RingThreadExit _exit;

    public RingLoop(
        RingHostOptions options,
        NodeStartOptions start,
        ICipherSuite ciphers,
        MonotonicClock clock,
        RingThreadMailbox mailbox,
        IRingObserver observer,
        INodeStateStore reservations, IPersistenceResultSink reservationSink, IRingTransport? transport = null)
    {
        _options = options;
        _nodes = start.Links.Nodes;
        _keyIdByPeer = new byte[_nodes.Count];
        _maxBackpressurePause = ComputeMaxBackpressurePause(start.Totem);
        _linkDownTimeout = start.Totem.LinkDownTimeout;
        _clock = clock;
        _mailbox = mailbox;
        _observer = observer;
        _reservationStore = reservations;
        _reservationSink = reservationSink;
        _faults = options.AllowFaultInjection ? new PacketLossInjector(_nodes, options.FaultSeed) : null;
        _exit = new RingThreadExit(0, $"node {options.Self} left the cluster");
        var predecessor = start.Predecessor with { Clock = new(clock.ToMonotonicNanoseconds(default)) };
        _node = new MembershipNode(start with { Predecessor = predecessor }, ciphers);
        _transport = transport ?? new RingSockets(_nodes, options, _faults);
    }

    /// <summary>
    /// Computes the longest backpressure pause per iteration. If every node pauses this long, a rotation takes a quarter of the token
    /// timeout. A pause also stays well below the stall threshold (a quarter of link_down).
    /// </summary>
    public static TimeSpan ComputeMaxBackpressurePause(TotemOptions timing)
    {
        var tokenLimit = timing.TokenTimeout / (4.0 * timing.Nodes.Count);
        var linkLimit = timing.LinkDownTimeout / 16;
        var shorter = tokenLimit < linkLimit ? tokenLimit : linkLimit;
        return shorter < BackpressurePauseLimit ? shorter : BackpressurePauseLimit;
    }

    /// <summary>The local client sockets that the ring thread polls. See <see cref="IRingTransport.Clients"/>.</summary>
    public ClientSocketPoller? Clients => _transport.Clients;

    /// <summary>
    /// The protocol core, for use by commands. A command passes <see cref="Now"/> as the time and this loop as the effects handler.
    /// </summary>
    public MembershipNode Node => _node;

    public MonotonicClock Clock => _clock;

    /// <summary>Wakes lock watches at the end of an iteration that changed the lock table.</summary>
    public LockChangeSignal LockChanges { get; } = new();

    /// <summary>The timestamp of the command that is currently running.</summary>
    public Instant Now => _now;

    /// <summary>The state that queries can read.</summary>
    public RingQueryContext QueryContext =>
        new(_node, _now, _transport.Counters, _transport.EstablishedTripwires, _iterationCount)
        { Transport = _transport, CheckpointWriteError = _mailbox.CheckpointWriteError };

    /// <summary>The unconfigured nodes that recently sent handshakes. See <see cref="IRingTransport.UnconfiguredNodes"/>.</summary>
    public IReadOnlyList<NodeId> UnconfiguredNodes => _transport.UnconfiguredNodes;

    /// <summary>
    /// The id of the key with which each other member of the view encrypts. Omits members that have not been heard since the last
    /// reconfiguration.
    /// </summary>
    public IReadOnlyList<(NodeId Node, byte Key)> MemberKeyIds =>
        [
            .. (_node.View?.Members ?? [])
                .Where(member => member.Node != _options.Self)
                .Select(member => (member.Node, Key: _keyIdByPeer[_nodes.GetPosition(member.Node)]))
                .Where(static each => each.Key != 0),
        ];

    /// <summary>Binds the link sockets. Call it before <see cref="Run"/>, on any thread.</summary>
    /// <exception cref="LinkBindException">No link can be bound.</exception>
    public void BindSockets()
    {
        _now = _clock.Now;
        _transport.Open(_now, this);
    }

    /// <summary>Runs the event loop until the node has left the cluster, a stop is requested or an error occurs.</summary>
    public RingThreadExit Run()
    {
        try
        {
            Libc.UseExactTimers();
            _now = _clock.Now;
            RaisePriority();
            _node.Start(_now, this);
            EndIteration();   // Publish now: a lone node already has its first view and may not be woken for a long time.
            while (!_hasLeft && !_mailbox.IsStopping) RunIteration();
            return _exit;
        }
        catch (InvariantBrokenException broken)
        {
            return new RingThreadExit(
                ExitCode.Internal,
                $"Node {_options.Self}: {broken.Message}. The node is stopping, because its state can no longer be trusted. "
                + $"The other nodes continue "
                    + $"without it. This is a bug in membershipd: please report it with this text and the recording. {broken.StackTrace}");
        }
        catch (Exception error)
        {
            // Stop on any exception. A ring thread that continues in an unknown state is more dangerous than a stopped node.
            return new RingThreadExit(
                ExitCode.Internal,
                $"Node {_options.Self}: the ring thread failed, so the node is stopping. The other nodes continue without it. "
                    + $"This is a bug in membershipd: please report it with this text. {error}");
        }
    }

    /// <summary>Rejects the held submission after the loop has stopped, in the same way as the submissions that are still queued.</summary>
    public void RejectHeldSubmission()
    {
        if (_hasHeldSubmission) _heldSubmission.RejectAll();
        _hasHeldSubmission = false;
    }

    /// <summary>
    /// Applies the nodes, addresses, votes and timing of a new cluster configuration. Other settings take effect at the next restart.
    /// </summary>
    /// <param name="configuration">The new configuration. It must contain this node and every member of the current view.</param>
    /// <param name="keys">The cluster keys that are currently loaded.</param>
    /// <param name="publish">
    /// Makes the configuration the active one in the same step, so that no event is formatted with another node table.
    /// </param>
    /// <exception cref="ArgumentException">This node cannot apply the configuration while it is running. Nothing was changed.</exception>
    public void Reconfigure(ClusterConfiguration configuration, IReadOnlyList<ClusterKey> keys, Action publish)
    {
        CheckReconfigurable(configuration);
        var totem = configuration.CreateTotemOptions(_options.Self);
        _nodes = configuration.NodeTable;
        _keyIdByPeer = new byte[_nodes.Count];
        _maxBackpressurePause = ComputeMaxBackpressurePause(totem);
        _linkDownTimeout = totem.LinkDownTimeout;
        _faults?.Reconfigure(_nodes);
        _transport.Reconfigure(_now, _nodes, [.. configuration.Nodes.Select(static node => new RingPeer(node.Id, node.Links))]);
        publish();
        _node.SetGrace(configuration.Timing.Grace);
        _node.Reconfigure(_now, configuration.CreateLinkOptions(_options.Self, keys), totem, this);
    }

    /// <summary>Returns the route to each peer on each link.</summary>
    public IReadOnlyList<PeerLinkRoute> GetRoutes() =>
    [
        .. from position in Enumerable.Range(0, _nodes.Count)
           where _nodes[position] != _options.Self
           from link in _transport.Counters.Select(static counters => counters.Link)
           select new PeerLinkRoute(_nodes[position], link, _transport.FindPeerAddress(link, position), IsLinkUp(link, position)),
    ];

    /// <summary>Applies the addresses of host names.</summary>
    public void SetCandidates(IReadOnlyList<LinkCandidates> candidates)
    {
        foreach (var each in candidates) _transport.SetCandidates(_now, each, this);
    }

    /// <summary>Replaces all fault injection rules.</summary>
    /// <exception cref="ArgumentException">A rule names a node that is not configured. Nothing was changed.</exception>
    public void SetFaults(IReadOnlyList<FaultRule> rules)
    {
        foreach (var rule in rules)
        {
            if (rule.Peer is { } peer && !_nodes.TryGetPosition(peer, out _))
                throw new ArgumentException($"node {peer} is not configured", nameof(rules));
        }

        _faults!.SetRules(rules); // Not null: RingHost rejects the command if fault injection is disabled.
        OnHostEvent(new RingHostEvent.FaultsInjected(rules));
    }

    /// <summary>
    /// Suspends the ring thread at the end of this iteration to simulate a stalled host. The caller has received its response by then.
    /// </summary>
    public void Freeze(TimeSpan duration)
    {
        OnHostEvent(new RingHostEvent.Frozen(duration));
        _freezeDuration = duration;
    }

    public bool IsLinkUp(LinkId link, int position) => _node.Links.IsLinkUp(_nodes[position], link);

    public void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram)
    {
        if (position != PeerAddressBook.NoPeer) _keyIdByPeer[position] = CleartextHeader.ReadKeyId(datagram);
        BeginNodeInput();
        _node.OnDatagram(_now, link, position == PeerAddressBook.NoPeer ? null : _nodes[position], datagram, this);
        var ended = EndNodeInput();
        if (_node.RingCounters.TokensReceived == _tokensReceived) return;
        _tokensReceived = _node.RingCounters.TokensReceived;
        _observer.OnTokenVisited(ended - _now, _node.RingCounters);
    }

    public bool TryVerifyNewRoute(LinkId link, int position, bool isUnknownSender, ReadOnlySpan<byte> datagram)
    {
        // A second host that runs with the same node id must not displace the running node.
        if (isUnknownSender && _node.ReachableNodes.Contains(position))
        {
            OnDatagram(link, PeerAddressBook.NoPeer, datagram);
            return false;
        }

        var dropped = CountDroppedDatagrams();
        OnDatagram(link, position, datagram);
        if (CountDroppedDatagrams() != dropped) return false;
        // A replayed handshake also gets a reply, so that proves nothing. Only a datagram authenticated by a known incarnation, or a reply
        // to this node's handshake, updates the last-heard time.
        // A newly added node is not a peer until the link layer has adopted the new configuration.
        return _node.Links.GetPeerStatuses(_now)
            .Any(peer => peer.Node == _nodes[position] && peer.Links[link.Index].TimeSinceLastReceive == TimeSpan.Zero);
    }

    public void OnBatchEnd()
    {
        BeginNodeInput();
        _node.OnBatchEnd(_now, this);
        EndNodeInput();
    }

    public void OnHostEvent(RingHostEvent hostEvent) => Observer.OnHostEvent(hostEvent);

    public void Dispose()
    {
        _transport.Dispose();
        _node.Dispose();
    }

    private long CountDroppedDatagrams()
    {
        var dropped = 0L;
        foreach (var reason in DropReasons) dropped += _node.Links.GetDropCount(reason);
        return dropped;
    }

    private void CheckReconfigurable(ClusterConfiguration configuration)
    {
        var missing = (_node.View?.Members.Select(static member => member.Node) ?? [])
            .Append(_options.Self)
            .Where(node => !configuration.NodeTable.TryGetPosition(node, out _))
            .ToList();
        if (missing.Count > 0)
            throw new ArgumentException(
                $"node {missing[0]} is a member of the ring but is missing from the configuration", nameof(configuration));
        var links = _options.Peers[0].Links.Count;
        if (configuration.Nodes.FirstOrDefault(node => node.Links.Count != links) is { } other)
            throw new ArgumentException(
                $"node {other.Id} has {other.Links.Count} links in the configuration, but this node was started with {links}",
                nameof(configuration));
    }

    // Use this property to report an event. It passes the current time to the observer and schedules the end-of-batch call for this
    // iteration.
    private IRingObserver Observer
    {
        get
        {
            _hasReported = true;
            _observer.SetTime(_now, _clock.ToMonotonicNanoseconds(_now));
            return _observer;
        }
    }

    // High load in the daemon must not make this node look dead. With this nice value the thread runs within milliseconds of becoming
    // runnable. Unlike a real-time policy, it does not preempt the daemon's clients after every message.
    private void RaisePriority()
    {
        var errno = Libc.TrySetNice(RingThreadNiceValue) ? 0 : Libc.Errno;
        OnHostEvent(new RingHostEvent.Priority(errno == 0 ? RingThreadNiceValue : Libc.GetNice(), errno));
    }

    private void RunIteration()
    {
        Wait();
        _iterationCount++;
        _now = _clock.Now;
        var unreachable = _transport.Receive(this);
        var closed = _transport.CollectClosedTripwires(_now);
        ReportLinkFailureHints(unreachable, CrashHint.PortUnreachable);
        ReportLinkFailureHints(closed, CrashHint.TripwireClosed);
        _transport.DispatchReadableClients();
        RunCommands();   // Includes the commands that fast-path clients have just queued.
        if (!_hasLeft) ProcessSubmissions();
        if (!_hasLeft) Tick();
        EndIteration();
        if (_freezeDuration == TimeSpan.Zero) return;
        // Repeat until the full duration has passed. The runtime measures waits in kernel ticks, so a wait can end a few milliseconds
        // early.
        var end = _clock.Now + _freezeDuration;
        for (; _freezeDuration > TimeSpan.Zero && !_mailbox.BlockForInjectedFreeze(_freezeDuration); _freezeDuration = end - _clock.Now) { }
        _freezeDuration = TimeSpan.Zero;
    }

    private void Wait()
    {
        if (_backpressurePause > TimeSpan.Zero) _transport.Pause(_backpressurePause);
        _backpressurePause = TimeSpan.Zero;
        var shouldWait = !_hasMoreWork && _mailbox.TryBeginWait(wantsSubmits: !_hasHeldSubmission);
        var isWoken = _transport.Wait(_mailbox.Descriptor, shouldWait ? NanosecondsToDeadline() : 0);
        if (shouldWait) _mailbox.EndWait();
        if (isWoken) _mailbox.ResetEventFd();
    }

    private long? NanosecondsToDeadline()
    {
        var deadline = Earlier(Earlier(_node.NextDeadline, _leaveDeadline), _transport.NextDeadline);
        return deadline == Instant.Never ? null : Math.Max(deadline.Nanoseconds - _clock.Now.Nanoseconds, 0);
    }

    private static Instant Earlier(Instant left, Instant right) => left < right ? left : right;

    private void ReportLinkFailureHints(NodeSet peers, CrashHint hint)
    {
        foreach (var position in peers)
        {
            BeginNodeInput();
            _node.OnHint(_now, _nodes[position], hint, this);
            EndNodeInput();
        }
    }

    private void RunCommands()
    {
        _mailbox.AcknowledgeUrgentSignals();
        ProcessCompletedWrites();
        if (_mailbox.ReservationFailure is { } failure && _exit.Code == 0) _exit = new RingThreadExit(ExitCode.InputOutput, failure);
        for (var run = 0; run < CommandsPerIteration && _mailbox.Commands.Reader.TryRead(out var command); run++)
        {
            BeginNodeInput();
            command.Run(this);
            EndCommand();
        }

        // After a failure the node announces no leave, which the others would show as an orderly stop.
        if (_leaveDeadline != Instant.Never) return;
        if (_mailbox.IsLeaving) BeginLeave();
        else _hasLeft |= _exit.Code != 0;
    }

    private void ProcessCompletedWrites()
    {
        if (_mailbox.TryTakePersistedReservation(out var upTo))
        {
            BeginNodeInput();
            _node.OnReserved(_now, upTo, this);
            EndNodeInput();
        }

        if (_mailbox.TryTakePersistedQuorum() is { } record)
        {
            BeginNodeInput();
            _observer.QuorumPersisted(record);
            _node.OnQuorumPersisted(_now, record, this);
            EndNodeInput();
        }

        if (_mailbox.TryTakePersistedCheckpoints())
        {
            BeginNodeInput();
            _node.OnCheckpointsPersisted(_now, this);
            EndNodeInput();
        }

        if (_mailbox.TryTakePersistedTables() is { } tables)
        {
            BeginNodeInput();
            _node.OnTablesPersisted(_now, tables, this);
            EndNodeInput();
        }
    }

    private void BeginLeave()
    {
        _now = _clock.Now;
        _leaveDeadline = _now + LeaveTimeout;
        _node.Leave(_now, this);
    }

    private void Tick()
    {
        var deadline = _node.NextDeadline;
        var now = _clock.Now;
        if (now >= deadline)
        {
            if (now - deadline > LateTickThreshold) _transport.ReceivePending(this);
            BeginNodeInput();
            _node.OnTick(_now, this);
            EndNodeInput();
        }

        _now = now;
        _transport.OnTick(now, this);
        if (now < _leaveDeadline || _hasLeft) return;
        _hasLeft = true;
        if (_exit.Code == 0)
            _exit = new RingThreadExit(
                0, $"node {_options.Self} stopped: the ring did not confirm its leave within {LeaveTimeout.TotalSeconds} s");
    }

    private void EndIteration()
    {
        LockChanges.RaiseIfChanged(_node);
        if (!_hasReported) return;
        Observer.OnBatchEnd();
        if (_leaveDeadline == Instant.Never) _backpressurePause = _observer.GetBackpressurePause(_maxBackpressurePause);
        _hasReported = false;
    }
}
