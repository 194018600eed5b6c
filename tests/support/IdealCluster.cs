using System.Collections.Concurrent;
using Membership.Checkpoints;
using Membership.Cpg;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Testing;
using Membership.Totem;

namespace Membership.Ideal;

/// <summary>
/// A scheduled event: the arrival of a datagram in a pooled buffer or, if there is no buffer, the completion of a disk write.
/// </summary>
internal readonly record struct ScheduledIoEvent(NodeId From, NodeId To, LinkId Link, byte[]? Buffer, int Length, Action? Written = null);

/// <summary>
/// A few complete nodes on virtual time. The network loses packets only between nodes that a test disconnects, and disk writes take no
/// time. For seeded fault injection, use tests/support/Virtual.
/// </summary>
/// <remarks>The cluster allocates nothing after warm-up, so that tests can measure the allocations of the nodes.</remarks>
internal abstract class IdealCluster<THost> : DiscreteEventScheduler<THost, ScheduledIoEvent>, IIdealNetwork where THost : IdealHost
{
    private const int InitialBufferCount = 512;
    private const int DatagramBytesMax = 9000;
    private static readonly TimeSpan HopLatency = TimeSpan.FromMicroseconds(50);

    /// <summary>Buffers of finished clusters, kept for reuse because a fuzzer creates thousands of clusters.</summary>
    private static readonly ConcurrentStack<byte[]> SharedBufferPool = new();

    private readonly Stack<byte[]> _buffers = new();

    protected IdealCluster(int nodes)
    {
        Table = new NodeTable(Enumerable.Range(1, nodes).Select(static id => new NodeId((ushort)id)));
        for (var i = 0; i < InitialBufferCount; i++)
            _buffers.Push(SharedBufferPool.TryPop(out var kept) ? kept : new byte[DatagramBytesMax]);
    }

    /// <summary>The table of all nodes. Node ids start at 1.</summary>
    public NodeTable Table { get; }

    /// <summary>The directed node pairs whose packets are dropped, as zero-based positions in the node table.</summary>
    public HashSet<(int From, int To)> BlockedPairs { get; } = [];

    public long DatagramCount { get; private set; }

    public THost this[int number] => Nodes[number - 1];

    /// <summary>Starts all nodes and runs until each has installed a view of all of them.</summary>
    public void StartAndFormRing()
    {
        foreach (var node in Nodes) node.Start();
        if (!RunUntil(
            () => Nodes.TrueForAll(node => node.Core.RingState == TotemState.Operational && node.Core.View?.Members.Count == Nodes.Count),
            TimeSpan.FromSeconds(2)))
            throw new InvalidOperationException("the nodes did not form a common view");
    }

    public virtual void SendDatagram(NodeId from, NodeId to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (BlockedPairs.Contains((from.Value - 1, to.Value - 1))) return;
        DatagramCount++;
        var buffer = _buffers.TryPop(out var free) ? free : new byte[DatagramBytesMax];
        datagram.CopyTo(buffer);
        Schedule(HopLatency, new ScheduledIoEvent(from, to, link, buffer, datagram.Length));
    }

    public void Write(NodeId node, Action written) => Schedule(TimeSpan.Zero, new ScheduledIoEvent(node, node, default, null, 0, written));

    /// <summary>Disposes all nodes and returns the buffers to the shared pool for the next cluster.</summary>
    protected void DisposeNodes()
    {
        foreach (var node in Nodes) node.Core.Dispose();
        foreach (var buffer in PendingEvents.Select(static arrival => arrival.Buffer).OfType<byte[]>().Concat(_buffers))
            SharedBufferPool.Push(buffer);
    }

    protected override void RunEvent(ScheduledIoEvent scheduledEvent)
    {
        var host = this[scheduledEvent.To.Value];
        if (host.IsUp && scheduledEvent.Written is { } written) written();
        else if (host.IsUp) host.Receive(scheduledEvent.From, scheduledEvent.Link, scheduledEvent.Buffer.AsSpan(0, scheduledEvent.Length));
        if (scheduledEvent.Buffer is { } buffer) _buffers.Push(buffer);
    }
}

/// <summary>The clock, network and disk that an <see cref="IdealCluster{THost}"/> provides to its hosts.</summary>
internal interface IIdealNetwork
{
    Instant Now { get; }

    void SendDatagram(NodeId from, NodeId to, LinkId link, ReadOnlySpan<byte> datagram);

    /// <summary>
    /// Simulates a disk write. The callback reports it as durable after the node has finished processing its current input.
    /// </summary>
    void Write(NodeId node, Action written);
}

/// <summary>
/// Executes the effects of one node of an <see cref="IdealCluster{THost}"/>. A test derives from this class to observe the node's events.
/// </summary>
internal abstract class IdealHost(IIdealNetwork network, NodeId id, NodeTable table) : INodeEffects, INodeObserver, ITimedNode
{
    public NodeId Id => id;

    /// <summary>The nodes in this node's configuration.</summary>
    public NodeTable Table { get; protected set; } = table;

    public IncarnationId Incarnation { get; protected init; } = new(1, 999UL + id.Value);

    public MembershipNode Core { get; private set; } = null!;   // set by Build before any test reads it

    /// <summary>Whether the node is running. While false, the node receives no packets and its timers do not fire.</summary>
    public bool IsUp { get; set; }

    public bool HasLeft { get; private set; }

    public Instant NextDeadline => IsUp ? Core.NextDeadline : Instant.Never;

    INodeObserver INodeEffects.Observer => this;

    protected Instant Now => network.Now;

    public void Start()
    {
        IsUp = true;
        Core.Start(Now, this);
    }

    public void OnTick() => Core.OnTick(Now, this);

    public void Receive(NodeId from, LinkId link, ReadOnlySpan<byte> datagram)
    {
        Core.OnDatagram(Now, link, Table.TryGetPosition(from, out _) ? from : null, datagram, this);
        Core.OnBatchEnd(Now, this);
    }

    public SubmitResult Submit(ReadOnlySpan<byte> payload, DeliveryLevel level = DeliveryLevel.Agreed)
    {
        var result = Core.Submit(Now, payload, level, this);
        Core.OnSubmitted(Now, this);
        return result;
    }

    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        foreach (var to in targets)
        {
            for (var at = 0; at < datagrams.Length; at += segmentBytes)
                network.SendDatagram(id, Table[to], link, datagrams.Slice(at, Math.Min(segmentBytes, datagrams.Length - at)));
        }
    }

    public void PersistQuorum(QuorumRecord record) => network.Write(id, () => Core.OnQuorumPersisted(Now, record, this));

    public void PersistTables(PersistedTableState record) => network.Write(id, () => Core.OnTablesPersisted(Now, record, this));

    public void PersistCheckpoints(StoredCheckpoints stored) => network.Write(id, () => Core.OnCheckpointsPersisted(Now, this));

    public void ReserveRingSequence(ulong upTo) => network.Write(id, () => Core.OnReserved(Now, upTo, this));

    public virtual void NeighboursChanged(NodeSet neighbours)
    {
        // The ideal cluster does not simulate tripwire connections.
    }

    public virtual void DiscardReceivedDatagrams()
    {
        // The ideal cluster has no socket buffers, so there is nothing to discard.
    }

    public virtual void LeaveCompleted() => HasLeft = true;

    /// <summary>Creates the node's protocol stack, with one vote per voter.</summary>
    protected void BuildProtocolStack(LinkOptions links, TotemOptions totem, NodeTable voters, ICipherSuite ciphers, int seed)
    {
        var quorum = new QuorumOptions { Self = id, Voters = [.. voters.ToNodeIds(voters.All).Select(static node => new Voter(node, 1))] };
        Core = new MembershipNode(
            new NodeStartOptions(links, totem, quorum, null, new CpgOptions { Self = id }, Incarnation, 0, 2048, seed), ciphers);
    }
}
