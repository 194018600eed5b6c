using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Distribution;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>
/// Routes each layer's effects to the other layers or to the host. Frames pass through immediately. Peer state changes are queued until the
/// end of the input that caused them, so that no layer is re-entered while it iterates over its own state.
/// </summary>
internal sealed class LayerEffectRouter(
    NodeId self, LinkLayer links, TotemNode totem, QuorumNode quorum, CpgNode groups, TableAdapter[] tables, NodeTable nodes,
    DecisionLog? decisions, PersistedTableState? tableRecord = null)
    : ILinkEffects, IQuorumMargin, ITotemEffects, IQuorumEffects, ICpgEffects, IDistributionEffects
{
    /// <summary>
    /// Client messages are rejected while the send queue holds this many bytes, or one token visit's worth if that is more. This bounds how
    /// long clients can delay quorum, lock and resource messages.
    /// </summary>
    public const int ClientQueueBytesMax = 1024 * 1024;

    private readonly Queue<(byte Service, DeliveryLevel Level, LatencyHint LatencyHint, byte[] Payload)> _controlMessages = new();
    private readonly Queue<byte[]> _withheldTableReports = new();   // at most one for each table
    private readonly Queue<PeerUpdate> _peerUpdates = new();
    private INodeEffects _host = null!; // set by Begin before any other call
    private PersistedTableState _tableRecord = tableRecord ?? new(default, []);   // resources and locks share one record
    private Instant _now;
    private bool _isSuspicionPending;
    private bool _hasNewControlMessages;
    private bool _isReformPending;
    private QuorumState? _withdrawnQuorum;   // from a withdrawal until the next view has a quorum state
    private NodeSet? _neighbours;
    private NodeTable _nodes = nodes;
    private NodeTable _hostNodes = nodes; // newer than _nodes while a reconfiguration is pending
    private PendingSettings? _pendingSettings;

    private sealed record PendingSettings(LinkOptions Links, TotemOptions Totem);

    private readonly record struct PeerUpdate(
        NodeId Peer, IncarnationId Incarnation, PeerState State, PeerChangeReason Reason, NodeSet? ReachableNodes);

    /// <summary>
    /// The number of control messages waiting for space in the ring's send queue. It is bounded by one view's quorum messages, one join
    /// list and the sessions' group requests.
    /// </summary>
    public int WaitingControlMessageCount => _controlMessages.Count;

    /// <summary>The kinds of deliveries since this property was last reset.</summary>
    public DeliveryKinds DeliveredKinds { get; set; }

    /// <summary>The quorum state that the host and its clients see.</summary>
    public QuorumState ReportedQuorum => _withdrawnQuorum ?? quorum.State;

    /// <summary>The layer that distributes the managed configuration.</summary>
    public ConfigurationDistributor Distributor => field ??= new ConfigurationDistributor(self, quorum, this);

    /// <summary>The layer that extends the leases while the token is late.</summary>
    public PromiseExchange Promises => field ??= new PromiseExchange(self, links, quorum, tables, this);

    /// <summary>The layer that keeps the checkpoints. It is created after the router, through which it sends.</summary>
    public CheckpointNode? Checkpoints { get; set; }

    public void BeginInput(Instant now, INodeEffects host)
    {
        _now = now;
        _host = host;
    }

    /// <summary>
    /// Schedules new settings, which the layers adopt once no member is between two rings. The host already uses the new node table, so
    /// node sets are translated for it until then.
    /// </summary>
    public void Reconfigure(LinkOptions nextLinks, TotemOptions nextTotem)
    {
        _hostNodes = nextTotem.Nodes;
        _pendingSettings = new PendingSettings(nextLinks, nextTotem);
    }

    private void ApplySettings(LinkOptions nextLinks, TotemOptions nextTotem)
    {
        _pendingSettings = null;
        links.Flush(this);
        _nodes = _hostNodes;
        links.Reconfigure(_now, nextLinks, this);
        totem.Reconfigure(_now, nextTotem, this);
    }

    /// <summary>Translates a set of the cores into the positions of the host's latest configuration.</summary>
    public NodeSet ToHostPositions(NodeSet set) => ReferenceEquals(_nodes, _hostNodes) ? set : _hostNodes.TranslateSetFrom(set, _nodes);

    private TotemLogEvent ToHostPositions(TotemLogEvent totemEvent) => ReferenceEquals(_nodes, _hostNodes) ? totemEvent : totemEvent switch
    {
        TotemLogEvent.ConsensusReached consensus => consensus with { Members = ToHostPositions(consensus.Members) },
        TotemLogEvent.Committing committing =>
            committing with { Members = ToHostPositions(committing.Members), Proposal = ToHostPositions(committing.Proposal) },
        TotemLogEvent.CommitRefused refused =>
            refused with { Proposed = ToHostPositions(refused.Proposed), LocalProposal = ToHostPositions(refused.LocalProposal) },
        _ => totemEvent,
    };

    /// <summary>
    /// Passes queued peer state changes to the ring, and the ring's queued requests to the link layer, until nothing is left.
    /// </summary>
    public void DrainPeerUpdates()
    {
        while (true)
        {
            if (_peerUpdates.TryDequeue(out var item)) ApplyPeerUpdate(item);
            else if (_neighbours is { } neighbours)
            {
                _neighbours = null;
                links.SetNeighbours(_now, neighbours, this);
            }
            else if (_isSuspicionPending)
            {
                _isSuspicionPending = false;
                links.OnSuspicion(_now, this);
            }
            else if (_isReformPending)
            {
                _isReformPending = false;
                totem.ForceNewRing(_now, this);
            }
            else if (_pendingSettings is { } next && totem.CanAdoptNodeTable(next.Totem.Nodes)) ApplySettings(next.Links, next.Totem);
            else return;
        }
    }

    /// <summary>
    /// Submits a client message. It is rejected while control messages are waiting for queue space, so that it cannot overtake them.
    /// </summary>
    public SubmitResult SubmitClientMessage(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level, byte service)
    {
        FillRingSendQueue();
        return _controlMessages.Count > 0 || totem.QueuedBytes >= Math.Max(ClientQueueBytesMax, totem.BytesPerTokenVisitMax)
            ? new SubmitResult(SubmitStatus.QueueFull, 0)
            : totem.Submit(header, payload, level, service);
    }

    /// <summary>The host's observer for the current input.</summary>
    public INodeObserver Observer => _host.Observer;

    /// <summary>
    /// Queues a replication message for safe delivery. The message is never rejected. While quorum withholds its report, the message is a
    /// table's report and waits for that one: members that had all table reports would decide without the quorum exchange.
    /// </summary>
    public void SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint = LatencyHint.AnyMemberWaits)
    {
        if (quorum.IsWithholdingReport) _withheldTableReports.Enqueue(payload.ToArray());
        else EnqueueControlMessage(RingServiceId.Quorum, payload, DeliveryLevel.Safe, latencyHint);
    }

    /// <summary>
    /// Queues a problem report for the hosts of all members and drops any earlier report that is still queued here. Hosts resend their
    /// report in each view.
    /// </summary>
    public void SubmitProblemReport(ReadOnlySpan<byte> payload)
    {
        DropControlMessages(RingServiceId.ProblemReports);
        EnqueueControlMessage(RingServiceId.ProblemReports, payload);
    }

    public void SubmitExpulsion(Expulsion expulsion) => EnqueueControlMessage(RingServiceId.Expulsions, expulsion.ToBytes());

    public void SubmitHostMessage(ReadOnlySpan<byte> payload) => EnqueueControlMessage(RingServiceId.HostMessages, payload);

    public void SubmitClusterStop() => EnqueueControlMessage(RingServiceId.ClusterStop, [0]);

    public void SubmitLockRecoveryNotice() => EnqueueControlMessage(RingServiceId.LockRecovery, [0]);

    public void SubmitCheckpointMessage(ReadOnlySpan<byte> payload, DeliveryLevel level) =>
        EnqueueControlMessage(RingServiceId.Quorum, payload, level);

    public void SendCheckpointDatagram(NodeId member, ReadOnlySpan<byte> payload)
    {
        links.SendTo(_now, member, payload, this);
        links.Flush(this);
    }

    public void PersistCheckpoints(StoredCheckpoints stored) => _host.PersistCheckpoints(stored);

    /// <summary>The members of the view in which a request that all daemons stop was delivered. Empty if there was none.</summary>
    public IReadOnlyList<ViewMember> ClusterStopMembers { get; private set; } = [];

    /// <summary>Stops renewing the leases of all tables, so that neither the keeper nor a lock client gets more time.</summary>
    public void StopRenewingLeases()
    {
        foreach (var table in tables) table.Replication.StopRenewingLease();
        Promises.StopRequesting();
    }

    /// <inheritdoc cref="TotemNode.EndHoldDown"/>
    public void EndHoldDown(NodeId node) => totem.EndHoldDown(_now, node);

    /// <summary>Handles the renewal of a lease that is in use. The ring then no longer holds an idle token for long.</summary>
    public void LeaseRenewed(Instant until)
    {
        totem.HasLeases = true;
        Promises.OnLeaseRenewed(until);
    }

    /// <summary>
    /// Raises the ring sequence number to the new era, so that the durable ring sequence reservation also keeps eras increasing across
    /// restarts.
    /// </summary>
    public void EraBegan(ulong era)
    {
        totem.RaiseRingSequence(era, this);
        _host.Observer.EraBegan(era);
    }

    public void TablesDiverged(NodeId node, LogPosition position) =>
        _host.Observer.LogEvent(new NodeLogEvent.TablesDiverged(node, position));

    public void PersistTables(PersistedTableState record) =>
        _host.PersistTables(_tableRecord = record with { LockLongLeases = _tableRecord.LockLongLeases });

    public void PersistLockLongLeases(byte[] leases) =>
        _host.PersistTables(_tableRecord = _tableRecord with { LockLongLeases = leases });

    /// <summary>Moves waiting control messages into the ring's send queue, and lets the ring send them if it holds the token.</summary>
    public void DrainControlMessages()
    {
        Distributor.Settle(_now);
        while (_hasNewControlMessages)
        {
            _hasNewControlMessages = false;
            FillRingSendQueue();
            totem.FlushSubmittedMessages(_now, this); // may deliver, and deliveries may submit
            DrainPeerUpdates();
            Distributor.Settle(_now);
        }

        if (_controlMessages.Count > 0) FillRingSendQueue();
    }

    private void FillRingSendQueue()
    {
        while (_controlMessages.TryPeek(out var next))
        {
            var status = (IsEssentialMessage(next.Service, next.Payload)
                ? totem.SubmitStateExchangeMessage(next.Payload, next.Level, next.Service, next.LatencyHint)
                : totem.Submit(next.Payload, next.Level, next.Service, next.LatencyHint)).Status;
            if (status == SubmitStatus.QueueFull) return;
            _controlMessages.Dequeue(); // also dropped if rejected because the node is leaving
        }
    }

    /// <summary>
    /// Returns true for quorum messages and state exchange reports. They grow with the configuration, so they are exempt from a small
    /// ring.message_max.
    /// </summary>
    /// <remarks>
    /// Operations and snapshot chunks are not exempt, because a member that missed one would continue with a diverged table.
    /// </remarks>
    private static bool IsEssentialMessage(byte service, byte[] payload) =>
        service == RingServiceId.Quorum
        && (payload[0] < QuorumServiceRanges.Resources || ReplicationNode.IsStateReport(payload));

    private void NotifyTables(QuorumState state)
    {
        foreach (var table in tables) table.OnQuorumState(_now, state);
    }

    private void EnqueueControlMessage(
        byte service,
        ReadOnlySpan<byte> payload,
        DeliveryLevel level = DeliveryLevel.Agreed,
        LatencyHint latencyHint = LatencyHint.AnyMemberWaits)
    {
        _controlMessages.Enqueue((service, level, latencyHint, payload.ToArray()));
        _hasNewControlMessages = true;
    }

    /// <summary>
    /// Drops a service's messages that have not reached the ring's send queue. This is safe for quorum and replication at a regular view:
    /// their messages carry the ring id of their view and are ignored on any other ring (I32), and both layers resend what is needed in the
    /// new view. Without the drop, stale messages would accumulate during repeated view changes in which no token rotates.
    /// </summary>
    private void DropControlMessages(byte service)
    {
        for (var left = _controlMessages.Count; left > 0; left--)
        {
            var waiting = _controlMessages.Dequeue();
            if (waiting.Service != service) _controlMessages.Enqueue(waiting);
        }
    }

    private void ApplyPeerUpdate(in PeerUpdate item)
    {
        if (item.ReachableNodes is { } row) totem.OnConnectivityReport(_now, item.Peer, item.Incarnation, row, this);
        else totem.OnPeerStateChanged(_now, item.Peer, item.Incarnation, item.State, item.Reason, this);
    }

    void ILinkEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var known = ToHostPositions(targets);
        if (!known.IsEmpty) _host.Transmit(link, known, datagrams, segmentBytes);
    }

    void ILinkEffects.FrameReceived(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame)
    {
        while (_peerUpdates.TryDequeue(out var item)) ApplyPeerUpdate(item);
        if (PromisePacket.TryRead(frame, out var promise)) Promises.OnPacket(_now, new ViewMember(from, incarnation.ShortId), promise);
        else if (frame is [QuorumServiceRanges.Checkpoints, ..]) Checkpoints?.OnDatagram(from, frame);
        else totem.OnPacket(_now, from, incarnation, frame, this);
    }

    void ILinkEffects.PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerChangeReason reason)
    {
        _peerUpdates.Enqueue(new PeerUpdate(peer, incarnation, state, reason, null));
        _host.Observer.LogEvent(new NodeLogEvent.Peer(peer, incarnation, state, reason));
    }

    void ILinkEffects.PeerConnectivityReported(NodeId peer, IncarnationId incarnation, NodeSet hears) =>
        _peerUpdates.Enqueue(new PeerUpdate(peer, incarnation, default, default, hears));

    void ILinkEffects.LinkChanged(NodeId peer, LinkId link, LinkState state)
    {
        if (state != LinkState.Up) totem.OnLinkFailed(_now, peer);   // only moves a timer
        _host.Observer.LogEvent(new NodeLogEvent.Link(peer, link, state));
    }

    void ILinkEffects.PeerStalled() => totem.OnPeerStall(_now);

    void ILinkEffects.FrameLimitChanged(int frameBytesMax) => totem.SetFrameSizeLimit(frameBytesMax);

    void ILinkEffects.IncompatiblePeerDetected(NodeId peer, string local, string remote) =>
        _host.Observer.LogEvent(new NodeLogEvent.Incompatible(peer, local, remote));

    // The two nodes cannot form one ring. If each is quorate alone, only the end of one daemon prevents a split brain (I77).
    void ILinkEffects.ObsoletePeerAnswered(NodeId peer)
    {
        if (quorum.State.NodesQuorateAlone.Contains(peer)) _host.Observer.ObsoleteRivalFound(peer);
    }

    void ITotemEffects.Send(NodeSet targets, ReadOnlySpan<byte> packet) => links.Send(_now, targets, packet, this);

    void ITotemEffects.SendTo(int target, ReadOnlySpan<byte> packet) => links.SendTo(_now, _nodes[target], packet, this);

    void ITotemEffects.Flush() => links.Flush(this);

    void ITotemEffects.Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        switch (delivery.Service)
        {
            case RingServiceId.Groups:
                DeliveredKinds |= DeliveryKinds.Groups;
                groups.OnMessage(delivery, payload, this);
                break;
            case RingServiceId.Quorum when FindTableForMessage(payload) is { } table:
                DeliveredKinds |= table.DeliveryKind;
                table.OnMessage(_now, delivery, payload);
                break;
            case RingServiceId.Quorum when payload is [QuorumServiceRanges.Checkpoints, ..]:
                Checkpoints?.OnMessage(delivery.Sender, payload);
                break;
            case RingServiceId.Quorum when payload is [QuorumServiceRanges.Distribution, ..]:
                Distributor.OnMessage(_now, delivery.Sender, payload);
                break;
            case RingServiceId.Quorum:
                DeliveredKinds |= DeliveryKinds.Quorum;
                quorum.OnMessage(_now, delivery, payload, this);
                break;
            case RingServiceId.ProblemReports: _host.Observer.ProblemReportReceived(delivery.Sender, payload); break;
            case RingServiceId.HostMessages: _host.Observer.HostMessageReceived(delivery.Sender, payload); break;
            case RingServiceId.LockRecovery:
                if (delivery.Sender != self) tables.OfType<LockTableAdapter>().Single().OnPeerRecovering();
                break;
            case RingServiceId.ClusterStop:
                ClusterStopMembers = totem.View?.Members ?? [];
                _host.Observer.ClusterStopRequested(delivery.Sender);
                break;
            case RingServiceId.Expulsions:
                if (Expulsion.TryParse(payload) is { } expulsion) _host.Observer.ExpulsionReceived(delivery.Sender, expulsion);
                break;
            default: _host.Observer.Deliver(delivery, payload); break;
        }
    }

    /// <summary>Returns the table that owns a message, or null if the message belongs to quorum.</summary>
    private TableAdapter? FindTableForMessage(ReadOnlySpan<byte> payload)
    {
        TableAdapter? owner = null;
        foreach (var table in tables)
        {
            if (payload.Length > 0 && payload[0] >= table.FirstMessageKind) owner = table;
        }

        return owner;
    }

    void ITotemEffects.InstallView(View view)
    {
        DeliveredKinds |= DeliveryKinds.View;
        _host.Observer.InstallView(view);
        if (!view.IsTransitional)
        {
            DropControlMessages(RingServiceId.Quorum);
            DropControlMessages(RingServiceId.LockRecovery);
            _withheldTableReports.Clear();
        }

        Distributor.OnView(view);
        quorum.OnView(_now, view, this);
        foreach (var table in tables) table.OnView(_now, view, quorum.State, totem.GetLastTokenTimeBeforeRing(view.Id.Ring));
        groups.OnView(view, this);
        Checkpoints?.OnView(view);
    }

    void ITotemEffects.RingConfirmed(RingId ring, Instant since)
    {
        quorum.OnRingConfirmed(ring, since);
        var until = since + ReplicationOptions.LeaseDurationFor(quorum.ShortestLeases.LinkDown);
        if (quorum.WitnessVotesExpireAt < until) until = quorum.WitnessVotesExpireAt;
        foreach (var table in tables) table.OnRingConfirmed(ring, until);
    }

    void IQuorumEffects.Submit(ReadOnlySpan<byte> payload)
    {
        EnqueueControlMessage(RingServiceId.Quorum, payload);
        while (!quorum.IsWithholdingReport && _withheldTableReports.TryDequeue(out var report)) SubmitSafe(report);
    }

    void IQuorumEffects.Changed(QuorumState state)
    {
        decisions?.RecordQuorumDecision(quorum.DecisionInput, state);
        if (_withdrawnQuorum?.View != state.View) _withdrawnQuorum = null;
        if (_withdrawnQuorum is null) _host.Observer.QuorumChanged(state);
        NotifyTables(state);
    }

    bool IQuorumMargin.WouldLoseQuorumWithout(IReadOnlyCollection<NodeId> nodes) => quorum.State.WouldLoseQuorumWithout(nodes);

    void IQuorumEffects.DetailsChanged(QuorumState state) => NotifyTables(state);

    void IQuorumEffects.ConfigurationChanged(ClusterConfigurationState state) => _host.Observer.ConfigurationChanged(state);

    void IQuorumEffects.ReadFile() => _host.Observer.ReloadRequested();

    void IQuorumEffects.ReformRing() => _isReformPending = true;

    void IQuorumEffects.Persist(QuorumRecord record) => _host.PersistQuorum(record);

    void IQuorumEffects.ChangeDone(ulong tag, NodeText? error)
    {
        if (tag >= ConfigurationDistributor.FirstQuorumTag) Distributor.OnCommitDone(error);
        else _host.Observer.QuorumChangeDone(tag, error);
    }

    void IDistributionEffects.Submit(ReadOnlySpan<byte> payload) => ((IQuorumEffects)this).Submit(payload);

    void IDistributionEffects.RequestQuorumChange(Instant now, QuorumChange change, ulong tag) =>
        quorum.RequestChange(now, change, tag, this);

    void IDistributionEffects.RunTask(DistributionTask task) => _host.Observer.RunDistributionTask(task);

    void IDistributionEffects.ApplyDone(ApplyResult result) => _host.Observer.ApplyDone(result);

    SubmitResult ICpgEffects.Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level) =>
        SubmitClientMessage(header, payload, level, RingServiceId.Groups);

    void ICpgEffects.SubmitControl(ReadOnlySpan<byte> payload) => EnqueueControlMessage(RingServiceId.Groups, payload);

    void ICpgEffects.Changed(GroupChange change) => _host.Observer.GroupChanged(change);

    void ICpgEffects.Synchronized(View view) => _host.Observer.GroupsSynchronized(view);

    void ICpgEffects.Message(in GroupDelivery message, ReadOnlySpan<byte> payload) => _host.Observer.GroupMessage(message, payload);

    void ICpgEffects.AnswerExpected() => totem.ExpectAnswer(_now);

    void ICpgEffects.Dropped(ulong counter) => _host.Observer.GroupMessageDropped(counter);

    void ITotemEffects.Failed(ulong counter) => _host.Observer.MessageFailed(counter);

    void ITotemEffects.Reserve(ulong upTo) => _host.ReserveRingSequence(upTo);

    void ITotemEffects.Withdrawn()
    {
        _withdrawnQuorum = quorum.State.AsWithdrawn();
        _host.Observer.QuorumChanged(_withdrawnQuorum);
        foreach (var table in tables) table.OnWithdrawn();
    }

    void ITotemEffects.Neighbours(NodeSet neighbours)
    {
        _neighbours = neighbours;
        _host.NeighboursChanged(ToHostPositions(neighbours));
    }

    void ITotemEffects.Suspect() => _isSuspicionPending = true;

    void ITotemEffects.LogEvent(TotemLogEvent totemEvent) => _host.Observer.LogEvent(new NodeLogEvent.Ring(ToHostPositions(totemEvent)));

    void ITotemEffects.Left()
    {
        // The ring has notified only its members. The link layer notifies all peers, so that none has to wait for a timeout.
        links.Leave(_now, this);
        _host.LeaveCompleted();
    }
}
