using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm;

/// <content>
/// Rolls back grants that were ordered during a view change (protocol version 1 and later). Such operations are applied normally, because some member may have delivered them in the regular view and notified a client.
/// If no member did, a departed node may not know of them. If that node continues alone, it can grant the same lock from its older table.
/// Those grants are therefore rolled back, which is safe because no client was notified of them.
/// </content>
internal sealed partial class LockTable
{
    private readonly List<LastWord> _lastWords = [];
    private bool _isEnding;   // a view change is in progress

    /// <summary>An undo record for a grant or a session migration that was applied during a view change.</summary>
    /// <param name="Place">The log position of the operation.</param>
    /// <param name="Owner">The session that received the locks.</param>
    /// <param name="Giver">The node that could grant the same locks again if it missed the operation; default means any node outside the view.</param>
    /// <param name="TakeBack">Undoes the operation.</param>
    private readonly record struct LastWord(Place Place, LockOwner Owner, NodeId Giver, Action TakeBack);

    /// <summary>Starts recording undo information, because the view is ending.</summary>
    public void Suspend() => _isEnding = Rules > 0;

    /// <summary>Rolls back what the sessions of the next view's members received after a log position. Grants to other sessions stay, because their nodes may have reported them.</summary>
    /// <param name="place">The last position that any member delivered in the regular view.</param>
    /// <param name="members">The members of the next view, with their incarnations.</param>
    public void TakeBackAfter(Place place, IReadOnlyDictionary<NodeId, ulong> members)
    {
        for (var last = _lastWords.Count - 1; last >= 0 && _lastWords[last].Place.IsAfter(place); last--)
        {
            var word = _lastWords[last];
            if (members.TryGetValue(word.Owner.Id.Node, out var boot) && boot == word.Owner.Id.Boot && !members.ContainsKey(word.Giver)) word.TakeBack();
        }

        EndLastWords();
    }

    private void EndLastWords()
    {
        _isEnding = false;
        _lastWords.Clear();
    }

    /// <summary>Records how to undo a grant or conversion. Call this before the entry changes.</summary>
    private void NoteLastWord(LockEntry entry)
    {
        if (!_isEnding) return;
        var (held, slots, token) = (entry.Held, entry.Slots, entry.Token);
        _lastWords.Add(new LastWord(_place, entry.Owner, default, () => TakeBack(entry, held, slots, token)));
    }

    /// <summary>Records how to undo a migration, after a session has taken over the locks of a session of another node.</summary>
    private void NoteLastWord(LockOwner owner, SessionId former)
    {
        if (_isEnding) _lastWords.Add(new LastWord(_place, owner, former.Node, () => TakeBack(owner)));
    }

    private void TakeBack(LockEntry entry, LockMode? held, ushort slots, ulong token)
    {
        if (entry.Owner.Locks.GetValueOrDefault(entry.Request) != entry) return;   // the lock has been released since
        var mode = entry.Held;
        StopWaiting(entry);
        (entry.Held, entry.Slots, entry.Token) = (held, slots, token);
        if (held is null)
        {
            entry.Queue.Holders.Remove(entry);
            entry.Queue.Waiting.AddFirst(entry);
            Want(entry, mode);
        }

        Note(entry.Queue, isUnsettled: true);   // a session whose conversion was undone resends it
    }

    /// <summary>Undoes a migration. The previous node may expire the session and reassign its locks, so the session is orphaned here. Its locks stay blocked until all earlier leases have expired.</summary>
    private void TakeBack(LockOwner owner)
    {
        _owners.Remove(owner.Id);
        owner.Id = owner.Id with { Boot = ~owner.Id.Boot };   // an incarnation that matches no daemon
        _owners[owner.Id] = owner;
    }
}
