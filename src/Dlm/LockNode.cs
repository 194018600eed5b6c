using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Dlm;

/// <summary>Locks of one node: the table that all members share, and the sessions of this node's daemon.</summary>
/// <remarks>
/// Single-threaded; no I/O. A session is told only what the next primary view will know too: what is ordered while a view breaks up is told when that view has begun. A session lives as long as it asks for time. One that
/// held something when the lease of this node ended has lost all, and so has one that was silent for longer than its time: their programs know by their own clocks.
/// </remarks>
public sealed partial class LockNode : ILargeTable
{
    /// <summary>Some 700 MB on each node.</summary>
    public const int LocksMax = 2_000_000;

    /// <summary>Of those who have or want one name: every program of 64 nodes once.</summary>
    public const int PlacesMax = 262_144;

    /// <summary>Locks that may be waited for in the cluster where somebody who has one wants another: who waits for whom has to be found out at all nodes.</summary>
    public const int WaitsMax = 500_000;

    private const int SweepsMax = 8;

    private readonly NodeId _self;
    private readonly ulong _boot;
    private readonly IReplicatedTable _resources;
    private readonly SortedDictionary<uint, Session> _sessions = [];
    private readonly Queue<LockOperation> _unsaid = new();   // words that cannot be refused, while too much is under way
    private LockTable _table = new();
    private LockTable? _incoming;   // on its way here
    private uint _lastSession;
    private Instant _othersEnd;
    private bool _isSuspended;
    private bool _wasInterrupted;
    private bool _compares;
    private bool _isSweeper;     // of all members the one that sees to it that what was marked is swept
    private int _sweeps;         // that are under way

    /// <param name="self">This node.</param>
    /// <param name="boot">Short boot id of this start.</param>
    /// <param name="resources">Knows of which absent nodes an operator vouches that nothing runs there.</param>
    public LockNode(NodeId self, ulong boot, IReplicatedTable resources) => (_self, _boot, _resources) = (self, boot, resources);

    /// <summary>
    /// This node may hold nothing now. Where that is so outside the primary view others may have what the table gives its sessions, also what those know nothing of: that it was granted, or is not given back yet.
    /// Within the view it is theirs still.
    /// </summary>
    public bool IsLeaseOver
    {
        get;
        set
        {
            field = value;
            _wasInterrupted |= value && !IsLive;
        }
    }

    /// <summary>The largest operation that the ring carries, in bytes.</summary>
    public int OperationBytesMax { get; init; } = int.MaxValue;

    /// <summary>Some session of this node has a lock.</summary>
    public bool HoldsSomething { get; private set; }

    /// <summary>This node is in a primary view, and knows all locks.</summary>
    public bool IsLive { get; private set; }

    /// <summary>Nobody outside the view can have a lock: each may be given as soon as it is free.</summary>
    public bool IsClear => IsLive && _table.IsClear;

    /// <summary>When <see cref="OnTick"/> is next due.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>Everybody who has or wants a lock, by name.</summary>
    public IEnumerable<LockLine> Lines => _table.Queues.SelectMany(static queue => LinesOf(queue));

    /// <summary>Names after this one, ascending, looked up as they are read.</summary>
    public IEnumerable<LockState> After(string name) => _table.After(name).Select(StateOf);

    /// <summary>Null: nobody has or wants this lock.</summary>
    public LockState? Find(string name) => _table.Find(name) is { } queue ? StateOf(queue) : null;

    bool IReplicatedTable.IsUnused => _sessions.Count == 0 && _table.IsEmpty;

    IReadOnlyCollection<NodeId> IReplicatedTable.ConfirmedDown => _resources.ConfirmedDown;

    /// <summary>A program begins; returns its number. It has to <see cref="Extend"/> its time again and again.</summary>
    public uint Open(Instant now, Instant holdsUntil, TimeSpan lease)
    {
        do _lastSession++;
        while (_lastSession == 0 || _sessions.ContainsKey(_lastSession));   // after 2^32 of them the first ones may still be there
        _sessions[_lastSession] = new Session();
        Extend(_lastSession, now, holdsUntil, lease);
        return _lastSession;
    }

    /// <summary>Names a session of this node to all nodes.</summary>
    public SessionId IdOf(uint session) => new(_self, _boot, session);

    /// <summary>How many locks a session holds or requests. For a session of this node that includes requests not ordered yet.</summary>
    public int CountOf(SessionId id) => id == IdOf(id.Number) ? Find(id.Number)?.Locks.Count ?? 0 : _table.LocksOf(id).Count();

    /// <summary>Until when a session may act on what it has; null: it is over.</summary>
    /// <param name="session">Which.</param>
    /// <param name="now">The present.</param>
    /// <param name="holdsUntil">The end of this node's lease.</param>
    /// <param name="lease">How long a new one is.</param>
    public Instant? Extend(uint session, Instant now, Instant holdsUntil, TimeSpan lease)
    {
        if (!_sessions.TryGetValue(session, out var found) || found.IsRevoked || found.IsOver) return null;
        if (found.Resumes > 0) return now;   // it does not know yet what it has
        found.ActsFor(now, holdsUntil);
        var end = holdsUntil > now + lease ? holdsUntil : now + lease;

        // Its clock may run unlike this one for all of that time, which is more than a lease where that has just become shorter; and it may still believe what it was told before.
        var silentAt = end + ((end - now) / QuorumOptions.ClockMargin);
        if (silentAt > found.SilentAt) found.SilentAt = silentAt;
        if (found.SilentAt < NextDeadline) NextDeadline = found.SilentAt;
        return holdsUntil;
    }

    /// <summary>
    /// A new session goes on for one of another node of the view, whose program has left that node for good. It hears what it has, then <see cref="LockNewsKind.Resumed"/>, and may say and act no sooner. False: too much is under way.
    /// </summary>
    public bool Resume(uint session, SessionId former, ILockEffects effects)
    {
        if (Find(session) is not { Locks.Count: 0 } found) return true;   // it is told that it is over, or makes no sense
        found.Resumes = Submit(new LockOperation.Resume(session, former), effects);
        if (found.Resumes > 0) found.SilentAt = Instant.Never;   // it acts by what the last node told it, which may have had longer leases: its silence counts from when this node answers for it
        return found.Resumes > 0;
    }

    /// <summary>A session does not want what it waited for when it came from another node. Returns what that was.</summary>
    public IReadOnlyList<ulong> ForgetAskedElsewhere(uint session, ILockEffects effects)
    {
        if (Find(session) is not { } found) return [];
        ulong[] asked = [.. found.Inherited];
        found.Inherited.Clear();
        foreach (var request in asked) Release(session, request, effects);
        return asked;
    }

    /// <summary>A session asks for locks, at one place of the order. It hears of them by <see cref="ILockEffects.LockNews"/>.</summary>
    public LockAnswer Acquire(uint session, IReadOnlyList<LockOperation.Acquire> asked, ILockEffects effects)
    {
        if (Find(session) is not { } found) return LockAnswer.Taken;   // it is told that it is over
        if (found.Inherited.Count > 0) asked = [.. asked.Where(one => !found.Inherited.Remove(one.Request) || !found.Locks.ContainsKey(one.Request))];   // it waits for them still, or has them by now
        if (asked.Count == 0) return LockAnswer.Taken;
        if (asked.Any(one => found.Locks.ContainsKey(one.Request))) return LockAnswer.NumberInUse;
        if (_table.Count + asked.Count > LocksMax) return LockAnswer.TableFull;
        if (asked.Any(one => _table.Find(one.Name) is { Count: >= PlacesMax })) return LockAnswer.NameFull;
        if (_table.Waits > WaitsMax && asked.Any(static one => one.FirstOfWork > 0)) return LockAnswer.TooManyWait;
        if (asked.Count > 1 && new LockOperation.Together(session, asked).ToBytes().Length > OperationBytesMax) return LockAnswer.TooLarge;
        var number = asked is [var only] ? Submit(only, effects, IsOnlyOurs(_table.Find(only.Name)) ? WhoWaits.Sender : WhoWaits.Anybody) : Submit(new LockOperation.Together(session, asked), effects);
        if (number == 0) return LockAnswer.TooManyUnderWay;
        foreach (var one in asked) found.Locks[one.Request] = new Local(null, one, number);
        return LockAnswer.Taken;
    }

    /// <summary>A session wants another mode of a lock that it has; meanwhile it keeps the old one. While it waits it may ask for the old one, and waits no longer.</summary>
    public LockAnswer Convert(uint session, LockOperation.Convert asked, ILockEffects effects)
    {
        if (Find(session) is not { } found) return LockAnswer.Taken;   // it is told that it is over
        if (!found.Locks.TryGetValue(asked.Request, out var local) || local.Held is null) return LockAnswer.NotHeld;
        if (local.Asked is not null && (_table.Rules == 0 || local.Held != asked.Mode)) return LockAnswer.Converting;
        return Ask(found, asked.Request, local, asked, effects) ? LockAnswer.Taken : LockAnswer.TooManyUnderWay;
    }

    /// <summary>A session that may only keep a lock says that it uses it.</summary>
    public void Use(uint session, ulong request, ILockEffects effects)
    {
        if (Find(session)?.Locks.ContainsKey(request) == true) Say(new LockOperation.Use(session, request), effects);
    }

    /// <summary>A session that may write leaves a value for the next ones. False: too much is under way.</summary>
    public bool Write(uint session, ulong request, byte[] value, ILockEffects effects) =>
        Find(session)?.Locks.ContainsKey(request) != true || Submit(new LockOperation.Write(session, request, value), effects) > 0;

    /// <summary>An operator ends a session of any node. False: too much is under way.</summary>
    public bool Revoke(SessionId session, ILockEffects effects) => effects.SubmitLockOperation(new LockOperation.Revoke(session.Number, session.Node, _table.Rules > 0 ? session.Boot : 0).ToBytes()) > 0;

    /// <summary>A session gives a lock back, or waits no longer. Always taken.</summary>
    public void Release(uint session, ulong request, ILockEffects effects)
    {
        if (Find(session)?.Locks.Remove(request) != true) return;
        Say(new LockOperation.Release(session, request), effects, _table.Find(IdOf(session), request) is { Queue.Count: 1 } ? WhoWaits.Nobody : WhoWaits.Anybody);
    }

    /// <summary>No program of another node has or wants this lock, as far as the table knows and one look can tell.</summary>
    private bool IsOnlyOurs(LockQueue? queue) => queue is null || (queue.Count == 1 && queue.Holders.First?.Owner.Id.Node == _self);

    /// <summary>A session is over, and its program acts on nothing any more. Always taken.</summary>
    /// <param name="session">Which.</param>
    /// <param name="isLost">The program did not end it: it may have been about to write.</param>
    /// <param name="effects">Gets what follows.</param>
    public void Close(uint session, bool isLost, ILockEffects effects)
    {
        if (_sessions.Remove(session, out var found) && (found.Locks.Count > 0 || found.Resumes > 0)) Say(new LockOperation.Close(session, isLost && _table.Rules > 0), effects);
    }

    /// <summary>The lease is over, and some session has a lock: its program has lost all, and hears so.</summary>
    public void OnLeaseOver(ILockEffects effects)
    {
        HoldsSomething = false;
        foreach (var (session, lost) in _sessions.Where(static session => session.Value is { HoldsSomething: true, IsOver: false }).ToList())   // who hears of it may end his session at once
        {
            GiveUp(lost, lost.ActsUntil);
            effects.LockNews(new LockNews(IdOf(session), 0, LockNewsKind.Lost));
        }
    }

    /// <summary>A session has no lock any more. Its program may be on another machine, not hear of it, and have a slow clock: others get what it had when it certainly acts no longer.</summary>
    private void GiveUp(Session session, Instant actsUntil)
    {
        (session.IsOver, session.SilentAt) = (true, actsUntil);
        if (actsUntil < NextDeadline) NextDeadline = actsUntil;
    }

    /// <summary>Null: it is over.</summary>
    private Session? Find(uint session) => _sessions.TryGetValue(session, out var found) && !found.IsOver ? found : null;

    /// <summary>A deadline came. Early or repeated calls do nothing.</summary>
    public void OnTick(Instant now, ILockEffects effects)
    {
        if (now >= NextDeadline) EndSilent(now, effects);
    }

    /// <summary>There is something for <see cref="Settle"/>.</summary>
    public bool HasNews => _compares || _table.News.Count > 0 || _table.Freed.Count > 0 || (IsLive && (_unsaid.Count > 0 || MaySweep));

    private bool MaySweep => _isSweeper && _table.IsSweeping && _sweeps < SweepsMax && !_isSuspended;

    /// <summary>Tells what follows from an input.</summary>
    /// <param name="applied">Operations of this node up to this number are in the table.</param>
    /// <param name="othersEnd">Until then a program may act by what another node told it before.</param>
    /// <param name="mayHold">This node's lease lives. Without one nobody could act on a lock that he hears of, and would lose it with the next input: all is told when there is one.</param>
    /// <param name="effects">Gets what follows.</param>
    public void Settle(ulong applied, Instant othersEnd, bool mayHold, ILockEffects effects)
    {
        _othersEnd = othersEnd;
        TellSessions(applied, mayHold, effects);
        _table.News.Clear();
        foreach (var freed in _table.Freed) effects.LocksFreed(freed);
        _table.Freed.Clear();
        while (_unsaid.TryPeek(out var word) && effects.SubmitLockOperation(word.ToBytes()) > 0) _unsaid.Dequeue();
        while (MaySweep && Submit(new LockOperation.Sweep(), effects) > 0) _sweeps++;
    }

    private void TellSessions(ulong applied, bool mayHold, ILockEffects effects)
    {
        if (_isSuspended || (_compares && !IsLive)) return;   // the next view may know another table: then all is compared
        if (!mayHold)
        {
            _compares |= _table.News.Count > 0;
            foreach (var end in _table.News.Where(static news => news is { Request: 0, What: LockNewsKind.Lost })) Tell(end, effects);   // this is so with any lease
        }
        else if (_compares) Compare(applied, effects);
        else
        {
            foreach (var news in _table.News) Tell(news, effects);
        }
    }

    private static LockState StateOf(LockQueue queue) => new(queue.Name, queue.Value, queue.IsInDoubt, [.. LinesOf(queue)]);

    private static IEnumerable<LockLine> LinesOf(LockQueue queue) => queue.Holders.All.Concat(queue.Waiting.All)
        .Select(entry => new LockLine(queue.Name, entry.Owner.Id, entry.Request, entry.Held, entry.Wanted, entry.Token, entry.Owner.IsLost, entry.Slots, entry.Keeps));

    /// <summary>A session has lost all, and hears so.</summary>
    private void End(uint session, ILockEffects effects)
    {
        Close(session, isLost: true, effects);
        effects.LockNews(new LockNews(IdOf(session), 0, LockNewsKind.Lost));
    }

    private void EndSilent(Instant now, ILockEffects effects)
    {
        foreach (var (session, _) in _sessions.Where(session => now >= session.Value.SilentAt).ToList()) End(session, effects);
        NextDeadline = _sessions.Count == 0 ? Instant.Never : _sessions.Values.Min(static session => session.SilentAt);
    }

    /// <summary>Says what nobody may refuse, now or when less is under way.</summary>
    private void Say(LockOperation word, ILockEffects effects, WhoWaits whoWaits = WhoWaits.Anybody)
    {
        if (Submit(word, effects, whoWaits) == 0) _unsaid.Enqueue(word);
    }

    /// <summary>Returns the number of the operation; 0: too much is under way. Nothing overtakes what was not said yet.</summary>
    private ulong Submit(LockOperation operation, ILockEffects effects, WhoWaits whoWaits = WhoWaits.Anybody) => _unsaid.Count > 0 ? 0 : effects.SubmitLockOperation(operation.ToBytes(), whoWaits);

    /// <summary>What was given back and not said yet a new view may have given to somebody else since. The question for it may be on its way still, so that <see cref="Compare"/> does not see it.</summary>
    private void SayReleasesAgain()
    {
        for (var left = _unsaid.Count; left > 0; left--)
        {
            var word = _unsaid.Dequeue();
            _unsaid.Enqueue(word is LockOperation.Release release ? release with { Again = true } : word);
        }
    }

    /// <summary>False: too much is under way.</summary>
    private bool Ask(Session session, ulong request, Local local, LockOperation question, ILockEffects effects)
    {
        var number = Submit(question, effects);
        if (number > 0) session.Locks[request] = local with { Asked = question, Number = number };
        return number > 0;
    }

    private void Tell(in LockNews news, ILockEffects effects)
    {
        if (news.Session.Node != _self || news.Session.Boot != _boot || !_sessions.TryGetValue(news.Session.Number, out var session)) return;
        if (session.IsOver && news is not { What: LockNewsKind.Lost, Request: 0 }) return;   // it ends when its time does, or goes on at another node
        if (news.What == LockNewsKind.Revoked)
        {
            session.IsRevoked = true;   // it gets no new time, and is over like one that is silent
            return;
        }

        if (news.What == LockNewsKind.Resumed) GoOn(news.Session, session, effects);
        else if (news.Request == 0) End(news.Session.Number, effects);
        if (!session.Locks.TryGetValue(news.Request, out var local)) return;
        if (news.What == LockNewsKind.Granted)
        {
            session.Locks[news.Request] = Local.Holding(news.Mode);
            HoldsSomething = true;
        }
        else if (news.What == LockNewsKind.Lost || (news.What != LockNewsKind.Wanted && local.Held is null)) session.Locks.Remove(news.Request);
        else if (news.What != LockNewsKind.Wanted) session.Locks[news.Request] = Local.Holding(local.Held!.Value);   // else it was removed
        effects.LockNews(news);
    }

    /// <summary>Tells a session what it has from another node.</summary>
    private void GoOn(SessionId id, Session session, ILockEffects effects)
    {
        if (session.Resumes == 0) return;
        (session.Resumes, session.SilentAt, session.ActsUntil) = (0, _othersEnd, _othersEnd);
        if (_othersEnd < NextDeadline) NextDeadline = _othersEnd;
        foreach (var entry in _table.LocksOf(id).OrderBy(static entry => entry.Request))
        {
            LockOperation? asked = entry switch
            {
                { Wanted: null } => null,
                { Held: null, Wanted: { } first } => new LockOperation.Acquire(id.Number, entry.Request, entry.Queue.Name, first, !entry.IsTrying, entry.Keeps, entry.Slots, entry.FirstOfWork),
                { Wanted: { } other } => new LockOperation.Convert(id.Number, entry.Request, other, Waits: true),
            };
            session.Locks[entry.Request] = new Local(null, asked);
            if (entry.Held is null) session.Inherited.Add(entry.Request);
            Say(id, entry, null, effects);
            if (entry is { Held: not null, Wanted: not null }) session.Locks[entry.Request] = new Local(entry.Held, asked);
        }

        effects.LockNews(new LockNews(id, 0, LockNewsKind.Resumed));
    }

    /// <summary>What a session has, where it was told something else, and that others want it.</summary>
    private void Say(SessionId id, LockEntry entry, LockMode? told, ILockEffects effects)
    {
        if (entry.Held is not { } held) return;
        var mayBeGivenUp = _table.MayBeOld && told is { } has && !LockModes.IsWithin(held, has);   // and somebody outside may have got what it left
        if (told != held && !mayBeGivenUp) Tell(new LockNews(id, entry.Request, LockNewsKind.Granted, held, LockModes.KeepsOut(held) ? entry.Token : 0, entry.Queue.Value, entry.Queue.IsInDoubt), effects);
        if (entry.IsAsked) Tell(new LockNews(id, entry.Request, LockNewsKind.Wanted, LockMode.Exclusive), effects);
    }

    /// <summary>After a break: what each session was told against what the table says, which may be an old one. What has gone without an answer is asked for again, and what was given back is given back again.</summary>
    private void Compare(ulong applied, ILockEffects effects)
    {
        _compares = false;
        foreach (var lost in _sessions.Values.Where(static session => session is { IsOver: true } && session.SilentAt == Instant.Never)) GiveUp(lost, _othersEnd);
        var unsaid = _unsaid.ToHashSet();
        foreach (var (number, session) in _sessions.Where(static session => !session.Value.IsOver).ToList())
        {
            var id = IdOf(number);
            session.IsRevoked |= _table.IsRevoked(id);
            if (session.Resumes <= applied) GoOn(id, session, effects);
            foreach (var release in _table.LocksOf(id).Where(entry => !session.Locks.ContainsKey(entry.Request)).Select(entry => new LockOperation.Release(number, entry.Request, Again: true)).OrderBy(static release => release.Request).ToList())
            {
                if (!unsaid.Contains(release)) Say(release, effects);
            }

            foreach (var (request, local) in session.Locks.ToList())
            {
                var entry = _table.Find(id, request);
                if (entry is not null) Say(id, entry, local.Held, effects);
                else if (local.Held is not null) Tell(new LockNews(id, request, LockNewsKind.Lost), effects);
                if (entry?.Wanted is null && session.Locks.GetValueOrDefault(request) is { Asked: { } question } now && now.Number <= applied && !Ask(session, request, now, question, effects)) Tell(new LockNews(id, request, LockNewsKind.Busy), effects);
            }
        }
    }
}
