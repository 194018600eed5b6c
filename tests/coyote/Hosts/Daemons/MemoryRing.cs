using System.Globalization;
using Membership.Daemon.Ring;
using Membership.Exploration.Hosts.Steering;
using Membership.Links;
using Membership.Linux;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>The in-memory network between the ring threads of one <see cref="World"/>. Datagrams arrive without delay.</summary>
internal sealed class MemoryRing(World world)
{
    private readonly Dictionary<int, MemoryPorts> _ports = [];

    /// <summary>The world that schedules the ring threads on this network.</summary>
    public World World => world;

    /// <summary>Creates the transport for the node at the given position in the node table.</summary>
    public MemoryPorts Open(int position) => _ports[position] = new MemoryPorts(this, position);

    /// <summary>Delivers a datagram to the target node, if that node's transport is open.</summary>
    public void Carry(int from, int to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (_ports.TryGetValue(to, out var ports)) ports.Arrived(from, link, datagram.ToArray());
    }

    /// <summary>Removes a node whose process has exited, and closes the other nodes' tripwires (crash detection connections) to it.</summary>
    public void Close(MemoryPorts ports)
    {
        if (_ports.TryGetValue(ports.Position, out var open) && open == ports) _ports.Remove(ports.Position);
        foreach (var other in _ports.Values) other.Closed(ports.Position);
    }
}

/// <summary>The in-memory transport on which one ring thread waits, receives and sends.</summary>
internal sealed class MemoryPorts : IRingTransport
{
    private readonly MemoryRing _ring;
    private readonly Queue<(int From, LinkId Link, byte[] Bytes)> _waiting = new();
    private readonly PollSet _wake = new(1);
    private readonly List<(MemoryLane Lane, IRingClient Client)> _awaited = [];
    private NodeSet _closed = NodeSet.Empty;
    private bool _isDiscarded;
    private bool _isClosed;

    public MemoryPorts(MemoryRing ring, int position) => (_ring, Position) = (ring, position);

    /// <summary>The node's zero-based position in the node table.</summary>
    public int Position { get; }

    /// <summary>The ring thread that uses this transport.</summary>
    public Fiber? Thread { get; set; }

    /// <inheritdoc/>
    public IReadOnlyList<LinkCounters> Counters { get; } = [];

    /// <inheritdoc/>
    public NodeSet EstablishedTripwires => NodeSet.Empty;

    /// <inheritdoc/>
    public Instant NextDeadline => Instant.Never;

    /// <inheritdoc/>
    public void Open(Instant now, IDatagramHandler handler)
    {
    }

    /// <inheritdoc/>
    public bool Wait(int wakeDescriptor, long? nanoseconds)
    {
        var thread = Thread ?? throw new InvalidOperationException(string.Create(CultureInfo.InvariantCulture, $"the node at position {Position} has no ring thread"));
        var until = nanoseconds is { } limit ? _ring.World.Time.GetTimestamp() + limit : long.MaxValue;
        thread.Wait(() => _waiting.Count > 0 || _closed.Count > 0 || _awaited.Exists(static awaited => awaited.Lane.IsReadable) || _ring.World.Time.GetTimestamp() >= until || IsReadable(wakeDescriptor), () => until);
        return IsReadable(wakeDescriptor);
    }

    /// <inheritdoc/>
    public void DispatchReadableClients()
    {
        List<(MemoryLane Lane, IRingClient Client)> readable = [.. _awaited.Where(static awaited => awaited.Lane.IsReadable)];
        _awaited.RemoveAll(readable.Contains);
        foreach (var (_, client) in readable) client.OnReadable();
    }

    /// <summary>Registers a client that the ring thread calls once its fast-path connection is readable.</summary>
    public void Await(MemoryLane lane, IRingClient client) => _awaited.Add((lane, client));

    /// <inheritdoc/>
    public void Pause(TimeSpan time)
    {
        var until = _ring.World.Time.GetTimestamp() + (long)time.TotalNanoseconds;
        Thread!.Wait(() => _ring.World.Time.GetTimestamp() >= until, () => until);   // not null, because that thread is the caller
    }

    /// <inheritdoc/>
    public NodeSet Receive(IDatagramHandler handler)
    {
        ReceivePending(handler);
        return NodeSet.Empty;
    }

    /// <inheritdoc/>
    public void ReceivePending(IDatagramHandler handler)
    {
        _isDiscarded = false;
        if (_waiting.Count == 0) return;
        while (!_isDiscarded && _waiting.TryDequeue(out var datagram)) handler.OnDatagram(datagram.Link, datagram.From, datagram.Bytes);
        handler.OnBatchEnd();
    }

    /// <inheritdoc/>
    public NodeSet CollectClosedTripwires(Instant now)
    {
        var closed = _closed;
        _closed = NodeSet.Empty;
        return closed;
    }

    /// <summary>The id of the key that encrypted the last sent datagram, taken from the datagram's unencrypted header.</summary>
    public byte LastKeyId { get; private set; }

    /// <inheritdoc/>
    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        LastKeyId = datagrams[2];
        for (; !datagrams.IsEmpty; datagrams = datagrams[Math.Min(segmentBytes, datagrams.Length)..])
        {
            foreach (var target in targets) _ring.Carry(Position, target, link, datagrams[..Math.Min(segmentBytes, datagrams.Length)]);
        }
    }

    /// <inheritdoc/>
    public void Discard()
    {
        _isDiscarded = true;
        _waiting.Clear();
    }

    /// <inheritdoc/>
    public void SetNeighbours(Instant now, NodeSet neighbours)
    {
    }

    /// <inheritdoc/>
    public void Reconfigure(Instant now, NodeTable nodes, IReadOnlyList<RingPeer> peers) => throw new NotSupportedException("the in-memory network does not support changing the set of nodes");

    /// <inheritdoc/>
    public void OnTick(Instant now, IDatagramHandler handler)
    {
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (_isClosed) return;
        _isClosed = true;
        _ring.Close(this);
        _wake.Dispose();
    }

    /// <summary>Queues a received datagram for the ring thread.</summary>
    public void Arrived(int from, LinkId link, byte[] datagram) => _waiting.Enqueue((from, link, datagram));

    /// <summary>Records that the tripwire (crash detection connection) to the node at the given position has closed.</summary>
    public void Closed(int position) => _closed = _closed.With(position);

    private bool IsReadable(int wake)
    {
        if (_isClosed) return false;
        _wake.Clear();
        var place = _wake.Add(wake, Libc.PollIn);
        _wake.Wait(0);
        return _wake.GetReadyEvents(place) != 0;
    }
}
