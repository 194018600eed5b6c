using System.Diagnostics;
using Membership.Dlm;
using Membership.Links;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>The locks of a node with what keeps them the same on all nodes: apart from the resources, so that a member of a version without locks holds up nothing but locks.</summary>
internal sealed class LockReplica : Replica, ILockEffects
{
    /// <summary>Upper bound of what replication writes before an operation.</summary>
    private const int OperationHeaderBytesMax = 64;

    /// <summary>A piece of the table ends with the first entry beyond its size, so it must stay well below the message limit.</summary>
    private const int PiecesPerMessage = 4;

    /// <param name="messageBytesMax">The ring drops larger messages.</param>
    public LockReplica(ReplicationOptions options, ulong boot, IReplicatedTable resources, int messageBytesMax)
    {
        options = options with { PieceBytes = Math.Min(options.PieceBytes, messageBytesMax / PiecesPerMessage) };
        Locks = new LockNode(options.Self, boot, resources) { OperationBytesMax = messageBytesMax - OperationHeaderBytesMax };
        Replication = new ReplicationNode(options with { FirstKind = FirstKind, ServesOtherMachines = true }, boot, [Locks], null);
    }

    public LockNode Locks { get; }

    public override ReplicationNode Replication { get; }

    public override byte FirstKind => ReplicationOptions.LockKinds;

    public override Brought Brings => Brought.Locks;

    public override Instant NextDeadline => Replication.NextDeadline < Locks.NextDeadline ? Replication.NextDeadline : Locks.NextDeadline;

    /// <summary>Begins an input. Whoever slept beyond the lease has lost all, before anything can renew it.</summary>
    public override void Begin(Instant now)
    {
        Locks.IsLeaseOver = now >= Replication.HoldsUntil;
        if (Locks.IsLeaseOver && Locks.HoldsSomething) Locks.OnLeaseOver(this);
    }

    public override void OnTick(Instant now)
    {
        base.OnTick(now);
        Locks.OnTick(now, this);
    }

    public override void Settle(Instant now)
    {
        if (Locks.HasNews) Locks.Settle(Replication.LastDone, now + Replication.ClearsAfter, mayHold: now < Replication.HoldsUntil, this);
        base.Settle(now);
    }

    public override void Persist(TableRecord record) => throw new UnreachableException("locks are not kept on disk");

    public override void OperationDone(ulong number, Place place)
    {
        // Sessions hear of their locks instead.
    }

    ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, WhoWaits whoWaits) => Replication.Submit(0, operation, this, whoWaits);

    void ILockEffects.LockNews(in LockNews news) => Wiring.Observer.LockNews(news);

    void ILockEffects.LocksFreed(FreedLocks freed) => Wiring.Observer.Fact(new NodeFact.LocksFreed(freed, Replication.Place));
}
