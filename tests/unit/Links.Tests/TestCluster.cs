using Membership.Testing;

namespace Membership.Links.Tests;

/// <summary>A datagram on the test network.</summary>
public sealed record Packet(NodeId From, NodeId To, LinkId Link, byte[] Bytes);

/// <summary>One node of a <see cref="TestCluster"/>: its link layer and a record of all events that the layer reported.</summary>
internal sealed class TestNode(TestCluster cluster, NodeId id) : ILinkEffects, ITimedNode
{
    public NodeId Id { get; } = id;

    /// <summary>
    /// The node table that this node's node sets refer to. It is the cluster's table until the node is configured with another.
    /// </summary>
    public NodeTable Table { get; set; } = cluster.Table;

    /// <summary>The node's link layer. The cluster replaces it on each restart.</summary>
    public LinkLayer Links { get; set; } = null!; // set by the cluster before any test reads it

    public bool IsRunning { get; set; }

    public bool IsFrozen { get; set; }

    public Instant Now => cluster.Now;

    public List<(Instant At, NodeId From, IncarnationId Boot, byte[] Frame)> ReceivedFrames { get; } = [];

    public List<(Instant At, NodeId Peer, IncarnationId Boot, PeerState State, PeerChangeReason Reason)> PeerStateChanges { get; } = [];

    public List<(Instant At, NodeId Peer, LinkId Link, LinkState State)> LinkChanges { get; } = [];

    public List<(NodeId Peer, NodeSet Row)> ConnectivityRows { get; } = [];

    public List<int> FrameLimits { get; } = [];

    public List<(Instant At, NodeId Peer, string Mine, string Theirs)> Incompatibilities { get; } = [];

    public HashSet<NodeId> ObsoletePeers { get; } = [];

    public List<(LinkId Link, NodeSet Targets, int Bytes, int SegmentBytes)> Transmits { get; } = [];

    public Instant NextDeadline => IsRunning && !IsFrozen ? Links.NextDeadline : Instant.Never;

    public void OnTick()
    {
        Links.OnTick(Now, this);
        Assert.True(NextDeadline > Now, $"the next deadline of node {Id} is not in the future after a tick");
    }

    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        Transmits.Add((link, targets, datagrams.Length, segmentBytes));
        cluster.SendDatagrams(this, link, targets, datagrams, segmentBytes);
    }

    public void FrameReceived(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame) =>
        ReceivedFrames.Add((cluster.Now, from, incarnation, frame.ToArray()));

    public void PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerChangeReason reason) =>
        PeerStateChanges.Add((cluster.Now, peer, incarnation, state, reason));

    public void PeerConnectivityReported(NodeId peer, IncarnationId incarnation, NodeSet hears) => ConnectivityRows.Add((peer, hears));

    public void LinkChanged(NodeId peer, LinkId link, LinkState state) => LinkChanges.Add((cluster.Now, peer, link, state));

    public void FrameLimitChanged(int frameBytesMax) => FrameLimits.Add(frameBytesMax);

    public void IncompatiblePeerDetected(NodeId peer, string local, string remote) =>
        Incompatibilities.Add((cluster.Now, peer, local, remote));

    public void ObsoletePeerAnswered(NodeId peer) => ObsoletePeers.Add(peer);

    public PeerStatus GetPeerStatus(int node) => Links.GetPeerStatuses(cluster.Now).Single(peer => peer.Node == new NodeId((ushort)node));
}

/// <summary>
/// Runs 2 to 16 link layers on virtual time. A test can partition the network, limit its MTU, and delay, record or drop packets.
/// </summary>
internal sealed class TestCluster : DiscreteEventScheduler<TestNode, Action>, IDisposable
{
    private static readonly TimeSpan PacketLatency = TimeSpan.FromTicks(1000);

    private readonly Random _random;
    private readonly LinkOptions _options;
    private int _incarnationCount;

    public TestCluster(int nodes, LinkOptions? options = null, ICipherSuite? ciphers = null, int seed = 1)
        : base(start: new Instant(1_000_000_000))
    {
        _random = new Random(seed);
        Ciphers = ciphers ?? new KeyedHashSuite();
        Table = new NodeTable(Enumerable.Range(1, nodes).Select(id => new NodeId((ushort)id)));
        _options = (options ?? CreateDefaultOptions()) with { Nodes = Table };
        Nodes.AddRange(Enumerable.Range(0, nodes).Select(position => new TestNode(this, Table[position])));
        foreach (var node in Nodes) Create(node, _options);
    }

    public NodeTable Table { get; }

    /// <summary>The cipher suite for nodes that are created or restarted after this property is set.</summary>
    public ICipherSuite Ciphers { get; set; }

    /// <summary>A packet filter that returns true for each packet to drop.</summary>
    public Func<Packet, bool> ShouldDrop { get; set; } = _ => false;

    /// <summary>If not null, collects every packet that is sent, including dropped ones.</summary>
    public List<Packet>? RecordedPackets { get; set; }

    /// <summary>The fraction of packets that are lost at random, from 0 to 1.</summary>
    public double LossProbability { get; set; }

    public long PacketsSent { get; private set; }

    public TestNode this[int node] => Nodes[node - 1];

    public static LinkOptions CreateDefaultOptions() => new()
    {
        ClusterName = "test",
        Nodes = new NodeTable([new NodeId(1)]),
        Self = new NodeId(1),
        Keys = [new ClusterKey(1, true, CreateKey(1))],
    };

    public static LinkOptions CreateFastDetectionOptions() =>
        CreateDefaultOptions() with { LinkDownTimeout = TimeSpan.FromMilliseconds(150) };

    public static byte[] CreateKey(byte fill) => [.. Enumerable.Repeat(fill, 32)];

    public void Start()
    {
        foreach (var node in Nodes) Start(node);
    }

    public void Start(TestNode node)
    {
        node.IsRunning = true;
        node.Links.Start(Now, node);
        node.Links.Flush(node);
    }

    /// <summary>Starts all nodes and runs until they all reach each other and have discovered every path MTU.</summary>
    public TestCluster StartAndWaitUntilConnected()
    {
        Start();
        RunFor(TimeSpan.FromSeconds(2));
        foreach (var node in Nodes) Assert.Equal(Table.All, node.Links.ReachableNodes);
        return this;
    }

    /// <summary>Kills a node's process. Packets sent to the node now cause "port unreachable" hints.</summary>
    public static void Kill(TestNode node) => node.IsRunning = false;

    /// <summary>Restarts a node as a new incarnation, optionally with changed options.</summary>
    public void Restart(TestNode node, Func<LinkOptions, LinkOptions>? change = null)
    {
        Create(node, change is null ? _options : change(_options));
        Start(node);
    }

    /// <summary>Recreates a node that has not started yet with changed options.</summary>
    public void Configure(TestNode node, Func<LinkOptions, LinkOptions> change) => Create(node, change(_options));

    /// <summary>Applies changed options to a running node.</summary>
    public void Reconfigure(TestNode node, Func<LinkOptions, LinkOptions> change)
    {
        var options = change(_options with { Self = node.Id });
        node.Table = options.Nodes;
        node.Links.Reconfigure(Now, options, node);
        node.Links.Flush(node);
    }

    /// <summary>Suspends a node for the given time. Packets that arrive meanwhile are lost, and its timers fire late.</summary>
    public void Freeze(TestNode node, TimeSpan time)
    {
        node.IsFrozen = true;
        RunFor(time);
        node.IsFrozen = false;
    }

    /// <summary>Delivers a packet to its receiver immediately, with <see cref="Packet.From"/> as the source.</summary>
    public void Inject(Packet packet) => Inject(this[packet.To.Value], packet.Link, packet.From, packet.Bytes);

    public void Inject(TestNode node, LinkId link, NodeId? source, ReadOnlySpan<byte> bytes)
    {
        node.Links.OnDatagram(Now, link, source, bytes, node);
        node.Links.Flush(node);
    }

    public void SendDatagrams(TestNode from, LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        foreach (var position in targets)
        {
            for (var at = 0; at < datagrams.Length; at += segmentBytes)
            {
                var bytes = datagrams[at..Math.Min(datagrams.Length, at + segmentBytes)].ToArray();
                var packet = new Packet(from.Id, from.Table[position], link, bytes);
                PacketsSent++;
                RecordedPackets?.Add(packet);
                if (ShouldDrop(packet) || (LossProbability > 0 && _random.NextDouble() < LossProbability)) continue;
                Schedule(PacketLatency, () => DeliverPacket(packet));
            }
        }
    }

    public void Dispose()
    {
        foreach (var node in Nodes) node.Links.Dispose();
    }

    protected override void RunEvent(Action scheduledEvent) => scheduledEvent();

    private void Create(TestNode node, LinkOptions options)
    {
        var incarnation = new IncarnationId((ulong)_random.NextInt64(), (ulong)++_incarnationCount << 32 | node.Id.Value);
        node.Table = options.Nodes;
        node.Links = new LinkLayer(options with { Self = node.Id }, incarnation, Ciphers, new Random(_random.Next()));
    }

    private void DeliverPacket(Packet packet)
    {
        var node = this[packet.To.Value];
        if (node.IsFrozen) return;
        if (node.IsRunning) Inject(packet);
        else if (!ShouldDrop(packet with { From = packet.To, To = packet.From }))
            Schedule(PacketLatency, () => SendPortUnreachable(packet.From, packet.To));
    }

    private void SendPortUnreachable(NodeId to, NodeId gone)
    {
        var node = this[to.Value];
        if (!node.IsRunning) return;
        node.Links.OnCrashHint(Now, gone, CrashHint.PortUnreachable, node);
        node.Links.Flush(node);
    }
}
