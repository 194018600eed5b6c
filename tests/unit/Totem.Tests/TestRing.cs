using Membership.Links;
using Membership.Testing;

namespace Membership.Totem.Tests;

/// <summary>
/// Runs a few Totem nodes on virtual time over ideal links. A test can disconnect node pairs, drop packets and advance the clock.
/// </summary>
internal sealed class TestRing : DiscreteEventScheduler<TestNode, Action>
{
    private readonly HashSet<(int, int)> _disconnectedPairs = [];

    public TestRing(int nodes, Func<TotemOptions, TotemOptions>? configure = null)
    {
        Table = new NodeTable(Enumerable.Range(1, nodes).Select(i => new NodeId((ushort)i)));
        for (var i = 0; i < nodes; i++)
        {
            var options = new TotemOptions { Nodes = Table, Self = Table[i] };
            Nodes.Add(new TestNode(this, i, configure?.Invoke(options) ?? options));
        }
    }

    public NodeTable Table { get; }

    public TimeSpan HopLatency { get; set; } = TimeSpan.FromMicroseconds(100);

    /// <summary>A packet filter that takes the sender id, the receiver id and the packet, and returns true to drop the packet.</summary>
    public Func<int, int, byte[], bool> ShouldDrop { get; set; } = (_, _, _) => false;

    public TestNode this[int node] => Nodes[node - 1];

    public void StartAll()
    {
        foreach (var node in Nodes) node.Start();
        foreach (var node in Nodes)
        {
            foreach (var other in Nodes.Where(other => other != node)) node.MarkReachable(other.Position);
        }
    }

    /// <summary>Starts one node and connects it to all running nodes.</summary>
    public void Start(int node)
    {
        this[node].IsUp = true;
        this[node].Start();
        ConnectToRunningNodes(this[node]);
    }

    /// <summary>Applies changed options to a node as soon as its ring is stable, and connects it to any newly configured nodes.</summary>
    public void Reconfigure(int node, Func<TotemOptions, TotemOptions> change)
    {
        if (!this[node].Core.IsRingInstallSettled)
        {
            Schedule(HopLatency, () => Reconfigure(node, change));
            return;
        }

        this[node].Reconfigure(change);
        ConnectToRunningNodes(this[node]);
    }

    private void ConnectToRunningNodes(TestNode node)
    {
        foreach (var other in Nodes.Where(other => other != node && other.IsUp))
        {
            if (!node.ReachablePeers.Contains(other.Position)) node.MarkReachable(other.Position);
            if (!other.ReachablePeers.Contains(node.Position)) other.MarkReachable(node.Position);
        }

        BroadcastConnectivity();
    }

    public void SendPacket(int from, int to, byte[] packet)
    {
        if (_disconnectedPairs.Contains((from, to)) || ShouldDrop(from + 1, to + 1, packet)) return;
        var incarnation = Nodes[from].Incarnation;
        Schedule(HopLatency, () =>
        {
            if (Nodes[to].IsUp && !_disconnectedPairs.Contains((from, to))) Nodes[to].ReceivePacket(from, incarnation, packet);
        });
    }

    /// <summary>Disconnects two nodes in both directions and notifies each that its peer is dead.</summary>
    public void DisconnectPair(int left, int right)
    {
        _disconnectedPairs.Add((left - 1, right - 1));
        _disconnectedPairs.Add((right - 1, left - 1));
        this[left].MarkDead(right - 1);
        this[right].MarkDead(left - 1);
        BroadcastConnectivity();
    }

    public void ReconnectPair(int left, int right)
    {
        _disconnectedPairs.Remove((left - 1, right - 1));
        _disconnectedPairs.Remove((right - 1, left - 1));
        this[left].MarkReachable(right - 1);
        this[right].MarkReachable(left - 1);
        BroadcastConnectivity();
    }

    public void Crash(int node)
    {
        this[node].IsUp = false;
        Schedule(TimeSpan.FromMilliseconds(120), () =>
        {
            foreach (var other in Nodes.Where(other => other.IsUp)) other.MarkDead(node - 1);
            BroadcastConnectivity();
        });
    }

    public void Restart(int node)
    {
        this[node].Restart();
        foreach (var other in Nodes.Where(other => other.IsUp && other != this[node]))
        {
            other.MarkReachable(node - 1);
            this[node].MarkReachable(other.Position);
        }

        BroadcastConnectivity();
    }

    protected override void RunEvent(Action scheduledEvent) => scheduledEvent();

    private void BroadcastConnectivity() => Schedule(TimeSpan.FromMilliseconds(1), () =>
    {
        foreach (var node in Nodes.Where(node => node.IsUp))
        {
            foreach (var other in node.ReachablePeers)
                Nodes[other].ReceiveConnectivityRow(node.Position, node.Incarnation, node.ReachablePeers.With(node.Position));
        }
    });
}

/// <summary>One node of a <see cref="TestRing"/>, with a record of its views, deliveries and log events.</summary>
internal sealed class TestNode : ITotemEffects, ITimedNode
{
    private readonly TestRing _ring;
    private TotemOptions _options;
    private ulong _reservedRingSequence = 2048;

    public TestNode(TestRing ring, int position, TotemOptions options)
    {
        (_ring, Position, _options) = (ring, position, options);
        Incarnation = new IncarnationId(7, ((ulong)(position + 1) << 32) + 1);
        Core = new TotemNode(options, Incarnation.ShortId, 0, _reservedRingSequence, 1400);
    }

    public int Position { get; }

    public IncarnationId Incarnation { get; private set; }

    public TotemNode Core { get; private set; }

    public bool IsUp { get; set; } = true;

    public NodeSet ReachablePeers { get; private set; }

    public List<string> Log { get; } = [];

    public List<View> Views { get; } = [];

    public List<(Delivery Delivery, string Text, int Length)> DeliveredMessages { get; } = [];

    public List<ulong> FailedMessageCounters { get; } = [];

    public List<TotemLogEvent> LogEvents { get; } = [];

    /// <summary>
    /// The node's latest ring confirmation: the ring, and the time at which all its members are known to have been in it.
    /// </summary>
    public (RingId Ring, Instant Since)? LastRingConfirmation { get; private set; }

    public bool HasLeft { get; private set; }

    public void Start() => Core.Start(_ring.Now, this);

    public void Restart()
    {
        Incarnation = new IncarnationId(7, Incarnation.Low + 1);
        Core = new TotemNode(_options, Incarnation.ShortId, _reservedRingSequence, _reservedRingSequence + 1024, 1400);
        _reservedRingSequence += 1024;
        IsUp = true;
        ReachablePeers = NodeSet.Empty;
        Core.Start(_ring.Now, this);
    }

    public Instant NextDeadline => IsUp ? Core.NextDeadline : Instant.Never;

    public void OnTick() => Core.OnTick(_ring.Now, this);

    public void ReceivePacket(int from, IncarnationId incarnation, byte[] packet) =>
        Core.OnPacket(_ring.Now, _ring.Table[from], incarnation, packet, this);

    public void Reconfigure(Func<TotemOptions, TotemOptions> change)
    {
        _options = change(_options);
        Core.Reconfigure(_ring.Now, _options, this);
    }

    /// <summary>
    /// Reports a peer as reachable, but only if both nodes have each other in their node tables, as the link layer requires.
    /// </summary>
    public void MarkReachable(int other)
    {
        if (!IsConfiguredWith(other) || !_ring.Nodes[other].IsConfiguredWith(Position)) return;
        ReachablePeers = ReachablePeers.With(other);
        Core.OnPeerStateChanged(
            _ring.Now, _ring.Table[other], _ring.Nodes[other].Incarnation, PeerState.Reachable, PeerChangeReason.Handshake, this);
    }

    public void MarkDead(int other, PeerChangeReason reason = PeerChangeReason.Silent)
    {
        ReachablePeers = ReachablePeers.Without(other);
        Core.OnPeerStateChanged(_ring.Now, _ring.Table[other], _ring.Nodes[other].Incarnation, PeerState.Dead, reason, this);
    }

    public void ReceiveConnectivityRow(int other, IncarnationId incarnation, NodeSet hears) =>
        Core.OnConnectivityReport(_ring.Now, _ring.Table[other], incarnation, _options.Nodes.TranslateSetFrom(hears, _ring.Table), this);

    private bool IsConfiguredWith(int other) => _options.Nodes.TryGetPosition(_ring.Table[other], out _);

    public void Submit(string text, DeliveryLevel level = DeliveryLevel.Agreed, LatencyHint latencyHint = LatencyHint.AnyMemberWaits) =>
        Submit(System.Text.Encoding.UTF8.GetBytes(text), level, latencyHint);

    public SubmitResult Submit(
        byte[] payload, DeliveryLevel level = DeliveryLevel.Agreed, LatencyHint latencyHint = LatencyHint.AnyMemberWaits)
    {
        var result = Core.Submit(payload, level, 0, latencyHint);
        Core.FlushSubmittedMessages(_ring.Now, this);
        return result;
    }

    public string DeliveredTexts => string.Join(' ', DeliveredMessages.Select(m => m.Text));

    void ITotemEffects.Send(NodeSet targets, ReadOnlySpan<byte> packet)
    {
        foreach (var to in _ring.Table.TranslateSetFrom(targets, _options.Nodes).Without(Position))
            _ring.SendPacket(Position, to, packet.ToArray());
    }

    void ITotemEffects.SendTo(int target, ReadOnlySpan<byte> packet) =>
        _ring.SendPacket(Position, _ring.Table.GetPosition(_options.Nodes[target]), packet.ToArray());

    void ITotemEffects.Flush()
    {
    }

    void ITotemEffects.Deliver(in Delivery delivery, ReadOnlySpan<byte> payload)
    {
        var text = payload.Length <= 40
            ? System.Text.Encoding.UTF8.GetString(payload)
            : Convert.ToHexString(System.Security.Cryptography.SHA256.HashData(payload))[..8];
        DeliveredMessages.Add((delivery, text, payload.Length));
        Log.Add($"{delivery.Ring}/{delivery.Seq}.{delivery.Index} {text}");
    }

    void ITotemEffects.InstallView(View view)
    {
        Views.Add(view);
        Log.Add($"view {view.Id} {string.Join(',', view.Members.Select(m => m.Node))}");
    }

    void ITotemEffects.RingConfirmed(RingId ring, Instant since) => LastRingConfirmation = (ring, since);

    void ITotemEffects.Failed(ulong counter) => FailedMessageCounters.Add(counter);

    void ITotemEffects.Reserve(ulong upTo) => _ring.Schedule(TimeSpan.FromMilliseconds(1), () =>
    {
        _reservedRingSequence = Math.Max(_reservedRingSequence, upTo);
        if (IsUp) Core.OnRingSequenceReserved(_ring.Now, upTo, this);
    });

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
        LogEvents.Add(totemEvent);
        Log.Add(totemEvent.ToString());
    }

    void ITotemEffects.Left() => HasLeft = true;
}
