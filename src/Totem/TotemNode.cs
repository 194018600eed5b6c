using Membership.Links;

namespace Membership.Totem;

/// <summary>
/// One node's instance of the Totem single-ring protocol, which totally orders messages and installs membership views. It performs no I/O.
/// </summary>
/// <remarks>
/// Single-threaded and deterministic. Implements TOCS'95 with the deviations in docs/internals/protocol/deviations.md. The inputs are
/// authenticated packets, peer state from the link layer, ticks, submitted messages and completed reservations. The outputs are calls on
/// <see cref="ITotemEffects"/>.
/// </remarks>
public sealed partial class TotemNode
{
    private TotemOptions _options;
    private NodeTable _nodes;
    private int _self;
    private readonly ulong _incarnation;
    private RingPeerState[] _peers;
    private readonly TimerTable _timers = new();
    private readonly FramePool _framePool = new();
    private readonly SendQueue _sendQueue;
    private readonly FlowControl _flowControl;
    private MembershipCliqueFinder _cliqueFinder;
    private readonly byte[] _packet = new byte[Math.Max(CommitToken.BytesMax, JoinMessage.BytesMax)];

    // The last installed ring. Its members and their incarnations are fixed, but its window keeps receiving frames while the next ring
    // forms.
    private RingId _ring;
    private View? _view;
    private NodeSet _members;
    private ulong[] _memberIncarnations = new ulong[NodeTable.NodesMax];
    private uint[] _memberEpochs = new uint[NodeTable.NodesMax];
    private MessageWindow _window;

    private ulong _ringSequenceMax;
    private ulong _reservedRingSequence;
    private ulong _pendingRingSequenceReservation;
    private int _frameBytes;
    private ulong _lastMessageCounter;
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
        _self = _nodes.GetPosition(options.Self);
        _incarnation = incarnation;
        _peers = new RingPeerState[_nodes.Count];
        for (var i = 0; i < _peers.Length; i++) _peers[i] = new RingPeerState();
        _peers[_self].Incarnation = incarnation;
        _sendQueue = new SendQueue(options.SendQueueBytesMax);
        _flowControl = new FlowControl(options.FlowControlWindowBytes, options.BytesPerTokenVisitMax);
        _cliqueFinder = new MembershipCliqueFinder(_nodes.Count, options.Votes);
        _window = new MessageWindow(options.FramesInFlightMax, _framePool);
        _newRingWindow = new MessageWindow(options.FramesInFlightMax, _framePool);
        _localJoin = new JoinMessage(_nodes);
        _receivedJoin = new JoinMessage(_nodes);
        _commitToken = new CommitToken(_nodes);
        _receivedCommit = new CommitToken(_nodes);
        _joins = new JoinState[_nodes.Count];
        _reassembly = new MessageReassembly[_nodes.Count];
        for (var i = 0; i < _reassembly.Length; i++) _reassembly[i] = NewReassembly();
        _ringSequenceMax = ringSequence;
        _reservedRingSequence = reservedUpTo;
        _frameBytes = frameBytes;
    }

    /// <summary>The current protocol state.</summary>
    public TotemState State { get; private set; } = TotemState.Gather;

    /// <summary>The current regular view, or null before the first one is installed.</summary>
    public View? View => _view;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline => _timers.EarliestDeadline;

    /// <summary>Ring protocol counters since this node started.</summary>
    public TotemCounters Counters { get; } = new();

    /// <summary>The number of payload bytes waiting for the token in the send queue.</summary>
    public int QueuedBytes => _sendQueue.QueuedBytes;

    /// <summary>The maximum number of bytes that this node sends per token visit.</summary>
    public int BytesPerTokenVisitMax => _options.BytesPerTokenVisitMax;

    /// <summary>The number of messages waiting for the token in the send queue.</summary>
    public int QueuedMessages => _sendQueue.Count;

    private bool IsRunning { get; set; }

    private bool IsSingletonRing => _members.Count == 1;

    /// <summary>Starts the protocol by entering Gather to form the first ring.</summary>
    public void Start(Instant now, ITotemEffects effects)
    {
        IsRunning = true;
        _startedAt = now;
        EnsureRingSequenceReserved(effects);
        EnterGather(now, GatherReason.Started, null, effects);
    }

    /// <summary>Handles an authenticated packet from a peer.</summary>
    public void OnPacket(Instant now, NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> packet, ITotemEffects effects)
    {
        if (!IsRunning || HasSentLeave || !_nodes.TryGetPosition(from, out var peer) || peer == _self) return;
        if (packet.IsEmpty || _peers[peer].Incarnation != incarnation.ShortId) return;
        switch ((PacketKind)packet[0])
        {
            case PacketKind.Token: OnToken(now, peer, packet[1..], effects); break;
            case PacketKind.Data: OnDataFrame(now, peer, packet, effects); break;
            case PacketKind.Join: OnJoin(now, peer, packet[1..], effects); break;
            case PacketKind.CommitToken: OnCommitToken(now, peer, packet[1..], effects); break;
            case PacketKind.Leave: OnLeaveMessage(now, peer, packet[1..], effects); break;
            case PacketKind.Announce: OnRingAnnouncement(now, peer, packet[1..], effects); break;
            case PacketKind.HoldCancel: OnHoldCancel(now, peer, packet[1..], effects); break;
            default: ReportMalformed(peer, "unknown packet kind", effects); break;
        }

        CheckInvariants();
    }

    /// <summary>Runs the timers that are due.</summary>
    public void OnTick(Instant now, ITotemEffects effects)
    {
        if (!IsRunning || _timers.EarliestDeadline > now) return;
        if (_timers.TryExpire(TotemTimer.TokenLoss, now)) OnTokenLoss(now, effects);
        if (_timers.TryExpire(TotemTimer.TokenRetransmit, now)) OnTokenRetransmit(now, effects);
        if (_timers.TryExpire(TotemTimer.Hold, now)) ReleaseHeldToken(now, effects);
        if (_timers.TryExpire(TotemTimer.Linger, now)) ReleaseHeldToken(now, effects);
        if (_timers.TryExpire(TotemTimer.HoldCancel, now)) RequestToken(now, effects);
        if (_timers.TryExpire(TotemTimer.Join, now)) OnJoinTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Consensus, now)) OnConsensusTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.HoldDown, now)) OnHoldDownTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Settle, now)) OnMergeSettleTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Announce, now)) OnAnnounceTimer(now, effects);
        if (_timers.TryExpire(TotemTimer.Leave, now)) OnLeaveTimer(now, effects);
        CheckInvariants();
    }

    /// <summary>
    /// Queues a message to be ordered at the next token visit. Call <see cref="FlushSubmittedMessages"/> after each batch of submits.
    /// </summary>
    public SubmitResult Submit(
        ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint = LatencyHint.AnyMemberWaits) =>
        Submit([], payload, level, service, latencyHint);

    /// <summary>Queues a message with an upper-layer header of at most <see cref="TotemOptions.HeaderBytesMax"/> bytes.</summary>
    public SubmitResult Submit(
        ReadOnlySpan<byte> header,
        ReadOnlySpan<byte> payload,
        DeliveryLevel level,
        byte service,
        LatencyHint latencyHint = LatencyHint.AnyMemberWaits) =>
        Submit(header, payload, level, service, latencyHint, _options.MessageBytesMax);

    /// <summary>
    /// Queues a message that the cluster needs in order to form. Its size limit is <see cref="TotemOptions.StateExchangeBytesMax"/>.
    /// </summary>
    public SubmitResult SubmitStateExchangeMessage(
        ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint) =>
        Submit([], payload, level, service, latencyHint, TotemOptions.StateExchangeBytesMax);

    private SubmitResult Submit(
        ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level, byte service, LatencyHint latencyHint, int bytesMax)
    {
        if (!IsRunning || _isLeaving) return new SubmitResult(SubmitStatus.NotRunning, 0);
        if (payload.Length > bytesMax) return new SubmitResult(SubmitStatus.TooLarge, 0);
        if (!_sendQueue.TryAdd(_lastMessageCounter + 1, level, service, header, payload))
            return new SubmitResult(SubmitStatus.QueueFull, 0);
        _lastMessageCounter++;
        _expectsAnswer = false;
        if (latencyHint != LatencyHint.NoMemberWaits) _lastAwaitedCounter = _lastMessageCounter;
        if (latencyHint == LatencyHint.AnyMemberWaits) _lastRemotelyAwaitedCounter = _lastMessageCounter;
        return new SubmitResult(SubmitStatus.Accepted, _lastMessageCounter);
    }

    /// <summary>Ends a batch of submits. Sends the messages if this node holds the token, and otherwise requests the token.</summary>
    public void FlushSubmittedMessages(Instant now, ITotemEffects effects)
    {
        if (!IsRunning || HasSentLeave || _sendQueue.IsEmpty || State != TotemState.Operational || MayDeferSend()) return;
        if (_isHoldingToken) SendWithHeldToken(now, mayLinger: !_isHoldingForAnswer, effects);
        else if (!_timers.IsArmed(TotemTimer.HoldCancel)) ScheduleTokenRequest(now, effects);
        CheckInvariants();
    }

    /// <summary>Reports that the requested reservation of ring sequence numbers is durable.</summary>
    public void OnRingSequenceReserved(Instant now, ulong upTo, ITotemEffects effects)
    {
        _reservedRingSequence = Math.Max(_reservedRingSequence, upTo);
        _pendingRingSequenceReservation = 0;
        EnsureRingSequenceReserved(effects);
        if (!IsRunning || State != TotemState.Gather) return;
        if (_isWithdrawn && !IsReservationExhausted && !HasSentLeave) EndWithdrawal(now, effects);
        else CheckConsensus(now, effects);
    }

    /// <summary>The highest ring sequence number known to this node.</summary>
    public ulong HighestRingSequence => _ringSequenceMax;

    /// <summary>Ensures that all later rings have a higher sequence number than the given one, even after a restart.</summary>
    public void RaiseRingSequence(ulong sequence, ITotemEffects effects) =>
        ObserveRingSequence(Math.Min(sequence, RingSequenceLimit), effects);

    /// <summary>Handles a stall of this node. After a long stall its view may be outdated, so it enters Gather (deviation D15).</summary>
    public void OnStall(Instant now, TimeSpan stall, bool isLong, ITotemEffects effects)
    {
        if (!IsRunning || HasSentLeave) return;
        effects.LogEvent(new TotemLogEvent.LocalNodeStalled(stall, isLong));
        _stallAllowance.OnStall(now);
        _timers.PostponeAllUntil(now + StallGracePeriod);
        if (isLong && !_isLeaving) EnterGather(now, GatherReason.OwnStall, null, effects);
    }

    /// <summary>Handles a stall of a peer, after which a large cluster waits longer for the token (deviation D21).</summary>
    public void OnPeerStall(Instant now) => _stallAllowance.OnStall(now);

    /// <summary>
    /// Forces a new ring. Used when the other members must stop relying on information from this ring and a message would not reach them in
    /// time.
    /// </summary>
    public void ForceNewRing(Instant now, ITotemEffects effects)
    {
        if (IsRunning && !HasSentLeave && !_isLeaving && State == TotemState.Operational)
            EnterGather(now, GatherReason.Unheard, null, effects);
    }

    /// <summary>Sets the size of the largest packet that fits in one datagram.</summary>
    public void SetFrameSizeLimit(int frameBytes) => _frameBytes = Math.Min(frameBytes, FrameBytesMax);

    /// <summary>The delay of overdue timers after a stall, which lets the host read its sockets before anything is declared lost.</summary>
    private static readonly TimeSpan StallGracePeriod = TimeSpan.FromMilliseconds(50);

    /// <summary>The maximum frame size in bytes. Larger frames would not fit in the pool's buffers.</summary>
    private const int FrameBytesMax = 60_000;

    /// <summary>
    /// The number of ring sequence numbers reserved on disk at a time. The next block is requested when half a block remains.
    /// </summary>
    /// <remarks>A crash skips the rest of a block. Half a block must cover the eras that a few grants of a witness skip.</remarks>
    public const ulong RingSequenceBlockSize = 128;

    private void EnsureRingSequenceReserved(ITotemEffects effects)
    {
        if (_pendingRingSequenceReservation != 0 || _reservedRingSequence >= _ringSequenceMax + (RingSequenceBlockSize / 2)) return;
        _pendingRingSequenceReservation = _ringSequenceMax + RingSequenceBlockSize;
        effects.Reserve(_pendingRingSequenceReservation);
    }

    private void ObserveRingSequence(ulong sequence, ITotemEffects effects)
    {
        if (sequence <= _ringSequenceMax) return;
        _ringSequenceMax = sequence;
        EnsureRingSequenceReserved(effects);
    }

    private void ReportMalformed(int peer, string description, ITotemEffects effects)
    {
        Counters.MalformedPackets++;
        effects.LogEvent(new TotemLogEvent.MalformedPacketDropped(_nodes[peer], description));
    }

    private void ChangeState(TotemState to, ITotemEffects effects)
    {
        if (State == to) return;
        var from = State;
        State = to;
        effects.LogEvent(
            new TotemLogEvent.StateChanged(from, to, to == TotemState.Commit || to == TotemState.Recovery ? _commitToken.Ring : _ring));
    }

    private int Successor(NodeSet members)
    {
        var next = members.NextPositionFrom(_self + 1);
        return next >= 0 ? next : members.FirstPosition;
    }

    private int Predecessor(NodeSet members)
    {
        var below = new NodeSet(members.Bits & ((1UL << _self) - 1));
        var from = below.IsEmpty ? members.Bits : below.Bits;
        return 63 - System.Numerics.BitOperations.LeadingZeroCount(from);
    }

    private void CheckInvariants()
    {
        Invariant.Holds(
            _window.Aru <= _window.HighestSeq && _window.ReleasedSeq <= _window.DeliveredSeq, "TOTEM-4",
            $"aru {_window.Aru}, high {_window.HighestSeq}, released {_window.ReleasedSeq}, delivered {_window.DeliveredSeq}");
        if (State != TotemState.Operational) return;
        Invariant.Holds(_members.Contains(_self) && _view is not null, "TOTEM-5", $"node {_self} of {_members.Count} members");
        Invariant.Holds(_window.DeliveredSeq <= _window.Aru, "TOTEM-6", $"delivered {_window.DeliveredSeq}, aru {_window.Aru}");
        Invariant.Holds(_ring.Sequence <= _reservedRingSequence, "TOTEM-7", $"ring {_ring.Sequence}, reserved {_reservedRingSequence}");
        Invariant.Holds(
            !_isHoldingForAnswer || (_timers.IsArmed(TotemTimer.Hold) && _window.DeliveredSeq == _token.Seq), "TOTEM-12",
            $"delivered {_window.DeliveredSeq}, token {_token.Seq}");
    }
}
