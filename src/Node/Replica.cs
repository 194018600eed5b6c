using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Tables that all members keep the same, with what keeps them so. What the ring and quorum tell reaches each replica by the same calls, so a new replicated table is one more of these.</summary>
internal abstract class Replica : IReplicationEffects
{
    /// <summary>First byte of this replica's messages; the kinds from there to the next replica's first are its own.</summary>
    public abstract byte FirstKind { get; }

    /// <summary>As what its messages count.</summary>
    public abstract Brought Brings { get; }

    /// <summary>What keeps the tables the same on all members.</summary>
    public abstract ReplicationNode Replication { get; }

    /// <summary>When <see cref="OnTick"/> is next due.</summary>
    public abstract Instant NextDeadline { get; }

    /// <summary>The way to the ring and to the host.</summary>
    protected Wiring Wiring { get; private set; } = null!;   // set by Start before any other call

    public void Start(Instant now, Wiring wiring)
    {
        Wiring = wiring;
        Replication.Start(now);
    }

    /// <summary>Begins an input, before anything else learns of it.</summary>
    public virtual void Begin(Instant now)
    {
    }

    public virtual void OnTick(Instant now) => Replication.OnTick(now, this);

    public void OnView(Instant now, View view, QuorumState verdict, Instant lastToken) => Replication.OnView(now, view, verdict, lastToken, this);

    public void OnVerdict(Instant now, QuorumState verdict) => Replication.OnVerdict(now, verdict, this);

    public void OnRingConfirmed(RingId ring, Instant until) => Replication.OnRingConfirmed(ring, until, this);

    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload) => Replication.OnMessage(now, delivery, payload, this);

    /// <summary>Ends the input that began at <paramref name="now"/>.</summary>
    public virtual void Settle(Instant now) => Replication.Settle(this);

    public abstract void Persist(TableRecord record);

    public abstract void OperationDone(ulong number, Place place);

    /// <summary>What nodes hold depends on the token from now on: it must not rest for long.</summary>
    public virtual void LeaseRenewed(Instant until) => Wiring.HasLeases();

    void IReplicationEffects.SubmitSafe(ReadOnlySpan<byte> payload, WhoWaits whoWaits) => Wiring.SubmitSafe(payload, whoWaits);

    void IReplicationEffects.EraBegan(ulong era) => Wiring.EraBegan(era);

    void IReplicationEffects.StateDiffered(NodeId node, Place place) => Wiring.TablesDiffered(node, place);
}
