using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>Connects the lock table to replication: ordered operations, the start and end of views, and snapshot transfer.</content>
public sealed partial class LockNode
{
    byte[] IReplicatedTable.Rewrite(ReadOnlySpan<byte> operation, uint encodedVersion) => LockOperation.Read(operation) switch
    {
        // Another session may have held the lock since, in a view that this table has not seen.
        LockOperation.Release release => (release with { IsReplay = true }).ToBytes(),
        _ => operation.ToArray(),
    };

    void IReplicatedTable.Apply(LogPosition position, NodeId sender, ReadOnlySpan<byte> operation)
    {
        if (LockOperation.Read(operation) is not { } parsed) return;
        if (parsed is LockOperation.Sweep && sender == _self && _sweepsInFlight > 0) _sweepsInFlight--;
        if (parsed is LockOperation.Describe && sender == _self && Find(parsed.Session) is { } described) described.IsDescribing = false;
        var admitted = _longLeases.Admit(sender, parsed);
        // The sender of a refused restoration learns of it through reconciliation.
        _needsReconciliation |= parsed is LockOperation.Restore && admitted is not LockOperation.Restore && sender == _self;
        _table.Apply(position, sender, admitted);
        if (_longLeases.IsEmpty && _table.ChangedLeases.Count == 0 && parsed is not LockOperation.AnnounceRestart) return;
        _longLeases.OnApplied(position, sender, admitted, _table);
        _longLeases.Follow(position, _table, _haveOrdinaryLeasesExpired);
        if (_haveOrdinaryLeasesExpired && !_table.EarlierLeasesExpired && !_longLeases.CoversUnknownLocks) OnAllLeasesExpired(position);
    }

    void IReplicatedTable.BeginView(LogPosition position, IReadOnlyList<TableMember> members, bool earlierLeasesExpired)
    {
        HashSet<SessionId> sessions = [], interrupted = [];
        HashSet<NodeId> outOfStep = [];
        var longLeases = LongLeaseList.Empty;
        foreach (var member in members)
        {
            var reader = new StateReader(member.Local.Span);
            ReadSessions(ref reader, member, reader.ReadBoolean() ? interrupted : sessions);
            ReadSessions(ref reader, member, sessions);
            if (reader.ReadBoolean() || member.HasDivergentState) outOfStep.Add(member.Node);
            if (LongLeaseList.Read(ref reader) is var reported
                && (reported.Position.IsAfter(longLeases.Position) || (reported.Position == longLeases.Position && reported.HasTable)))
                longLeases = reported;
            // The bytes come from WriteLocal on another member.
            Invariant.Holds(
                reader.IsComplete, "DLM-2",
                $"{member.Local.Length} bytes of node {member.Node}, protocol version {member.ProtocolVersion}");
        }

        _longLeases.BeginView(position, members, longLeases, _table);
        _haveOrdinaryLeasesExpired = earlierLeasesExpired;
        earlierLeasesExpired &= !_longLeases.CoversUnknownLocks;
        MarkQueuedReleasesAsReplays();
        _table.BeginView(
            position, members.Select(static member => KeyValuePair.Create(member.Node, member.Incarnation)), sessions, interrupted,
            earlierLeasesExpired, outOfStep);
        _longLeases.FollowAll(position, _table, _haveOrdinaryLeasesExpired);
        (HasCurrentTableInPrimaryView, _isSuspended, _wasInterrupted, _needsReconciliation) = (true, false, false, true);
        (_isSweeper, _sweepsInFlight) = (members[0].Node == _self, 0);
        if (_longLeases.CoversUnknownLocks) _table.OnIndefinitePartition(position);   // too long for a try-lock to wait
    }

    void IReplicatedTable.OnQuorumState(QuorumState quorum) => _quorum = quorum;

    void IReplicatedTable.OnEarlierLeasesExpired(LogPosition position)
    {
        _haveOrdinaryLeasesExpired = true;
        _longLeases.FollowAll(position, _table, haveOrdinaryLeasesExpired: true);
        if (!_longLeases.CoversUnknownLocks) OnAllLeasesExpired(position);
    }

    private void OnAllLeasesExpired(LogPosition position)
    {
        _needsReconciliation |= _table.MayBeStale;   // some grants were withheld while the table might have been stale
        _table.OnEarlierLeasesExpired(position);
    }

    void IReplicatedTable.OnIndefinitePartition(LogPosition position) => _table.OnIndefinitePartition(position);

    void IReplicatedTable.Suspend()
    {
        _isSuspended = true;
        _table.BeginRecordingUndo();
    }

    void IReplicatedTable.EndView()
    {
        HasCurrentTableInPrimaryView = false;
        _wasInterrupted |= IsLeaseExpired;
        if (!_wasInterrupted) return;

        // A migrating client that has not yet been notified of its locks still uses the lease from its previous node. That lease's end is
        // known only in the next view.
        foreach (var (session, migrating) in _sessions.Where(
            static session => session.Value is { ResumeOperationNumber: > 0, HasLostLocks: false }))
        {
            if (_table.LocksOf(GetSessionId(session)).Any(static entry => entry.HeldMode is not null))
                MarkLocksLost(migrating, Instant.Never);
        }
    }

    void ISnapshotReplicatedTable.RollBackAfter(LogPosition position, IReadOnlyDictionary<NodeId, ulong> members) =>
        _table.RollBackAfter(position, members);

    void ISnapshotReplicatedTable.WriteDigest(StateWriter writer) => writer.WriteUInt64(_table.Digest);

    void ISnapshotReplicatedTable.BeginSnapshot() => _table.BeginSnapshot();

    bool ISnapshotReplicatedTable.WriteChunk(StateWriter writer, int bytes) => _table.WriteSnapshotChunk(writer, bytes);

    void ISnapshotReplicatedTable.EndSnapshot() => _table.EndSnapshot();

    void ISnapshotReplicatedTable.ReadChunk(ref StateReader reader, bool isFirst, bool isLast)
    {
        if (isFirst) _incomingSnapshot = new LockTable();
        _incomingSnapshot!.ReadSnapshotChunk(ref reader);   // created with the first chunk
        if (isLast) (_table, _incomingSnapshot) = (_incomingSnapshot, null);
    }

    void IReplicatedTable.WriteLocal(StateWriter writer)
    {
        writer.WriteBoolean(_wasInterrupted);
        WriteSessions(writer, static session => !session.HasLostLocks);
        WriteSessions(writer, static session => session.HasLostLocks);
        writer.WriteBoolean(_table.MayBeStale);
        writer.WriteRawBytes(_longLeases.CreateReport().ToBytes());
    }

    private static void ReadSessions(ref StateReader reader, TableMember member, HashSet<SessionId> sessions)
    {
        for (var left = reader.ReadUInt32(); left > 0 && !reader.HasFailed; left--)
            sessions.Add(new SessionId(member.Node, member.Incarnation, reader.ReadUInt32()));
    }

    private void WriteSessions(StateWriter writer, Func<Session, bool> filter)
    {
        var sessions = _sessions.Where(session => filter(session.Value)).Select(static session => session.Key).ToList();
        writer.WriteUInt32((uint)sessions.Count);
        foreach (var session in sessions) writer.WriteUInt32(session);
    }
}
