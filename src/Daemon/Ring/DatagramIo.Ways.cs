using Membership.Links;

namespace Membership.Daemon.Ring;

/// <content>Handles nodes whose actual route differs from the configured one, because they or this node were started with a different configuration file.</content>
internal sealed partial class DatagramIo
{
    /// <summary>The maximum number of datagrams per second that may arrive on an unexpected route and fail verification. Further ones are rejected without being decrypted, which bounds the cost of a flood.</summary>
    private const int VainClaimsMax = 200;

    private readonly Strangers _strangers = new();
    private Instant _claimsSince;
    private int _vainClaims;
    private (int Position, LinkId? Link, Way Way) _asker;   // The unverified sender whose datagram is being processed. A null link means none.

    /// <summary>The unconfigured nodes that recently sent handshakes. See <see cref="IRingPorts.Strangers"/>.</summary>
    public IReadOnlyList<NodeId> Strangers => _strangers.At(_now);

    /// <summary>Dispatches a datagram that may have arrived on a new route, and updates the sender's route if the datagram is verified. This happens when two nodes were started with different configuration files.</summary>
    /// <param name="way">The route on which the datagram arrived.</param>
    /// <param name="owner">The position of the node that is currently known at the source address.</param>
    /// <param name="datagram">A single received datagram.</param>
    /// <param name="reader">Authenticates and processes the datagram.</param>
    private void HandOverClaim(in Way way, int owner, ReadOnlySpan<byte> datagram, IDatagramReader reader)
    {
        var hasHeader = ClearHeader.TryRead(datagram, out var header);
        if (!hasHeader || header.Link.Index >= _books.Length || !_books[0].TryPosition(header.Sender, out var position) || position == _self)
        {
            if (hasHeader && header.IsGreeting) _strangers.Add(header.Sender, _now);
            reader.OnDatagram(way.Socket, owner, datagram);
            return;
        }

        var book = _books[header.Link.Index];
        if (book.WayTo(position) == way) reader.OnDatagram(header.Link, position, datagram);
        else if (!MayClaim()) reader.OnDatagram(way.Socket, AddressBook.Nobody, datagram);
        else
        {
            _asker = (position, header.Link, way);
            if (reader.TryClaim(header.Link, position, header.IsGreeting && !IsConfigured(position, way.Address), datagram)) book.Move(position, way);
            else _vainClaims++;
            _asker = default;
        }
    }

    private bool IsConfigured(int position, in WireAddress address)
    {
        foreach (var book in _books)
        {
            if (book.Configured(position).Address.IsSamePlace(address)) return true;
        }

        return false;
    }

    private bool MayClaim()
    {
        if (_now - _claimsSince >= TimeSpan.FromSeconds(1)) (_claimsSince, _vainClaims) = (_now, 0);
        return _vainClaims < VainClaimsMax;
    }

    private void Send(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var book = _books[link.Index];
        if (book.HasMoved || _asker.Link is not null) targets = SendElsewhere(link, book, targets, datagrams, segmentBytes);
        _sockets[link.Index].Transmit(targets, datagrams, segmentBytes);
    }

    /// <summary>Sends to the targets that are reached through another link's socket, and returns the remaining targets. Handshakes are also sent to a node's configured address, and a handshake reply goes back to the source of the request.</summary>
    private NodeSet SendElsewhere(LinkId link, AddressBook book, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        var left = targets;
        foreach (var position in targets.Without(_self))
        {
            var way = book.WayTo(position);
            if (way.Socket != link)
            {
                _sockets[way.Socket.Index].SendTo(way.Address, datagrams, segmentBytes);
                left = left.Without(position);
            }

            var other = _asker.Link == link && _asker.Position == position ? _asker.Way : book.Configured(position);
            if (other != way) Greet(other, datagrams, segmentBytes);
        }

        return left;
    }

    private void Greet(in Way way, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        for (; !datagrams.IsEmpty; datagrams = datagrams[Math.Min(segmentBytes, datagrams.Length)..])
        {
            var datagram = datagrams[..Math.Min(segmentBytes, datagrams.Length)];
            if (ClearHeader.TryRead(datagram, out var header) && header.IsGreeting) _sockets[way.Socket.Index].SendTo(way.Address, datagram, segmentBytes);
        }
    }
}
