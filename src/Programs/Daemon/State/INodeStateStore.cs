using Membership.Checkpoints;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Daemon.State;

/// <summary>Persists ring sequence reservations, the quorum record and the replicated tables, without ever blocking the caller.</summary>
internal interface INodeStateStore
{
    /// <summary>
    /// Persists a reservation of ring sequence numbers up to <paramref name="upTo"/>, then notifies the sink. At most one request may be in
    /// progress.
    /// </summary>
    void Request(ulong upTo, IPersistenceResultSink sink);

    /// <summary>Persists the quorum record, then notifies the sink. If several records are queued, only the newest is written.</summary>
    void Persist(QuorumRecord record, IPersistenceResultSink sink);

    /// <summary>
    /// Persists the record of the replicated tables, then notifies the sink. If several records are queued, only the newest is written.
    /// </summary>
    void Persist(PersistedTableState record, IPersistenceResultSink sink);

    /// <summary>Persists the checkpoints, then notifies the sink. At most one request may be in progress.</summary>
    void Persist(StoredCheckpoints stored, IPersistenceResultSink sink);
}

/// <summary>Receives the results of writes. Called on the persistence thread.</summary>
internal interface IPersistenceResultSink
{
    /// <summary>Reports that the reservation up to <paramref name="upTo"/> is durable in both copies.</summary>
    void Reserved(ulong upTo);

    /// <summary>Reports that the quorum record is durable in both copies.</summary>
    void QuorumPersisted(QuorumRecord record);

    /// <summary>Reports that the record of the replicated tables is durable in both copies.</summary>
    void TablesPersisted(PersistedTableState record);

    /// <summary>Reports that the checkpoints are durable.</summary>
    void CheckpointsPersisted();

    /// <summary>Reports that a write of the checkpoints failed and will be repeated. The node continues.</summary>
    void CheckpointWriteFailed(string message);

    /// <summary>Reports that a write failed, so the node must leave the cluster. The message includes the path and the errno.</summary>
    void ReservationFailed(string message);
}
