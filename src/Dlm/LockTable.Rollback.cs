using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>
/// Rolls back grants that were ordered during a view change. Such operations are applied normally, because
/// some member may have delivered them in the regular view and notified a client. If no member did, a departed node may not know of them.
/// If that node continues alone, it can grant the same lock from its older table. Those grants are therefore rolled back, which is safe
/// because no client was notified of them.
/// </content>
internal sealed partial class LockTable
{
    private readonly List<UndoRecord> _undoLog = [];
    private bool _isViewEnding;   // a view change is in progress

    /// <summary>An undo record for a grant or a session migration that was applied during a view change.</summary>
    /// <param name="Position">The log position of the operation.</param>
    /// <param name="Owner">The session that received the locks.</param>
    /// <param name="ConflictingNode">
    /// The node that could grant the same locks again if it missed the operation; default means any node outside the view.
    /// </param>
    /// <param name="Undo">Undoes the operation.</param>
    private readonly record struct UndoRecord(LogPosition Position, LockOwner Owner, NodeId ConflictingNode, Action Undo);

    /// <summary>Starts recording undo information, because the view is ending.</summary>
    public void BeginRecordingUndo() => _isViewEnding = true;

    /// <summary>
    /// Rolls back what the sessions of the next view's members received after a log position. Grants to other sessions stay, because their
    /// nodes may have reported them.
    /// </summary>
    /// <param name="position">The last position that any member delivered in the regular view.</param>
    /// <param name="members">The members of the next view, with their incarnations.</param>
    public void RollBackAfter(LogPosition position, IReadOnlyDictionary<NodeId, ulong> members)
    {
        for (var last = _undoLog.Count - 1; last >= 0 && _undoLog[last].Position.IsAfter(position); last--)
        {
            var undo = _undoLog[last];
            if (members.TryGetValue(undo.Owner.Id.Node, out var incarnation) && incarnation == undo.Owner.Id.Incarnation
                && !members.ContainsKey(undo.ConflictingNode))
                undo.Undo();
        }

        ClearUndoLog();
    }

    private void ClearUndoLog()
    {
        _isViewEnding = false;
        _undoLog.Clear();
    }

    /// <summary>Records how to undo a grant or conversion. Call this before the entry changes.</summary>
    private void RecordUndo(LockEntry entry)
    {
        if (!_isViewEnding) return;
        var (held, slots, token) = (entry.HeldMode, entry.SemaphoreSlots, entry.FencingToken);
        _undoLog.Add(new UndoRecord(_position, entry.Owner, default, () => UndoGrant(entry, held, slots, token)));
    }

    /// <summary>Records how to undo a migration, after a session has taken over the locks of a session of another node.</summary>
    private void RecordUndo(LockOwner owner, SessionId former)
    {
        if (_isViewEnding) _undoLog.Add(new UndoRecord(_position, owner, former.Node, () => UndoMigration(owner)));
    }

    private void UndoGrant(LockEntry entry, LockMode? held, ushort slots, ulong token)
    {
        if (entry.Owner.Locks.GetValueOrDefault(entry.RequestNumber) != entry) return;   // the lock has been released since
        var mode = entry.HeldMode;
        StopWaiting(entry);
        (entry.HeldMode, entry.SemaphoreSlots, entry.FencingToken) = (held, slots, token);
        if (held is null)
        {
            entry.Queue.Holders.Remove(entry);
            entry.Queue.Waiters.AddFirst(entry);
            SetWantedMode(entry, mode);
        }

        SetNeedsReevaluation(entry.Queue, needsReevaluation: true);   // a session whose conversion was undone resends it
    }

    /// <summary>
    /// Undoes a migration. The previous node may expire the session and reassign its locks, so the session is orphaned here. Its locks stay
    /// blocked until all earlier leases have expired.
    /// </summary>
    private void UndoMigration(LockOwner owner)
    {
        _owners.Remove(owner.Id);
        owner.Id = owner.Id with { Incarnation = ~owner.Id.Incarnation };   // an incarnation that matches no daemon
        _owners[owner.Id] = owner;
    }
}
