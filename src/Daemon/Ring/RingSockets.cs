using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>The real network transport of a node. Polls its UDP sockets, tripwires and local client sockets together. After <see cref="Open"/>, use only on the ring thread.</summary>
internal sealed class RingSockets : IRingPorts
{
    private readonly DatagramIo _io;
    private readonly Tripwires _tripwires;
    private readonly ClientSockets _clients = new();
    private readonly PollSet _poll;
    private readonly RingPeer _self;
    private NodeTable _nodes;
    private int _clientsPlace;
    private int _tripwiresPlace;

    public RingSockets(NodeTable nodes, RingHostOptions options, InjectedFaults? faults)
    {
        _nodes = nodes;
        _self = options.Peers.First(peer => peer.Node == options.Self);
        _io = new DatagramIo(nodes, options, faults);
        _tripwires = new Tripwires(_io.Books, nodes.Position(options.Self), nodes.Count, options.TripwireRetry, options.BindRetry);
        _poll = new PollSet(3 + _io.Books.Count);
    }

    public IReadOnlyList<LinkCounters> Counters => _io.Counters;

    public NodeSet Established => _tripwires.Established;

    public Instant NextDeadline => _io.NextDeadline < _tripwires.NextDeadline ? _io.NextDeadline : _tripwires.NextDeadline;

    public void Open(Instant now, IDatagramReader reader)
    {
        _io.Open(now, reader);
        _tripwires.Listen(now, reader);
    }

    public bool Wait(int wake, long? nanoseconds)
    {
        _poll.Clear();
        var place = _poll.Add(wake, Libc.PollIn);
        _clientsPlace = _poll.Add(_clients.Descriptor, Libc.PollIn);
        _tripwiresPlace = _poll.Add(_tripwires.Descriptor, Libc.PollIn);
        _io.AddTo(_poll);
        _poll.Wait(nanoseconds);
        return _poll.Returned(place) != 0;
    }

    public ClientSockets Clients => _clients;

    public void CallClients()
    {
        if (_poll.Returned(_clientsPlace) != 0) _clients.Call();
    }

    public void Pause(TimeSpan time)
    {
        _poll.Clear();
        _poll.Wait((long)time.TotalNanoseconds);
    }

    public NodeSet Receive(IDatagramReader reader) => _io.Receive(_poll, reader);

    public void ReceiveWaiting(IDatagramReader reader) => _io.ReceiveWaiting(reader);

    public NodeSet CollectClosed(Instant now) => _poll.Returned(_tripwiresPlace) != 0 ? _tripwires.Collect(now) : NodeSet.Empty;

    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes) => _io.Transmit(link, targets, datagrams, segmentBytes);

    public void Discard() => _io.Discard();

    public void SetNeighbours(Instant now, NodeSet neighbours) => _tripwires.SetNeighbours(now, neighbours);

    public IReadOnlyList<NodeId> Strangers => _io.Strangers;

    public void Reconfigure(Instant now, NodeTable nodes, IReadOnlyList<RingPeer> peers)
    {
        var self = nodes.Position(_self.Node);
        _io.Reconfigure(nodes, [.. peers.Select(peer => peer.Node == _self.Node ? _self : peer)], self);
        _tripwires.Reconfigure(_nodes, nodes);
        _nodes = nodes;
    }

    public void OnTick(Instant now, IDatagramReader reader)
    {
        _io.OnTick(now, reader);
        _io.ReportSegmentation(reader);
        _tripwires.OnTick(now, reader);
    }

    public void Dispose()
    {
        _tripwires.Dispose();
        _io.Dispose();
        _clients.Dispose();
        _poll.Dispose();
    }
}
