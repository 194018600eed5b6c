using Membership.Links;

namespace Membership.Totem;

/// <summary>One node's instance of the Totem single-ring protocol, which totally orders messages and installs membership views. It performs no I/O.</summary>
/// <remarks>
/// Single-threaded and deterministic. Implements TOCS'95 with the deviations in docs/protocol/deviations.md. The inputs are authenticated packets, peer
/// state from the link layer, ticks, submitted messages and completed reservations. The outputs are calls on <see cref="ITotemEffects"/>.
/// </remarks>
public sealed partial class TotemNode
{
    private TotemOptions _options;
    private NodeTable _nodes;
    private int _self;
    private readonly ulong _incarnation;
    private KnownPeer[] _peers;
    private readonly TimerTable _timers = new();
    private readonly FramePool _pool = new();
    private readonly SendQueue _queue;
    private readonly FlowControl _flow;
    private Cliques _cliques;
    private readonly byte[] _packet = new byte[Math.Max(CommitToken.BytesMax, JoinMessage.BytesMax)];

    // The last installed ring. Its members and their incarnations are fixed, but its window keeps receiving frames while the next ring forms.
    private RingId _ring;
    private View? _view;
    private NodeSet _members;
    private ulong[] _memberIncarnations = new ulong[NodeTable.Max];
    private uint[] _memberEpochs = new uint[NodeTable.Max];
    private MessageWindow _window;

    private ulong _ringSequenceMax;
    private ulong _reservedUpTo;
    private ulong _reserving;
    private int _frameBytes;
    private ulong _counter;
    private ulong _deliveredCounter;

    /// <summary>Creates a node that is inactive until <see cref="Start"/> is called.</summary>
    /// <param name="options">The ring settings.</param>
    /// <param name="incarnation">The short id of this incarnation, which must never be reused.</param>
    /// <param name="ringSequence">The highest ring sequence number that an earlier incarnation may have used.</param>
    /// <param name="reservedUpTo">The highest ring sequence number already durably reserved for this incarnation.</param>
    /// <param name="frameBytes">The size of the largest packet that the link layer sends in one datagram.</param>
    public TotemNode(TotemOptions options, ulong incarnation, ulong ringSequence, ulong reservedUpTo, int frameBytes)
    {
        _options = options;
        _nodes = options.Nodes;
        _self = _nodes.Position(options.Self);
        _incarnation = incarnation;
        _peers = new KnownPeer[_nodes.Count];
        for (var i = 0; i < _peers.Length; i++) _peers[i] = new KnownPeer();
        _peers[_self].Incarnation = incarnation;
        _queue = new SendQueue(options.QueueBytesMax);
        _flow = new FlowControl(options.WindowBytes, options.VisitBytes);
        _cliques = new Cliques(_nodes.Count, options.Votes);
        _window = new MessageWindow(options.WindowFrames, _pool);
        _newRingWindow = new MessageWindow(options.WindowFrames, _pool);
        _localJoin = new JoinMessage(_nodes);
        _receivedJoin = new JoinMessage(_nodes);
        _commit = new CommitToken(_nodes);
        _receivedCommit = new CommitToken(_nodes);
        _joins = new JoinState[_nodes.Count];
        _reassembly = new MessageReassembly[_nodes.Count];
        for (var i = 0; i < _reassembly.Length; i++) _reassembly[i] = NewReassembly();
        _ringSequenceMax = ringSequence;
        _reservedUpTo = reservedUpTo;
        _frameBytes = frameBytes;
    }

    /// <summary>The current protocol state.</summary>
    public TotemState State { get; private set; } = TotemState.Gather;

    /// <summary>The current regular view, or null before the first one is installed.</summary>
    public View? View => _view;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline => _timers.Earliest;

    /// <summary>Ring protocol counters since this node started.</summary>
    public TotemCounters Counters { get; } = new();

    /// <summary>The number of payload bytes waiting for the token in the send queue.</summary>
    public int QueuedBytes => _queue.Bytes;

    /// <summary>The maximum number of bytes that this node sends per token visit.</summary>
    public int VisitBytes => _options.VisitBytes;

    /// <summary>The number of messages waiting for the token in the send queue.</summary>
    public int QueuedMessages => _queue.Count;

    private bool IsRunning { get; set; }

    private bool IsSingleton => _members.Count == 1;

    /// <summary>Starts the protocol by entering Gather to form the first ring.</summary>
    public void Start(Instant now, ITotemEffects effects)
    {
        IsRunning = true;
        _startedAt = now;
        EnsureReserved(effects);
        EnterGather(now, GatherReason.Started, null, effects);
    }

    /// <summary>Handles an authenticated packet from a peer.</summary>
    public void OnPacket(Instant now, NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!IsRunning || HasSentLeave || !_nodes.TryGetPosition(from, out var peer) || peer == _self) return;
        if (packet.IsEmpty || _peers[peer].Incarnation != incarnation.Short) return;
        switch ((PacketKind)packet[0])
        {
            case PacketKind.Token: OnToken(now, peer, packet[1..], effects); break;
            case PacketKind.Data: OnData(now, peer, packet, effects); break;
            case PacketKind.Join: OnJoin(now, peer, packet[1..], effects); break;
            case PacketKind.CommitToken: OnCommitToken(now, peer, packet[1..], effects); break;
            case PacketKind.Leave: OnLeave(now, peer, packet[1..], effects); break;
            case PacketKind.Announce: OnAnnounce(now, peer, packet[1..], effects); break;
            case PacketKind.HoldCancel: OnHoldCancel(now, peer, packet[1..], effects); break;
            default: ReportMalformed(peer, "unknown packet kind", effects); break;
        }

        CheckInvariants();
    }

    /// <summary>Runs the timers that are due.</summary>
    public void OnTick(Instant now, ITotemEffects effects)
    {
        if (!IsRunning || _timers.Earliest > now) return;
        if (_timers.TryExpire(TotemTimer.TokenLoss, now)) OnTokenLoss(now, effects);
        if (_timers.TryExpire(TotemTimer.TokenRetransmit, now)) OnTokenRetransmit(now, effects);
        if (_timers.TryExpire(TotemTimer.Hold, now)) ReleaseHeldToken(now, effects);
        if (_timers.TryExpire(TotemTimer.Linger, now)) ReleaseHeldToken(now, effects);
        if (_timers.TryExpire(TotemTimer.HoldCancel, now)) RequestToken(now, effects);
        if (_timers.TryExpire(TotemTimer.Join, now)) OnJoinTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Consensus, now)) OnConsensusTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.HoldDown, now)) OnHoldDownTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Settle, now)) OnSettleTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Announce, now)) OnAnnounceTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Leave, now)) OnLeaveTimer(now, effects);
        CheckInvariants();
    }

    /// <summary>Queues a message to be ordered at the next token visit. Call <see cref="OnSubmitted"/> after each batch of submits.</summary>
    public SubmitResult Submit(ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint = LatencyHint.AnyMemberWaits) => Submit([], payload, level, service, latencyHint);

    /// <summary>Queues a message with an upper-layer header of at most <see cref="TotemOptions.HeaderBytesMax"/> bytes.</summary>
    public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint = LatencyHint.AnyMemberWaits) =>
        Submit(header, payload, level, service, latencyHint, _options.MessageBytesMax);

    /// <summary>Queues a message that the cluster needs in order to form. Its size limit is <see cref="TotemOptions.EssentialBytesMax"/>.</summary>
    public SubmitResult SubmitEssential(ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint) =>
        Submit([], payload, level, service, latencyHint, TotemOptions.EssentialBytesMax);

    private SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint, int bytesMax)
    {
        if (!IsRunning || _isLeaving) return new SubmitResult(SubmitStatus.NotRunning, 0);
        if (payload.Length > bytesMax) return new SubmitResult(SubmitStatus.TooLarge, 0);
        if (!_queue.TryAdd(_counter + 1, level, service, header, payload)) return new SubmitResult(SubmitStatus.QueueFull, 0);
        _counter++;
        if (latencyHint != LatencyHint.NoMemberWaits) _lastAwaited = _counter;
        if (latencyHint == LatencyHint.AnyMemberWaits) _lastAwaitedElsewhere = _counter;
        return new SubmitResult(SubmitStatus.Accepted, _counter);
    }

    /// <summary>Ends a batch of submits. Sends the messages if this node holds the token, and otherwise requests the token.</summary>
    public void OnSubmitted(Instant now, ITotemEffects effects)
    {
        if (!IsRunning || HasSentLeave || _queue.IsEmpty || State != TotemState.Operational || MayDeferSend()) return;
        if (_isHolding) SendWithHeldToken(now, mayLinger: true, effects);
        else if (!_timers.IsArmed(TotemTimer.HoldCancel)) ScheduleTokenRequest(now, effects);
        CheckInvariants();
    }

    /// <summary>Reports that the requested reservation of ring sequence numbers is durable.</summary>
    public void OnReserved(Instant now, ulong upTo, ITotemEffects effects)
    {
        _reservedUpTo = Math.Max(_reservedUpTo, upTo);
        _reserving = 0;
        EnsureReserved(effects);
        if (IsRunning && State == TotemState.Gather) CheckConsensus(now, effects);
    }

    /// <summary>The highest ring sequence number known to this node.</summary>
    public ulong HighestSequence => _ringSequenceMax;

    /// <summary>Ensures that all later rings have a higher sequence number than the given one, even after a restart.</summary>
    public void RaiseRingSequence(ulong sequence, ITotemEffects effects) => ObserveRingSequence(Math.Min(sequence, RingSequenceLimit), effects);

    /// <summary>Handles a stall of this node. After a long stall its view may be outdated, so it enters Gather (deviation D15).</summary>
    public void OnStall(Instant now, TimeSpan stall, bool isLong, ITotemEffects effects)
    {
        if (!IsRunning || HasSentLeave) return;
        effects.LogEvent(new TotemLogEvent.Stalled(stall, isLong));
        _timers.Postpone(now + StallGrace);
        if (isLong && !_isLeaving) EnterGather(now, GatherReason.OwnStall, null, effects);
    }

    /// <summary>Forces a new ring. Used when the other members must stop relying on information from this ring and a message would not reach them in time.</summary>
    public void ForceNewRing(Instant now, ITotemEffects effects)
    {
        if (IsRunning && !HasSentLeave && !_isLeaving && State == TotemState.Operational) EnterGather(now, GatherReason.Unheard, null, effects);
    }

    /// <summary>Sets the size of the largest packet that fits in one datagram.</summary>
    public void OnFrameLimit(int frameBytes) => _frameBytes = Math.Min(frameBytes, FrameBytesMax);

    /// <summary>The delay of overdue timers after a stall, which lets the host read its sockets before anything is declared lost.</summary>
    private static readonly TimeSpan StallGrace = TimeSpan.FromMilliseconds(50);

    /// <summary>The maximum frame size in bytes. Larger frames would not fit in the pool's buffers.</summary>
    private const int FrameBytesMax = 60_000;

    /// <summary>The number of ring sequence numbers reserved on disk at a time. The next block is requested when half a block remains.</summary>
    public const ulong ReservationBlock = 1024;

    private void EnsureReserved(ITotemEffects effects)
    {
        if (_reserving != 0 || _reservedUpTo >= _ringSequenceMax + (ReservationBlock / 2)) return;
        _reserving = _ringSequenceMax + ReservationBlock;
        effects.Reserve(_reserving);
    }

    private void ObserveRingSequence(ulong sequence, ITotemEffects effects)
    {
        if (sequence <= _ringSequenceMax) return;
        _ringSequenceMax = sequence;
        EnsureReserved(effects);
    }

    private void ReportMalformed(int peer, string description, ITotemEffects effects)
    {
        Counters.Malformed++;
        effects.LogEvent(new TotemLogEvent.Malformed(_nodes[peer], description));
    }

    private void ChangeState(TotemState to, ITotemEffects effects)
    {
        if (State == to) return;
        var from = State;
        State = to;
        effects.LogEvent(new TotemLogEvent.StateChanged(from, to, to == TotemState.Commit || to == TotemState.Recovery ? _commit.Ring : _ring));
    }

    private int Successor(NodeSet members)
    {
        var next = members.NextFrom(_self + 1);
        return next >= 0 ? next : members.First;
    }

    private int Predecessor(NodeSet members)
    {
        var below = new NodeSet(members.Bits & ((1UL << _self) - 1));
        var from = below.IsEmpty ? members.Bits : below.Bits;
        return 63 - System.Numerics.BitOperations.LeadingZeroCount(from);
    }

    private void CheckInvariants()
    {
        Invariant.Holds(_window.Aru <= _window.High && _window.Released <= _window.Delivered, "TOTEM-4", $"aru {_window.Aru}, high {_window.High}, released {_window.Released}, delivered {_window.Delivered}");
        if (State != TotemState.Operational) return;
        Invariant.Holds(_members.Contains(_self) && _view is not null, "TOTEM-5", $"node {_self} of {_members.Count} members");
        Invariant.Holds(_window.Delivered <= _window.Aru, "TOTEM-6", $"delivered {_window.Delivered}, aru {_window.Aru}");
        Invariant.Holds(_ring.Sequence <= _reservedUpTo, "TOTEM-7", $"ring {_ring.Sequence}, reserved {_reservedUpTo}");
    }
}
