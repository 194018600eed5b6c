using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Dlm;

/// <summary>The replicated lock table, identical on every member of the primary view.</summary>
/// <remarks>
/// Invariant DLM-1: all holders of a lock have compatible modes. A lock is granted only if no node outside the view can hold it in a conflicting mode. Either all earlier leases have expired,
/// or a member holds or has just released the lock in a mode that rules this out. The table emits each event once, in order, for all sessions; each node delivers those of its own sessions.
/// See LockTable.Snapshot.cs for the transfer to a new member.
/// </remarks>
internal sealed partial class LockTable
{
    private readonly SortedSet<LockQueue> _queues = new(new LockQueue.ByName());
    private readonly SortedSet<LockQueue> _unsettled = new(new LockQueue.ByName());
    private readonly Dictionary<SessionId, LockOwner> _owners = [];
    private readonly CircleSearch _circles = new();
    private readonly SortedDictionary<NodeId, ulong> _boots = [];

    private Place _place;
    private ulong _viewBegan;   // the view's first era; later eras within the view do not change the membership
    private bool _isParted;
    private long _steps;

    /// <summary>The cluster protocol version that governs the table's decisions, the same on all members. 0 is the behaviour of the first release with locks.</summary>
    public uint Rules
    {
        get;
        set => field = _circles.Rules = value;
    }

    /// <summary>The events to deliver to sessions. The reader clears the list.</summary>
    public List<LockNews> News { get; } = [];

    /// <summary>The locks released because of daemon failures since the reader last cleared the list.</summary>
    public List<FreedLocks> Freed { get; } = [];

    /// <summary>True if all earlier leases have expired, so no node outside the view holds a lock.</summary>
    public bool IsClear { get; private set; }

    /// <summary>
    /// True if the table may be stale: a member may have released a lock in operations that the table missed, and a node now outside the view may have acquired it.
    /// Until all earlier leases have expired, a holder inside the view then proves nothing about holders outside it.
    /// </summary>
    public bool MayBeOld { get; private set; }

    public IEnumerable<LockQueue> Queues => _queues;

    public bool IsEmpty => _queues.Count == 0;

    /// <summary>The total number of entries, both holders and waiters.</summary>
    public int Count { get; private set; }

    /// <summary>The number of entries that wait for a grant or a conversion.</summary>
    public int Waits => _waits;

    /// <summary>The number of times that the table has visited or changed an entry, as a measure of cost.</summary>
    public long Steps => _steps + _circles.Steps;

    /// <summary>Returns the locks whose names sort after the given one, in ascending order.</summary>
    public IEnumerable<LockQueue> After(string name) =>
        _queues.Max is { } last && string.CompareOrdinal(name, last.Name) < 0 ? _queues.GetViewBetween(new LockQueue(name), last).Where(queue => queue.Name != name) : [];

    public LockQueue? Find(string name) => _queues.TryGetValue(new LockQueue(name), out var queue) ? queue : null;

    /// <summary>Returns a session's entry with the given request number, or null if there is none.</summary>
    public LockEntry? Find(SessionId session, ulong request) => _owners.TryGetValue(session, out var owner) ? owner.Locks.GetValueOrDefault(request) : null;

    /// <summary>Returns true if an operator has revoked the session.</summary>
    public bool IsRevoked(SessionId session) => _owners.TryGetValue(session, out var owner) && owner.IsRevoked;

    /// <summary>Returns all entries that a session holds or waits for, in no particular order.</summary>
    public IEnumerable<LockEntry> LocksOf(SessionId session) => _owners.TryGetValue(session, out var owner) ? owner.Locks.Values : [];

    /// <summary>Starts a primary view, and releases the locks of sessions that are known to have ended.</summary>
    /// <param name="place">The log position at which the view starts.</param>
    /// <param name="members">The members, with their incarnations.</param>
    /// <param name="sessions">The sessions that members report as live. They have held their locks without interruption.</param>
    /// <param name="interrupted">The live sessions whose node's lease expired in between. They keep their waiting requests but lose their held locks.</param>
    /// <param name="isClear">True if all earlier leases have expired, so no node outside the view holds a lock.</param>
    /// <param name="outOfStep">The members that may have newer state for their own sessions than this table has.</param>
    public void BeginView(Place place, IEnumerable<KeyValuePair<NodeId, ulong>> members, IReadOnlySet<SessionId> sessions, IReadOnlySet<SessionId> interrupted, bool isClear, IReadOnlySet<NodeId> outOfStep)
    {
        BeginStep(place);
        _viewBegan = place.Era;
        (IsClear, _isParted, _sweptUpTo, _sweepsAgain) = (isClear, false, null, false);
        EndLastWords();
        if (_ended.Count > 0) BeginSweep();
        _boots.Clear();
        foreach (var (node, boot) in members) _boots[node] = boot;
        foreach (var owner in _owners.Values) owner.IsLost = !sessions.Contains(owner.Id) && !interrupted.Contains(owner.Id);
        MayBeOld = Rules >= QuorumOptions.ThirdRules && !isClear && sessions.Any(session => outOfStep.Contains(session.Node) && LocksOf(session).Any(static entry => entry.Held is not null));
        foreach (var owner in _ended) owner.IsLost = true;   // another session may have held these locks since
        foreach (var owner in _owners.Values.Where(owner => interrupted.Contains(owner.Id)).ToList()) EndHeld(owner);

        // If a member no longer reports one of its sessions, that session's lease has expired. Sessions of other daemons keep their locks until all earlier leases have expired.
        EndAll([.. _owners.Values.Where(static owner => owner.IsLost)], owner => isClear || (_boots.TryGetValue(owner.Id.Node, out var boot) && boot == owner.Id.Boot));
        SettleAll();
    }

    /// <summary>Handles the expiry of all earlier leases: releases the locks of lost sessions and serves the waiters.</summary>
    public void Cleared(Place place)
    {
        BeginStep(place);
        (IsClear, MayBeOld) = (true, false);
        EndAll([.. _owners.Values.Where(static owner => owner.IsLost)], static _ => true);
        SettleAll();
    }

    /// <summary>Records that a node outside the view may hold locks for as long as it stays away. Try-locks are then refused instead of waiting for its lease to expire.</summary>
    public void Parted(Place place)
    {
        BeginStep(place);
        _isParted = true;
        SettleAll();
    }

    public void Apply(Place place, NodeId sender, LockOperation operation)
    {
        BeginStep(place);
        Sweep();
        if (!_boots.TryGetValue(sender, out var boot)) return;   // the sender has left the view, and its sessions with it
        var session = new SessionId(sender, boot, operation.Session);
        _circles.Forget();
        switch (operation)
        {
            case LockOperation.Acquire acquire: Acquire(session, acquire); break;
            case LockOperation.Together together:
                foreach (var acquire in together.Locks) Acquire(session, acquire);
                break;
            case LockOperation.Convert convert when Find(session, convert.Request) is { Held: not null, Wanted: null } entry: Convert(entry, convert); break;
            case LockOperation.Convert convert when Rules > 0 && Find(session, convert.Request) is { Held: { } held } entry && held == convert.Mode: Stay(entry, held); break;
            case LockOperation.Release release when Find(session, release.Request) is { } entry: Release(entry, release.Again); break;
            case LockOperation.LookForCircle look when Rules >= QuorumOptions.ThirdRules && Find(session, look.Request) is { IsAwaitedFirst: true } entry: BreakCircles(entry); break;
            case LockOperation.Use use when Find(session, use.Request) is { Keeps: true } entry: Use(entry); break;
            case LockOperation.Write write when Find(session, write.Request) is { Held: LockMode.ProtectedWrite or LockMode.Exclusive } entry:
                Remember(entry.Queue);
                (entry.Queue.Value, entry.Queue.IsInDoubt) = (write.Value, false);
                break;
            case LockOperation.Close close when (Rules > 0 || !close.IsLost) && _owners.TryGetValue(session, out var owner):
                Close(owner, isInOrder: Rules > 0 && !close.IsLost);
                break;
            case LockOperation.Revoke revoke when _boots.TryGetValue(revoke.Node, out var itsBoot) && (revoke.Boot == 0 || revoke.Boot == itsBoot): Revoke(new SessionId(revoke.Node, itsBoot, revoke.Session)); break;
            case LockOperation.Resume resume: Resume(session, resume.Former); break;
            default: break;   // the operation refers to a lock or session that has ended
        }
    }

    private void Close(LockOwner owner, bool isInOrder)
    {
        if (Rules > 0 && owner.Locks.Count > AtOnceMax)
        {
            Mark(owner, isInOrder);
            return;
        }

        var names = owner.Locks.Values.Select(static entry => entry.Queue).ToHashSet();
        End(owner, isInOrder);
        foreach (var queue in names.Order(_queues.Comparer)) Settle(queue);
    }

    private void Revoke(SessionId session)
    {
        if (_owners.TryGetValue(session, out var owner))
        {
            owner.Remember(_copies);
            owner.IsRevoked = true;
        }

        News.Add(new LockNews(session, 0, LockNewsKind.Revoked));
    }

    /// <summary>
    /// Migrates a client's locks to its new session on another node. The old node must still be a member, because then any release that it makes goes through the same total order.
    /// A node outside the view might be in a partition that still has quorum, expire the session and reassign its locks.
    /// </summary>
    private void Resume(SessionId session, SessionId former)
    {
        if (!_owners.ContainsKey(session) && _boots.TryGetValue(former.Node, out var boot) && boot == former.Boot && _owners.TryGetValue(former, out var owner) && !owner.IsRevoked)
        {
            owner.Remember(_copies);
            _owners.Remove(former);
            (_owners[session], owner.Id) = (owner, session);
            NoteLastWord(owner, former);
            News.Add(new LockNews(former, 0, LockNewsKind.Lost));
        }

        News.Add(new LockNews(session, 0, LockNewsKind.Resumed));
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
        var entry = new LockEntry(queue, owner, asked.Request) { Wanted = asked.Mode, Keeps = asked.Keeps, IsTrying = !asked.Waits, Slots = asked.Slots, FirstOfWork = asked.FirstOfWork };
        Add(entry);
        if (!asked.Waits && !isFirst && !MayTryBehindOthers(entry)) Refuse(entry, LockNewsKind.Busy);
        else if (!asked.Waits) _circles.Forget();   // a try-lock may wait without having been searched, which invalidates the cache
        else if ((Rules == 0 || !isFirst || !MayHave(entry, asked.Mode)) && _circles.Of(entry) is { } circle) Refuse(entry, LockNewsKind.Deadlock, circle.Words);   // an immediate grant cannot deadlock
        Settle(queue);
    }

    /// <summary>Returns true if all earlier waiters are try-locks for the same shareable mode. They are no reason to refuse this try-lock as busy.</summary>
    private bool MayTryBehindOthers(LockEntry entry)
    {
        if (Rules == 0 || entry.Queue.Converting.Count > 0) return false;
        var last = entry.Previous!;   // the entry is not first, and its predecessor passed the same check
        var (mode, isShared) = (entry.Wanted!.Value, entry.Slots > 1 || LockModes.GoTogether(entry.Wanted.Value, entry.Wanted.Value));   // a try-lock has Wanted set
        return isShared && last.IsTrying && (last.Wanted, last.Slots) == (mode, entry.Slots) && IsUndecided(entry);
    }

    private void Convert(LockEntry entry, LockOperation.Convert asked)
    {
        var queue = entry.Queue;
        Remember(queue);

        // Conversion deadlock: an earlier conversion waits for this entry's held mode, and this one would queue behind it.
        var isDeadlock = queue.KeepsFromConverting(entry.Held!.Value);   // a converting entry has Held set
        Want(entry, asked.Mode);
        if (queue.Converting.Count == 0 && MayHave(entry, asked.Mode))
        {
            Grant(entry, asked.Mode);
            BreakCircles(entry);
        }
        else if (!asked.Waits || isDeadlock) Refuse(entry, asked.Waits ? LockNewsKind.Deadlock : LockNewsKind.Busy);
        else
        {
            queue.Convert(entry);
            if (_circles.Of(entry) is { } circle) Refuse(entry, LockNewsKind.Deadlock, circle.Words);
        }

        Settle(queue);
    }

    /// <summary>Cancels a pending conversion and confirms the mode that the entry already holds.</summary>
    private void Stay(LockEntry entry, LockMode held)
    {
        StopWaiting(entry);
        TellGrant(entry, held);
        Settle(entry.Queue);
    }

    /// <summary>Releases a lock or cancels a waiting request.</summary>
    /// <param name="entry">The entry to remove.</param>
    /// <param name="again">True if this repeats an earlier release; see <see cref="LockOperation.Release"/>.</param>
    private void Release(LockEntry entry, bool again)
    {
        if (!again && entry is { Held: LockMode.Exclusive, Slots: 1, Owner.IsLost: false }) entry.Queue.GivenBackIn = ThisView;
        if (again && Rules > 0) Doubt(entry);
        Remove(entry);
        Settle(entry.Queue);
    }

    /// <summary>Marks a cached lock as in use. Waiters now depend on the holder's work unit, which may complete a deadlock cycle.</summary>
    private void Use(LockEntry entry)
    {
        Remember(entry.Queue);
        entry.Keeps = false;
        BreakCircles(entry);
        Settle(entry.Queue);
    }

    /// <summary>Breaks deadlocks after an entry has gained waiters. Refuses each waiting request of the entry's work unit that is part of a cycle.</summary>
    private void BreakCircles(LockEntry entry)
    {
        foreach (var circle in _circles.AllOf(entry))
        {
            Refuse(circle.Last, LockNewsKind.Deadlock, circle.Words);
            Settle(circle.Last.Queue);
        }
    }

    /// <summary>The era that identifies the current view in <see cref="LockQueue.GivenBackIn"/>. Before protocol version 3 it was the current era, so each new era discarded the proof that a lock was free.</summary>
    private ulong ThisView => Rules >= QuorumOptions.ThirdRules ? _viewBegan : _place.Era;

    /// <summary>Returns true if no holder inside or outside the view can conflict with granting this mode (DLM-1).</summary>
    private bool MayHave(LockEntry entry, LockMode mode) =>
        entry.Queue.IsFreeFor(entry, mode, ref _steps) && (IsClear || mode == LockMode.Null || (!MayBeOld && (entry.Queue.GivenBackIn == ThisView || entry.Queue.IsVouchedFor(entry, mode, ref _steps))));

    private void Grant(LockEntry entry, LockMode mode)
    {
        var queue = entry.Queue;
        Remember(queue);
        NoteLastWord(entry);
        var hadOthers = Rules >= QuorumOptions.ThirdRules && entry.Slots > 1;   // holders of other slots may have higher tokens
        if (LockModes.KeepsOut(mode) && (hadOthers || entry.Held is not { } held || !LockModes.KeepsOut(held) || !LockModes.IsWithin(mode, held))) entry.Token = (_place.Era << 32) | (_place.Step << TakingBits);   // an era ends before its step count overflows these bits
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

        Want(entry, null);
        (entry.Held, entry.IsAsked) = (mode, false);
        _grantsLeft--;
        _steps++;
        TellGrant(entry, mode, entry is { Held: LockMode.Exclusive, Slots: 1 } ? 1U << TakingBits : 0);
    }

    private void TellGrant(LockEntry entry, LockMode mode, uint takings = 0) =>
        News.Add(new LockNews(entry.Owner.Id, entry.Request, LockNewsKind.Granted, mode, LockModes.KeepsOut(mode) ? entry.Token : 0, entry.Queue.Value, entry.Queue.IsInDoubt) { Takings = takings });

    /// <summary>The number of low bits of a fencing token in which the client counts its local acquisitions under one grant. In protocol version 0 these bits belong to the step number.</summary>
    private int TakingBits => Rules > 0 ? 10 : 0;

    /// <summary>Refuses an entry's pending request. The entry keeps any mode that it already holds.</summary>
    private void Refuse(LockEntry entry, LockNewsKind why, string? circle = null)
    {
        News.Add(new LockNews(entry.Owner.Id, entry.Request, why, Circle: circle));
        if (entry.Held is null) Remove(entry);
        else StopWaiting(entry);
    }

    /// <summary>Grants a lock to its waiters in queue order until the next one is blocked.</summary>
    private void Settle(LockQueue queue)
    {
        LockMode? given = null;   // the shared mode just granted; further single-slot waiters for it need no conflict check
        for (var next = queue.Next; next is not null; next = queue.Next)
        {
            var mode = next.Wanted!.Value;   // waiters have Wanted set
            if (next.Owner.HasEnded || (Rules > 0 && next.Owner.IsLost)) EndWaiting(next);   // the sweep has not reached this entry yet
            else if ((mode == given && next is { Held: null, Slots: 1 }) || MayHave(next, mode))
            {
                if (_grantsLeft <= 0)
                {
                    BeginSweep();
                    break;
                }

                given = next is { Held: null, Slots: 1 } && LockModes.GoTogether(mode, mode) ? mode : null;
                Grant(next, mode);
            }

            // A try-lock never waits behind another waiter.
            else if (queue.Waiting.First is { IsTrying: true } trying && (trying != next || !IsUndecided(trying))) Refuse(trying, LockNewsKind.Busy);
            else
            {
                AskHolders(queue, next);
                break;
            }
        }

        var (isHeld, isKnownToBeFree) = (queue.Holders.First is not null, !IsClear && queue.GivenBackIn == ThisView);
        Note(queue, queue.Next is not null || (!isHeld && isKnownToBeFree));
        if (!isHeld && !queue.IsUnsettled) _queues.Remove(queue);
    }

    /// <summary>Returns true if a try-lock's outcome is not known yet. It waits for holders of cached locks to respond, or for the leases outside the view to expire.</summary>
    private bool IsUndecided(LockEntry entry) =>
        entry.Queue.IsFreeFor(entry, entry.Wanted!.Value, ref _steps, passesKept: true) && (IsClear || !_isParted || !entry.Queue.IsFreeFor(entry, entry.Wanted.Value, ref _steps));   // a try-lock has Wanted set

    private void Note(LockQueue queue, bool isUnsettled)
    {
        if (queue.IsUnsettled == isUnsettled) return;
        queue.IsUnsettled = isUnsettled;
        if (isUnsettled) _unsettled.Add(queue);
        else _unsettled.Remove(queue);
    }

    private void AskHolders(LockQueue queue, LockEntry entry)
    {
        for (var holder = queue.Holders.First; holder is not null; holder = holder.Next)
        {
            _steps++;
            if (holder == entry || holder.IsAsked || holder.Owner.IsLost || LockModes.GoTogether(holder.Held!.Value, entry.Wanted!.Value)) continue;   // holders have Held set, and waiters have Wanted set
            holder.IsAsked = true;
            News.Add(new LockNews(holder.Owner.Id, holder.Request, LockNewsKind.Wanted, entry.Wanted.Value));
        }
    }
}
