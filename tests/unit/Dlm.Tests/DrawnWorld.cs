using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>Generates random lock table inputs for a few clients on three nodes. The clients contend for a few locks, singly and in batches, convert locks, close their sessions and migrate to other nodes. Nodes fail and rejoin.</summary>
internal sealed class DrawnWorld(int seed)
{
    private const int SessionsOfNode = 3;
    private readonly Random _random = new(seed);
    private readonly Dictionary<SessionId, List<(ulong Request, ulong FirstOfWork)>> _asked = [];
    private readonly List<NodeId> _members = [new(1), new(2), new(3)];
    private ulong _request, _era, _step;
    private bool _isClear;

    /// <summary>A lock table that accepts generated inputs, so that several implementations can be given the same sequence.</summary>
    internal interface ITable
    {
        void BeginView(LogPosition place, IEnumerable<KeyValuePair<NodeId, ulong>> members, IReadOnlySet<SessionId> sessions, IReadOnlySet<SessionId> interrupted, bool isClear);

        void Cleared(LogPosition place);

        void Parted(LogPosition place);

        void Apply(LogPosition place, NodeId sender, LockOperation operation);
    }

    /// <summary>Describes the most recently generated operation and its sender, for failure messages.</summary>
    public string Last { get; private set; } = "";

    /// <summary>Adapts the current lock table implementation to <see cref="ITable"/>.</summary>
    internal sealed class Table : ITable
    {
        public LockTable Locks { get; set; } = new();

        public void BeginView(LogPosition place, IEnumerable<KeyValuePair<NodeId, ulong>> members, IReadOnlySet<SessionId> sessions, IReadOnlySet<SessionId> interrupted, bool isClear) => Locks.BeginView(place, members, sessions, interrupted, isClear, new HashSet<NodeId>());

        public void Cleared(LogPosition place) => Locks.OnEarlierLeasesExpired(place);

        public void Parted(LogPosition place) => Locks.OnIndefinitePartition(place);

        public void Apply(LogPosition place, NodeId sender, LockOperation operation) => Locks.Apply(place, sender, operation);
    }

    private LogPosition Next => new(_era, ++_step);

    /// <summary>Whether the next input starts a view. Joining members receive a snapshot of the table as it is before that input.</summary>
    public bool IsViewNext { get; private set; } = true;

    /// <summary>Generates the next input, as an action that applies it to a table.</summary>
    public Action<ITable> Draw()
    {
        var isView = IsViewNext;
        IsViewNext = _random.Next(400) == 0;
        if (isView) return DrawView();
        var kind = _random.Next(400);
        if (kind < 4 && !_isClear)
        {
            var place = Next;
            if (kind == 3) return table => table.Parted(place);
            _isClear = true;
            return table => table.Cleared(place);
        }

        var sender = _members[_random.Next(_members.Count)];
        var session = new SessionId(sender, sender.Value, (uint)_random.Next(1, SessionsOfNode + 1));
        var (operation, at) = (DrawOperation(session), Next);
        Last = $"{at}: {sender} {(operation is LockOperation.AcquireBatch together ? string.Join("; ", together.Locks) : operation)}";
        return table => table.Apply(at, sender, operation);
    }

    private Action<ITable> DrawView()
    {
        (_era, _step, _isClear) = (_era + 1, 0, _random.Next(3) == 0);
        _members.Clear();
        _members.AddRange(new NodeId[] { new(1), new(2), new(3) }.Where(_ => _random.Next(4) > 0));
        if (_members.Count == 0) _members.Add(new NodeId(2));
        HashSet<SessionId> sessions = [], interrupted = [];
        foreach (var session in _asked.Keys.Where(session => _members.Contains(session.Node)).OrderBy(static session => (session.Node.Value, session.Number)))
        {
            if (_random.Next(8) > 0) (_random.Next(8) > 0 ? sessions : interrupted).Add(session);
        }

        var (place, isClear, members) = (new LogPosition(_era, 0), _isClear, _members.Select(static node => KeyValuePair.Create(node, (ulong)node.Value)).ToList());
        return table => table.BeginView(place, members, sessions, interrupted, isClear);
    }

    private LockOperation DrawOperation(SessionId session)
    {
        if (!_asked.TryGetValue(session, out var asked)) _asked[session] = asked = [];
        if (asked.Count == 0 || (asked.Count < 12 && _random.Next(5) < 2)) return DrawAsking(session.Number, asked);
        var (request, _) = asked[_random.Next(asked.Count)];
        switch (_random.Next(200))
        {
            case < 3:
                asked.Clear();
                return new LockOperation.Close(session.Number);
            case 3: return new LockOperation.Revoke(session.Number, session.Node);
            case < 6 when _asked.Keys.ElementAt(_random.Next(_asked.Count)) is var former && former != session:
                asked.AddRange(_asked[former]);
                return new LockOperation.Resume(session.Number, former);
            case < 50: return new LockOperation.Convert(session.Number, request, (LockMode)_random.Next(6), _random.Next(5) > 0);
            case < 70: return new LockOperation.Use(session.Number, request);
            case < 80: return new LockOperation.Write(session.Number, request, [(byte)_random.Next(1, 255)]);
            default:
                asked.RemoveAll(one => one.Request == request);
                return new LockOperation.Release(session.Number, request, _random.Next(10) == 0);
        }
    }

    private LockOperation DrawAsking(uint session, List<(ulong Request, ulong FirstOfWork)> asked)
    {
        if (_random.Next(6) > 0) return DrawOne(session, asked, DrawBesides(asked));
        var besides = DrawBesides(asked);
        var first = _request + 1;
        return new LockOperation.AcquireBatch(session, [.. Enumerable.Range(0, _random.Next(1, 9)).Select(index => DrawOne(session, asked, besides > 0 || index == 0 ? besides : first))]);
    }

    /// <summary>Picks the first request of the work unit that a new request joins, or 0 to start a new unit. Occasionally picks a request that itself belongs to another unit or does not exist yet.</summary>
    private ulong DrawBesides(List<(ulong Request, ulong FirstOfWork)> asked)
    {
        if (asked.Count == 0 || _random.Next(3) == 0) return 0;
        var (request, first) = asked[_random.Next(asked.Count)];
        return _random.Next(20) switch
        {
            0 => request,
            1 => _request + 2,
            _ => first > 0 ? first : request,
        };
    }

    private LockOperation.Acquire DrawOne(uint session, List<(ulong Request, ulong FirstOfWork)> asked, ulong besides)
    {
        asked.Add((++_request, besides));
        var (name, waits) = (_random.Next(6), _random.Next(5) > 0);
        return name == 0
            ? new LockOperation.Acquire(session, _request, "slots", LockMode.Exclusive, waits, Slots: (ushort)_random.Next(1, 4), FirstRequestOfWorkUnit: besides)
            : new LockOperation.Acquire(session, _request, $"name {name}", (LockMode)_random.Next(6), waits, IsCached: _random.Next(3) == 0, FirstRequestOfWorkUnit: besides);
    }
}
