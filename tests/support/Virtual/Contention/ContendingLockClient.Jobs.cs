using Membership.Dlm;

namespace Membership.Virtual;

/// <content>The jobs that the client runs under its locks.</content>
internal sealed partial class ContendingLockClient
{
    private static readonly LockMode[] Modes =
    [
        LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.Exclusive, LockMode.ProtectedRead, LockMode.ProtectedRead,
        LockMode.ProtectedWrite, LockMode.ConcurrentWrite, LockMode.ConcurrentRead,
    ];

    private readonly List<Job> _jobs = [];

    /// <summary>A unit of work and the locks that it needs. The job starts once it holds all of them.</summary>
    private sealed class Job(List<ContendedLock> locks)
    {
        public List<ContendedLock> Locks { get; } = locks;

        /// <summary>The time at which the job finishes, or null if it has not started.</summary>
        public long? EndsAt { get; set; }
    }

    private void RunJobs()
    {
        foreach (var job in _jobs.ToList()) AdvanceJob(job);
        if (_isStopping)
        {
            foreach (var clientLock in _locks.Values.Where(static clientLock => clientLock.IsCached).ToList()) ReleaseLock(clientLock);
            if (_locks.Count == 0 && _connection is not null) CloseSession();
        }
        else if (_connection is not null && _random.Chance(0.004)) AbortSession();
        else if (_connection is not null && _contention.ClientsMigrate && !(_checker.IsFaultFree && _contention.HasSmallQueues)
            && _random.Chance(0.01))
            TryMigrate();
        else if (_checker.AllowsFreezes && _random.Chance(0.0005)) RevokeRandomSessionLocks();
        else if (_jobs.Count < _contention.MaxConcurrentJobs && _random.Chance(0.5)) StartJob();
    }

    private void AdvanceJob(Job job)
    {
        if (!job.Locks.TrueForAll(static clientLock => clientLock.HeldMode is not null))
        {
            if (!_isStopping && _random.Chance(0.01)) AbandonJob(job);
            return;
        }

        job.EndsAt ??= _world.Now + (long)_random.NextLogUniform(1_000_000, _contention.MaxJobDuration);
        if (_isStopping || _world.Now >= job.EndsAt) FinishJob(job);
        else
        {
            var clientLock = job.Locks[_random.Next(job.Locks.Count)];
            var roll = _random.NextDouble();
            if (roll < 0.05) RequestAdditionalLock(job);
            else if (roll < 0.10 && clientLock is { Slots: 1, IsConverting: false }) ConvertLockMode(clientLock);
            else if (roll < 0.20
                && clientLock is { Slots: 1, IsConverting: false, HeldMode: LockMode.Exclusive or LockMode.ProtectedWrite })
                WriteValue(clientLock, BitConverter.GetBytes(_random.NextUInt64()));
        }
    }

    private void StartJob()
    {
        var isSingleLock = _random.Chance(0.5);
        List<string> names = isSingleLock
            ? [LockInvariantChecker.GetLockName(_random.Next(_contention.LockNameCount))]
            : PickExclusiveNames((int)_random.NextLogUniform(2, _contention.MaxLocksPerRequest + 1));
        var mode = Modes[_random.Next(Modes.Length)];
        if (isSingleLock
            && _locks.Values.FirstOrDefault(clientLock => clientLock.IsCached && clientLock.Name == names[0] && clientLock.Mode == mode)
                is { } cached)
        {
            cached.IsCached = false;
            _jobs.Add(new Job([cached]));
            return;
        }

        // Otherwise the client would wait for its own cached lock.
        foreach (var own in _locks.Values.Where(clientLock => clientLock.IsCached && names.Contains(clientLock.Name)).ToList())
            ReleaseLock(own);
        var waits = _random.Chance(0.85);
        var first = _lastRequest + 1;
        List<ContendedLock> locks =
        [
            .. names.Select((name, index) =>
                CreateLockRequest(name, index == 0 ? mode : Modes[_random.Next(Modes.Length)], waits, index == 0 ? 0 : first)),
        ];
        _jobs.Add(new Job(locks));
        RequestLocks(locks);
    }

    /// <summary>Requests one more lock for a job that already holds its locks.</summary>
    private void RequestAdditionalLock(Job job)
    {
        var name = PickExclusiveNames(1)[0];
        if (job.Locks.Exists(clientLock => clientLock.Name == name || clientLock.Slots > 1)) return;
        var first = job.Locks[0];
        if (first is { IsCacheable: true, IsWantedByOtherClient: false })
        {
            first.IsWantedByOtherClient = true;
            SendToDaemon((node, session, daemon) => node.UseLock(daemon.LocalTime, session, first.RequestId, daemon));
        }

        foreach (var own in _locks.Values.Where(clientLock => clientLock.IsCached && clientLock.Name == name).ToList()) ReleaseLock(own);
        var additional = CreateLockRequest(name, Modes[_random.Next(Modes.Length)], _random.Chance(0.9), first.RequestId);
        job.Locks.Add(additional);
        RequestLocks([additional]);
    }

    private ContendedLock CreateLockRequest(string name, LockMode mode, bool waits, ulong firstRequestOfJob)
    {
        var slots = LockInvariantChecker.GetSlotCount(name);
        return _locks[++_lastRequest] = new ContendedLock(this, _lastRequest, name, slots > 1 ? LockMode.Exclusive : mode)
        {
            WaitsIfBusy = waits,
            Slots = slots,
            FirstRequestOfJob = firstRequestOfJob,
            IsCacheable = slots == 1 && firstRequestOfJob == 0,
        };
    }

    /// <summary>
    /// Picks random lock names that are not semaphores. Deadlock detection does not cover waits for a semaphore, so a job that holds one
    /// requests nothing else.
    /// </summary>
    private List<string> PickExclusiveNames(int count)
    {
        HashSet<string> names = [];
        while (names.Count < count)
        {
            if (LockInvariantChecker.GetLockName(_random.Next(_contention.LockNameCount)) is var name
                && LockInvariantChecker.GetSlotCount(name) == 1)
                names.Add(name);
        }

        return [.. names];
    }

    private void RequestLocks(List<ContendedLock> locks)
    {
        _connection ??= Connect(
            Host.IsRunning || !_contention.ClientsMigrate ? Host : _world.Hosts[_random.Next(_world.Hosts.Count)], null);
        var connection = _connection;
        Trace($"requests {string.Join("; ", locks)}");
        connection.SendToDaemon((node, session) =>
        {
            if (node.AcquireLocks(
                connection.Daemon.LocalTime, session, [.. locks.Select(clientLock => clientLock.ToAcquireOperation(session))],
                connection.Daemon) == LockSubmitResult.Accepted)
                return;
            foreach (var clientLock in locks)
                connection.SendToClient(
                    () => ProcessEvent(connection, new LockEvent(connection.Id, clientLock.RequestId, LockEventKind.Busy)));
        });
    }

    private void ConvertLockMode(ContendedLock clientLock)
    {
        // Not null: a held lock implies a session.
        var (connection, mode, waits) = (_connection!, Modes[_random.Next(Modes.Length)], _random.Chance(0.8));
        if (mode == clientLock.Mode) return;
        clientLock.IsConverting = true;
        // During a conversion only what both modes allow may be used; not null: the lock is held.
        clientLock.HeldMode = LockModes.ModeDuringConversion(clientLock.HeldMode!.Value, mode);
        Trace($"converts {clientLock} to {mode}");
        connection.SendToDaemon((node, session) =>
        {
            if (node.ConvertLock(
                connection.Daemon.LocalTime, session, new LockOperation.Convert(session, clientLock.RequestId, mode, waits),
                connection.Daemon) != LockSubmitResult.Accepted)
                connection.SendToClient(
                    () => ProcessEvent(connection, new LockEvent(connection.Id, clientLock.RequestId, LockEventKind.Busy)));
        });
    }

    private void WriteValue(ContendedLock clientLock, byte[] value)
    {
        clientLock.WrittenValue = value;
        _written.Add(clientLock.Name);
        _checker.OnValueWritten(clientLock.Name, value);
        Trace($"writes {System.Convert.ToHexString(value)} to {clientLock}");
        SendToDaemon((node, session, daemon) =>
        {
            if (node.WriteLock(daemon.LocalTime, session, clientLock.RequestId, value, daemon)) return;
            Trace($"cannot write {System.Convert.ToHexString(value)} to {clientLock}: too many operations are pending");
            _checker.OnValueWritten(clientLock.Name, null);
        });
    }

    /// <summary>Finishes a job and releases its locks. The first lock may stay cached until another client wants it.</summary>
    private void FinishJob(Job job)
    {
        _jobs.Remove(job);
        var first = job.Locks[0];
        foreach (var clientLock in job.Locks.Skip(1)) ReleaseLock(clientLock);
        if (first is { IsCacheable: true, IsWantedByOtherClient: false, IsConverting: false } && !_isStopping && _random.Chance(0.7))
            first.IsCached = true;
        else ReleaseLock(first);
    }

    /// <summary>Abandons a job because a lock was refused or the client has waited long enough.</summary>
    private void AbandonJob(Job job)
    {
        _jobs.Remove(job);
        foreach (var clientLock in job.Locks) ReleaseLock(clientLock);
    }

    private void ReleaseLock(ContendedLock clientLock)
    {
        clientLock.HeldMode = null;
        _checker.OnUseEnded(clientLock);
        _locks.Remove(clientLock.RequestId);
        if (_grantsOnNewDaemon is null) SendRelease(clientLock.RequestId);   // otherwise the release is sent when the migration completes
    }

    /// <summary>Ends the session while jobs are running, like an application that exits or disposes of its client.</summary>
    private void AbortSession()
    {
        Trace("ends its session");
        CloseSession();
    }

    /// <summary>Revokes all locks of a random session, as an operator would.</summary>
    private void RevokeRandomSessionLocks() => Host.DeliverToNode(Host.DaemonGeneration, node =>
    {
        var entries = node.Locks.Entries.ToList();
        if (entries.Count == 0) return;
        var session = entries[_random.Next(entries.Count)].Session;
        _checker.RevokedSessions.Add(session);
        node.RevokeLocks(Host.LocalTime, session, Host);
    });
}
