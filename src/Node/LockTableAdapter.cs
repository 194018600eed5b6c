using System.Diagnostics;
using Membership.Dlm;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>Connects the lock table to the ring, to quorum and to the host. Locks are replicated separately from resources.</summary>
internal sealed class LockTableAdapter : TableAdapter, ILockEffects
{
    /// <summary>An upper bound on the size of the header that replication adds to an operation.</summary>
    private const int OperationHeaderBytesMax = 64;

    /// <summary>
    /// The ratio of the message limit to the maximum snapshot chunk size. A chunk can overshoot its size by one entry, so it must stay well
    /// below the limit.
    /// </summary>
    private const int ChunksPerMessage = 4;

    private LockRecovery _recovery;

    /// <param name="messageBytesMax">The ring's message size limit. The ring drops larger messages.</param>
    /// <param name="longLeases">The long leases that an earlier incarnation persisted, or null if there are none.</param>
    public LockTableAdapter(
        ReplicationOptions options, ulong incarnation, IReplicatedTable resources, int messageBytesMax, byte[]? longLeases = null)
    {
        options = options with { SnapshotChunkBytes = Math.Min(options.SnapshotChunkBytes, messageBytesMax / ChunksPerMessage) };
        Locks = new LockNode(options.Self, incarnation, resources) { OperationBytesMax = messageBytesMax - OperationHeaderBytesMax };
        if (longLeases is not null) Locks.RestoreLongLeases(longLeases);
        Replication = new ReplicationNode(
            options with { FirstMessageKind = FirstMessageKind, ServesRemoteClients = true }, incarnation, [Locks], record: null);
    }

    public LockNode Locks { get; }

    public bool IsRecovering => _recovery.IsActive;

    public override ReplicationNode Replication { get; }

    public override byte FirstMessageKind => QuorumServiceRanges.Locks;

    public override DeliveryKinds DeliveryKind => DeliveryKinds.Locks;

    public override Instant NextDeadline => Min(Replication.NextDeadline, Min(Locks.NextDeadline, Locks.NextLongLeaseExpiry));

    /// <summary>
    /// Starts processing an input. If the lease expired, for example during a stall, all local locks are declared lost before the input can
    /// renew the lease.
    /// </summary>
    public override void BeginInput(Instant now)
    {
        TrackRecovery(now);
        Locks.IsLeaseExpired = now >= Replication.LeaseExpiresAt;
        if (Locks.IsLeaseExpired && Locks.HoldsAnyLock) Locks.OnLeaseExpired(this);
    }

    /// <summary>Reports a restarted daemon's first quorum. It cannot know yet whether any member has kept the table.</summary>
    public void BeginRecovery(Instant now, bool hasOtherMembers) => _recovery.BeginAfterRestart(now, hasOtherMembers);

    public void OnPeerRecovering() => _recovery.OnPeerRecovering();

    /// <summary>The notice precedes this node's state report, so a joining node has it before it has the table.</summary>
    public override void OnView(Instant now, View view, QuorumState quorum, Instant lastToken)
    {
        if (_recovery.IsActive && !view.IsTransitional) Router.SubmitLockRecoveryNotice();
        base.OnView(now, view, quorum, lastToken);
    }

    public override void OnTick(Instant now)
    {
        base.OnTick(now);
        Locks.OnTick(now, this);
    }

    public override void EndInput(Instant now)
    {
        if (Locks.HasPendingWork)
            Locks.ProcessPendingWork(
                Replication.LastCompletedOperation, now + Replication.LeaseExpiryWait, hasLease: now < Replication.LeaseExpiresAt, this);
        if (Locks.AdvanceLongLeases(now, this) is { } leases) Router.PersistLockLongLeases(leases);
        base.EndInput(now);
    }

    public override void Persist(PersistedTableState record) => throw new UnreachableException("locks are never persisted");

    public override void OperationDone(ulong number, LogPosition position)
    {
        // Sessions are notified through lock events instead.
    }

    ulong ILockEffects.SubmitLockOperation(ReadOnlySpan<byte> operation, LatencyHint latencyHint) =>
        Replication.Submit(0, operation, this, latencyHint);

    void ILockEffects.OnLockEvent(in LockEvent lockEvent) => Router.Observer.OnLockEvent(lockEvent);

    void ILockEffects.LocksFreed(LocksFreedByDaemonFailure freed) =>
        Router.Observer.LogEvent(new NodeLogEvent.LocksFreed(freed, Replication.Position));

    private void TrackRecovery(Instant now)
    {
        if (_recovery.IsActive && Locks.HasCurrentTableInPrimaryView)
            _recovery.OnCurrentTable(isInUse: Locks.EarlierLeasesExpired && Locks.EntryCount > 0);
        var hasLease = now < Replication.LeaseExpiresAt;
        if (!hasLease && !Locks.IsLeaseExpired && Locks.EntryCount > 0) _recovery.Begin();
        // An empty table is not synchronized until somebody uses it.
        else if (_recovery.IsActive)
            _recovery.Advance(now, (hasLease && Locks.EarlierLeasesExpired) || Locks.EntryCount == 0, Replication.LeaseExpiryWait);
    }

    private static Instant Min(Instant left, Instant right) => left < right ? left : right;
}
