using Membership.Checkpoints;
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

    void INodeEffects.PersistQuorum(QuorumRecord record) => _reservationStore.Persist(record, _reservationSink);

    void INodeEffects.PersistTables(PersistedTableState record) => _reservationStore.Persist(record, _reservationSink);

    void INodeEffects.PersistCheckpoints(StoredCheckpoints stored) => _reservationStore.Persist(stored, _reservationSink);

    void INodeEffects.ReserveRingSequence(ulong upTo) => _reservationStore.Request(upTo, _reservationSink);

    void INodeEffects.NeighboursChanged(NodeSet neighbours) => _transport.SetNeighbours(_now, neighbours);

    void INodeEffects.DiscardReceivedDatagrams() => _transport.Discard();

    void INodeEffects.LeaveCompleted()
    {
        _hasLeft = true;
        Observer.Left();
    }
}
