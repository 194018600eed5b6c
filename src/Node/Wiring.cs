using Membership.Cpg;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Routes each layer's effects to the other layers or to the host. Frames pass through immediately. Peer state changes are queued until the end
/// of the input that caused them, so that no layer is re-entered while it iterates over its own state.</summary>
internal sealed class Wiring(LinkLayer links, TotemNode totem, QuorumNode quorum, CpgNode groups, Replica[] replicas, NodeTable nodes, DecisionLog? decisions)
    : ILinkEffects, ITotemEffects, IQuorumEffects, ICpgEffects
{
    /// <summary>Client messages are rejected while the send queue holds this many bytes, or one token visit's worth if that is more. This bounds how long clients can delay quorum, lock and resource messages.</summary>
    public const int ClientQueueBytesMax = 1024 * 1024;

    private readonly Queue<(byte Service, DeliveryLevel Level, LatencyHint LatencyHint, byte[] Payload)> _control = new();
    private readonly Queue<PeerUpdate> _peerUpdates = new();
    private INodeEffects _host = null!; // set by Begin before any other call
    private Instant _now;
    private bool _isSuspicionPending;
    private bool _hasControl;
    private bool _isReformPending;
    private NodeSet? _neighbours;
    private NodeTable _nodes = nodes;
    private NodeTable _hostNodes = nodes; // newer than _nodes while a reconfiguration is pending
    private NextSettings? _next;

    private sealed record NextSettings(LinkOptions Links, TotemOptions Totem);

    private readonly record struct PeerUpdate(NodeId Peer, IncarnationId Incarnation, PeerState State, PeerReason Reason, NodeSet? Row);

    /// <summary>The number of control messages waiting for space in the ring's send queue. It is bounded by one view's quorum messages, one join list and the sessions' group requests.</summary>
    public int WaitingControl => _control.Count;

    /// <summary>The kinds of deliveries since this property was last reset.</summary>
    public DeliveryKinds Delivered { get; set; }

    public void BeginInput(Instant now, INodeEffects host)
    {
        _now = now;
        _host = host;
    }

    /// <summary>Schedules new settings, which the layers adopt once no member is between two rings. The host already uses the new node table, so node sets are translated for it until then.</summary>
    public void Reconfigure(LinkOptions nextLinks, TotemOptions nextTotem)
    {
        _hostNodes = nextTotem.Nodes;
        _next = new NextSettings(nextLinks, nextTotem);
    }

    private void ApplySettings(LinkOptions nextLinks, TotemOptions nextTotem)
    {
        _next = null;
        links.Flush(this);
        _nodes = _hostNodes;
        links.Reconfigure(_now, nextLinks, this);
        totem.Reconfigure(_now, nextTotem, this);
    }

    /// <summary>Translates a set of the cores into the positions of the host's latest configuration.</summary>
    public NodeSet ForHost(NodeSet set) => ReferenceEquals(_nodes, _hostNodes) ? set : _hostNodes.Translate(set, _nodes);

    private TotemLogEvent ForHost(TotemLogEvent totemEvent) => ReferenceEquals(_nodes, _hostNodes) ? totemEvent : totemEvent switch
    {
        TotemLogEvent.Consensus consensus => consensus with { Members = ForHost(consensus.Members) },
        TotemLogEvent.Committing committing => committing with { Members = ForHost(committing.Members), Proposal = ForHost(committing.Proposal) },
        TotemLogEvent.CommitRefused refused => refused with { Proposed = ForHost(refused.Proposed), LocalProposal = ForHost(refused.LocalProposal) },
        _ => totemEvent,
    };

    /// <summary>Passes queued peer state changes to the ring, and the ring's queued requests to the link layer, until nothing is left.</summary>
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
            else if (_next is { } next && totem.CanAdopt(next.Totem.Nodes)) ApplySettings(next.Links, next.Totem);
            else return;
        }
    }

    /// <summary>Submits a client message. It is rejected while control messages are waiting for queue space, so that it cannot overtake them.</summary>
    public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level, byte service)
    {
        FillQueue();
        return _control.Count > 0 || totem.QueuedBytes >= Math.Max(ClientQueueBytesMax, totem.VisitBytes) ? new SubmitResult(SubmitStatus.QueueFull, 0) : totem.Submit(header, payload, level, service);
    }

    /// <summary>The host's observer for the current input.</summary>
    public INodeObserver Observer => _host.Observer;

    /// <summary>Queues a replication message for safe delivery. The message is never rejected.</summary>
    public void SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint = LatencyHint.AnyMemberWaits) => AddControl(ServiceId.Quorum, payload, DeliveryLevel.Safe, latencyHint);

    /// <summary>Queues a problem report for the hosts of all members and drops any earlier report that is still queued here. Hosts resend their report in each view.</summary>
    public void SubmitReport(ReadOnlySpan<byte> payload)
    {
        DropControl(ServiceId.Reports);
        AddControl(ServiceId.Reports, payload);
    }

    /// <summary>Notifies the ring that leases are in use, so that it no longer holds an idle token for long.</summary>
    public void EnableLeases() => totem.HasLeases = true;

    /// <summary>Raises the ring sequence number to the new era, so that the durable ring sequence reservation also keeps eras increasing across restarts.</summary>
    public void EraBegan(ulong era)
    {
        totem.RaiseRingSequence(era, this);
        _host.Observer.EraBegan(era);
    }

    public void TablesDiverged(NodeId node, LogPosition position) => _host.Observer.LogEvent(new NodeLogEvent.TablesDiverged(node, position));

    public void PersistTables(TableRecord record) => _host.PersistTables(record);

    /// <summary>Moves waiting control messages into the ring's send queue, and lets the ring send them if it holds the token.</summary>
    public void DrainControl()
    {
        while (_hasControl)
        {
            _hasControl = false;
            FillQueue();
            totem.OnSubmitted(_now, this); // may deliver, and deliveries may submit
            DrainPeerUpdates();
        }

        if (_control.Count > 0) FillQueue();
    }

    private void FillQueue()
    {
        while (_control.TryPeek(out var next))
        {
            var status = (IsEssential(next.Service, next.Payload)
                ? totem.SubmitEssential(next.Payload, next.Level, next.Service, next.LatencyHint)
                : totem.Submit(next.Payload, next.Level, next.Service, next.LatencyHint)).Status;
            if (status == SubmitStatus.QueueFull) return;
            _control.Dequeue(); // also dropped if rejected because the node is leaving
        }
    }

    /// <summary>Returns true for quorum messages and state exchange reports. They grow with the configuration, so they are exempt from a small ring.message_max.</summary>
    /// <remarks>
    /// A member with an older release discards them above that limit and then waits, which is safe. Operations and snapshot chunks are not
    /// exempt, because a member that missed one would continue with a diverged table.
    /// </remarks>
    private static bool IsEssential(byte service, byte[] payload) =>
        service == ServiceId.Quorum && (payload[0] < ReplicationOptions.ResourceKinds || ReplicationNode.IsReport(payload));

    private void NotifyReplicas(QuorumState state)
    {
        foreach (var replica in replicas) replica.OnQuorumState(_now, state);
    }

    private void AddControl(byte service, ReadOnlySpan<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed, LatencyHint latencyHint = LatencyHint.AnyMemberWaits)
    {
        _control.Enqueue((service, level, latencyHint, payload.ToArray()));
        _hasControl = true;
    }

    /// <summary>
    /// Drops a service's messages that have not reached the ring's send queue. This is safe for quorum and replication at a regular view: their
    /// messages carry the ring id of their view and are ignored on any other ring (I32), and both layers resend what is needed in the new view.
    /// Without the drop, stale messages would accumulate during repeated view changes in which no token rotates.
    /// </summary>
    private void DropControl(byte service)
    {
        for (var left = _control.Count; left > 0; left--)
        {
            var waiting = _control.Dequeue();
            if (waiting.Service != service) _control.Enqueue(waiting);
        }
    }

    private void ApplyPeerUpdate(in PeerUpdate item)
    {
        if (item.Row is { } row) totem.OnRow(_now, item.Peer, item.Incarnation, row, this);
        else totem.OnPeer(_now, item.Peer, item.Incarnation, item.State, item.Reason, this);
    }

    void ILinkEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var known = ForHost(targets);
        if (!known.IsEmpty) _host.Transmit(link, known, datagrams, segmentBytes);
    }

    void ILinkEffects.Receive(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame)
    {
        while (_peerUpdates.TryDequeue(out var item)) ApplyPeerUpdate(item);
        totem.OnPacket(_now, from, incarnation, frame, this);
    }

    void ILinkEffects.PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerReason reason)
    {
        _peerUpdates.Enqueue(new PeerUpdate(peer, incarnation, state, reason, null));
        _host.Observer.LogEvent(new NodeLogEvent.Peer(peer, incarnation, state, reason));
    }

    void ILinkEffects.PeerRow(NodeId peer, IncarnationId incarnation, NodeSet hears) => _peerUpdates.Enqueue(new PeerUpdate(peer, incarnation, default, default, hears));

    void ILinkEffects.LinkChanged(NodeId peer, LinkId link, LinkState state) => _host.Observer.LogEvent(new NodeLogEvent.Link(peer, link, state));

    void ILinkEffects.FrameLimitChanged(int frameBytesMax) => totem.OnFrameLimit(frameBytesMax);

    void ILinkEffects.Incompatible(NodeId peer, string local, string remote) => _host.Observer.LogEvent(new NodeLogEvent.Incompatible(peer, local, remote));

    void ITotemEffects.Send(NodeSet targets, ReadOnlySpan<byte> packet) => links.Send(_now, targets, packet, this);

    void ITotemEffects.SendTo(int target, ReadOnlySpan<byte> packet) => links.SendTo(_now, _nodes[target], packet, this);

    void ITotemEffects.Flush() => links.Flush(this);

    void ITotemEffects.Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        switch (delivery.Service)
        {
            case ServiceId.Groups:
                Delivered |= DeliveryKinds.Groups;
                groups.OnMessage(delivery, payload, this);
                break;
            case ServiceId.Quorum when ReplicaOf(payload) is { } replica:
                Delivered |= replica.DeliveryKind;
                replica.OnMessage(_now, delivery, payload);
                break;
            case ServiceId.Quorum:
                Delivered |= DeliveryKinds.Quorum;
                quorum.OnMessage(_now, delivery, payload, this);
                break;
            case ServiceId.Reports: _host.Observer.ReportReceived(delivery.Sender, payload); break;
            default: _host.Observer.Deliver(delivery, payload); break;
        }
    }

    /// <summary>Returns the replica that owns a message, or null if the message belongs to quorum.</summary>
    private Replica? ReplicaOf(ReadOnlySpan<byte> payload)
    {
        Replica? owner = null;
        foreach (var replica in replicas)
        {
            if (payload.Length > 0 && payload[0] >= replica.FirstKind) owner = replica;
        }

        return owner;
    }

    void ITotemEffects.InstallView(View view)
    {
        Delivered |= DeliveryKinds.View;
        _host.Observer.InstallView(view);
        if (!view.Transitional) DropControl(ServiceId.Quorum);
        quorum.HasOlderPeers = links.HasOlderPeers;
        quorum.OnView(_now, view, this);
        foreach (var replica in replicas) replica.OnView(_now, view, quorum.State, totem.LastTokenBefore(view.Id.Ring));
        groups.OnView(view, this);
    }

    void ITotemEffects.RingConfirmed(RingId ring, Instant since)
    {
        quorum.OnRingConfirmed(ring, since);
        var until = since + ReplicationOptions.LeaseDurationFor(quorum.ShortestLeases.LinkDown);
        if (quorum.WitnessVotesExpireAt < until) until = quorum.WitnessVotesExpireAt;
        foreach (var replica in replicas) replica.OnRingConfirmed(ring, until);
    }

    void IQuorumEffects.Submit(ReadOnlySpan<byte> payload) => AddControl(ServiceId.Quorum, payload);

    void IQuorumEffects.Changed(QuorumState state)
    {
        decisions?.Count(quorum.Input, state);
        _host.Observer.QuorumChanged(state);
        NotifyReplicas(state);
    }

    void IQuorumEffects.DetailsChanged(QuorumState state) => NotifyReplicas(state);

    void IQuorumEffects.ConfigurationChanged(ClusterConfigurationState state) => _host.Observer.ConfigurationChanged(state);

    void IQuorumEffects.ReadFile() => _host.Observer.ReloadRequested();

    void IQuorumEffects.ReformRing() => _isReformPending = true;

    void IQuorumEffects.Persist(QuorumRecord record) => _host.PersistQuorum(record);

    void IQuorumEffects.ChangeDone(ulong tag, NodeText? error) => _host.Observer.QuorumChangeDone(tag, error);

    SubmitResult ICpgEffects.Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level) =>
        Submit(header, payload, level, ServiceId.Groups);

    void ICpgEffects.SubmitControl(ReadOnlySpan<byte> payload) => AddControl(ServiceId.Groups, payload);

    void ICpgEffects.Changed(GroupChange change) => _host.Observer.GroupChanged(change);

    void ICpgEffects.Message(in GroupDelivery message, ReadOnlySpan<byte> payload) => _host.Observer.GroupMessage(message, payload);

    void ICpgEffects.Dropped(ulong counter) => _host.Observer.GroupDropped(counter);

    void ITotemEffects.Failed(ulong counter) => _host.Observer.MessageFailed(counter);

    void ITotemEffects.Reserve(ulong upTo) => _host.Reserve(upTo);

    void ITotemEffects.Neighbours(NodeSet neighbours)
    {
        _neighbours = neighbours;
        _host.Neighbours(ForHost(neighbours));
    }

    void ITotemEffects.Suspect() => _isSuspicionPending = true;

    void ITotemEffects.LogEvent(TotemLogEvent totemEvent) => _host.Observer.LogEvent(new NodeLogEvent.Ring(ForHost(totemEvent)));

    void ITotemEffects.Left()
    {
        // The ring has notified only its members. The link layer notifies all peers, so that none has to wait for a timeout.
        links.Leave(_now, this);
        _host.Left();
    }
}
