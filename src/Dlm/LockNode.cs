using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Dlm;

/// <summary>The lock manager of one node: the replicated lock table, and the sessions of this daemon's clients.</summary>
/// <remarks>
/// Single-threaded; performs no I/O. A session is told only what the next primary view will also know, so events ordered during a view change are withheld until that view starts.
/// A session lives as long as its client renews its lease. It loses all its locks if it misses a renewal, or if this node's lease expires while it holds a lock.
/// In both cases the client detects the loss by its own clock.
/// </remarks>
public sealed partial class LockNode : ILargeTable
{
    /// <summary>The maximum number of lock entries in the cluster. They take about 700 MB on each node.</summary>
    public const int LocksMax = 2_000_000;

    /// <summary>The maximum number of holders and waiters of one lock: enough for every client on 64 nodes.</summary>
    public const int PlacesMax = 262_144;

    /// <summary>The number of waiters in the cluster above which a work unit cannot request an additional lock. This bounds the deadlock detection that every node must run.</summary>
    public const int WaitsMax = 500_000;

    private const int SweepsMax = 8;

    private readonly NodeId _self;
    private readonly ulong _boot;
    private readonly IReplicatedTable _resources;
    private readonly SortedDictionary<uint, Session> _sessions = [];
    private readonly Queue<LockOperation> _unsaid = new();   // operations that must not be dropped, queued while too many are in flight
    private LockTable _table = new();
    private LockTable? _incoming;   // the snapshot being received
    private uint _lastSession;
    private Instant _othersEnd;
    private bool _isSuspended;
    private bool _wasInterrupted;
    private bool _compares;
    private bool _isSweeper;     // this member submits the Sweep operations for the view
    private int _sweeps;         // Sweep operations in flight

    /// <param name="self">The id of the local node.</param>
    /// <param name="boot">The short incarnation id of this daemon run.</param>
    /// <param name="resources">The resource table, which knows the absent nodes that an operator has confirmed as down.</param>
    public LockNode(NodeId self, ulong boot, IReplicatedTable resources) => (_self, _boot, _resources) = (self, boot, resources);

    /// <summary>
    /// True if this node's lease has expired. If that happens outside a primary view, other nodes may have reassigned every lock that the table lists for this node's sessions,
    /// including grants and releases that the sessions have not yet been told of. Inside a primary view the sessions still own those locks.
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

    /// <summary>The size of the largest operation that the ring can carry, in bytes.</summary>
    public int OperationBytesMax { get; init; } = int.MaxValue;

    /// <summary>True if any session of this node holds a lock.</summary>
    public bool HoldsSomething { get; private set; }

    /// <summary>True if this node is in a primary view and has the current lock table.</summary>
    public bool IsLive { get; private set; }

    /// <summary>True if all earlier leases have expired. No node outside the view can hold a lock, so any free lock may be granted.</summary>
    public bool IsClear => IsLive && _table.IsClear;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline { get; private set; } = Instant.Never;

    /// <summary>All holders and waiters, ordered by lock name.</summary>
    public IEnumerable<LockLine> Lines => _table.Queues.SelectMany(static queue => LinesOf(queue));

    /// <summary>Lazily enumerates the locks whose names sort after the given one, in ascending order.</summary>
    public IEnumerable<LockState> After(string name) => _table.After(name).Select(StateOf);

    /// <summary>Returns the state of a lock, or null if it has no holders or waiters.</summary>
    public LockState? Find(string name) => _table.Find(name) is { } queue ? StateOf(queue) : null;

    bool IReplicatedTable.IsUnused => _sessions.Count == 0 && _table.IsEmpty;

    IReadOnlyCollection<NodeId> IReplicatedTable.ConfirmedDown => _resources.ConfirmedDown;

    /// <summary>Opens a session and returns its number. The client must renew it regularly with <see cref="Extend"/>.</summary>
    public uint Open(Instant now, Instant holdsUntil, TimeSpan lease)
    {
        do _lastSession++;
        while (_lastSession == 0 || _sessions.ContainsKey(_lastSession));   // after the counter wraps, early sessions may still be open
        _sessions[_lastSession] = new Session();
        Extend(_lastSession, now, holdsUntil, lease);
        return _lastSession;
    }

    /// <summary>Returns the cluster-wide id of a local session.</summary>
    public SessionId IdOf(uint session) => new(_self, _boot, session);

    /// <summary>Returns the number of locks that a session holds or has requested. For a local session this includes requests that are not ordered yet.</summary>
    public int CountOf(SessionId id) => id == IdOf(id.Number) ? Find(id.Number)?.Locks.Count ?? 0 : _table.LocksOf(id).Count();

    /// <summary>Renews a session's lease. Returns the time until which the client may use its locks, or null if the session has ended.</summary>
    /// <param name="session">The local session number.</param>
    /// <param name="now">The current time.</param>
    /// <param name="holdsUntil">The expiry of this node's lease.</param>
    /// <param name="lease">The duration of a new lease.</param>
    public Instant? Extend(uint session, Instant now, Instant holdsUntil, TimeSpan lease)
    {
        if (!_sessions.TryGetValue(session, out var found) || found.IsRevoked || found.IsOver) return null;
        if (found.Resumes > 0) return now;   // the session is still migrating, and its locks are not known yet
        found.ActsFor(now, holdsUntil);
        var end = holdsUntil > now + lease ? holdsUntil : now + lease;

        // Apply the drift margin to the whole remaining time, which exceeds one lease if the duration was just shortened. Never move the expiry back, because the client may rely on an earlier response.
        var silentAt = end + ((end - now) / QuorumOptions.ClockMargin);
        if (silentAt > found.SilentAt) found.SilentAt = silentAt;
        if (found.SilentAt < NextDeadline) NextDeadline = found.SilentAt;
        return holdsUntil;
    }

    /// <summary>
    /// Lets a new session take over from a session of another member, which the client has left permanently. The client receives its locks and then <see cref="LockNewsKind.Resumed"/>,
    /// and must not send requests or use its locks before that. Returns false if too many operations are in flight.
    /// </summary>
    public bool Resume(uint session, SessionId former, ILockEffects effects)
    {
        if (Find(session) is not { Locks.Count: 0 } found) return true;   // either the client is notified that the session has ended, or the request is invalid
        found.Resumes = Submit(new LockOperation.Resume(session, former), effects);
        if (found.Resumes > 0) found.SilentAt = Instant.Never;   // the previous node may have issued a longer lease; the expiry is set when the migration completes
        return found.Resumes > 0;
    }

    /// <summary>Cancels the requests that were still waiting when the session migrated to this node. Returns their request numbers.</summary>
    public IReadOnlyList<ulong> ForgetAskedElsewhere(uint session, ILockEffects effects)
    {
        if (Find(session) is not { } found) return [];
        ulong[] asked = [.. found.Inherited];
        found.Inherited.Clear();
        foreach (var request in asked) Release(session, request, effects);
        return asked;
    }

    /// <summary>Requests one or more locks at a single log position. The results arrive through <see cref="ILockEffects.LockNews"/>.</summary>
    public LockAnswer Acquire(uint session, IReadOnlyList<LockOperation.Acquire> asked, ILockEffects effects)
    {
        if (Find(session) is not { } found) return LockAnswer.Taken;   // the client is notified that the session has ended
        if (found.Inherited.Count > 0) asked = [.. asked.Where(one => !found.Inherited.Remove(one.Request) || !found.Locks.ContainsKey(one.Request))];   // inherited requests are still queued or already granted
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

    /// <summary>Requests a different mode for a held lock. The session keeps the old mode while it waits. Requesting the old mode cancels a pending conversion.</summary>
    public LockAnswer Convert(uint session, LockOperation.Convert asked, ILockEffects effects)
    {
        if (Find(session) is not { } found) return LockAnswer.Taken;   // the client is notified that the session has ended
        if (!found.Locks.TryGetValue(asked.Request, out var local) || local.Held is null) return LockAnswer.NotHeld;
        if (local.Asked is not null && (_table.Rules == 0 || local.Held != asked.Mode)) return LockAnswer.Converting;
        return Ask(found, asked.Request, local, asked, effects) ? LockAnswer.Taken : LockAnswer.TooManyUnderWay;
    }

    /// <summary>Reports that a session is using a lock that it may otherwise have been caching.</summary>
    public void Use(uint session, ulong request, ILockEffects effects)
    {
        if (Find(session)?.Locks.ContainsKey(request) == true) Say(new LockOperation.Use(session, request), effects);
    }

    /// <summary>Stores a lock value for later holders. The session must hold a mode that may write it. Returns false if too many operations are in flight.</summary>
    public bool Write(uint session, ulong request, byte[] value, ILockEffects effects) =>
        Find(session)?.Locks.ContainsKey(request) != true || Submit(new LockOperation.Write(session, request, value), effects) > 0;

    /// <summary>Revokes a session of any node on an operator's request. Returns false if too many operations are in flight.</summary>
    public bool Revoke(SessionId session, ILockEffects effects) => effects.SubmitLockOperation(new LockOperation.Revoke(session.Number, session.Node, _table.Rules > 0 ? session.Boot : 0).ToBytes()) > 0;

    /// <summary>Releases a lock or cancels a waiting request. This is always accepted.</summary>
    public void Release(uint session, ulong request, ILockEffects effects)
    {
        if (Find(session)?.Locks.Remove(request) != true) return;
        Say(new LockOperation.Release(session, request), effects, _table.Find(IdOf(session), request) is { Queue.Count: 1 } ? WhoWaits.Nobody : WhoWaits.Anybody);
    }

    /// <summary>Returns true if a constant-time check shows that no client of another node holds or waits for this lock.</summary>
    private bool IsOnlyOurs(LockQueue? queue) => queue is null || (queue.Count == 1 && queue.Holders.First?.Owner.Id.Node == _self);

    /// <summary>Closes a session whose client no longer uses its locks. This is always accepted.</summary>
    /// <param name="session">The local session number.</param>
    /// <param name="isLost">True if the client did not close the session itself. It may have been about to write a lock value.</param>
    /// <param name="effects">Receives the resulting effects.</param>
    public void Close(uint session, bool isLost, ILockEffects effects)
    {
        if (_sessions.Remove(session, out var found) && (found.Locks.Count > 0 || found.Resumes > 0)) Say(new LockOperation.Close(session, isLost && _table.Rules > 0), effects);
    }

    /// <summary>Handles the expiry of this node's lease. Every session that holds a lock loses all its locks and is notified.</summary>
    public void OnLeaseOver(ILockEffects effects)
    {
        HoldsSomething = false;
        foreach (var (session, lost) in _sessions.Where(static session => session.Value is { HoldsSomething: true, IsOver: false }).ToList())   // copied, because a notified client may close its session immediately
        {
            GiveUp(lost, lost.ActsUntil);
            effects.LockNews(new LockNews(IdOf(session), 0, LockNewsKind.Lost));
        }
    }

    /// <summary>Marks a session as having lost its locks. They are released only at <paramref name="actsUntil"/>, because the client may be on another host, miss the notification and have a slow clock.</summary>
    private void GiveUp(Session session, Instant actsUntil)
    {
        (session.IsOver, session.SilentAt) = (true, actsUntil);
        if (actsUntil < NextDeadline) NextDeadline = actsUntil;
    }

    /// <summary>Returns a local session, or null if it has ended or lost its locks.</summary>
    private Session? Find(uint session) => _sessions.TryGetValue(session, out var found) && !found.IsOver ? found : null;

    /// <summary>Ends the sessions whose leases have expired. Early or repeated calls have no effect.</summary>
    public void OnTick(Instant now, ILockEffects effects)
    {
        if (now >= NextDeadline) EndSilent(now, effects);
    }

    /// <summary>True if <see cref="Settle"/> has work to do.</summary>
    public bool HasNews => _compares || _table.News.Count > 0 || _table.Freed.Count > 0 || (IsLive && (_unsaid.Count > 0 || MaySweep));

    private bool MaySweep => _isSweeper && _table.IsSweeping && _sweeps < SweepsMax && !_isSuspended;

    /// <summary>Delivers the events that an input produced, and submits queued operations.</summary>
    /// <param name="applied">The number of this node's last operation that has been applied to the table.</param>
    /// <param name="othersEnd">The time until which a client may still rely on a lease from another node.</param>
    /// <param name="mayHold">True if this node's lease is valid. Without a lease, a client could not use a grant and would lose it on the next input, so events are withheld until there is one.</param>
    /// <param name="effects">Receives the resulting effects.</param>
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
        if (_isSuspended || (_compares && !IsLive)) return;   // the next view may have a different table; sessions are reconciled then
        if (!mayHold)
        {
            _compares |= _table.News.Count > 0;
            foreach (var end in _table.News.Where(static news => news is { Request: 0, What: LockNewsKind.Lost })) Tell(end, effects);   // the end of a session is reported even without a lease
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

    /// <summary>Closes a session and notifies its client that all its locks are lost.</summary>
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

    /// <summary>Submits an operation that must not be dropped, or queues it if too many are in flight.</summary>
    private void Say(LockOperation word, ILockEffects effects, WhoWaits whoWaits = WhoWaits.Anybody)
    {
        if (Submit(word, effects, whoWaits) == 0) _unsaid.Enqueue(word);
    }

    /// <summary>Submits an operation and returns its number, or 0 if too many are in flight. Also returns 0 while the backlog is not empty, to preserve order.</summary>
    private ulong Submit(LockOperation operation, ILockEffects effects, WhoWaits whoWaits = WhoWaits.Anybody) => _unsaid.Count > 0 ? 0 : effects.SubmitLockOperation(operation.ToBytes(), whoWaits);

    /// <summary>Marks the queued releases as replays, because a new view may have granted those locks to others since. <see cref="Compare"/> can miss them, because the original acquire may still be in flight.</summary>
    private void SayReleasesAgain()
    {
        for (var left = _unsaid.Count; left > 0; left--)
        {
            var word = _unsaid.Dequeue();
            _unsaid.Enqueue(word is LockOperation.Release release ? release with { Again = true } : word);
        }
    }

    /// <summary>Submits a request and records it as pending. Returns false if too many operations are in flight.</summary>
    private bool Ask(Session session, ulong request, Local local, LockOperation question, ILockEffects effects)
    {
        var number = Submit(question, effects);
        if (number > 0) session.Locks[request] = local with { Asked = question, Number = number };
        return number > 0;
    }

    private void Tell(in LockNews news, ILockEffects effects)
    {
        if (news.Session.Node != _self || news.Session.Boot != _boot || !_sessions.TryGetValue(news.Session.Number, out var session)) return;
        if (session.IsOver && news is not { What: LockNewsKind.Lost, Request: 0 }) return;   // the session ends when its lease expires or when it migrates
        if (news.What == LockNewsKind.Revoked)
        {
            session.IsRevoked = true;   // renewals now fail, so the session expires normally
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
        else if (news.What != LockNewsKind.Wanted) session.Locks[news.Request] = Local.Holding(local.Held!.Value);   // an entry without a held mode was removed above
        effects.LockNews(news);
    }

    /// <summary>Completes a migration: reports to the session the locks that it took over from another node.</summary>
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

    /// <summary>Notifies a session if the mode that it holds differs from the one last reported, and if others are waiting for the lock.</summary>
    private void Say(SessionId id, LockEntry entry, LockMode? told, ILockEffects effects)
    {
        if (entry.Held is not { } held) return;
        var mayBeGivenUp = _table.MayBeOld && told is { } has && !LockModes.IsWithin(held, has);   // the client may have downgraded, and a node outside the view may have been granted the difference
        if (told != held && !mayBeGivenUp) Tell(new LockNews(id, entry.Request, LockNewsKind.Granted, held, LockModes.KeepsOut(held) ? entry.Token : 0, entry.Queue.Value, entry.Queue.IsInDoubt), effects);
        if (entry.IsAsked) Tell(new LockNews(id, entry.Request, LockNewsKind.Wanted, LockMode.Exclusive), effects);
    }

    /// <summary>Reconciles each session with the table after a view change or a lease gap. The table may be stale, so requests that vanished unanswered are resent, and releases are repeated.</summary>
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
