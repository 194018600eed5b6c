using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests.Earlier;

/// <summary>
/// The lock table that every member of the primary view replicates. Frozen copy from the first release with locks, used to test rolling
/// upgrades.
/// </summary>
/// <remarks>
/// Invariant DLM-1: all holders of a lock have compatible modes. A lock is granted only if no node outside the view can hold it: either all
/// earlier leases have expired, or a member holds or held it in a mode that excludes all others. Each event is emitted once, in order, for
/// the sessions of all nodes, and each node notifies only its own. See LockTable.Copy.cs for the snapshot transfer.
/// </remarks>
internal sealed partial class LockTable
{
    private readonly SortedSet<LockQueue> _queues = new(new LockQueue.ByName());
    private readonly SortedSet<LockQueue> _unsettled = new(new LockQueue.ByName());
    private readonly Dictionary<SessionId, LockOwner> _owners = [];
    private readonly SortedDictionary<NodeId, ulong> _boots = [];
    private LogPosition _place;
    private bool _isParted;

    /// <summary>The events to deliver to sessions. The consumer clears the list.</summary>
    public List<LockEvent> News { get; } = [];

    /// <summary>Whether all earlier leases have expired, so that no node outside the view holds a lock.</summary>
    public bool IsClear { get; private set; }

    public IEnumerable<LockQueue> Queues => _queues;

    public bool IsEmpty => _queues.Count == 0;

    /// <summary>The total number of lock entries, held or waiting.</summary>
    public int Count { get; private set; }

    /// <summary>Returns the locks whose names sort after the given name, in ascending order.</summary>
    public IEnumerable<LockQueue> After(string name) =>
        _queues.Max is { } last && string.CompareOrdinal(name, last.Name) < 0
            ? _queues.GetViewBetween(new LockQueue(name), last).Where(queue => queue.Name != name)
            : [];

    public LockQueue? Find(string name) => _queues.TryGetValue(new LockQueue(name), out var queue) ? queue : null;

    /// <summary>Returns the session's entry with this request number, or null if it has ended or does not exist yet.</summary>
    public LockEntry? Find(SessionId session, ulong request) =>
        _owners.TryGetValue(session, out var owner) ? owner.Locks.GetValueOrDefault(request) : null;

    /// <summary>Returns all entries that a session holds or waits for, in no particular order.</summary>
    public IEnumerable<LockEntry> LocksOf(SessionId session) => _owners.TryGetValue(session, out var owner) ? owner.Locks.Values : [];

    /// <summary>Starts a primary view.</summary>
    /// <param name="place">The log position at which the view starts.</param>
    /// <param name="members">The members, each with its incarnation.</param>
    /// <param name="sessions">The sessions that members report as having held their locks without interruption.</param>
    /// <param name="interrupted">
    /// The reported sessions whose node's lease expired in the meantime. They lose their held locks but keep their waiting requests.
    /// </param>
    /// <param name="isClear">Whether all earlier leases have expired, so that no node outside the view holds a lock.</param>
    public void BeginView(
        LogPosition place,
        IEnumerable<KeyValuePair<NodeId, ulong>> members,
        IReadOnlySet<SessionId> sessions,
        IReadOnlySet<SessionId> interrupted,
        bool isClear)
    {
        (_place, IsClear, _isParted) = (place, isClear, false);
        _boots.Clear();
        foreach (var (node, boot) in members) _boots[node] = boot;
        foreach (var owner in _owners.Values) owner.IsLost = !sessions.Contains(owner.Id) && !interrupted.Contains(owner.Id);
        foreach (var owner in _owners.Values.Where(owner => interrupted.Contains(owner.Id)).ToList()) EndHeld(owner);
        foreach (var owner in _owners.Values.Where(static owner => owner.IsLost).ToList())
        {
            // If the session's daemon is a member and does not report it, the session's lease has expired. Any other session may still be
            // active, so it keeps its locks until all earlier leases have expired.
            if (isClear || (_boots.TryGetValue(owner.Id.Node, out var boot) && boot == owner.Id.Incarnation)) End(owner);
            else EndWaiting(owner);
        }

        SettleAll();
    }

    /// <summary>Records that all earlier leases have expired, so that no node outside the view holds a lock any more.</summary>
    public void Cleared(LogPosition place)
    {
        (_place, IsClear) = (place, true);
        foreach (var owner in _owners.Values.Where(static owner => owner.IsLost).ToList()) End(owner);
        SettleAll();
    }

    /// <summary>Records that a node outside the view may hold locks for as long as the partition lasts.</summary>
    public void Parted(LogPosition place)
    {
        (_place, _isParted) = (place, true);
        SettleAll();
    }

    public void Apply(LogPosition place, NodeId sender, LockOperation operation)
    {
        _place = place;
        if (!_boots.TryGetValue(sender, out var boot)) return;   // the sender has left the view in the meantime, together with its sessions
        var session = new SessionId(sender, boot, operation.Session);
        switch (operation)
        {
            case LockOperation.Acquire acquire: Acquire(session, acquire); break;
            case LockOperation.AcquireBatch together:
                foreach (var acquire in together.Locks) Acquire(session, acquire);
                break;
            case LockOperation.Convert convert when Find(session, convert.Request) is { Held: not null, Wanted: null } entry:
                Convert(entry, convert);
                break;
            case LockOperation.Release release when Find(session, release.Request) is { } entry:
                if (!release.IsReplay && entry is { Held: LockMode.Exclusive, Slots: 1, Owner.IsLost: false })
                    entry.Queue.GivenBackIn = _place.Era;
                Remove(entry);
                Settle(entry.Queue);
                break;
            case LockOperation.Use use when Find(session, use.Request) is { Keeps: true } entry: Use(entry); break;
            case LockOperation.Write write
                when Find(session, write.Request) is { Held: LockMode.ProtectedWrite or LockMode.Exclusive } entry:
                Remember(entry.Queue);
                (entry.Queue.Value, entry.Queue.IsInDoubt) = (write.Value, false);
                break;
            case LockOperation.Close when _owners.TryGetValue(session, out var owner):
                End(owner);
                SettleAll();
                break;
            case LockOperation.Revoke revoke when _boots.TryGetValue(revoke.Node, out var itsBoot):
                Revoke(new SessionId(revoke.Node, itsBoot, revoke.Session));
                break;
            case LockOperation.Resume resume: Resume(session, resume.Former); break;
            default: break;   // the operation refers to a lock or session that has ended in the meantime
        }
    }

    private void Revoke(SessionId session)
    {
        if (_owners.TryGetValue(session, out var owner)) owner.IsRevoked = true;
        News.Add(new LockEvent(session, 0, LockEventKind.Revoked));
    }

    /// <summary>
    /// Migrates a client's locks to its new session on another node. This is allowed only while the former node is a member, because its
    /// grants are then in the same total order. A node outside the view may still be in a quorate partition, see the client's lease expire
    /// and reassign its locks.
    /// </summary>
    private void Resume(SessionId session, SessionId former)
    {
        if (!_owners.ContainsKey(session) && _boots.TryGetValue(former.Node, out var boot) && boot == former.Incarnation
            && _owners.TryGetValue(former, out var owner) && !owner.IsRevoked)
        {
            _owners.Remove(former);
            (_owners[session], owner.Id) = (owner, session);
            News.Add(new LockEvent(former, 0, LockEventKind.Lost));
        }

        News.Add(new LockEvent(session, 0, LockEventKind.Resumed));
    }

    private void Acquire(SessionId session, LockOperation.Acquire asked)
    {
        if (!_owners.TryGetValue(session, out var owner)) _owners[session] = owner = new LockOwner(session);
        if (owner.Locks.ContainsKey(asked.Request)) return;
        var queue = new LockQueue(asked.Name);
        if (_queues.TryGetValue(queue, out var known)) queue = known;
        else _queues.Add(queue);
        Remember(queue);
        var isFirst = queue.Next is null;
        var entry = new LockEntry(queue, owner, asked.Request)
        {
            Wanted = asked.Mode,
            Keeps = asked.IsCached,
            IsTrying = !asked.Waits,
            Slots = asked.Slots,
            FirstOfWork = asked.FirstRequestOfWorkUnit,
        };
        Add(entry);
        if (!asked.Waits && !isFirst) Refuse(entry, LockEventKind.Busy);
        else if (asked.Waits && Circle.Of(entry) is { } circle) Refuse(entry, LockEventKind.Deadlock, circle.Words);
        Settle(queue);
    }

    private void Convert(LockEntry entry, LockOperation.Convert asked)
    {
        var queue = entry.Queue;
        Remember(queue);

        // Conversion deadlock: an earlier converter waits for this holder, and this holder would queue behind it.
        // A converting entry has both a held and a wanted mode.
        var isDeadlock = queue.Converting.Any(other => !LockModes.AreCompatible(other.Wanted!.Value, entry.Held!.Value));
        entry.Wanted = asked.Mode;
        if (queue.Converting.Count == 0 && MayHave(entry, asked.Mode))
        {
            Grant(entry, asked.Mode);
            BreakCircles(entry);
        }
        else if (!asked.Waits || isDeadlock) Refuse(entry, asked.Waits ? LockEventKind.Deadlock : LockEventKind.Busy);
        else
        {
            queue.Convert(entry);
            if (Circle.Of(entry) is { } circle) Refuse(entry, LockEventKind.Deadlock, circle.Words);
        }

        Settle(queue);
    }

    /// <summary>
    /// Marks a cached lock as in use. Waiters then wait for the holder's work unit to finish, no longer just for its reply.
    /// </summary>
    private void Use(LockEntry entry)
    {
        Remember(entry.Queue);
        entry.Keeps = false;
        BreakCircles(entry);
        Settle(entry.Queue);
    }

    /// <summary>
    /// Refuses the waiting requests of this entry's work unit that are now part of a deadlock. Called when the entry may block more waiters
    /// than before.
    /// </summary>
    private void BreakCircles(LockEntry entry)
    {
        while (Circle.Of(entry) is { } circle)
        {
            Refuse(circle.Last, LockEventKind.Deadlock, circle.Words);
            Settle(circle.Last.Queue);
        }
    }

    /// <summary>
    /// Returns whether the mode can be granted, which requires that no holder inside or outside the view has a conflicting mode.
    /// </summary>
    private bool MayHave(LockEntry entry, LockMode mode) =>
        entry.Queue.IsFreeFor(entry, mode)
        && (IsClear || mode == LockMode.Null || entry.Queue.GivenBackIn == _place.Era || entry.Queue.IsVouchedFor(entry, mode));

    private void Grant(LockEntry entry, LockMode mode)
    {
        var queue = entry.Queue;
        Remember(queue);
        var keepsOut = LockModes.HasFencingToken(mode);
        // An era ends before its step count exceeds 32 bits.
        if (keepsOut && (entry.Held is not { } held || !LockModes.HasFencingToken(held) || !LockModes.IsNoStrongerThan(mode, held)))
            entry.Token = (_place.Era << 32) | _place.Step;
        if (entry.Held is null)
        {
            queue.Waiting.Remove(entry);
            queue.Holders.Add(entry);
        }
        else
        {
            queue.EndConverting(entry);
            entry.Slots = 1;
        }

        (entry.Held, entry.Wanted, entry.IsAsked) = (mode, null, false);
        News.Add(new LockEvent(
            entry.Owner.Id, entry.Request, LockEventKind.Granted, mode, keepsOut ? entry.Token : 0, queue.Value, queue.IsInDoubt));
    }

    /// <summary>Refuses a request. A mode that the entry already holds is kept.</summary>
    private void Refuse(LockEntry entry, LockEventKind why, string? circle = null)
    {
        News.Add(new LockEvent(entry.Owner.Id, entry.Request, why, DeadlockDescription: circle));
        if (entry.Held is null) Remove(entry);
        else StopWaiting(entry);
    }

    /// <summary>Grants a lock to its waiters in queue order until one of them has to keep waiting.</summary>
    private void Settle(LockQueue queue)
    {
        for (var next = queue.Next; next is not null; next = queue.Next)
        {
            // A try-lock never waits behind another request.
            if (MayHave(next, next.Wanted!.Value)) Grant(next, next.Wanted.Value);   // a waiter always has a wanted mode
            else if (queue.Waiting.First is { IsTrying: true } trying && (trying != next || !IsUndecided(trying)))
                Refuse(trying, LockEventKind.Busy);
            else
            {
                AskHolders(queue, next);
                break;
            }
        }

        var (isHeld, isKnownToBeFree) = (queue.Holders.First is not null, !IsClear && queue.GivenBackIn == _place.Era);
        Note(queue, queue.Next is not null || (!isHeld && isKnownToBeFree));
        if (!isHeld && !queue.IsUnsettled) _queues.Remove(queue);
    }

    /// <summary>
    /// Returns whether a try-lock's result is still open: it depends on the replies of caching holders, or on whether a node outside the
    /// view holds the lock.
    /// </summary>
    private bool IsUndecided(LockEntry entry) =>
        // A pending try-lock always has a wanted mode.
        entry.Queue.IsFreeFor(entry, entry.Wanted!.Value, passesKept: true)
        && (IsClear || !_isParted || !entry.Queue.IsFreeFor(entry, entry.Wanted.Value));

    private void Note(LockQueue queue, bool isUnsettled)
    {
        if (queue.IsUnsettled == isUnsettled) return;
        queue.IsUnsettled = isUnsettled;
        if (isUnsettled) _unsettled.Add(queue);
        else _unsettled.Remove(queue);
    }

    private void SettleAll()
    {
        foreach (var queue in _unsettled.ToList()) Settle(queue);
    }

    private void AskHolders(LockQueue queue, LockEntry entry)
    {
        for (var holder = queue.Holders.First; holder is not null; holder = holder.Next)
        {
            // A holder has a held mode, and a waiter has a wanted mode.
            if (holder == entry || holder.IsAsked || holder.Owner.IsLost
                || LockModes.AreCompatible(holder.Held!.Value, entry.Wanted!.Value))
                continue;
            holder.IsAsked = true;
            News.Add(new LockEvent(holder.Owner.Id, holder.Request, LockEventKind.Wanted, entry.Wanted.Value));
        }
    }

    private void Add(LockEntry entry)
    {
        entry.Owner.Add(entry);
        Count++;
        if (entry.Held is null) entry.Queue.Waiting.Add(entry);
        else entry.Queue.Holders.Add(entry);
    }

    private void Remove(LockEntry entry)
    {
        Remember(entry.Queue);
        entry.Queue.EndConverting(entry);
        if (entry.Held is null) entry.Queue.Waiting.Remove(entry);
        else entry.Queue.Holders.Remove(entry);
        Count--;
        entry.Owner.Remove(entry);
        if (entry.Owner.Locks.Count == 0) _owners.Remove(entry.Owner.Id);
    }

    private void StopWaiting(LockEntry entry)
    {
        Remember(entry.Queue);
        entry.Queue.EndConverting(entry);
        entry.Wanted = null;
    }

    /// <summary>
    /// Removes all entries of a session. Waiters are served only after all removals at this log position, so that grants do not depend on
    /// the order of the removals.
    /// </summary>
    private void End(LockOwner owner)
    {
        foreach (var entry in owner.Locks.Values.ToList())
        {
            End(entry);
            if (entry is { Held: LockMode.Exclusive, Slots: 1, Owner.IsLost: false }) entry.Queue.GivenBackIn = _place.Era;
        }
    }

    /// <summary>
    /// Like <see cref="End(LockOwner)"/>, but removes only the held locks. Other sessions may have acquired them in the meantime and may
    /// still hold them.
    /// </summary>
    private void EndHeld(LockOwner owner)
    {
        foreach (var entry in owner.Locks.Values.Where(static entry => entry.Held is not null).ToList()) End(entry);
    }

    private void End(LockEntry entry)
    {
        Remove(entry);
        if (entry.Held is LockMode.ProtectedWrite or LockMode.Exclusive && entry.Queue.Value.Length > 0) entry.Queue.IsInDoubt = true;
        Note(entry.Queue, isUnsettled: true);
    }

    /// <summary>Like <see cref="End(LockOwner)"/>, but cancels only the session's waiting requests.</summary>
    private void EndWaiting(LockOwner owner)
    {
        foreach (var entry in owner.Locks.Values.Where(static entry => entry.Wanted is not null).ToList())
        {
            if (entry.Held is null) Remove(entry);
            else StopWaiting(entry);
            Note(entry.Queue, isUnsettled: true);
        }
    }
}
