using Membership.Links;
using Membership.Replication;

namespace Membership.Dlm.Tests;

/// <summary>
/// Generates random lock table inputs for a few clients on three nodes. The clients contend for a few locks, singly and in batches, convert
/// locks, close their sessions and migrate to other nodes. Nodes fail and rejoin.
/// </summary>
internal sealed class LockInputGenerator(int seed)
{
    private const int SessionsPerNode = 3;
    private readonly Random _random = new(seed);
    private readonly Dictionary<SessionId, List<(ulong Request, ulong FirstOfWork)>> _requests = [];
    private readonly List<NodeId> _members = [new(1), new(2), new(3)];
    private ulong _request, _era, _step;
    private bool _earlierLeasesExpired;

    /// <summary>Describes the most recently generated operation and its sender, for failure messages.</summary>
    public string LastOperation { get; private set; } = "";

    private LogPosition NextPosition => new(_era, ++_step);

    /// <summary>Whether the next input starts a view. Joining members receive a snapshot of the table as it is before that input.</summary>
    public bool NextInputBeginsView { get; private set; } = true;

    /// <summary>Generates the next input, as an action that applies it to a table.</summary>
    public Action<LockTable> NextInput()
    {
        var isView = NextInputBeginsView;
        NextInputBeginsView = _random.Next(400) == 0;
        if (isView) return NextView();
        var kind = _random.Next(400);
        if (kind < 4 && !_earlierLeasesExpired)
        {
            var position = NextPosition;
            if (kind == 3) return table => table.OnIndefinitePartition(position);
            _earlierLeasesExpired = true;
            return table => table.OnEarlierLeasesExpired(position);
        }

        var sender = _members[_random.Next(_members.Count)];
        var session = new SessionId(sender, sender.Value, (uint)_random.Next(1, SessionsPerNode + 1));
        var (operation, at) = (NextOperation(session), NextPosition);
        LastOperation = $"{at}: {sender} {(operation is LockOperation.AcquireBatch batch ? string.Join("; ", batch.Locks) : operation)}";
        return table => table.Apply(at, sender, operation);
    }

    private Action<LockTable> NextView()
    {
        (_era, _step, _earlierLeasesExpired) = (_era + 1, 0, _random.Next(3) == 0);
        _members.Clear();
        _members.AddRange(new NodeId[] { new(1), new(2), new(3) }.Where(_ => _random.Next(4) > 0));
        if (_members.Count == 0) _members.Add(new NodeId(2));
        HashSet<SessionId> sessions = [], interrupted = [];
        foreach (var session in _requests.Keys.Where(session => _members.Contains(session.Node))
            .OrderBy(static session => (session.Node.Value, session.Number)))
        {
            if (_random.Next(8) > 0) (_random.Next(8) > 0 ? sessions : interrupted).Add(session);
        }

        var (position, earlierLeasesExpired, members) = (new LogPosition(_era, 0), _earlierLeasesExpired,
            _members.Select(static node => KeyValuePair.Create(node, (ulong)node.Value)).ToList());
        return table => table.BeginView(position, members, sessions, interrupted, earlierLeasesExpired, new HashSet<NodeId>());
    }

    private LockOperation NextOperation(SessionId session)
    {
        if (!_requests.TryGetValue(session, out var requests)) _requests[session] = requests = [];
        if (requests.Count == 0 || (requests.Count < 12 && _random.Next(5) < 2)) return NextAcquireOrBatch(session.Number, requests);
        var (request, _) = requests[_random.Next(requests.Count)];
        switch (_random.Next(200))
        {
            case < 3:
                requests.Clear();
                return new LockOperation.Close(session.Number);
            case 3: return new LockOperation.Revoke(session.Number, session.Node);
            case < 6 when _requests.Keys.ElementAt(_random.Next(_requests.Count)) is var former && former != session:
                requests.AddRange(_requests[former]);
                return new LockOperation.Resume(session.Number, former);
            case < 50: return new LockOperation.Convert(session.Number, request, (LockMode)_random.Next(6), _random.Next(5) > 0);
            case < 70: return new LockOperation.Use(session.Number, request);
            case < 80: return new LockOperation.Write(session.Number, request, [(byte)_random.Next(1, 255)]);
            default:
                requests.RemoveAll(one => one.Request == request);
                return new LockOperation.Release(session.Number, request, _random.Next(10) == 0);
        }
    }

    private LockOperation NextAcquireOrBatch(uint session, List<(ulong Request, ulong FirstOfWork)> requests)
    {
        if (_random.Next(6) > 0) return NextAcquire(session, requests, PickWorkUnit(requests));
        var workUnit = PickWorkUnit(requests);
        var first = _request + 1;
        return new LockOperation.AcquireBatch(
            session,
            [
                .. Enumerable.Range(0, _random.Next(1, 9))
                    .Select(index => NextAcquire(session, requests, workUnit > 0 || index == 0 ? workUnit : first)),
            ]);
    }

    /// <summary>
    /// Picks the first request of the work unit that a new request joins, or 0 to start a new unit. Occasionally picks a request that
    /// itself belongs to another unit or does not exist yet.
    /// </summary>
    private ulong PickWorkUnit(List<(ulong Request, ulong FirstOfWork)> requests)
    {
        if (requests.Count == 0 || _random.Next(3) == 0) return 0;
        var (request, first) = requests[_random.Next(requests.Count)];
        return _random.Next(20) switch
        {
            0 => request,
            1 => _request + 2,
            _ => first > 0 ? first : request,
        };
    }

    private LockOperation.Acquire NextAcquire(uint session, List<(ulong Request, ulong FirstOfWork)> requests, ulong workUnit)
    {
        requests.Add((++_request, workUnit));
        var (name, waits) = (_random.Next(6), _random.Next(5) > 0);
        return name == 0
            ? new LockOperation.Acquire(
                session, _request, "slots", LockMode.Exclusive, waits, Slots: (ushort)_random.Next(1, 4), FirstRequestOfWorkUnit: workUnit)
            : new LockOperation.Acquire(
                session, _request, $"name {name}", (LockMode)_random.Next(6), waits, IsCached: _random.Next(3) == 0,
                FirstRequestOfWorkUnit: workUnit);
    }
}
