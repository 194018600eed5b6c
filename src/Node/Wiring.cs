using Membership.Cpg;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Carries the effects of each layer to the next one, and the rest to the host. Frames go through at once; evidence waits for the end
/// of the input that brought it, so that no layer is re-entered while it walks its own state.</summary>
internal sealed class Wiring(LinkLayer links, TotemNode totem, QuorumNode quorum, CpgNode groups, Replica[] replicas, NodeTable nodes, DecisionLog? decisions)
    : ILinkEffects, ITotemEffects, IQuorumEffects, ICpgEffects
{
    /// <summary>While so much waits for the token, or what one visit of it takes, messages of programs wait with them: however much they send, what quorum, locks and resources have to say next is behind little more.</summary>
    public const int ProgramBytesMax = 1024 * 1024;

    private readonly Queue<(byte Service, DeliveryLevel Level, WhoWaits WhoWaits, byte[] Payload)> _control = new();
    private readonly Queue<Evidence> _evidence = new();
    private INodeEffects _host = null!; // set by Begin before any other call
    private Instant _now;
    private bool _suspects;
    private bool _hasControl;
    private bool _beginsAnew;
    private NodeSet? _neighbours;
    private NodeTable _nodes = nodes;
    private NodeTable _hostNodes = nodes; // ahead of _nodes while a reconfiguration waits
    private NextSettings? _next;

    private sealed record NextSettings(LinkOptions Links, TotemOptions Totem);

    private readonly record struct Evidence(NodeId Peer, BootId Boot, PeerState State, PeerReason Reason, NodeSet? Row);

    /// <summary>Control messages that the ring's queue has no room for. Of quorum those of one view at most; of groups one list and what sessions asked for.</summary>
    public int WaitingControl => _control.Count;

    /// <summary>What came in the order since this was last set to nothing.</summary>
    public Brought Brought { get; set; }

    public void Begin(Instant now, INodeEffects host)
    {
        _now = now;
        _host = host;
    }

    /// <summary>The layers go on with these as soon as no member is between two rings. The host has the nodes already: what the layers say by their old ones is translated for it.</summary>
    public void Reconfigure(LinkOptions nextLinks, TotemOptions nextTotem)
    {
        _hostNodes = nextTotem.Nodes;
        _next = new NextSettings(nextLinks, nextTotem);
    }

    private void Adopt(LinkOptions nextLinks, TotemOptions nextTotem)
    {
        _next = null;
        links.Flush(this);
        _nodes = _hostNodes;
        links.Reconfigure(_now, nextLinks, this);
        totem.Reconfigure(_now, nextTotem, this);
    }

    /// <summary>Translates a set of the cores into the positions of the host's latest configuration.</summary>
    public NodeSet ForHost(NodeSet set) => ReferenceEquals(_nodes, _hostNodes) ? set : _hostNodes.Translate(set, _nodes);

    private TotemFact ForHost(TotemFact fact) => ReferenceEquals(_nodes, _hostNodes) ? fact : fact switch
    {
        TotemFact.Consensus consensus => consensus with { Members = ForHost(consensus.Members) },
        TotemFact.Committing committing => committing with { Members = ForHost(committing.Members), Proposal = ForHost(committing.Proposal) },
        TotemFact.CommitRefused refused => refused with { Proposed = ForHost(refused.Proposed), Mine = ForHost(refused.Mine) },
        _ => fact,
    };

    /// <summary>Feeds waiting evidence to the ring and the ring's wishes to the links, until neither has more.</summary>
    public void DrainEvidence()
    {
        while (true)
        {
            if (_evidence.TryDequeue(out var item)) Feed(item);
            else if (_neighbours is { } neighbours)
            {
                _neighbours = null;
                links.SetNeighbours(_now, neighbours, this);
            }
            else if (_suspects)
            {
                _suspects = false;
                links.OnSuspicion(_now, this);
            }
            else if (_beginsAnew)
            {
                _beginsAnew = false;
                totem.OnUnheard(_now, this);
            }
            else if (_next is { } next && totem.CanGoOnWith(next.Totem.Nodes)) Adopt(next.Links, next.Totem);
            else return;
        }
    }

    /// <summary>Submits of services above the ring, in their order: nothing overtakes control messages that the ring's queue had no room for.</summary>
    public SubmitResult Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level, byte service)
    {
        FillQueue();
        return _control.Count > 0 || totem.QueuedBytes >= Math.Max(ProgramBytesMax, totem.VisitBytes) ? new SubmitResult(SubmitStatus.QueueFull, 0) : totem.Submit(header, payload, level, service);
    }

    /// <summary>The host's, for the present input.</summary>
    public INodeObserver Observer => _host.Observer;

    /// <summary>For a replicated table: ordered safe, and always taken.</summary>
    public void SubmitSafe(ReadOnlySpan<byte> payload, WhoWaits whoWaits = WhoWaits.Anybody) => AddControl(ServiceId.Quorum, payload, DeliveryLevel.Safe, whoWaits);

    /// <summary>For the host of each member. Said anew in each view, so that what waits in an earlier one is dropped.</summary>
    public void SubmitReport(ReadOnlySpan<byte> payload)
    {
        DropControl(ServiceId.Reports);
        AddControl(ServiceId.Reports, payload);
    }

    /// <summary>The token must not rest for long from now on.</summary>
    public void HasLeases() => totem.HasLeases = true;

    /// <summary>Eras and ring sequences rise together, so that what is durable for the one is so for the other.</summary>
    public void EraBegan(ulong era)
    {
        totem.OnSequence(era, this);
        _host.Observer.EraBegan(era);
    }

    public void TablesDiffered(NodeId node, Place place) => _host.Observer.Fact(new NodeFact.TablesDiffered(node, place));

    public void PersistTables(TableRecord record) => _host.PersistTables(record);

    /// <summary>Gives waiting control messages to the ring, and lets it use a held token for them.</summary>
    public void DrainControl()
    {
        while (_hasControl)
        {
            _hasControl = false;
            FillQueue();
            totem.OnSubmitted(_now, this); // may deliver, and deliveries may submit
            DrainEvidence();
        }

        if (_control.Count > 0) FillQueue();
    }

    private void FillQueue()
    {
        while (_control.TryPeek(out var next))
        {
            var status = (IsEssential(next.Service, next.Payload)
                ? totem.SubmitEssential(next.Payload, next.Level, next.Service, next.WhoWaits)
                : totem.Submit(next.Payload, next.Level, next.Service, next.WhoWaits)).Status;
            if (status == SubmitStatus.QueueFull) return;
            _control.Dequeue(); // a node that leaves has nothing more to say
        }
    }

    /// <summary>The messages of quorum and the reports that begin a view grow with the configuration, and must pass a small ring.message_max.</summary>
    /// <remarks>
    /// An older member discards them above that limit and then waits, which is safe. Operations and pieces of tables keep the limit,
    /// because a member that missed one would continue with a different table.
    /// </remarks>
    private static bool IsEssential(byte service, byte[] payload) =>
        service == ServiceId.Quorum && (payload[0] < ReplicationOptions.ResourceKinds || ReplicationNode.IsReport(payload));

    private void TellReplicas(QuorumState verdict)
    {
        foreach (var replica in replicas) replica.OnVerdict(_now, verdict);
    }

    private void AddControl(byte service, ReadOnlySpan<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed, WhoWaits whoWaits = WhoWaits.Anybody)
    {
        _control.Enqueue((service, level, whoWaits, payload.ToArray()));
        _hasControl = true;
    }

    /// <summary>
    /// Forgets what a service has not given to the ring yet. Quorum, and replication on the same service, name the ring of their view in each message and ignore those of other rings (I32: the verdict
    /// is computed from what this ring ordered), so what waits when a regular view begins can have no effect any more; they say all of it anew in the
    /// new view. Kept, it would pile up while views change and the token visits nobody.
    /// </summary>
    private void DropControl(byte service)
    {
        for (var left = _control.Count; left > 0; left--)
        {
            var waiting = _control.Dequeue();
            if (waiting.Service != service) _control.Enqueue(waiting);
        }
    }

    private void Feed(in Evidence item)
    {
        if (item.Row is { } row) totem.OnRow(_now, item.Peer, item.Boot, row, this);
        else totem.OnPeer(_now, item.Peer, item.Boot, item.State, item.Reason, this);
    }

    void ILinkEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var known = ForHost(targets);
        if (!known.IsEmpty) _host.Transmit(link, known, datagrams, segmentBytes);
    }

    void ILinkEffects.Receive(NodeId from, BootId boot, ReadOnlySpan<byte> frame)
    {
        while (_evidence.TryDequeue(out var item)) Feed(item);
        totem.OnPacket(_now, from, boot, frame, this);
    }

    void ILinkEffects.PeerChanged(NodeId peer, BootId boot, PeerState state, PeerReason reason)
    {
        _evidence.Enqueue(new Evidence(peer, boot, state, reason, null));
        _host.Observer.Fact(new NodeFact.Peer(peer, boot, state, reason));
    }

    void ILinkEffects.PeerRow(NodeId peer, BootId boot, NodeSet hears) => _evidence.Enqueue(new Evidence(peer, boot, default, default, hears));

    void ILinkEffects.LinkChanged(NodeId peer, LinkId link, LinkState state) => _host.Observer.Fact(new NodeFact.Link(peer, link, state));

    void ILinkEffects.FrameLimitChanged(int frameBytesMax) => totem.OnFrameLimit(frameBytesMax);

    void ILinkEffects.Incompatible(NodeId peer, string mine, string theirs) => _host.Observer.Fact(new NodeFact.Incompatible(peer, mine, theirs));

    void ITotemEffects.Send(NodeSet targets, ReadOnlySpan<byte> packet) => links.Send(_now, targets, packet, this);

    void ITotemEffects.SendTo(int target, ReadOnlySpan<byte> packet) => links.SendTo(_now, _nodes[target], packet, this);

    void ITotemEffects.Flush() => links.Flush(this);

    void ITotemEffects.Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        switch (delivery.Service)
        {
            case ServiceId.Groups:
                Brought |= Brought.Groups;
                groups.OnMessage(delivery, payload, this);
                break;
            case ServiceId.Quorum when ReplicaOf(payload) is { } replica:
                Brought |= replica.Brings;
                replica.OnMessage(_now, delivery, payload);
                break;
            case ServiceId.Quorum:
                Brought |= Brought.Quorum;
                quorum.OnMessage(_now, delivery, payload, this);
                break;
            case ServiceId.Reports: _host.Observer.Reported(delivery.Sender, payload); break;
            default: _host.Observer.Deliver(delivery, payload); break;
        }
    }

    /// <summary>Whose message this is; null: quorum's.</summary>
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
        Brought |= Brought.View;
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
        var until = since + ReplicationOptions.LeaseOf(quorum.ShortestLeases.LinkDown);
        if (quorum.VotesEnd < until) until = quorum.VotesEnd;
        foreach (var replica in replicas) replica.OnRingConfirmed(ring, until);
    }

    void IQuorumEffects.Submit(ReadOnlySpan<byte> payload) => AddControl(ServiceId.Quorum, payload);

    void IQuorumEffects.Changed(QuorumState state)
    {
        decisions?.Count(quorum.Question, state);
        _host.Observer.QuorumChanged(state);
        TellReplicas(state);
    }

    void IQuorumEffects.DetailsChanged(QuorumState state) => TellReplicas(state);

    void IQuorumEffects.ConfigurationChanged(ClusterConfigurationState state) => _host.Observer.ConfigurationChanged(state);

    void IQuorumEffects.ReadFile() => _host.Observer.ReadFile();

    void IQuorumEffects.BeginAnew() => _beginsAnew = true;

    void IQuorumEffects.Persist(QuorumRecord record) => _host.PersistQuorum(record);

    void IQuorumEffects.ChangeDone(ulong tag, string? error) => _host.Observer.QuorumChangeDone(tag, error);

    SubmitResult ICpgEffects.Submit(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload, DeliveryLevel level) =>
        Submit(header, payload, level, ServiceId.Groups);

    void ICpgEffects.SubmitControl(ReadOnlySpan<byte> payload) => AddControl(ServiceId.Groups, payload);

    void ICpgEffects.Changed(GroupChange change) => _host.Observer.GroupChanged(change);

    void ICpgEffects.Message(in GroupDelivery message, ReadOnlySpan<byte> payload) => _host.Observer.GroupMessage(message, payload);

    void ICpgEffects.Dropped(ulong counter) => _host.Observer.GroupDropped(counter);

    void ITotemEffects.Failed(ulong counter) => _host.Observer.Failed(counter);

    void ITotemEffects.Reserve(ulong upTo) => _host.Reserve(upTo);

    void ITotemEffects.Neighbours(NodeSet neighbours)
    {
        _neighbours = neighbours;
        _host.Neighbours(ForHost(neighbours));
    }

    void ITotemEffects.Suspect() => _suspects = true;

    void ITotemEffects.Fact(TotemFact fact) => _host.Observer.Fact(new NodeFact.Ring(ForHost(fact)));

    void ITotemEffects.Left()
    {
        // The ring has told its members; the links tell everybody, so that nobody has to find out by silence.
        links.Leave(_now, this);
        _host.Left();
    }
}
