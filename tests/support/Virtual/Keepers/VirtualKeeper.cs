using Membership.Failover;

namespace Membership.Virtual;

/// <summary>The simulated keeper (privileged resource executor) of a host. Like src/Keeper, it is a separate process that starts and stops resources for the daemon and stops all of them when the lease expires.</summary>
/// <remarks>The keeper can freeze or die while its resource processes keep running. On waking or restarting, it first stops the resources that the lease no longer covers.</remarks>
internal sealed partial class VirtualKeeper(World world, Host host, SeededRandom random)
{
    private const long CommandDelay = 300_000;
    private const long StepDelay = 4_000_000;

    /// <summary>The maximum number of end reports that <see cref="Said"/> remembers.</summary>
    private const int SaidMax = 1024;

    private readonly SortedDictionary<(string Name, ulong Hold), Start> _starts = new(Comparer<(string Name, ulong Hold)>.Create(static (left, right) =>
        string.CompareOrdinal(left.Name, right.Name) is var order and not 0 ? order : left.Hold.CompareTo(right.Hold)));

    private readonly SortedDictionary<ulong, Operation.Ended> _said = [];
    private readonly SortedDictionary<string, Operation.Ended> _ended = new(StringComparer.Ordinal);   // how the last run of each resource ended
    private long _leaseEnd;
    private bool _isLeaseWatched;
    private bool _isKept;
    private long _awayUntil;
    private long _lastOrderAt;
    private int _run;   // incremented for each new keeper process

    /// <summary>The keeper's record of one run of a resource.</summary>
    private sealed class Start(ResourceSpec spec, ulong hold, uint rules)
    {
        public ResourceSpec Spec => spec;

        public ulong Hold => hold;

        public uint Rules => rules;

        /// <summary>The generation of the keeper process that accepted the start command.</summary>
        public required int Run { get; init; }

        /// <summary>True while the start waits for an earlier run of the same resource to end.</summary>
        public bool IsWaiting { get; set; } = true;

        public bool Runs { get; set; }

        public bool IsStopping { get; set; }

        /// <summary>True if the lease has expired since the start. The resource must then stop, even if the lease is renewed.</summary>
        public bool IsLetGo { get; set; }

        /// <summary>True if the stop has hung, so that only a power-off is certain to end the resource.</summary>
        public bool IsStuck { get; set; }
    }

    /// <summary>The resource processes that really run on this host.</summary>
    public Programs Programs { get; } = new();

    /// <summary>The number of resource starts since the simulation began.</summary>
    public int Started { get; private set; }

    /// <summary>True while the keeper is frozen or not running.</summary>
    public bool IsAway => world.Now < _awayUntil;

    /// <summary>The earliest time at which the keeper can act.</summary>
    public long AwakeAt => Math.Max(world.Now, _awayUntil);

    /// <summary>The resources that the keeper holds, as it reports them to a daemon.</summary>
    public IReadOnlyList<HeldResource> Holding => [.. _starts.Values.Select(start => new HeldResource(host.Id, start.Spec.Name, start.Hold, start.Runs && !start.IsStopping))];

    /// <summary>How the last run of each resource ended, for a daemon that may have missed the report.</summary>
    public IReadOnlyList<Operation.Ended> Ended => [.. _ended.Values];

    /// <summary>Returns the last end report that the keeper sent for a start number, or null if there is none.</summary>
    public Operation.Ended? Said(ulong hold) => _said.GetValueOrDefault(hold);

    private KeeperHabits? Habits => world.Keepers;

    /// <summary>Returns the lease expiry if the lease currently covers a run of the resource, and otherwise null.</summary>
    /// <param name="name">The resource name.</param>
    /// <param name="leastRules">Runs that were assigned under an older protocol version than this are ignored.</param>
    public long? KeepsUntil(string name, uint leastRules = 0)
    {
        if (world.Now >= _leaseEnd) return null;
        foreach (var start in _starts.Values)
        {
            if (start.Spec.Name == name && start is { IsLetGo: false, IsWaiting: false } && start.Rules >= leastRules) return _leaseEnd;
        }

        return null;
    }

    /// <summary>Returns a random delay until the keeper reports its resources to a new daemon.</summary>
    public long DrawAnswerTime() => Habits is { } habits ? Draw(50_000_000, habits.AnswerMax) : CommandDelay;

    /// <summary>Sets the lease expiry, as the daemon does in the memory page that it shares with the keeper.</summary>
    public void Extend(long until)
    {
        if (world.Now >= _leaseEnd) LetGo();   // a renewal at the instant of expiry does not save the resources
        if (world.Now >= _leaseEnd) EndWorks(_leaseEnd);
        _leaseEnd = _isKept ? until : Math.Max(_leaseEnd, until);
        if (!_isKept) return;
        _isKept = _isLeaseWatched = false;   // the lease may now expire earlier than the scheduled check
        WatchLease();
    }

    /// <summary>Extends the lease for a daemon restart. The resources keep running until the given time, or until the next daemon sets a new expiry.</summary>
    public void Keep(long until)
    {
        Extend(until);
        _isKept = true;
    }

    /// <summary>Expires the lease immediately.</summary>
    public void EndLease()
    {
        _leaseEnd = world.Now;
        LetGo();
    }

    /// <summary>Accepts the daemon's command to start a resource, issued under a lease that lasts until the given time.</summary>
    public void TakeStart(ResourceSpec spec, ulong hold, uint rules, long until = long.MaxValue) => Do(OrderDelay(), () =>
    {
        Begin(spec, hold, rules, until);
        WatchLease();
    });

    public void TakeStop(string name, ulong hold)
    {
        if (Habits is null) Do(StepDelay, () => End(name, hold));
        else Do(OrderDelay(), () => BeginToStop(name, hold));
    }

    /// <summary>Freezes the keeper for the given time in nanoseconds. Commands stay queued meanwhile.</summary>
    public void Freeze(long duration) => BeAway(duration, "is frozen");

    /// <summary>Kills the keeper; a new one takes over after a delay. Commands that it has not executed yet are lost.</summary>
    /// <param name="duration">The time in nanoseconds until the new keeper is ready.</param>
    /// <param name="withPrograms">Whether the resource processes are killed too.</param>
    public void Die(long duration, bool withPrograms)
    {
        _run++;
        EndWorks(world.Now);
        if (withPrograms) Programs.EndAll();
        BeAway(duration, withPrograms ? "and its resource processes are killed" : "is killed");
    }

    /// <summary>Discards all keeper state and processes, after the host was replaced or lost power.</summary>
    public void Clear()
    {
        (_run, _guard) = (_run + 1, _guard + 1);
        host.Watchdog?.Disarm();
        EndWorks(world.Now);
        _starts.Clear();
        _ended.Clear();
        Programs.EndAll();
        (_leaseEnd, _awayUntil, _isKept) = (0, 0, false);
    }

    /// <summary>Ends a freeze or outage of the keeper immediately.</summary>
    public void Wake()
    {
        if (!IsAway) return;
        _awayUntil = world.Now;
        LookAround();
    }

    private void BeAway(long duration, string how)
    {
        world.Trace(host, $"its keeper {how} for {duration / 1_000_000} ms");
        _awayUntil = Math.Max(_awayUntil, world.Now + duration);
        var awake = _awayUntil;
        world.At(awake, () => { if (awake == _awayUntil) LookAround(); });
    }

    /// <summary>Returns the delay until the next command is executed. Commands arrive through one socket, so a frozen keeper executes them in order when it wakes.</summary>
    private long OrderDelay()
    {
        if (Habits is null) return CommandDelay;
        _lastOrderAt = Math.Max(Math.Max(world.Now + CommandDelay, _awayUntil), _lastOrderAt + 1);
        return _lastOrderAt - world.Now;
    }

    private long Draw(long min, long max) => (long)random.LogBetween(min, Math.Max(min, max));

    /// <summary>Schedules an action for when the keeper is awake. The action is dropped if the keeper has been restarted by then.</summary>
    private void Do(long after, Action deed)
    {
        var run = _run;
        world.At(Math.Max(world.Now + after, _awayUntil), () =>
        {
            if (run != _run) return;
            if (IsAway) Do(0, deed);
            else deed();
        });
    }

    /// <summary>Catches up on the lease expiry and process exits that happened while the keeper was frozen or not running.</summary>
    private void LookAround()
    {
        if (world.Now >= _leaseEnd) LetGo();
        foreach (var start in _starts.Values.ToArray())
        {
            if (start is { IsWaiting: true, IsLetGo: false } && start.Run == _run) continue;
            if (start.IsStuck && Programs.Has(start.Hold)) TellStuck(start);
            else if (start.IsLetGo) Finish(start, hasFailed: true, leaseEnded: true, "the lease is over");
            else if (!Programs.Has(start.Hold)) Finish(start, hasFailed: !start.IsStopping, leaseEnded: false, start.IsStopping ? "it was stopped" : "it ended by itself");
            else if (start.IsStopping) Stop(start);
            else if (!start.Runs) AwaitStart(start);
        }

        WatchLease();
    }

    private void Begin(ResourceSpec spec, ulong hold, uint rules, long until)
    {
        var name = spec.Name;
        if (_starts.ContainsKey((name, hold))) return;
        if (Habits is not null && _ended.GetValueOrDefault(name) is { } ended && ended.StartNumber == hold)
        {
            Tell(ended);
            return;
        }

        if (world.Now >= _leaseEnd || (Habits is not null && world.Now >= until))
        {
            Tell(new Operation.Ended(name, hold, true, true, "the lease is over"));
            return;
        }

        foreach (var older in _starts.Values.Where(start => start.Spec.Name == name && !start.IsStopping).ToList())
        {
            if (Habits is null) Forget(older);
            else BeginToStop(name, older.Hold);
        }

        var next = new Start(spec, hold, rules) { Run = _run };
        _starts.Add((name, hold), next);
        _ended.Remove(name);
        Launch(next);
    }

    /// <summary>Launches a resource as soon as no earlier run of it is left.</summary>
    private void Launch(Start next)
    {
        if (!IsKnown(next) || !next.IsWaiting) return;
        if (_starts.Values.Any(start => start != next && start.Spec.Name == next.Spec.Name))
        {
            Do(StepDelay, () => Launch(next));
            return;
        }

        world.CheckStart(host, next.Spec, next.Hold, next.Rules);
        next.IsWaiting = false;
        Programs.Begin(new Programs.Program(next.Spec, next.Hold, next.Rules));
        Started++;
        world.Trace(host, $"starts {next.Spec.Name} ({next.Hold:x})");
        if (!FailsToStart(next)) AwaitStart(next);
        FailLater(next);
    }

    private void AwaitStart(Start start) => Do(Habits is { } habits ? Draw(StepDelay, habits.StartMax) : StepDelay, () =>
    {
        if (!IsKnown(start) || start.IsLetGo || start.IsStopping || start.Runs || !Programs.Has(start.Hold)) return;
        start.Runs = true;
        host.TellNode(host.Generation, node => node.OnResourceStarted(host.Local, start.Spec.Name, start.Hold, host));
    });

    private bool IsKnown(Start start) => _starts.TryGetValue((start.Spec.Name, start.Hold), out var known) && known == start;

    private void BeginToStop(string name, ulong hold)
    {
        if (!_starts.TryGetValue((name, hold), out var start)) Tell(new Operation.Ended(name, hold, false, false, "nothing of it runs here"));
        else if (start.IsWaiting) Finish(start, hasFailed: false, leaseEnded: false, "it was stopped");
        else if (!start.IsStopping) Stop(start);
    }

    /// <summary>Asks a resource process to stop. It exits after a random delay, even if the keeper freezes or dies meanwhile.</summary>
    private void Stop(Start start)
    {
        start.IsStopping = true;
        if (NeverStops(start) || Sticks(start)) return;
        var takes = Draw(StepDelay, Habits!.StopMax);   // not null: without configured delays, every stop completes immediately
        world.Trace(host, $"stops {start.Spec.Name} ({start.Hold:x}), which takes {takes / 1_000_000} ms");
        world.At(world.Now + takes, () => Programs.End(start.Hold));
        Do(takes, () => { if (IsKnown(start)) Finish(start, hasFailed: false, leaseEnded: false, "it was stopped"); });
    }

    private void End(string name, ulong hold)
    {
        if (_starts.TryGetValue((name, hold), out var start)) Forget(start);
        world.Trace(host, $"stopped {name} ({hold:x})");
        Tell(new Operation.Ended(name, hold, false, false, "it was stopped"));
    }

    private void Finish(Start start, bool hasFailed, bool leaseEnded, string reason)
    {
        Forget(start);
        world.Trace(host, leaseEnded ? $"stops {start.Spec.Name}: the lease expired" : $"has no process left of {start.Spec.Name} ({start.Hold:x}): {reason}");
        Tell(new Operation.Ended(start.Spec.Name, start.Hold, hasFailed, leaseEnded, reason));
    }

    /// <summary>Removes the record of a resource run and kills its remaining process.</summary>
    private void Forget(Start start)
    {
        _starts.Remove((start.Spec.Name, start.Hold));
        Programs.End(start.Hold);
    }

    private void Tell(Operation.Ended ended)
    {
        if (_said.Count >= SaidMax) _said.Remove(_said.Keys.First());
        _ended[ended.Name] = _said[ended.StartNumber] = ended;
        host.TellNode(host.Generation, node => node.OnResourceEnded(host.Local, ended, host));
    }

    private void WatchLease()
    {
        if (_isLeaseWatched || !_starts.Values.Any(static start => !start.IsLetGo)) return;
        _isLeaseWatched = true;
        world.At(_leaseEnd, () =>
        {
            _isLeaseWatched = false;
            if (world.Now >= _leaseEnd) LetGo();
            WatchLease();
        });
    }

    /// <summary>Handles lease expiry. The resources count as released at once, as a virtual IP would be; an awake keeper also stops their processes.</summary>
    private void LetGo()
    {
        foreach (var start in _starts.Values.ToArray())
        {
            start.IsLetGo = true;
            if (!IsAway && !start.IsStuck) Finish(start, hasFailed: true, leaseEnded: true, "the lease is over");
        }
    }
}
