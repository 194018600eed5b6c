using System.Globalization;
using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Exploration.Hosts.Steering;
using Membership.Links;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>The network between ring threads of one world: what is sent is there at once.</summary>
internal sealed class MemoryRing(World world)
{
    private readonly Dictionary<int, MemoryPorts> _ports = [];

    /// <summary>The world.</summary>
    public World World => world;

    /// <summary>Ports of a node.</summary>
    public MemoryPorts Open(int position) => _ports[position] = new MemoryPorts(this, position);

    /// <summary>Carries a datagram.</summary>
    public void Carry(int from, int to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (_ports.TryGetValue(to, out var ports)) ports.Arrived(from, link, datagram.ToArray());
    }

    /// <summary>A node's process is gone.</summary>
    public void Close(MemoryPorts ports)
    {
        if (_ports.TryGetValue(ports.Position, out var open) && open == ports) _ports.Remove(ports.Position);
        foreach (var other in _ports.Values) other.Closed(ports.Position);
    }
}

/// <summary>What one ring thread waits on and sends through.</summary>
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

    /// <summary>Of the node.</summary>
    public int Position { get; }

    /// <summary>The thread that uses them.</summary>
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
        var thread = Thread ?? throw new InvalidOperationException(string.Create(CultureInfo.InvariantCulture, $"node at {Position} has no thread"));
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

    /// <summary>Has the ring thread call a client once its lane can be read from.</summary>
    public void Await(MemoryLane lane, IRingClient client) => _awaited.Add((lane, client));

    /// <inheritdoc/>
    public void Pause(TimeSpan time)
    {
        var until = _ring.World.Time.GetTimestamp() + (long)time.TotalNanoseconds;
        Thread!.Wait(() => _ring.World.Time.GetTimestamp() >= until, () => until);   // the thread that calls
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

    /// <summary>The key under which it sealed last, by the clear header of what it sent.</summary>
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
    public void Reconfigure(Instant now, NodeTable nodes, IReadOnlyList<RingPeer> peers) => throw new NotSupportedException("the nodes of a world are those of its start");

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

    /// <summary>A datagram came.</summary>
    public void Arrived(int from, LinkId link, byte[] datagram) => _waiting.Enqueue((from, link, datagram));

    /// <summary>The tripwire to a node closed.</summary>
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
