using Membership.Checkpoints;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Node;

/// <summary>The I/O that a node requests from its host. The host executes the calls in order. Spans are valid only during a call.</summary>
/// <remarks>The daemon executes these effects and the simulator records them. The node behaves identically in both.</remarks>
public interface INodeEffects
{
    /// <summary>
    /// The observer that receives the node's events. The node reads this property once per event, so the host can detect that an event is
    /// being reported.
    /// </summary>
    INodeObserver Observer { get; }

    /// <summary>
    /// Sends datagrams of <paramref name="segmentBytes"/> bytes each to every target on one link. The last datagram may be shorter.
    /// </summary>
    void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes);

    /// <summary>
    /// Persists the quorum record. The host then calls <see cref="MembershipNode.OnQuorumPersisted"/>, and supplies the latest record at
    /// the next startup. Vote changes wait for the write; quorum decisions do not.
    /// </summary>
    void PersistQuorum(QuorumRecord record);

    /// <summary>
    /// Persists the replicated tables. The host then calls <see cref="MembershipNode.OnTablesPersisted"/>, and supplies the latest record
    /// at the next startup.
    /// </summary>
    void PersistTables(PersistedTableState record);

    /// <summary>
    /// Persists the checkpoints without delaying any other write, and keeps trying after a failure. The host then calls
    /// <see cref="MembershipNode.OnCheckpointsPersisted"/>. At most one such write is in progress.
    /// </summary>
    void PersistCheckpoints(StoredCheckpoints stored);

    /// <summary>
    /// Persists a reservation of ring sequence numbers up to <paramref name="upTo"/>, in two checksummed generations. The host then calls
    /// <see cref="MembershipNode.OnReserved"/>.
    /// </summary>
    void ReserveRingSequence(ulong upTo);

    /// <summary>
    /// Asks the host to keep a tripwire (an idle TCP connection that detects a crash) open to each of these ring neighbours.
    /// </summary>
    void NeighboursChanged(NodeSet neighbours);

    /// <summary>Discards the datagrams queued in the sockets' receive buffers, which are stale because this node stalled.</summary>
    void DiscardReceivedDatagrams();

    /// <summary>Reports that the node has left the ring, so the host may stop.</summary>
    void LeaveCompleted();
}
