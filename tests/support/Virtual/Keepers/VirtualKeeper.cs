using Membership.Failover;

namespace Membership.Virtual;

/// <summary>The keeper of a simulated machine: a process of its own, which starts and stops what the daemon says and lets everything go when the lease ends, as src/Keeper does.</summary>
/// <remarks>It can be frozen, and die without its programs: these go on, and the keeper that wakes or comes next ends what the lease no longer covers before it does anything else.</remarks>
internal sealed partial class VirtualKeeper(World world, Host host, SeededRandom random)
{
    private const long CommandDelay = 300_000;
    private const long StepDelay = 4_000_000;

    /// <summary>Ended starts that <see cref="Said"/> remembers.</summary>
    private const int SaidMax = 1024;

    private readonly SortedDictionary<(string Name, ulong Hold), Start> _starts = new(Comparer<(string Name, ulong Hold)>.Create(static (left, right) =>
        string.CompareOrdinal(left.Name, right.Name) is var order and not 0 ? order : left.Hold.CompareTo(right.Hold)));

    private readonly SortedDictionary<ulong, Operation.Ended> _said = [];
    private readonly SortedDictionary<string, Operation.Ended> _ended = new(StringComparer.Ordinal);   // how the last start of each name ended
    private long _leaseEnd;
    private bool _isLeaseWatched;
    private bool _isKept;
    private long _awayUntil;
    private long _lastOrderAt;
    private int _run;   // counts its processes

    /// <summary>What the keeper knows of one start.</summary>
    private sealed class Start(ResourceSpec spec, ulong hold, uint rules)
    {
        public ResourceSpec Spec => spec;

        public ulong Hold => hold;

        public uint Rules => rules;

        /// <summary>Number of the keeper process that took it.</summary>
        public required int Run { get; init; }

        /// <summary>An older start of the same name has not ended yet.</summary>
        public bool IsWaiting { get; set; } = true;

        public bool Runs { get; set; }

        public bool IsStopping { get; set; }

        /// <summary>The lease was over since it began: renewed or not, it has to end.</summary>
        public bool IsLetGo { get; set; }

        /// <summary>It was asked to stop, and nothing but the end of the machine's power is sure to end it.</summary>
        public bool IsStuck { get; set; }
    }

    /// <summary>What really runs here.</summary>
    public Programs Programs { get; } = new();

    /// <summary>Starts since the run began.</summary>
    public int Started { get; private set; }

    /// <summary>It is frozen, or none runs.</summary>
    public bool IsAway => world.Now < _awayUntil;

    /// <summary>When it is awake again.</summary>
    public long AwakeAt => Math.Max(world.Now, _awayUntil);

    /// <summary>What the lease covers, as it tells a daemon.</summary>
    public IReadOnlyList<HeldResource> Holding => [.. _starts.Values.Select(start => new HeldResource(host.Id, start.Spec.Name, start.Hold, start.Runs && !start.IsStopping))];

    /// <summary>How starts ended, for a daemon that may not have heard of it.</summary>
    public IReadOnlyList<Operation.Ended> Ended => [.. _ended.Values];

    /// <summary>What it said last of a start that has ended; null: nothing.</summary>
    public Operation.Ended? Said(ulong hold) => _said.GetValueOrDefault(hold);

    private KeeperHabits? Habits => world.Keepers;

    /// <summary>The lease covers a start of this resource now; until when.</summary>
    /// <param name="name">Of the resource.</param>
    /// <param name="leastRules">Starts that were given by older ones are passed over.</param>
    public long? KeepsUntil(string name, uint leastRules = 0)
    {
        if (world.Now >= _leaseEnd) return null;
        foreach (var start in _starts.Values)
        {
            if (start.Spec.Name == name && start is { IsLetGo: false, IsWaiting: false } && start.Rules >= leastRules) return _leaseEnd;
        }

        return null;
    }

    /// <summary>How long it takes to tell a new daemon what it has.</summary>
    public long DrawAnswerTime() => Habits is { } habits ? Draw(50_000_000, habits.AnswerMax) : CommandDelay;

    /// <summary>The page that daemon and keeper share: this machine may hold what it has until then.</summary>
    public void Extend(long until)
    {
        if (world.Now >= _leaseEnd) LetGo();   // its end and this are due at the same instant: what was let go stays so
        if (world.Now >= _leaseEnd) EndWorks(_leaseEnd);
        _leaseEnd = _isKept ? until : Math.Max(_leaseEnd, until);
        if (!_isKept) return;
        _isKept = _isLeaseWatched = false;   // it ends sooner than it was to
        WatchLease();
    }

    /// <summary>The daemon ends, and this machine goes on with what it has until the next one says how long it may.</summary>
    public void Keep(long until)
    {
        Extend(until);
        _isKept = true;
    }

    /// <summary>This machine may hold nothing from here on.</summary>
    public void EndLease()
    {
        _leaseEnd = world.Now;
        LetGo();
    }

    /// <summary>The daemon has it start a resource, by a lease that lasts until then.</summary>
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

    /// <summary>It does nothing for a while; what was said to it waits.</summary>
    public void Freeze(long duration) => BeAway(duration, "is frozen");

    /// <summary>It ends, and the next one takes over after a while. What was said to it and not done is lost.</summary>
    /// <param name="duration">Until the next one serves.</param>
    /// <param name="withPrograms">All that it has started ends with it.</param>
    public void Die(long duration, bool withPrograms)
    {
        _run++;
        EndWorks(world.Now);
        if (withPrograms) Programs.EndAll();
        BeAway(duration, withPrograms ? "and all that it runs are killed" : "is killed");
    }

    /// <summary>The machine is another one, or was without power: nothing is left.</summary>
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

    /// <summary>It is awake from here on.</summary>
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

    /// <summary>Orders come through one socket: who was frozen does them in their order when it wakes.</summary>
    private long OrderDelay()
    {
        if (Habits is null) return CommandDelay;
        _lastOrderAt = Math.Max(Math.Max(world.Now + CommandDelay, _awayUntil), _lastOrderAt + 1);
        return _lastOrderAt - world.Now;
    }

    private long Draw(long min, long max) => (long)random.LogBetween(min, Math.Max(min, max));

    /// <summary>Does something once it is awake, if it is still the same process.</summary>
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

    /// <summary>What happened while it was frozen, or while there was none.</summary>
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

    /// <summary>Runs it as soon as nothing of an older start is left.</summary>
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

    /// <summary>Asks the program to stop, which it does in its own time, whatever becomes of the keeper.</summary>
    private void Stop(Start start)
    {
        start.IsStopping = true;
        if (NeverStops(start) || Sticks(start)) return;
        var takes = Draw(StepDelay, Habits!.StopMax);   // not null: without habits each stop ends at once
        world.Trace(host, $"stops {start.Spec.Name} ({start.Hold:x}), which takes {takes / 1_000_000} ms");
        world.At(world.Now + takes, () => Programs.End(start.Hold));
        Do(takes, () => { if (IsKnown(start)) Finish(start, hasFailed: false, leaseEnded: false, "it was stopped"); });
    }

    private void End(string name, ulong hold)
    {
        if (_starts.TryGetValue((name, hold), out var start)) Forget(start);
        world.Trace(host, $"has stopped {name} ({hold:x})");
        Tell(new Operation.Ended(name, hold, false, false, "it was stopped"));
    }

    private void Finish(Start start, bool hasFailed, bool leaseEnded, string reason)
    {
        Forget(start);
        world.Trace(host, leaseEnded ? $"lets {start.Spec.Name} go: the lease is over" : $"has nothing left of {start.Spec.Name} ({start.Hold:x}): {reason}");
        Tell(new Operation.Ended(start.Spec.Name, start.Hold, hasFailed, leaseEnded, reason));
    }

    /// <summary>Nothing of it is left: what still runs is killed.</summary>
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

    /// <summary>The lease is over: an address is silent from here on, and a keeper that is awake ends the rest.</summary>
    private void LetGo()
    {
        foreach (var start in _starts.Values.ToArray())
        {
            start.IsLetGo = true;
            if (!IsAway && !start.IsStuck) Finish(start, hasFailed: true, leaseEnded: true, "the lease is over");
        }
    }
}
