using System.Net;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>
/// The real network transport of a node. Polls its UDP sockets, tripwires and local client sockets together. After <see cref="Open"/>, use
/// only on the ring thread.
/// </summary>
internal sealed class RingSockets : IRingTransport
{
    private readonly DatagramIo _io;
    private readonly Tripwires _tripwires;
    private readonly ClientSocketPoller _clients = new();
    private readonly PollSet _poll;
    private readonly bool _acceptsTripwires;
    private RingPeer _self;
    private NodeTable _nodes;
    private int _clientsPollIndex;
    private int _tripwiresPollIndex;

    public RingSockets(NodeTable nodes, RingHostOptions options, PacketLossInjector? faults)
    {
        _nodes = nodes;
        _acceptsTripwires = options.AcceptsTripwires;
        _self = options.Peers.First(peer => peer.Node == options.Self);
        _io = new DatagramIo(nodes, options, faults);
        _tripwires = new Tripwires(
            _io.AddressBooks, nodes.GetPosition(options.Self), nodes.Count, options.TripwireRetryInterval, options.BindRetryInterval);
        _poll = new PollSet(3 + _io.AddressBooks.Count);
    }

    public IReadOnlyList<LinkCounters> Counters => _io.Counters;

    public NodeSet EstablishedTripwires => _tripwires.ConnectedNodes;

    public Instant NextDeadline => _io.NextDeadline < _tripwires.NextDeadline ? _io.NextDeadline : _tripwires.NextDeadline;

    public void Open(Instant now, IDatagramHandler handler)
    {
        _io.Open(now, handler);
        if (_acceptsTripwires) _tripwires.Listen(now, handler);
    }

    public bool Wait(int wakeDescriptor, long? nanoseconds)
    {
        _poll.Clear();
        var wakePollIndex = _poll.Add(wakeDescriptor, Libc.PollIn);
        _clientsPollIndex = _poll.Add(_clients.Descriptor, Libc.PollIn);
        _tripwiresPollIndex = _poll.Add(_tripwires.Descriptor, Libc.PollIn);
        _io.AddSocketsToPollSet(_poll);
        _poll.Wait(nanoseconds);
        return _poll.GetReadyEvents(wakePollIndex) != 0;
    }

    public ClientSocketPoller Clients => _clients;

    public void DispatchReadableClients()
    {
        if (_poll.GetReadyEvents(_clientsPollIndex) != 0) _clients.DispatchReadable();
    }

    public void Pause(TimeSpan time)
    {
        _poll.Clear();
        _poll.Wait((long)time.TotalNanoseconds);
    }

    public NodeSet Receive(IDatagramHandler handler) => _io.Receive(_poll, handler);

    public void ReceivePending(IDatagramHandler handler) => _io.ReceivePending(handler);

    public NodeSet CollectClosedTripwires(Instant now) =>
        _poll.GetReadyEvents(_tripwiresPollIndex) != 0 ? _tripwires.CollectDisconnectedNodes(now) : NodeSet.Empty;

    public TripwireState? InspectTripwire(Instant now, int position) => _tripwires.Inspect(now, position);

    public void SetTripwireProbing(int position, bool isProbing) => _tripwires.SetProbing(position, isProbing);

    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes) =>
        _io.Transmit(link, targets, datagrams, segmentBytes);

    public void Discard() => _io.DiscardQueuedDatagrams();

    public void SetNeighbours(Instant now, NodeSet neighbours) => _tripwires.SetNeighbours(now, neighbours);

    public IReadOnlyList<NodeId> UnconfiguredNodes => _io.UnconfiguredNodes;

    public IReadOnlyList<NodeId> DisowningNodes => _io.DisowningNodes;

    public void Reconfigure(Instant now, NodeTable nodes, IReadOnlyList<RingPeer> peers)
    {
        var self = nodes.GetPosition(_self.Node);
        _io.Reconfigure(nodes, [.. peers.Select(peer => peer.Node == _self.Node ? _self : peer)], self);
        _tripwires.Reconfigure(_nodes, nodes);
        _nodes = nodes;
    }

    public IPAddress? FindPeerAddress(LinkId link, int position) =>
        _io.AddressBooks[link.Index][position] is { IsKnown: true } address ? address.ToAddress() : null;

    public void SetCandidates(Instant now, LinkCandidates candidates, IDatagramHandler handler)
    {
        var (node, link, addresses) = candidates;
        if (node != _self.Node)
        {
            if (_nodes.TryGetPosition(node, out var position) && !handler.IsLinkUp(link, position))
                _io.AddressBooks[link.Index].SetCandidates(position, [.. addresses.Select(SocketEndpoint.From)]);
        }
        else if (addresses is [var local] && !local.Equals(_self.Links[link.Index]))
        {
            _self = _self with { Links = [.. _self.Links.Select((address, index) => index == link.Index ? local : address)] };
            _io.Rebind(now, link, SocketEndpoint.From(local), handler);
            _tripwires.Rebind(now, link, handler);
        }
    }

    public void OnTick(Instant now, IDatagramHandler handler)
    {
        _io.OnTick(now, handler);
        _io.ReportSegmentationDisabled(handler);
        _tripwires.OnTick(now, handler);
    }

    public void Dispose()
    {
        _tripwires.Dispose();
        _io.Dispose();
        _clients.Dispose();
        _poll.Dispose();
    }
}
