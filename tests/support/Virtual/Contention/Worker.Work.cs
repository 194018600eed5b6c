using Membership.Dlm;

namespace Membership.Virtual;

/// <content>The jobs that the client runs under its locks.</content>
internal sealed partial class Worker
{
    private static readonly LockMode[] Modes = [LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedRead, LockMode.ProtectedWrite, LockMode.ConcurrentWrite, LockMode.ConcurrentRead];

    private readonly List<Job> _works = [];

    /// <summary>A unit of work and the locks that it needs. The job starts once it holds all of them.</summary>
    private sealed class Job(List<WorkerLock> locks)
    {
        public List<WorkerLock> Locks { get; } = locks;

        /// <summary>The time at which the job finishes, or null if it has not started.</summary>
        public long? EndsAt { get; set; }
    }

    private void Work()
    {
        foreach (var work in _works.ToList()) GoOn(work);
        if (_isEnding)
        {
            foreach (var one in _locks.Values.Where(static one => one.IsKept).ToList()) GiveBack(one);
            if (_locks.Count == 0 && _call is not null) Leave();
        }
        else if (_call is not null && _random.Chance(0.004)) Dispose();
        else if (_call is not null && _contention.Moves && !(_referee.IsCalm && _contention.IsTight) && _random.Chance(0.01)) TryMove();
        else if (_referee.Freezes && _random.Chance(0.0005)) Revoke();
        else if (_works.Count < _contention.WorksMax && _random.Chance(0.5)) Begin();
    }

    private void GoOn(Job work)
    {
        if (!work.Locks.TrueForAll(static one => one.Held is not null))
        {
            if (!_isEnding && _random.Chance(0.01)) GiveUp(work);
            return;
        }

        work.EndsAt ??= _world.Now + (long)_random.LogBetween(1_000_000, _contention.WorkMax);
        if (_isEnding || _world.Now >= work.EndsAt) Finish(work);
        else
        {
            var one = work.Locks[_random.Next(work.Locks.Count)];
            var draw = _random.NextDouble();
            if (draw < 0.05) AskAlso(work);
            else if (draw < 0.10 && one is { Slots: 1, IsConverting: false }) Convert(one);
            else if (draw < 0.20 && one is { Slots: 1, IsConverting: false, Held: LockMode.Exclusive or LockMode.ProtectedWrite }) Write(one, BitConverter.GetBytes(_random.NextUInt64()));
        }
    }

    private void Begin()
    {
        var isAlone = _random.Chance(0.5);
        List<string> names = isAlone ? [LockReferee.NameOf(_random.Next(_contention.Names))] : DrawNames((int)_random.LogBetween(2, _contention.TogetherMax + 1));
        var mode = Modes[_random.Next(Modes.Length)];
        if (isAlone && _locks.Values.FirstOrDefault(one => one.IsKept && one.Name == names[0] && one.Mode == mode) is { } kept)
        {
            kept.IsKept = false;
            _works.Add(new Job([kept]));
            return;
        }

        foreach (var own in _locks.Values.Where(one => one.IsKept && names.Contains(one.Name)).ToList()) GiveBack(own);   // otherwise the client would wait for its own cached lock
        var waits = _random.Chance(0.85);
        var first = _lastRequest + 1;
        List<WorkerLock> locks = [.. names.Select((name, place) => Wish(name, place == 0 ? mode : Modes[_random.Next(Modes.Length)], waits, place == 0 ? 0 : first))];
        _works.Add(new Job(locks));
        Ask(locks);
    }

    /// <summary>Requests one more lock for a job that already holds its locks.</summary>
    private void AskAlso(Job work)
    {
        var name = DrawNames(1)[0];
        if (work.Locks.Exists(one => one.Name == name || one.Slots > 1)) return;
        var first = work.Locks[0];
        if (first is { Keeps: true, IsWanted: false })
        {
            first.IsWanted = true;
            Say((node, session, daemon) => node.UseLock(daemon.Local, session, first.Request, daemon));
        }

        foreach (var own in _locks.Values.Where(one => one.IsKept && one.Name == name).ToList()) GiveBack(own);
        var further = Wish(name, Modes[_random.Next(Modes.Length)], _random.Chance(0.9), first.Request);
        work.Locks.Add(further);
        Ask([further]);
    }

    private WorkerLock Wish(string name, LockMode mode, bool waits, ulong firstOfWork)
    {
        var slots = LockReferee.SlotsOf(name);
        return _locks[++_lastRequest] = new WorkerLock(this, _lastRequest, name, slots > 1 ? LockMode.Exclusive : mode) { Waits = waits, Slots = slots, FirstOfWork = firstOfWork, Keeps = slots == 1 && firstOfWork == 0 };
    }

    /// <summary>Picks random lock names that are not semaphores. Deadlock detection does not cover waits for a semaphore, so a job that holds one requests nothing else.</summary>
    private List<string> DrawNames(int count)
    {
        HashSet<string> names = [];
        while (names.Count < count)
        {
            if (LockReferee.NameOf(_random.Next(_contention.Names)) is var name && LockReferee.SlotsOf(name) == 1) names.Add(name);
        }

        return [.. names];
    }

    private void Ask(List<WorkerLock> locks)
    {
        _call ??= Call(Host.IsRunning || !_contention.Moves ? Host : _world.Hosts[_random.Next(_world.Hosts.Count)], null);
        var call = _call;
        Trace($"requests {string.Join("; ", locks)}");
        call.Say((node, session) =>
        {
            if (node.AcquireLocks(call.Daemon.Local, session, [.. locks.Select(one => one.Question(session))], call.Daemon) == LockSubmitResult.Accepted) return;
            foreach (var one in locks) call.Tell(() => Take(call, new LockEvent(call.Id, one.Request, LockEventKind.Busy)));
        });
    }

    private void Convert(WorkerLock one)
    {
        var (call, mode, waits) = (_call!, Modes[_random.Next(Modes.Length)], _random.Chance(0.8));   // not null: a held lock implies a session
        if (mode == one.Mode) return;
        one.IsConverting = true;
        one.Held = LockModes.ModeDuringConversion(one.Held!.Value, mode);   // during a conversion only what both modes allow may be used; not null: the lock is held
        Trace($"converts {one} to {mode}");
        call.Say((node, session) =>
        {
            if (node.ConvertLock(call.Daemon.Local, session, new LockOperation.Convert(session, one.Request, mode, waits), call.Daemon) != LockSubmitResult.Accepted)
                call.Tell(() => Take(call, new LockEvent(call.Id, one.Request, LockEventKind.Busy)));
        });
    }

    private void Write(WorkerLock one, byte[] value)
    {
        one.Written = value;
        _written.Add(one.Name);
        _referee.Written(one.Name, value);
        Trace($"writes {System.Convert.ToHexString(value)} to {one}");
        Say((node, session, daemon) =>
        {
            if (node.WriteLock(daemon.Local, session, one.Request, value, daemon)) return;
            Trace($"cannot write {System.Convert.ToHexString(value)} to {one}: too many operations are pending");
            _referee.Written(one.Name, null);
        });
    }

    /// <summary>Finishes a job and releases its locks. The first lock may stay cached until another client wants it.</summary>
    private void Finish(Job work)
    {
        _works.Remove(work);
        var first = work.Locks[0];
        foreach (var one in work.Locks.Skip(1)) GiveBack(one);
        if (first is { Keeps: true, IsWanted: false, IsConverting: false } && !_isEnding && _random.Chance(0.7)) first.IsKept = true;
        else GiveBack(first);
    }

    /// <summary>Abandons a job because a lock was refused or the client has waited long enough.</summary>
    private void GiveUp(Job work)
    {
        _works.Remove(work);
        foreach (var one in work.Locks) GiveBack(one);
    }

    private void GiveBack(WorkerLock one)
    {
        one.Held = null;
        _referee.End(one);
        _locks.Remove(one.Request);
        if (_foundThere is null) SayRelease(one.Request);   // otherwise the release is sent when the migration completes
    }

    /// <summary>Ends the session while jobs are running, like an application that exits or disposes of its client.</summary>
    private void Dispose()
    {
        Trace("ends its session");
        Leave();
    }

    /// <summary>Revokes all locks of a random session, as an operator would.</summary>
    private void Revoke() => Host.TellNode(Host.Generation, node =>
    {
        var lines = node.Locks.Entries.ToList();
        if (lines.Count == 0) return;
        var session = lines[_random.Next(lines.Count)].Session;
        _referee.Revoked.Add(session);
        if (node.Quorum.ProtocolVersion == 0) _referee.Revoked.Add(session with { Incarnation = 0 });   // in protocol version 0 the command does not identify the incarnation
        node.RevokeLocks(Host.Local, session, Host);
    });
}
