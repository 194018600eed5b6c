using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Daemon.Ring;

/// <summary>Executes the side effects that the node requests, such as sending datagrams and persisting state.</summary>
internal sealed partial class RingLoop : INodeEffects
{
    INodeObserver INodeEffects.Observer => Observer;

    void INodeEffects.Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes) =>
        _transport.Transmit(link, targets, datagrams, segmentBytes);

    void INodeEffects.PersistQuorum(QuorumRecord record) => _reservations.Persist(record, _reservationSink);

    void INodeEffects.PersistTables(TableRecord record) => _reservations.Persist(record, _reservationSink);

    void INodeEffects.Reserve(ulong upTo) => _reservations.Request(upTo, _reservationSink);

    void INodeEffects.Neighbours(NodeSet neighbours) => _transport.SetNeighbours(_now, neighbours);

    void INodeEffects.DiscardReceived() => _transport.Discard();

    void INodeEffects.Left()
    {
        _hasLeft = true;
        Observer.Left();
    }
}
