using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>
/// The base class that connects a replicated table to the ring and to quorum. All tables receive the same calls, so a new replicated
/// table needs only a new subclass.
/// </summary>
internal abstract class TableAdapter : IReplicationEffects
{
    /// <summary>The lowest message kind (first byte) of this table. It owns all kinds below the next table's first kind.</summary>
    public abstract byte FirstMessageKind { get; }

    /// <summary>The category under which this table's messages are counted in <see cref="NodeInput"/>.</summary>
    public abstract DeliveryKinds DeliveryKind { get; }

    /// <summary>The replication protocol instance for this table.</summary>
    public abstract ReplicationNode Replication { get; }

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public abstract Instant NextDeadline { get; }

    /// <summary>The connection to the ring and to the host.</summary>
    protected LayerEffectRouter Router { get; private set; } = null!;   // set by Start before any other call

    public void Start(Instant now, LayerEffectRouter wiring)
    {
        Router = wiring;
        Replication.Start(now);
    }

    /// <summary>Called at the start of each input, before the input is processed.</summary>
    public virtual void BeginInput(Instant now)
    {
    }

    public virtual void OnTick(Instant now) => Replication.OnTick(now, this);

    public virtual void OnView(Instant now, View view, QuorumState quorum, Instant lastToken) =>
        Replication.OnView(now, view, quorum, lastToken, this);

    public void OnQuorumState(Instant now, QuorumState quorum) => Replication.OnQuorumState(now, quorum, this);

    /// <summary>Called if this node has withdrawn from the ring, and so gets no next view for as long as its disk hangs.</summary>
    public virtual void OnWithdrawn()
    {
    }

    public void OnRingConfirmed(RingId ring, Instant until) => Replication.OnRingConfirmed(ring, until, this);

    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload) =>
        Replication.OnMessage(now, delivery, payload, this);

    /// <summary>Completes pending work at the end of the input that began at <paramref name="now"/>.</summary>
    public virtual void EndInput(Instant now) => Replication.PersistAndAcknowledge(this);

    public abstract void Persist(PersistedTableState record);

    public abstract void OperationDone(ulong number, LogPosition position);

    public virtual void LeaseRenewed(Instant until) => Router.LeaseRenewed(until);

    void IReplicationEffects.SubmitSafe(ReadOnlySpan<byte> payload, LatencyHint latencyHint) => Router.SubmitSafe(payload, latencyHint);

    void IReplicationEffects.EraBegan(ulong era) => Router.EraBegan(era);

    void IReplicationEffects.StateDiverged(NodeId node, LogPosition position) => Router.TablesDiverged(node, position);
}
