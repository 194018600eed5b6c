using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>Connects the lock table to replication: ordered operations, the start and end of views, and snapshot transfer.</content>
public sealed partial class LockNode
{
    void IReplicatedTable.GoBy(uint rules)
    {
        if (_table.Rules == 0 && rules >= QuorumOptions.ThirdRules) AskForCircles();
        _table.Rules = rules;
    }

    byte[] IReplicatedTable.Rewrite(ReadOnlySpan<byte> operation, uint writtenFor) => LockOperation.Read(operation) switch
    {
        LockOperation.Release release => (release with { Again = true }).ToBytes(),   // another session may have held the lock since, in a view that this table has not seen
        LockOperation.Close close when writtenFor == 0 && _table.Rules > 0 => (close with { IsLost = true }).ToBytes(),   // protocol version 0 does not record whether the close was clean
        _ => operation.ToArray(),
    };

    void IReplicatedTable.Apply(Place place, NodeId sender, ReadOnlySpan<byte> operation)
    {
        if (LockOperation.Read(operation) is not { } understood) return;
        if (understood is LockOperation.Sweep && sender == _self && _sweeps > 0) _sweeps--;
        _table.Apply(place, sender, understood);
    }

    void IReplicatedTable.BeginView(Place place, IReadOnlyList<ReplicaMember> members, bool isClear)
    {
        HashSet<SessionId> sessions = [], interrupted = [];
        HashSet<NodeId> outOfStep = [];
        foreach (var member in members)
        {
            var reader = new StateReader(member.Local.Span);
            ReadSessions(ref reader, member, reader.Flag() ? interrupted : sessions);
            if (member.Rules > 0) ReadSessions(ref reader, member, sessions);
            if ((member.Rules >= QuorumOptions.ThirdRules && reader.Flag()) || member.IsOutOfStep) outOfStep.Add(member.Node);
            Invariant.Holds(reader.IsComplete, "DLM-2", $"{member.Local.Length} bytes of node {member.Node}, protocol version {member.Rules}");   // the bytes come from WriteLocal on another member
        }

        SayReleasesAgain();
        _table.BeginView(place, members.Select(static member => KeyValuePair.Create(member.Node, member.Boot)), sessions, interrupted, isClear, outOfStep);
        (IsLive, _isSuspended, _wasInterrupted, _compares) = (true, false, false, true);
        (_isSweeper, _sweeps) = (members[0].Node == _self, 0);
    }

    void IReplicatedTable.Cleared(Place place)
    {
        _compares |= _table.MayBeOld;   // some grants were withheld while the table might have been stale
        _table.Cleared(place);
    }

    void IReplicatedTable.Parted(Place place) => _table.Parted(place);

    void IReplicatedTable.Suspend()
    {
        _isSuspended = true;
        _table.Suspend();
    }

    void IReplicatedTable.EndView()
    {
        IsLive = false;
        _wasInterrupted |= IsLeaseOver;
        if (!_wasInterrupted) return;

        // A migrating client that has not yet been told of its locks still uses the lease from its previous node. That lease's end is known only in the next view.
        foreach (var (session, coming) in _sessions.Where(static session => session.Value is { Resumes: > 0, IsOver: false }))
        {
            if (_table.LocksOf(IdOf(session)).Any(static entry => entry.Held is not null)) GiveUp(coming, Instant.Never);
        }
    }

    void ILargeTable.TakeBackAfter(Place place, IReadOnlyDictionary<NodeId, ulong> members) => _table.TakeBackAfter(place, members);

    void ILargeTable.WriteDigest(StateWriter writer) => writer.UInt64(_table.Digest);

    void ILargeTable.BeginCopy() => _table.BeginCopy();

    bool ILargeTable.WritePiece(StateWriter writer, int bytes) => _table.WritePiece(writer, bytes);

    void ILargeTable.EndCopy() => _table.EndCopy();

    void ILargeTable.ReadPiece(ref StateReader reader, bool isFirst, bool isLast)
    {
        if (isFirst) _incoming = new LockTable { Rules = _table.Rules };
        _incoming!.ReadPiece(ref reader);   // created with the first chunk
        if (isLast) (_table, _incoming) = (_incoming, null);
    }

    void IReplicatedTable.WriteLocal(StateWriter writer)
    {
        if (writer.Rules == 0)
        {
            WriteByFirstRules(writer);
            return;
        }

        writer.Flag(_wasInterrupted);
        WriteSessions(writer, static session => !session.IsOver);
        WriteSessions(writer, static session => session.IsOver);
        if (writer.Rules >= QuorumOptions.ThirdRules) writer.Flag(_table.MayBeOld);
    }

    /// <summary>
    /// Writes the local sessions in the format of protocol version 0. That format has a single list, and flagging it as interrupted releases its sessions' locks immediately.
    /// So while a client that has lost its locks may still be using them, the flag is left unset and the list contains only such sessions. The other sessions hold nothing; they lose their queue positions and resend their requests.
    /// </summary>
    private void WriteByFirstRules(StateWriter writer)
    {
        var isOnlyOver = _wasInterrupted && _sessions.Values.Any(static session => session.IsOver);
        writer.Flag(_wasInterrupted && !isOnlyOver);
        WriteSessions(writer, session => session.IsOver || !isOnlyOver);
    }

    /// <summary>Queues a deadlock check for each work unit whose first lock is still waiting. Protocol version 0 misses a cycle that forms when the first lock is resent after the others.</summary>
    private void AskForCircles()
    {
        foreach (var session in _sessions.Keys)
        {
            var firsts = _table.LocksOf(IdOf(session)).Where(static entry => entry.IsAwaitedFirst);
            foreach (var request in firsts.Select(static entry => entry.Request).Order()) _unsaid.Enqueue(new LockOperation.LookForCircle(session, request));
        }
    }

    private static void ReadSessions(ref StateReader reader, ReplicaMember member, HashSet<SessionId> those)
    {
        for (var left = reader.UInt32(); left > 0 && !reader.HasFailed; left--) those.Add(new SessionId(member.Node, member.Boot, reader.UInt32()));
    }

    private void WriteSessions(StateWriter writer, Func<Session, bool> which)
    {
        var those = _sessions.Where(session => which(session.Value)).Select(static session => session.Key).ToList();
        writer.UInt32((uint)those.Count);
        foreach (var session in those) writer.UInt32(session);
    }
}
