using System.Runtime.InteropServices;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>An established tripwire to a peer.</summary>
/// <param name="ConnectedAt">When this node saw it established.</param>
/// <param name="AnsweredAt">When the peer's kernel last answered on it. The process that owns the other end existed then.</param>
internal readonly record struct TripwireState(Instant ConnectedAt, Instant AnsweredAt);

/// <summary>
/// Maintains tripwires: idle TCP connections to the ring neighbours, on the same port numbers as the links. They carry no data and exist
/// only to detect crashes. When a process dies, its kernel closes the connections, and the neighbours notice within a millisecond.
/// </summary>
/// <remarks>
/// Use only on the ring thread. All descriptors share one epoll instance, which the ring loop polls. A closed connection is only a hint and
/// never proof of a failure, because anyone can forge a TCP segment. Connections to former neighbours stay open, because closing them would
/// look like a crash to a healthy peer. Each configured node has at most one outgoing and one accepted connection, in arrays sized for the
/// largest cluster. A newly accepted connection replaces the node's older one. Connections from other sources are closed immediately.
/// </remarks>
internal sealed unsafe class Tripwires : IDisposable
{
    private const int ListenBacklog = 16;

    private const uint DisconnectEvents = Libc.EpollIn | Libc.EpollRdHup;

    /// <summary>
    /// The idle time before the first TCP keepalive probe. With three unanswered probes one second apart, a connection to a dead host
    /// closes after 7 s.
    /// </summary>
    private const int KeepAliveIdleSeconds = 4;

    private const int KeepAliveProbeCount = 3;

    /// <summary>The maximum number of connections accepted from one listener per loop iteration.</summary>
    private const int AcceptsPerIteration = 16;

    private readonly IReadOnlyList<PeerAddressBook> _addressBooks;
    private readonly TimeSpan _reconnectInterval;
    private readonly TimeSpan _bindRetryInterval;
    private readonly Listener[] _listeners;
    private readonly Epoll _epoll = new(LinkId.LinksPerNodeMax + (2 * NodeTable.NodesMax));   // The maximum number of open descriptors.
    private OutgoingConnection[] _outgoing = CreateOutgoingSlots();
    private AcceptedConnection[] _accepted = CreateAcceptedSlots();
    private int _selfPosition;
    private int _nodeCount;
    private NodeSet _neighbours;
    private Instant _nextListenAt = Instant.Never;
    private Instant _nextAcceptAt = Instant.Never;

    public Tripwires(IReadOnlyList<PeerAddressBook> books, int self, int nodes, TimeSpan retry, TimeSpan bindRetry)
    {
        _addressBooks = books;
        _selfPosition = self;
        _nodeCount = nodes;
        _reconnectInterval = retry;
        _bindRetryInterval = bindRetry;
        _listeners = new Listener[books.Count];
        for (var i = 0; i < _listeners.Length; i++) _listeners[i].Descriptor = -1;
    }

    private enum Stage
    {
        Idle,
        Connecting,
        ConnectedNodes,
    }

    /// <summary>The epoll descriptor, which becomes readable when <see cref="CollectDisconnectedNodes"/> has events to process.</summary>
    public int Descriptor => _epoll.Descriptor;

    /// <summary>The nodes with an established incoming or outgoing connection. Used for status and tests.</summary>
    public NodeSet ConnectedNodes
    {
        get
        {
            var established = NodeSet.Empty;
            for (var i = 0; i < _nodeCount; i++)
            {
                if (_outgoing[i].Stage is Stage.ConnectedNodes) established = established.With(i);
                if (_accepted[i].Descriptor >= 0 && _accepted[i].PeerPosition != PeerAddressBook.NoPeer)
                    established = established.With(_accepted[i].PeerPosition);
            }

            return established;
        }
    }

    /// <summary>The time at which <see cref="OnTick"/> must be called next.</summary>
    public Instant NextDeadline
    {
        get
        {
            var next = _nextListenAt < _nextAcceptAt ? _nextListenAt : _nextAcceptAt;
            foreach (var position in _neighbours)
            {
                if (_outgoing[position].Stage is not Stage.ConnectedNodes && _outgoing[position].NextAttemptAt < next)
                    next = _outgoing[position].NextAttemptAt;
            }

            return next;
        }
    }

    /// <summary>Sets the ring neighbours to which outgoing connections are maintained.</summary>
    public void SetNeighbours(Instant now, NodeSet neighbours)
    {
        foreach (var position in neighbours - _neighbours) _outgoing[position].NextAttemptAt = now;
        _neighbours = neighbours.Without(_selfPosition);
    }

    /// <summary>
    /// Applies a new node table. Keeps the connections to remaining nodes, even if their addresses changed, and closes those to removed
    /// nodes.
    /// </summary>
    public void Reconfigure(NodeTable oldNodes, NodeTable nodes)
    {
        var (outgoing, accepted) = (_outgoing, _accepted);
        (_outgoing, _accepted) = (CreateOutgoingSlots(), CreateAcceptedSlots());
        var neighbours = NodeSet.Empty;
        for (var i = 0; i < oldNodes.Count; i++)
        {
            if (!nodes.TryGetPosition(oldNodes[i], out var position))
            {
                Close(ref outgoing[i].Descriptor);
                continue;
            }

            _outgoing[position] = outgoing[i];
            if (_neighbours.Contains(i)) neighbours = neighbours.With(position);
        }

        (_neighbours, _selfPosition, _nodeCount) = (neighbours, nodes.GetPosition(oldNodes[_selfPosition]), nodes.Count);
        // Connections from unidentified peers get the remaining slots.
        foreach (var connection in accepted.Where(static connection => connection.Descriptor >= 0)
            .OrderByDescending(static connection => connection.PeerPosition))
            KeepAcceptedConnection(connection, oldNodes, nodes);
    }

    /// <summary>Retries the listeners and outgoing connections that are due.</summary>
    public void OnTick(Instant now, IDatagramHandler handler)
    {
        if (now >= _nextListenAt) Listen(now, handler);
        if (now >= _nextAcceptAt) WatchListeners(now);
        foreach (var position in _neighbours)
        {
            ref var connection = ref _outgoing[position];
            if (connection.Stage is Stage.ConnectedNodes || now < connection.NextAttemptAt) continue;
            Close(ref connection.Descriptor);
            Connect(now, position);
        }
    }

    /// <summary>Processes the pending socket events and returns the nodes that closed an established connection in order.</summary>
    public NodeSet CollectDisconnectedNodes(Instant now)
    {
        var ready = _epoll.PollReady();
        var broken = NodeSet.Empty;
        for (var i = 0; i < _nodeCount; i++)
        {
            if (ready.Contains(_accepted[i].Descriptor))
            {
                if (_accepted[i].PeerPosition != PeerAddressBook.NoPeer && IsClosedInOrder(_accepted[i].Descriptor))
                    broken = broken.With(_accepted[i].PeerPosition);
                Close(ref _accepted[i].Descriptor);
            }

            if (!ready.Contains(_outgoing[i].Descriptor)) continue;
            if (_outgoing[i].Stage is Stage.Connecting)
            {
                FinishConnecting(now, i);
                continue;
            }

            if (IsClosedInOrder(_outgoing[i].Descriptor)) broken = broken.With(i);
            Close(ref _outgoing[i].Descriptor);
            _outgoing[i].Stage = Stage.Idle;
            _outgoing[i].NextAttemptAt = now + _reconnectInterval;
        }

        // Accept last, because a new connection may reuse the number of a descriptor that was reported ready and then closed above.
        for (var link = 0; link < _listeners.Length; link++)
        {
            if (ready.Contains(_listeners[link].Descriptor)) Accept(link, now);
        }

        return broken;
    }

    /// <summary>Returns the state of the connection to a peer's listener, or null if there is none.</summary>
    /// <remarks>An accepted connection does not count, because any program on the peer's host may have opened it.</remarks>
    public TripwireState? Inspect(Instant now, int position) =>
        _outgoing[position] is { Stage: Stage.ConnectedNodes } connection
        && Libc.GetTimeSinceTcpAcknowledgement(connection.Descriptor) is { } silence
            ? new TripwireState(connection.ConnectedAt, now + -silence)
            : null;

    /// <summary>Has the kernel probe that connection every second, or at its usual interval again.</summary>
    public void SetProbing(int position, bool isProbing)
    {
        if (_outgoing[position] is { Stage: Stage.ConnectedNodes, Descriptor: var descriptor })
            Libc.TrySetSocketOption(descriptor, Libc.SolTcp, Libc.TcpKeepIdle, isProbing ? 1 : KeepAliveIdleSeconds);
    }

    /// <summary>Closes all listeners and connections, just as the kernel does when the process dies.</summary>
    public void Dispose()
    {
        for (var i = 0; i < _listeners.Length; i++) Close(ref _listeners[i].Descriptor);
        for (var i = 0; i < _nodeCount; i++)
        {
            Close(ref _outgoing[i].Descriptor);
            Close(ref _accepted[i].Descriptor);
        }

        _epoll.Dispose();
    }

    /// <summary>
    /// Opens the listeners that are not open yet. A failure is retried later, and is reported again only when the errno changes.
    /// </summary>
    public void Listen(Instant now, IDatagramHandler handler)
    {
        _nextListenAt = Instant.Never;
        for (var link = 0; link < _listeners.Length; link++)
        {
            ref var listener = ref _listeners[link];
            if (listener.Descriptor >= 0 || !_addressBooks[link][_selfPosition].IsKnown) continue;
            var errno = TryListen(_addressBooks[link], out listener.Descriptor);
            if (errno != 0) _nextListenAt = now + _bindRetryInterval;
            if (errno != 0 && errno != listener.Errno)
                handler.OnHostEvent(
                    new RingHostEvent.TripwireListenFailed(new LinkId((byte)link), _addressBooks[link][_selfPosition].ToString(), errno));
            listener.Errno = errno;
        }

        WatchListeners(now);
    }

    /// <summary>Moves a link's listener to the current local address. TCP keepalive ends the connections of the old one.</summary>
    public void Rebind(Instant now, LinkId link, IDatagramHandler handler)
    {
        Close(ref _listeners[link.Index].Descriptor);
        Listen(now, handler);
    }

    /// <summary>A reset or a keepalive timeout comes from a firewall or an outage, which the peer may survive.</summary>
    private static bool IsClosedInOrder(int descriptor) => Libc.GetSocketOption(descriptor, Libc.SolSocket, Libc.SoError) == 0;

    private void WatchListeners(Instant now)
    {
        _nextAcceptAt = Instant.Never;
        foreach (var listener in _listeners)
        {
            if (listener.Descriptor >= 0 && !_epoll.TryWatch(listener.Descriptor, Libc.EpollIn)) _nextAcceptAt = now + _reconnectInterval;
        }
    }

    private void Close(ref int descriptor)
    {
        if (descriptor < 0) return;
        _epoll.Unwatch(descriptor);
        _ = Libc.Close(descriptor);
        descriptor = -1;
    }

    private int TryListen(PeerAddressBook book, out int descriptor)
    {
        descriptor = CreateTcpSocket(book[_selfPosition].Family);
        if (descriptor < 0) return Libc.Errno;
        Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoReuseAddr, 1);
        if (book[_selfPosition].IsV6) Libc.TrySetSocketOption(descriptor, Libc.SolIpv6, Libc.Ipv6V6Only, 1);
        if (Libc.Bind(descriptor, book.GetNativeAddress(_selfPosition), (uint)book[_selfPosition].SockaddrBytes) == 0
            && Libc.Listen(descriptor, ListenBacklog) == 0)
            return 0;
        var errno = Libc.Errno;
        Close(ref descriptor);
        return errno;
    }

    private void Accept(int link, Instant now)
    {
        var name = stackalloc byte[Libc.AddressBytes];
        for (var accepted = 0; accepted < AcceptsPerIteration; accepted++)
        {
            var length = (uint)Libc.AddressBytes;
            var descriptor = Libc.Accept(_listeners[link].Descriptor, name, &length, Libc.SockNonblockCloexec);
            if (descriptor < 0)
            {
                if (Libc.Errno == Libc.Eagain) return;

                // After an error such as running out of descriptors, the connection stays in the backlog and the listener stays ready.
                // Polling it now would busy-loop.
                _epoll.Unwatch(_listeners[link].Descriptor);
                _nextAcceptAt = now + _reconnectInterval;
                return;
            }

            var isPeer = SocketEndpoint.TryRead(new ReadOnlySpan<byte>(name, (int)length), out var source)
                & _addressBooks[link].TryFindPeerByHost(source, out var peerPosition);
            var slot = isPeer ? FindSlot(peerPosition) : PeerAddressBook.NoPeer;
            if (slot == PeerAddressBook.NoPeer || !_epoll.TryWatch(descriptor, DisconnectEvents))
            {
                Close(ref descriptor);
                continue;
            }

            EnableKeepAlive(descriptor);
            Close(ref _accepted[slot].Descriptor);
            _accepted[slot] = new AcceptedConnection { Descriptor = descriptor, PeerPosition = peerPosition };
        }
    }

    private void KeepAcceptedConnection(AcceptedConnection connection, NodeTable oldNodes, NodeTable nodes)
    {
        var peerPosition = PeerAddressBook.NoPeer;
        var isRemoved = connection.PeerPosition != PeerAddressBook.NoPeer
            && !nodes.TryGetPosition(oldNodes[connection.PeerPosition], out peerPosition);
        var slot = isRemoved ? PeerAddressBook.NoPeer : FindSlot(peerPosition);
        connection.PeerPosition = peerPosition;
        if (slot == PeerAddressBook.NoPeer) Close(ref connection.Descriptor);
        else _accepted[slot] = connection;
    }

    /// <summary>
    /// Returns the slot for an accepted connection. An identified peer uses its node table position. If several nodes share an IP address,
    /// the peer is unknown and any free slot is used; the connection is then kept only so that the peer can detect a crash of this node.
    /// </summary>
    private int FindSlot(int peerPosition)
    {
        if (peerPosition == _selfPosition) return PeerAddressBook.NoPeer;
        if (peerPosition != PeerAddressBook.NoPeer) return peerPosition;
        for (var i = 0; i < _nodeCount; i++)
        {
            if (_accepted[i].Descriptor < 0) return i;
        }

        return PeerAddressBook.NoPeer;
    }

    /// <summary>
    /// Starts connecting to a peer, rotating through the links. An attempt that has not succeeded by the next retry is abandoned.
    /// </summary>
    private void Connect(Instant now, int position)
    {
        ref var connection = ref _outgoing[position];
        connection.NextAttemptAt = now + _reconnectInterval;
        connection.Stage = Stage.Idle;
        var book = _addressBooks[(int)(connection.Attempts++ % _addressBooks.Count)];
        if (!book[position].IsKnown || !book[_selfPosition].IsKnown) return;
        connection.Descriptor = CreateTcpSocket(book[position].Family);
        if (connection.Descriptor < 0) return;

        // Bind to this link's local address, with any port, so that the peer can identify this node.
        var localAddress = stackalloc byte[Libc.AddressBytes];
        (book[_selfPosition] with { Port = 0 }).Write(new Span<byte>(localAddress, Libc.AddressBytes));
        var isBound = Libc.Bind(connection.Descriptor, localAddress, (uint)book[_selfPosition].SockaddrBytes) == 0;
        var hasBegun = isBound
            && (Libc.Connect(connection.Descriptor, book.GetNativeAddress(position), (uint)book[position].SockaddrBytes) == 0
                || Libc.Errno == Libc.Einprogress);
        if (!hasBegun || !_epoll.TryWatch(connection.Descriptor, Libc.EpollOut))
        {
            Close(ref connection.Descriptor);
            return;
        }

        EnableKeepAlive(connection.Descriptor);
        connection.Stage = Stage.Connecting;
    }

    /// <summary>
    /// Enables TCP keepalive, so that a connection to a powered-off host closes. A connection that stays open while the node is silent then
    /// indicates a frozen process.
    /// </summary>
    private static void EnableKeepAlive(int descriptor)
    {
        Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoKeepAlive, 1);
        Libc.TrySetSocketOption(descriptor, Libc.SolTcp, Libc.TcpKeepIdle, KeepAliveIdleSeconds);
        Libc.TrySetSocketOption(descriptor, Libc.SolTcp, Libc.TcpKeepInterval, 1);
        Libc.TrySetSocketOption(descriptor, Libc.SolTcp, Libc.TcpKeepCount, KeepAliveProbeCount);
    }

    private void FinishConnecting(Instant now, int position)
    {
        ref var connection = ref _outgoing[position];
        if (Libc.GetSocketOption(connection.Descriptor, Libc.SolSocket, Libc.SoError) == 0
            && _epoll.TryWatch(connection.Descriptor, DisconnectEvents))
        {
            (connection.Stage, connection.ConnectedAt) = (Stage.ConnectedNodes, now);
            return;
        }

        Close(ref connection.Descriptor);
        connection.Stage = Stage.Idle;
    }

    private static OutgoingConnection[] CreateOutgoingSlots() =>
        [.. Enumerable.Repeat(new OutgoingConnection { Descriptor = -1 }, NodeTable.NodesMax)];

    private static AcceptedConnection[] CreateAcceptedSlots() =>
        [.. Enumerable.Repeat(new AcceptedConnection { Descriptor = -1 }, NodeTable.NodesMax)];

    private static int CreateTcpSocket(int family) => Libc.Socket(family, Libc.SockStream | Libc.SockNonblockCloexec, 0);

    [StructLayout(LayoutKind.Auto)]
    private struct Listener
    {
        public int Descriptor;
        public int Errno;
    }

    [StructLayout(LayoutKind.Auto)]
    private struct OutgoingConnection
    {
        public int Descriptor;
        public Stage Stage;
        public long Attempts;
        public Instant NextAttemptAt;
        public Instant ConnectedAt;
    }

    [StructLayout(LayoutKind.Auto)]
    private struct AcceptedConnection
    {
        public int Descriptor;
        public int PeerPosition;
    }
}
