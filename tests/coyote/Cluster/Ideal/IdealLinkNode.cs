using Membership.Exploration.Cluster.Copying;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster.Ideal;

/// <summary>
/// The ring and quorum cores of one node, without the link layer. The model reports reachability directly, so there is no encryption and
/// there are no heartbeats.
/// </summary>
internal sealed class IdealLinkNode : ITotemEffects, IQuorumEffects
{
    private readonly IdealLinkCluster _cluster;
    private ulong _startCount;
    private bool _hasSubmitted;
    private bool _isHashStale = true;
    private Instant _hashedAt;

    public IdealLinkNode(IdealLinkCluster cluster, int position) => (_cluster, Position) = (cluster, position);

    public int Position { get; }

    public TotemNode? Ring { get; private set; }

    public QuorumNode? Quorum { get; private set; }

    public IncarnationId CurrentIncarnationId { get; private set; }

    public int IncarnationIndex { get; private set; } = -1;

    /// <summary>The last regular view that this incarnation installed.</summary>
    public View? View { get; private set; }

    /// <summary>
    /// A running hash of this incarnation's views and deliveries, in order. It is part of the state, because the history checks depend on
    /// those events.
    /// </summary>
    public ulong HistoryHash { get; private set; }

    /// <summary>
    /// A running hash of the submitted payloads. Together with the send queue's counters, it identifies the queue's content.
    /// </summary>
    public ulong SubmittedPayloadsHash { get; private set; }

    /// <summary>
    /// The number of this node's accepted messages, including quorum messages, that it has neither delivered nor reported as failed.
    /// </summary>
    public int OutstandingMessageCount { get; private set; }

    /// <summary>The number of messages delivered in <see cref="View"/>.</summary>
    public int DeliveredInViewCount { get; private set; }

    /// <summary>The highest ring sequence number reserved on this node's disk.</summary>
    public ulong ReservedRingSequence { get; private set; }

    public QuorumRecord? PersistedQuorumRecord { get; private set; }

    /// <summary>The nodes that this node can reach, including itself.</summary>
    public NodeSet ReachableNodes { get; private set; }

    public bool IsUp => Ring is not null;

    public void Start(TotemOptions totem, QuorumOptions quorum)
    {
        _startCount++;
        CurrentIncarnationId = new IncarnationId(0, ((ulong)(Position + 1) << 32) | _startCount);
        IncarnationIndex = _cluster.History.AddIncarnation(new ViewMember(totem.Self, CurrentIncarnationId.ShortId));
        Ring = new TotemNode(totem, CurrentIncarnationId.ShortId, ReservedRingSequence, ReservedRingSequence, IdealLinkCluster.FrameBytes);
        Quorum = new QuorumNode(quorum, CurrentIncarnationId.ShortId, PersistedQuorumRecord);
        (View, HistoryHash, SubmittedPayloadsHash, ReachableNodes) = (null, 0, 0, NodeSet.FromPosition(Position));
        (OutstandingMessageCount, DeliveredInViewCount) = (0, 0);
        Ring.Start(_cluster.Now, this);
        FlushSubmissions();
    }

    public void Crash()
    {
        _cluster.History.RecordCrash(IncarnationIndex, _cluster.Now.Nanoseconds);
        (Ring, Quorum, View) = (null, null, null);
        _isHashStale = true;
    }

    public void Tick()
    {
        Ring!.OnTick(_cluster.Now, this); // The node is running.
        Quorum!.OnTick(_cluster.Now, this); // The node is running.
        FlushSubmissions();
    }

    public void Receive(int from, IncarnationId boot, ReadOnlySpan<byte> packet)
    {
        Ring!.OnPacket(_cluster.Now, _cluster.Nodes[from], boot, packet, this); // The node is running.
        FlushSubmissions();
    }

    public void OnReachabilityChanged(int peer, IncarnationId boot, bool isReachable)
    {
        // The node is running.
        Ring!.OnPeerStateChanged(
            _cluster.Now, _cluster.Nodes[peer], boot, isReachable ? PeerState.Reachable : PeerState.Dead,
            isReachable ? PeerChangeReason.Handshake : PeerChangeReason.Silent, this);
        ReachableNodes = isReachable ? ReachableNodes.With(peer) : ReachableNodes.Without(peer);
        _cluster.SendConnectivityReport(this, ReachableNodes);
        FlushSubmissions();
    }

    public void OnConnectivityReport(int peer, IncarnationId boot, NodeSet reached)
    {
        Ring!.OnConnectivityReport(_cluster.Now, _cluster.Nodes[peer], boot, reached, this); // The node is running.
        FlushSubmissions();
    }

    public void Submit(ReadOnlySpan<byte> payload, DeliveryLevel level)
    {
        if (Ring is not { } ring) return;
        var result = ring.Submit(payload, level, RingServiceId.Raw);
        if (result.Status != SubmitStatus.Accepted) return;
        OutstandingMessageCount++;
        SubmittedPayloadsHash = KeyedHashCipherSuite.ComputeHash(SubmittedPayloadsHash, payload);
        _cluster.History.RecordSend(
            IncarnationIndex, _cluster.Now.Nanoseconds, result.Counter, KeyedHashCipherSuite.ComputeHash(0, payload), payload.Length,
            level);
        ring.FlushSubmittedMessages(_cluster.Now, this);
        FlushSubmissions();
    }

    /// <summary>Lets the ring send the messages that the quorum core submitted during the last call, as the real node does.</summary>
    private void FlushSubmissions()
    {
        _isHashStale = true;
        while (_hasSubmitted && Ring is { } ring)
        {
            _hasSubmitted = false;
            ring.FlushSubmittedMessages(_cluster.Now, this);
        }
    }

    void ITotemEffects.Send(NodeSet targets, ReadOnlySpan<byte> packet)
    {
        foreach (var to in targets.Without(Position)) _cluster.Send(this, to, packet);
    }

    void ITotemEffects.SendTo(int target, ReadOnlySpan<byte> packet) => _cluster.Send(this, target, packet);

    void ITotemEffects.Flush()
    {
    }

    void ITotemEffects.Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        HistoryHash = KeyedHashCipherSuite.ComputeHash(
            HistoryHash ^ delivery.Seq.Value ^ (delivery.Counter << 20) ^ ((ulong)delivery.Sender.Value << 40), payload);
        DeliveredInViewCount++;
        if (delivery.Sender == _cluster.Nodes[Position]) OutstandingMessageCount--;
        if (delivery.Service == RingServiceId.Quorum) Quorum!.OnMessage(_cluster.Now, delivery, payload, this); // The node is running.
        else
            _cluster.History.RecordDelivery(
                IncarnationIndex, _cluster.Now.Nanoseconds, delivery, KeyedHashCipherSuite.ComputeHash(0, payload), payload.Length);
    }

    void ITotemEffects.InstallView(View view)
    {
        HistoryHash = KeyedHashCipherSuite.ComputeHash(HistoryHash ^ view.Id.Ring.Sequence ^ (view.Id.OldRing.Sequence << 32), []);
        _cluster.History.RecordViewInstall(IncarnationIndex, _cluster.Now.Nanoseconds, view.Id, view.Members);
        if (!view.IsTransitional) (View, DeliveredInViewCount) = (view, 0);
        Quorum!.OnView(_cluster.Now, view, this); // The node is running.
    }

    void ITotemEffects.RingConfirmed(RingId ring, Instant since) => Quorum!.OnRingConfirmed(ring, since); // The node is running.

    void ITotemEffects.Failed(ulong counter)
    {
        OutstandingMessageCount--;
        _cluster.History.RecordSendFailure(IncarnationIndex, _cluster.Now.Nanoseconds, counter);
    }

    /// <summary>Notifies the ring that a reservation of ring sequence numbers has been persisted.</summary>
    public void OnRingSequenceReserved(ulong upTo)
    {
        Ring?.OnRingSequenceReserved(_cluster.Now, upTo, this);
        FlushSubmissions();
    }

    void ITotemEffects.Reserve(ulong upTo)
    {
        ReservedRingSequence = upTo;
        _cluster.QueueReservation(this, upTo);
    }

    void ITotemEffects.Withdrawn()
    {
    }

    void ITotemEffects.Neighbours(NodeSet neighbours)
    {
    }

    void ITotemEffects.Suspect()
    {
    }

    void ITotemEffects.LogEvent(TotemLogEvent totemEvent)
    {
        if (totemEvent is TotemLogEvent.ConsensusReached consensus) _cluster.ProposedMembers[consensus.Ring] = consensus.Members;
        if (totemEvent is TotemLogEvent.Recovering recovering && _cluster.ProposedMembers.TryGetValue(recovering.Ring, out var members))
            _cluster.History.RecordRecovery(IncarnationIndex, recovering.OldRing, _cluster.Nodes.ToNodeIds(members));
        _cluster.Trace(this, totemEvent);
    }

    void ITotemEffects.Left()
    {
    }

    void IQuorumEffects.Submit(ReadOnlySpan<byte> payload)
    {
        // The node is running.
        if (Ring!.Submit(payload, DeliveryLevel.Agreed, RingServiceId.Quorum).Status == SubmitStatus.Accepted) OutstandingMessageCount++;
        SubmittedPayloadsHash = KeyedHashCipherSuite.ComputeHash(SubmittedPayloadsHash, payload);
        _hasSubmitted = true;
    }

    void IQuorumEffects.Changed(QuorumState state)
    {
        _cluster.History.RecordQuorumState(IncarnationIndex, _cluster.Now.Nanoseconds, state);
        _cluster.Trace(this, state);
    }

    void IQuorumEffects.Persist(QuorumRecord record) => PersistedQuorumRecord = record;

    void IQuorumEffects.ChangeDone(ulong tag, NodeText? error)
    {
    }

    /// <summary>The hash of all state that determines this node's future behavior, as of the last <see cref="RefreshStateHash"/>.</summary>
    public ulong StateHash { get; private set; }

    /// <summary>
    /// Recomputes <see cref="StateHash"/> if the node has handled an input or time has advanced since the last computation.
    /// </summary>
    public void RefreshStateHash(StateHasher hasher)
    {
        if (!_isHashStale && _hashedAt == _cluster.Now) return;
        (_isHashStale, _hashedAt) = (false, _cluster.Now);
        hasher.Begin(_cluster.Now);
        hasher.AddObject(Ring);
        hasher.AddObject(Quorum);
        hasher.Add((long)HistoryHash);
        hasher.Add((long)SubmittedPayloadsHash);
        hasher.Add((long)ReservedRingSequence);
        hasher.Add((long)ReachableNodes.Bits);
        hasher.AddObject(PersistedQuorumRecord);
        hasher.Add((long)_startCount);
        StateHash = hasher.End();
    }
}
