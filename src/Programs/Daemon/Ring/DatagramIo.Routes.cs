using Membership.Links;

namespace Membership.Daemon.Ring;

/// <content>
/// Handles nodes whose actual route differs from the configured one, because they or this node were started with a different configuration
/// file, or because they are configured with a host name.
/// </content>
internal sealed partial class DatagramIo
{
    /// <summary>
    /// The maximum number of datagrams per second that may arrive on an unexpected route and fail verification. Further ones are rejected
    /// without being decrypted, which bounds the cost of a flood.
    /// </summary>
    private const int FailedRouteChecksPerSecondMax = 200;

    private static readonly TimeSpan NoticeInterval = TimeSpan.FromMilliseconds(20);

    private readonly UnconfiguredNodes _unconfiguredNodes = new();
    private readonly UnconfiguredNodes _disowningNodes = new();
    private NodeTable _nodes;
    private Instant _nextNoticeAt;
    private Instant _routeCheckWindowStart;
    private int _failedRouteChecks;
    // The unverified sender whose datagram is being processed. A null link means none.
    private (int Position, LinkId? Link, PeerRoute Route) _unverifiedSender;

    /// <summary>The unconfigured nodes that recently sent handshakes. See <see cref="IRingTransport.UnconfiguredNodes"/>.</summary>
    public IReadOnlyList<NodeId> UnconfiguredNodes => _unconfiguredNodes.GetRecent(_now);

    /// <inheritdoc cref="IRingTransport.DisowningNodes"/>
    public IReadOnlyList<NodeId> DisowningNodes => _disowningNodes.GetRecent(_now);

    /// <summary>
    /// Dispatches a datagram that may have arrived on a new route, and updates the sender's route if the datagram is verified. This happens
    /// when two nodes were started with different configuration files.
    /// </summary>
    /// <param name="route">The route on which the datagram arrived.</param>
    /// <param name="owner">The position of the node that is currently known at the source address.</param>
    /// <param name="datagram">A single received datagram.</param>
    /// <param name="reader">Authenticates and processes the datagram.</param>
    private void DispatchWithRouteCheck(in PeerRoute route, int owner, ReadOnlySpan<byte> datagram, IDatagramHandler reader)
    {
        if (owner != PeerAddressBook.NoPeer && UnknownNodeNotice.Read(datagram) == _nodes[_selfPosition])
        {
            _disowningNodes.Record(_nodes[owner], _now);
            return;
        }

        var hasHeader = CleartextHeader.TryRead(datagram, out var header);
        if (!hasHeader || header.Link.Index >= _addressBooks.Length || !_addressBooks[0].TryGetPosition(header.Sender, out var position)
            || position == _selfPosition)
        {
            if (hasHeader && header.IsHandshake) OnUnconfiguredNode(header.Sender, route);
            reader.OnDatagram(route.Socket, owner, datagram);
            return;
        }

        var book = _addressBooks[header.Link.Index];
        if (book.GetRoute(position) == route) reader.OnDatagram(header.Link, position, datagram);
        else if (!IsRouteCheckAllowed() && !book.GetCandidates(position).Contains(route.Address))
            reader.OnDatagram(route.Socket, PeerAddressBook.NoPeer, datagram);
        else
        {
            _unverifiedSender = (position, header.Link, route);
            if (reader.TryVerifyNewRoute(
                header.Link, position, header.IsHandshake && !IsConfiguredAddress(position, route.Address), datagram))
            {
                book.UpdateRoute(position, route);
                _routeChanged?.Invoke();
            }
            else _failedRouteChecks++;
            _unverifiedSender = default;
        }
    }

    private void OnUnconfiguredNode(NodeId sender, in PeerRoute route)
    {
        _unconfiguredNodes.Record(sender, _now);
        if (_now < _nextNoticeAt || _nodes.TryGetPosition(sender, out _) || !route.Address.IsKnown) return;
        _nextNoticeAt = _now + NoticeInterval;
        var notice = UnknownNodeNotice.Create(sender);
        _sockets[route.Socket.Index].SendTo(route.Address, notice, notice.Length);
    }

    private bool IsConfiguredAddress(int position, in SocketEndpoint address)
    {
        foreach (var book in _addressBooks)
        {
            if (book.GetConfiguredRoute(position).Address.IsSameEndpoint(address)) return true;
        }

        return false;
    }

    private bool IsRouteCheckAllowed()
    {
        if (_now - _routeCheckWindowStart >= TimeSpan.FromSeconds(1)) (_routeCheckWindowStart, _failedRouteChecks) = (_now, 0);
        return _failedRouteChecks < FailedRouteChecksPerSecondMax;
    }

    private void Send(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var book = _addressBooks[link.Index];
        if (book.HasRouteOverrides || _unverifiedSender.Link is not null)
            targets = SendViaOtherRoutes(link, book, targets, datagrams, segmentBytes);
        _sockets[link.Index].Transmit(targets, datagrams, segmentBytes);
    }

    /// <summary>
    /// Sends to peers that are reachable only through another link's socket, such as one with an older link configuration, and returns the
    /// remaining targets. Handshakes are also sent to a node's configured address, and a handshake reply goes back to the source of the
    /// request.
    /// </summary>
    private NodeSet SendViaOtherRoutes(LinkId link, PeerAddressBook book, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var remaining = targets;
        foreach (var position in targets.Without(_selfPosition))
        {
            var route = book.GetRoute(position);
            if (route.Socket != link || !route.Address.IsKnown)
            {
                _sockets[route.Socket.Index].SendTo(route.Address, datagrams, segmentBytes);
                remaining = remaining.Without(position);
            }

            var other = _unverifiedSender.Link == link && _unverifiedSender.Position == position
                ? _unverifiedSender.Route
                : book.GetConfiguredRoute(position);
            var candidates = book.GetCandidates(position);
            if (other != route && !(other.Socket == link && candidates.Contains(other.Address)))
                SendHandshakes(other, datagrams, segmentBytes);

            // Handshakes alone would not do: a peer that is reachable on another link gets only heartbeats on this one.
            foreach (var candidate in candidates)
            {
                if (new PeerRoute(link, candidate) != route) _sockets[link.Index].SendTo(candidate, datagrams, segmentBytes);
            }
        }

        return remaining;
    }

    private void SendHandshakes(in PeerRoute route, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        for (; !datagrams.IsEmpty; datagrams = datagrams[Math.Min(segmentBytes, datagrams.Length)..])
        {
            var datagram = datagrams[..Math.Min(segmentBytes, datagrams.Length)];
            if (CleartextHeader.TryRead(datagram, out var header) && header.IsHandshake)
                _sockets[route.Socket.Index].SendTo(route.Address, datagram, segmentBytes);
        }
    }
}
