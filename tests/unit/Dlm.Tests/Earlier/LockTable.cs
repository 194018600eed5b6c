using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests.Earlier;

/// <summary>All locks as every member of the primary view knows them.</summary>
/// <remarks>
/// Invariant DLM-1: whoever holds a name holds it in modes that go together. A new holder comes only where nobody outside the view can have the name: the view is clear, or somebody in it has or had it in a way that
/// keeps all others out. What happens is said once, in the order in which it happens, for every session; each node tells its own. How the table gets to a member that needs it: LockTable.Copy.cs.
/// </remarks>
internal sealed partial class LockTable
{
    private readonly SortedSet<LockQueue> _queues = new(new LockQueue.ByName());
    private readonly SortedSet<LockQueue> _unsettled = new(new LockQueue.ByName());
    private readonly Dictionary<SessionId, LockOwner> _owners = [];
    private readonly SortedDictionary<NodeId, ulong> _boots = [];
    private LogPosition _place;
    private bool _isParted;

    /// <summary>What sessions have to hear; whoever reads it empties it.</summary>
    public List<LockEvent> News { get; } = [];

    /// <summary>Nobody outside the view holds anything.</summary>
    public bool IsClear { get; private set; }

    public IEnumerable<LockQueue> Queues => _queues;

    public bool IsEmpty => _queues.Count == 0;

    /// <summary>Places of sessions at names.</summary>
    public int Count { get; private set; }

    /// <summary>Names after this one, ascending.</summary>
    public IEnumerable<LockQueue> After(string name) =>
        _queues.Max is { } last && string.CompareOrdinal(name, last.Name) < 0 ? _queues.GetViewBetween(new LockQueue(name), last).Where(queue => queue.Name != name) : [];

    public LockQueue? Find(string name) => _queues.TryGetValue(new LockQueue(name), out var queue) ? queue : null;

    /// <summary>The lock that a session named so; null: there is none any more, or not yet.</summary>
    public LockEntry? Find(SessionId session, ulong request) => _owners.TryGetValue(session, out var owner) ? owner.Locks.GetValueOrDefault(request) : null;

    /// <summary>All that a session has or waits for, in no order.</summary>
    public IEnumerable<LockEntry> LocksOf(SessionId session) => _owners.TryGetValue(session, out var owner) ? owner.Locks.Values : [];

    /// <summary>A primary view begins.</summary>
    /// <param name="place">Where.</param>
    /// <param name="members">Each with its boot.</param>
    /// <param name="sessions">Those that their nodes speak for: what they have was theirs without a break.</param>
    /// <param name="interrupted">As these, but the lease of their node was over meanwhile: they wait still, and have nothing.</param>
    /// <param name="isClear">Nobody outside the view holds anything.</param>
    public void BeginView(LogPosition place, IEnumerable<KeyValuePair<NodeId, ulong>> members, IReadOnlySet<SessionId> sessions, IReadOnlySet<SessionId> interrupted, bool isClear)
    {
        (_place, IsClear, _isParted) = (place, isClear, false);
        _boots.Clear();
        foreach (var (node, boot) in members) _boots[node] = boot;
        foreach (var owner in _owners.Values) owner.IsLost = !sessions.Contains(owner.Id) && !interrupted.Contains(owner.Id);
        foreach (var owner in _owners.Values.Where(owner => interrupted.Contains(owner.Id)).ToList()) EndHeld(owner);
        foreach (var owner in _owners.Values.Where(static owner => owner.IsLost).ToList())
        {
            // Who is here and does not speak for it knows that its time has ended. Of all others nobody knows: what they have stays with them until the view is clear.
            if (isClear || (_boots.TryGetValue(owner.Id.Node, out var boot) && boot == owner.Id.Incarnation)) End(owner);
            else EndWaiting(owner);
        }

        SettleAll();
    }

    /// <summary>From here on nobody outside the view holds anything.</summary>
    public void Cleared(LogPosition place)
    {
        (_place, IsClear) = (place, true);
        foreach (var owner in _owners.Values.Where(static owner => owner.IsLost).ToList()) End(owner);
        SettleAll();
    }

    /// <summary>A node outside may hold something for as long as it is away.</summary>
    public void Parted(LogPosition place)
    {
        (_place, _isParted) = (place, true);
        SettleAll();
    }

    public void Apply(LogPosition place, NodeId sender, LockOperation operation)
    {
        _place = place;
        if (!_boots.TryGetValue(sender, out var boot)) return;   // it has gone meanwhile, and all that it had with it
        var session = new SessionId(sender, boot, operation.Session);
        switch (operation)
        {
            case LockOperation.Acquire acquire: Acquire(session, acquire); break;
            case LockOperation.AcquireBatch together:
                foreach (var acquire in together.Locks) Acquire(session, acquire);
                break;
            case LockOperation.Convert convert when Find(session, convert.Request) is { Held: not null, Wanted: null } entry: Convert(entry, convert); break;
            case LockOperation.Release release when Find(session, release.Request) is { } entry:
                if (!release.IsReplay && entry is { Held: LockMode.Exclusive, Slots: 1, Owner.IsLost: false }) entry.Queue.GivenBackIn = _place.Era;
                Remove(entry);
                Settle(entry.Queue);
                break;
            case LockOperation.Use use when Find(session, use.Request) is { Keeps: true } entry: Use(entry); break;
            case LockOperation.Write write when Find(session, write.Request) is { Held: LockMode.ProtectedWrite or LockMode.Exclusive } entry:
                Remember(entry.Queue);
                (entry.Queue.Value, entry.Queue.IsInDoubt) = (write.Value, false);
                break;
            case LockOperation.Close when _owners.TryGetValue(session, out var owner):
                End(owner);
                SettleAll();
                break;
            case LockOperation.Revoke revoke when _boots.TryGetValue(revoke.Node, out var itsBoot): Revoke(new SessionId(revoke.Node, itsBoot, revoke.Session)); break;
            case LockOperation.Resume resume: Resume(session, resume.Former); break;
            default: break;   // about something that has ended meanwhile
        }
    }

    private void Revoke(SessionId session)
    {
        if (_owners.TryGetValue(session, out var owner)) owner.IsRevoked = true;
        News.Add(new LockEvent(session, 0, LockEventKind.Revoked));
    }

    /// <summary>
    /// A program goes on at another node with what it has here. Only while the old one is a member: what that gives to others it gives in this order. Of a node outside nobody knows: it may be on the side that has the votes still, find
    /// the program silent, and give its locks away.
    /// </summary>
    private void Resume(SessionId session, SessionId former)
    {
        if (!_owners.ContainsKey(session) && _boots.TryGetValue(former.Node, out var boot) && boot == former.Incarnation && _owners.TryGetValue(former, out var owner) && !owner.IsRevoked)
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
        var entry = new LockEntry(queue, owner, asked.Request) { Wanted = asked.Mode, Keeps = asked.IsCached, IsTrying = !asked.Waits, Slots = asked.Slots, FirstOfWork = asked.FirstRequestOfWorkUnit };
        Add(entry);
        if (!asked.Waits && !isFirst) Refuse(entry, LockEventKind.Busy);
        else if (asked.Waits && Circle.Of(entry) is { } circle) Refuse(entry, LockEventKind.Deadlock, circle.Words);
        Settle(queue);
    }

    private void Convert(LockEntry entry, LockOperation.Convert asked)
    {
        var queue = entry.Queue;
        Remember(queue);

        // Whoever holds what another one in the queue waits for would wait for him, and he for it.
        var isDeadlock = queue.Converting.Any(other => !LockModes.AreCompatible(other.Wanted!.Value, entry.Held!.Value));   // who converts holds and wants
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

    /// <summary>From here on others wait for this one's work, and no longer for its word.</summary>
    private void Use(LockEntry entry)
    {
        Remember(entry.Queue);
        entry.Keeps = false;
        BreakCircles(entry);
        Settle(entry.Queue);
    }

    /// <summary>More may wait for this one than before. What its work itself waits for is refused, where that would wait for it.</summary>
    private void BreakCircles(LockEntry entry)
    {
        while (Circle.Of(entry) is { } circle)
        {
            Refuse(circle.Last, LockEventKind.Deadlock, circle.Words);
            Settle(circle.Last.Queue);
        }
    }

    /// <summary>Nobody has it in a mode that keeps this one out, neither here nor outside the view.</summary>
    private bool MayHave(LockEntry entry, LockMode mode) =>
        entry.Queue.IsFreeFor(entry, mode) && (IsClear || mode == LockMode.Null || entry.Queue.GivenBackIn == _place.Era || entry.Queue.IsVouchedFor(entry, mode));

    private void Grant(LockEntry entry, LockMode mode)
    {
        var queue = entry.Queue;
        Remember(queue);
        var keepsOut = LockModes.HasFencingToken(mode);
        if (keepsOut && (entry.Held is not { } held || !LockModes.HasFencingToken(held) || !LockModes.IsNoStrongerThan(mode, held))) entry.Token = (_place.Era << 32) | _place.Step;   // an era ends before its steps need more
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
        News.Add(new LockEvent(entry.Owner.Id, entry.Request, LockEventKind.Granted, mode, keepsOut ? entry.Token : 0, queue.Value, queue.IsInDoubt));
    }

    /// <summary>It gets nothing new. What it holds it has still.</summary>
    private void Refuse(LockEntry entry, LockEventKind why, string? circle = null)
    {
        News.Add(new LockEvent(entry.Owner.Id, entry.Request, why, DeadlockDescription: circle));
        if (entry.Held is null) Remove(entry);
        else StopWaiting(entry);
    }

    /// <summary>Gives a name to whoever is next, as long as there is one who may have it.</summary>
    private void Settle(LockQueue queue)
    {
        for (var next = queue.Next; next is not null; next = queue.Next)
        {
            // Who only tries waits behind nobody.
            if (MayHave(next, next.Wanted!.Value)) Grant(next, next.Wanted.Value);   // who is next wants something
            else if (queue.Waiting.First is { IsTrying: true } trying && (trying != next || !IsUndecided(trying))) Refuse(trying, LockEventKind.Busy);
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

    /// <summary>Its answer is on the way: by the word of those who may only keep the lock, or when it is known whether somebody outside has it.</summary>
    private bool IsUndecided(LockEntry entry) =>
        entry.Queue.IsFreeFor(entry, entry.Wanted!.Value, passesKept: true) && (IsClear || !_isParted || !entry.Queue.IsFreeFor(entry, entry.Wanted.Value));   // who tries wants something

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
            if (holder == entry || holder.IsAsked || holder.Owner.IsLost || LockModes.AreCompatible(holder.Held!.Value, entry.Wanted!.Value)) continue;   // holders hold, and who is next wants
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

    /// <summary>A session has nothing any more. Its names are settled when all that ends at this place has ended: who gets them must not depend on who is looked at first.</summary>
    private void End(LockOwner owner)
    {
        foreach (var entry in owner.Locks.Values.ToList())
        {
            End(entry);
            if (entry is { Held: LockMode.Exclusive, Slots: 1, Owner.IsLost: false }) entry.Queue.GivenBackIn = _place.Era;
        }
    }

    /// <summary>As <see cref="End(LockOwner)"/>, for all that a session has. Others may have had it meanwhile, and have it still.</summary>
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

    /// <summary>As <see cref="End(LockOwner)"/>, for all that a session has not got yet.</summary>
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
