using System.Globalization;
using Membership.Daemon.Ring;
using Membership.Exploration.Hosts.Steering;
using Membership.Links;
using Membership.Linux;

namespace Membership.Exploration.Hosts.Daemons;

/// <summary>The in-memory network between the ring threads of one <see cref="World"/>. Datagrams arrive without delay.</summary>
internal sealed class MemoryNetwork(DeterministicRuntime world)
{
    private readonly Dictionary<int, MemoryTransport> _transports = [];

    /// <summary>The world that schedules the ring threads on this network.</summary>
    public DeterministicRuntime World => world;

    /// <summary>Creates the transport for the node at the given position in the node table.</summary>
    public MemoryTransport Open(int position) => _transports[position] = new MemoryTransport(this, position);

    /// <summary>Delivers a datagram to the target node, if that node's transport is open.</summary>
    public void DeliverDatagram(int from, int to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (_transports.TryGetValue(to, out var transport)) transport.EnqueueDatagram(from, link, datagram.ToArray());
    }

    /// <summary>
    /// Removes a node whose process has exited, and closes the other nodes' tripwires (crash detection connections) to it.
    /// </summary>
    public void Close(MemoryTransport transport)
    {
        if (_transports.TryGetValue(transport.Position, out var open) && open == transport) _transports.Remove(transport.Position);
        foreach (var other in _transports.Values) other.OnTripwireClosed(transport.Position);
    }
}

/// <summary>The in-memory transport on which one ring thread waits, receives and sends.</summary>
internal sealed class MemoryTransport : IRingTransport
{
    private readonly MemoryNetwork _network;
    private readonly Queue<(int From, LinkId Link, byte[] Bytes)> _receivedDatagrams = new();
    private readonly PollSet _wake = new(1);
    private readonly List<(MemoryFastPathConnection Connection, IRingClient Client)> _clientsAwaitingData = [];
    private NodeSet _closedTripwires = NodeSet.Empty;
    private bool _isDiscarded;
    private bool _isClosed;

    public MemoryTransport(MemoryNetwork network, int position) => (_network, Position) = (network, position);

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
        var thread = Thread
            ?? throw new InvalidOperationException(
                string.Create(CultureInfo.InvariantCulture, $"the node at position {Position} has no ring thread"));
        var until = nanoseconds is { } limit ? _network.World.Time.GetTimestamp() + limit : long.MaxValue;
        thread.Wait(
            () => _receivedDatagrams.Count > 0 || _closedTripwires.Count > 0
                || _clientsAwaitingData.Exists(static awaited => awaited.Connection.IsReadable)
                || _network.World.Time.GetTimestamp() >= until || IsReadable(wakeDescriptor), () => until);
        return IsReadable(wakeDescriptor);
    }

    /// <inheritdoc/>
    public void DispatchReadableClients()
    {
        List<(MemoryFastPathConnection Connection, IRingClient Client)> readable =
            [.. _clientsAwaitingData.Where(static awaited => awaited.Connection.IsReadable)];
        _clientsAwaitingData.RemoveAll(readable.Contains);
        foreach (var (_, client) in readable) client.OnReadable();
    }

    /// <summary>Registers a client that the ring thread calls once its fast-path connection is readable.</summary>
    public void NotifyWhenReadable(MemoryFastPathConnection connection, IRingClient client) =>
        _clientsAwaitingData.Add((connection, client));

    /// <inheritdoc/>
    public void Pause(TimeSpan time)
    {
        var until = _network.World.Time.GetTimestamp() + (long)time.TotalNanoseconds;
        Thread!.Wait(() => _network.World.Time.GetTimestamp() >= until, () => until);   // not null, because that thread is the caller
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
        if (_receivedDatagrams.Count == 0) return;
        while (!_isDiscarded && _receivedDatagrams.TryDequeue(out var datagram))
            handler.OnDatagram(datagram.Link, datagram.From, datagram.Bytes);
        handler.OnBatchEnd();
    }

    /// <inheritdoc/>
    public NodeSet CollectClosedTripwires(Instant now)
    {
        var closed = _closedTripwires;
        _closedTripwires = NodeSet.Empty;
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
            foreach (var target in targets)
                _network.DeliverDatagram(Position, target, link, datagrams[..Math.Min(segmentBytes, datagrams.Length)]);
        }
    }

    /// <inheritdoc/>
    public void Discard()
    {
        _isDiscarded = true;
        _receivedDatagrams.Clear();
    }

    /// <inheritdoc/>
    public void SetNeighbours(Instant now, NodeSet neighbours)
    {
    }

    /// <inheritdoc/>
    public void Reconfigure(Instant now, NodeTable nodes, IReadOnlyList<RingPeer> peers) =>
        throw new NotSupportedException("the in-memory network does not support changing the set of nodes");

    /// <inheritdoc/>
    public void OnTick(Instant now, IDatagramHandler handler)
    {
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (_isClosed) return;
        _isClosed = true;
        _network.Close(this);
        _wake.Dispose();
    }

    /// <summary>Queues a received datagram for the ring thread.</summary>
    public void EnqueueDatagram(int from, LinkId link, byte[] datagram) => _receivedDatagrams.Enqueue((from, link, datagram));

    /// <summary>Records that the tripwire (crash detection connection) to the node at the given position has closed.</summary>
    public void OnTripwireClosed(int position) => _closedTripwires = _closedTripwires.With(position);

    private bool IsReadable(int wake)
    {
        if (_isClosed) return false;
        _wake.Clear();
        var pollIndex = _wake.Add(wake, Libc.PollIn);
        _wake.Wait(0);
        return _wake.GetReadyEvents(pollIndex) != 0;
    }
}
