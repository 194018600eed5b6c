using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>Processes received datagrams on the ring thread. Each span points directly into the receive buffer.</summary>
internal interface IDatagramHandler
{
    /// <summary>
    /// Processes one datagram. <paramref name="position"/> is the node table position of the node at the source address, or
    /// <see cref="PeerAddressBook.NoPeer"/>.
    /// </summary>
    void OnDatagram(LinkId link, int position, ReadOnlySpan<byte> datagram);

    /// <summary>Returns true if the link to the node has been working in both directions until now.</summary>
    bool IsLinkUp(LinkId link, int position) => true;

    /// <summary>Processes a datagram that claims to be from a node but arrived on a route other than that node's current one.</summary>
    /// <param name="link">The link that the datagram's header names.</param>
    /// <param name="position">The node table position of the claimed sender.</param>
    /// <param name="isUnknownSender">
    /// True if the sender's incarnation is not known yet and the source address is not configured for that node.
    /// </param>
    /// <param name="datagram">The datagram as it was received.</param>
    /// <returns>True if the datagram is authentic and fresh, which proves that the node is reachable on that route.</returns>
    bool TryVerifyNewRoute(LinkId link, int position, bool isUnknownSender, ReadOnlySpan<byte> datagram)
    {
        OnDatagram(link, PeerAddressBook.NoPeer, datagram);
        return false;
    }

    /// <summary>Signals that all datagrams from one receive call have been dispatched.</summary>
    void OnBatchEnd();

    /// <summary>Reports a socket event that is relevant to operators.</summary>
    void OnHostEvent(RingHostEvent hostEvent);
}

/// <summary>
/// Manages the UDP sockets of one node: binds them, receives and splits batches, sends, and applies injected packet loss.
/// </summary>
/// <remarks>
/// After <see cref="Open"/>, use only on the ring thread. A link whose address cannot be bound is down and is retried. No other address is
/// ever bound instead.
/// </remarks>
internal sealed partial class DatagramIo : IDisposable
{
    /// <summary>
    /// The maximum number of receive calls per link in one loop iteration. The limit keeps heavy traffic from starving timers and commands.
    /// </summary>
    public const int BatchesPerIteration = 64;

    private readonly PeerAddressBook[] _addressBooks;
    private readonly LinkSocket[] _sockets;
    private readonly int[] _pollIndexes;
    private readonly int[] _bindErrno;
    private readonly bool[] _isSegmentationFailureReported;
    private int _selfPosition;
    private readonly TimeSpan _bindRetryInterval;
    private readonly PacketLossInjector? _faults;
    private readonly Action? _routeChanged;
    private readonly ReceiveBuffers _buffers = new();
    private Instant _nextBindAt = Instant.Never;
    private Instant _now;
    private bool _discarded;

    /// <summary>Sets up the state of each link without opening any sockets.</summary>
    public DatagramIo(NodeTable nodes, RingHostOptions options, PacketLossInjector? faults)
    {
        (_nodes, _selfPosition) = (nodes, nodes.GetPosition(options.Self));
        _bindRetryInterval = options.BindRetryInterval;
        _faults = faults;
        _routeChanged = options.RouteChanged;
        var links = options.Peers[0].Links.Count;
        _addressBooks = new PeerAddressBook[links];
        _sockets = new LinkSocket[links];
        _pollIndexes = new int[links];
        _bindErrno = new int[links];
        _isSegmentationFailureReported = new bool[links];
        for (byte i = 0; i < links; i++)
        {
            _addressBooks[i] = new PeerAddressBook(nodes, options.Peers, new LinkId(i));
            _sockets[i] = new LinkSocket(new LinkId(i), _addressBooks[i], _selfPosition) { Dscp = options.Dscp };
        }

        Counters = [.. _sockets.Select(socket => socket.Counters)];
    }

    /// <summary>The socket counters, indexed by link.</summary>
    public IReadOnlyList<LinkCounters> Counters { get; }

    /// <summary>The peer address books, indexed by link.</summary>
    public IReadOnlyList<PeerAddressBook> AddressBooks => _addressBooks;

    /// <summary>The time of the next bind retry, or <see cref="Instant.Never"/> if all links are bound.</summary>
    public Instant NextDeadline => _nextBindAt;

    /// <summary>
    /// Binds as many links as possible. An address that is not assigned to this host yet is not fatal, because after a power failure
    /// servers start before their switches.
    /// </summary>
    /// <exception cref="LinkBindException">No link can be bound, and no link is merely waiting for its address to be assigned.</exception>
    public void Open(Instant now, IDatagramHandler handler)
    {
        _now = now;
        BindUnboundLinks(now, handler);
        if (_sockets.Any(socket => socket.IsOpen) || _bindErrno.Contains(Libc.Eaddrnotavail)) return;
        if (_addressBooks.Any(book => !book[_selfPosition].IsKnown)) return;   // The host name may resolve later.
        var causes = string.Join(
            "; ", _sockets.Select((_, i) => $"link {new LinkId((byte)i)} {FormatLocalAddress(i)}: {Libc.Describe(_bindErrno[i])}"));
        throw new LinkBindException(
            $"Cannot bind any link address of this node: {causes}. The daemon is stopping. Check that this node's configured addresses "
                + "are assigned to this host (ip address) and that no other daemon uses the ports (ss -lun).");
    }

    /// <summary>Applies a new set of nodes or addresses.</summary>
    /// <param name="self">The local node's position in the new node table.</param>
    public void Reconfigure(NodeTable nodes, IReadOnlyList<RingPeer> peers, int self)
    {
        _selfPosition = self;
        _nodes = nodes;
        foreach (var book in _addressBooks) book.Reconfigure(nodes, peers);
        foreach (var socket in _sockets) socket.Reconfigure(self);
    }

    /// <summary>Moves a link's socket to another local address.</summary>
    public void Rebind(Instant now, LinkId link, in SocketEndpoint address, IDatagramHandler handler)
    {
        _sockets[link.Index].Close();
        _addressBooks[link.Index].SetLocalAddress(_selfPosition, address);
        BindUnboundLinks(now, handler);
    }

    /// <summary>Tries to bind the unbound links if a retry is due, and stops seeking the peers whose link is up.</summary>
    public void OnTick(Instant now, IDatagramHandler handler)
    {
        _now = now;
        if (now >= _nextBindAt) BindUnboundLinks(now, handler);
        for (byte link = 0; link < _addressBooks.Length; link++)
        {
            foreach (var position in _addressBooks[link].SoughtPeers)
            {
                if (handler.IsLinkUp(new LinkId(link), position)) _addressBooks[link].SetCandidates(position, []);
            }
        }
    }

    /// <summary>Adds the open sockets to the poll set of the current loop iteration.</summary>
    public void AddSocketsToPollSet(PollSet poll)
    {
        for (var i = 0; i < _sockets.Length; i++)
        {
            if (_sockets[i].IsOpen) _pollIndexes[i] = poll.Add(_sockets[i].Descriptor, Libc.PollIn);
        }
    }

    /// <summary>Drains the ready sockets batch by batch. Returns the nodes for which ICMP reported an unreachable port.</summary>
    public NodeSet Receive(PollSet poll, IDatagramHandler handler)
    {
        var unreachable = NodeSet.Empty;
        for (var i = 0; i < _sockets.Length; i++)
        {
            if (!_sockets[i].IsOpen) continue;
            var returned = poll.GetReadyEvents(_pollIndexes[i]);
            if ((returned & Libc.PollErr) != 0)
            {
                // Ignore errors on a link that was already down. Otherwise a firewall that rejects one link would speed up failure
                // detection on the other links too.
                foreach (var position in _sockets[i].ReadPortUnreachableNodes())
                {
                    if (handler.IsLinkUp(_sockets[i].Counters.Link, position)) unreachable = unreachable.With(position);
                }
            }

            if ((returned & Libc.PollIn) != 0) ReceiveAll(_sockets[i], _addressBooks[i], handler);
        }

        return unreachable;
    }

    /// <summary>
    /// Drains every open socket, whether or not it was polled as ready. After a stall, queued datagrams must be processed before timeouts
    /// are evaluated.
    /// </summary>
    public void ReceivePending(IDatagramHandler handler)
    {
        for (var i = 0; i < _sockets.Length; i++)
        {
            if (_sockets[i].IsOpen) ReceiveAll(_sockets[i], _addressBooks[i], handler);
        }
    }

    /// <summary>
    /// Sends datagrams of <paramref name="segmentBytes"/> bytes each (the last may be shorter) to each target on one link.
    /// </summary>
    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        if (_faults is { IsEmpty: false }) TransmitWithFaults(link, targets, datagrams, segmentBytes);
        else Send(link, targets, datagrams, segmentBytes);
    }

    /// <summary>Discards the datagrams queued on all sockets and the rest of the batch that is being dispatched.</summary>
    public void DiscardQueuedDatagrams()
    {
        _discarded = true;
        foreach (var socket in _sockets)
        {
            if (socket.IsOpen) socket.DiscardQueuedDatagrams();
        }
    }

    public void Dispose()
    {
        foreach (var socket in _sockets) socket.Dispose();
        foreach (var book in _addressBooks) book.Dispose();
        _buffers.Dispose();
    }

    private void ReceiveAll(LinkSocket socket, PeerAddressBook book, IDatagramHandler handler)
    {
        for (var batch = 0; batch < BatchesPerIteration; batch++)
        {
            var messages = socket.Receive(_buffers);
            if (messages == 0) return;
            _discarded = false;
            for (var message = 0; message < messages && !_discarded; message++) DispatchMessage(message, socket.Counters, book, handler);
            handler.OnBatchEnd();
            if (messages < ReceiveBuffers.Capacity) return;
        }
    }

    private void DispatchMessage(int message, LinkCounters counters, PeerAddressBook book, IDatagramHandler handler)
    {
        if (_buffers.IsTruncated(message)) return; // Larger than any valid datagram of this protocol.
        var position = _buffers.TryGetSource(message, out var source) ? book.FindPeer(source) : PeerAddressBook.NoPeer;
        var segmentBytes = _buffers.GetSegmentSize(message);
        var rest = _buffers.GetMessageBytes(message);
        counters.BytesReceived += rest.Length;
        do
        {
            var datagram = rest[..Math.Min(segmentBytes, rest.Length)];
            rest = rest[datagram.Length..];
            counters.DatagramsReceived++;
            if (position == PeerAddressBook.NoPeer) counters.UnknownSourceDatagrams++;
            if (_faults is { IsEmpty: false } && _faults.ShouldDrop(counters.Link, position, FaultDirection.In))
                counters.FaultInjectionDrops++;
            else if (position == PeerAddressBook.NoPeer || book.HasRouteOverrides || !CleartextHeader.IsForLink(datagram, counters.Link))
                DispatchWithRouteCheck(new PeerRoute(counters.Link, source), position, datagram, handler);
            else handler.OnDatagram(counters.Link, position, datagram);
        }
        while (!rest.IsEmpty && !_discarded);
    }

    private void TransmitWithFaults(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        for (; !datagrams.IsEmpty; datagrams = datagrams[Math.Min(segmentBytes, datagrams.Length)..])
        {
            var reached = targets;
            foreach (var position in targets)
            {
                if (!_faults!.ShouldDrop(link, position, FaultDirection.Out)) continue; // Not null: the caller has checked.
                reached = reached.Without(position);
                Counters[link.Index].FaultInjectionDrops++;
            }

            Send(link, reached, datagrams[..Math.Min(segmentBytes, datagrams.Length)], segmentBytes);
        }
    }

    private void BindUnboundLinks(Instant now, IDatagramHandler handler)
    {
        _nextBindAt = Instant.Never;
        for (var i = 0; i < _sockets.Length; i++)
        {
            if (_sockets[i].IsOpen || !_addressBooks[i][_selfPosition].IsKnown) continue;
            var link = new LinkId((byte)i);
            var errno = _sockets[i].Open();
            if (errno == 0)
            {
                if (_bindErrno[i] != 0) handler.OnHostEvent(new RingHostEvent.LinkBound(link, FormatLocalAddress(i)));
                if (_sockets[i].GrantedReceiveBufferBytes < LinkSocket.BufferBytes)
                    handler.OnHostEvent(
                        new RingHostEvent.SmallSocketBuffer(link, LinkSocket.BufferBytes, _sockets[i].GrantedReceiveBufferBytes));
            }
            else
            {
                _nextBindAt = now + _bindRetryInterval;
                if (errno != _bindErrno[i])
                    handler.OnHostEvent(new RingHostEvent.LinkNotBound(link, FormatLocalAddress(i), errno, Libc.Message(errno)));
            }

            _bindErrno[i] = errno;
        }
    }

    /// <summary>Reports, once per link, that UDP segmentation offload has been disabled.</summary>
    public void ReportSegmentationDisabled(IDatagramHandler handler)
    {
        for (var i = 0; i < _sockets.Length; i++)
        {
            if (_sockets[i].SegmentationErrno == 0 || _isSegmentationFailureReported[i]) continue;
            _isSegmentationFailureReported[i] = true;
            handler.OnHostEvent(new RingHostEvent.SegmentationDisabled(new LinkId((byte)i), _sockets[i].SegmentationErrno));
        }
    }

    private string FormatLocalAddress(int link) => _addressBooks[link][_selfPosition].ToString();
}
