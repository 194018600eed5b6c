using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.Supervision;

namespace Membership.Virtual;

/// <summary>The keeper process of a simulated host. It runs the real <see cref="Supervisor"/> on simulated resources.</summary>
/// <remarks>The process can freeze or die while its resources keep running. The next one has only the state file and the lease.</remarks>
internal sealed partial class VirtualKeeper(SimulatedCluster world, SimulatedHost host, SeededRandom random) : ISupervisorEffects
{
    /// <summary>The lease expiry for resources on hold that outlive their daemon.</summary>
    public const long UnlimitedLease = long.MaxValue;

    private const long CommandDelay = 300_000;

    /// <summary>The lease thread of the real keeper takes its last look at a lease about this long before the expiry.</summary>
    private const long LastLookLead = 1_000_000;

    private readonly Queue<Action> _effects = new();
    private SavedState _stateFile = new(0, []);
    private Supervisor? _core;
    private long _leaseEnd;
    private long _nextTickAt = long.MaxValue;
    private bool _isRestartGraceActive;
    private bool _isPerformingEffects;
    private long _unavailableUntil;
    private long _lastCommandAt;
    private int _generation;   // incremented for each new keeper process
    private int _coreGeneration;

    /// <summary>Raised for each event, whether or not a daemon is connected.</summary>
    public event Action<KeeperEvent>? Sent;

    /// <summary>Changes with each new keeper process.</summary>
    public int Generation => _generation;

    /// <summary>Writes of the state file fail until this time.</summary>
    public long SaveFailsUntil { get; set; }

    /// <summary>True while the keeper is frozen or not running.</summary>
    public bool IsUnavailable => world.Now < _unavailableUntil;

    /// <summary>The earliest time at which the keeper can act.</summary>
    public long AvailableAt => Math.Max(world.Now, _unavailableUntil);

    public bool HasLease => world.Now < _leaseEnd;

    /// <summary>The number of renewals that came after the lease had expired.</summary>
    public long ExpiryCount { get; private set; }

    private KeeperDelays? Delays => world.KeeperTiming;

    private Supervisor Core => _core ??= new Supervisor(0, this);

    private Moment Now
    {
        get
        {
            // A slow clock shows the same time for two instants, which must not end the lease early.
            var now = host.LocalTime.Nanoseconds;
            var deadline = _leaseEnd == UnlimitedLease ? Moment.Never : host.ToLocalTime(_leaseEnd).Nanoseconds;
            return new Moment(now, HasLease ? Math.Max(deadline, now + 1) : deadline, ExpiryCount);
        }
    }

    /// <summary>Returns a random delay until the keeper reports its resources to a new daemon.</summary>
    public long NextResponseDelay() => Delays is { } delays ? RandomDelay(50_000_000, delays.MaxResponseTime) : CommandDelay;

    /// <summary>Sets the lease expiry, as the daemon does in the memory page that it shares with the keeper.</summary>
    public void RenewLease(long until)
    {
        if (!HasLease)
        {
            KillFenceAgents(_leaseEnd);
            ExpiryCount++;
        }

        (_leaseEnd, _isRestartGraceActive) = (_isRestartGraceActive ? until : Math.Max(_leaseEnd, until), false);
        if (!Core.Runs.IsEmpty) ScheduleTick(_leaseEnd - LastLookLead);
    }

    /// <summary>
    /// Extends the lease for a daemon restart. The resources keep running until the given time, or until the next daemon sets a new expiry.
    /// </summary>
    public void ExtendLeaseForRestart(long until)
    {
        RenewLease(until);
        _isRestartGraceActive = true;
    }

    /// <summary>Expires the lease immediately.</summary>
    public void EndLease()
    {
        _leaseEnd = world.Now;
        Tick();
    }

    /// <summary>Takes a command that the daemon issues now.</summary>
    /// <param name="spec">For a start, the resource's definition, which only the simulated processes and the checkers read.</param>
    /// <param name="isAccepted">Returns false once another connection has replaced the sender's.</param>
    public void Receive(KeeperCommand command, ResourceSpec? spec, Func<bool> isAccepted)
    {
        var bound = command.BindToLease(ExpiryCount, isExpired: !HasLease);
        RunWhenAwake(NextCommandDelay(), () =>
        {
            if (!isAccepted()) return;
            if (bound is KeeperCommand.Start start) Perform(() => Start(start, spec ?? throw new ArgumentNullException(nameof(spec))));
            else Perform(() => Core.OnCommand(Now, bound));
        });
    }

    /// <summary>Starts a probe in the order of the daemon's commands.</summary>
    public void HandleProbeCommand(ulong number, IReadOnlyList<ResourceSpec> targets, Action<ActivityProbeResult> onResult) =>
        RunWhenAwake(NextCommandDelay(), () => host.Prober.Run(number, targets, onResult));

    /// <summary>Passes an order to a copy, in the order of the daemon's commands.</summary>
    public void HandleCopyCommand(Action pass) => RunWhenAwake(NextCommandDelay(), pass);

    public IReadOnlyList<RunStatus> TakeInventory()
    {
        Tick();
        return Core.ListInventory();
    }

    /// <inheritdoc cref="Supervisor.RepeatReports"/>
    public void RepeatReports() => Perform(() => Core.RepeatReports());

    /// <summary>Freezes the keeper for the given time in nanoseconds. Commands stay queued meanwhile.</summary>
    public void Freeze(long duration)
    {
        Tick();
        MakeUnavailable(duration, "is frozen");
    }

    /// <summary>Kills the keeper; a new one takes over after a delay. Commands that it has not executed yet are lost.</summary>
    /// <param name="duration">The time in nanoseconds until the new keeper is ready.</param>
    /// <param name="withProcesses">Whether the resource processes are killed too.</param>
    public void Kill(long duration, bool withProcesses)
    {
        _generation++;
        KillFenceAgents(world.Now);
        if (withProcesses) Processes.KillAll();
        MakeUnavailable(duration, withProcesses ? "and its resource processes are killed" : "is killed");
    }

    /// <summary>Discards all keeper state and processes, after the host was replaced or lost power.</summary>
    public void ClearStateAndProcesses()
    {
        (_generation, _watchdogLoopGeneration) = (_generation + 1, _watchdogLoopGeneration + 1);
        host.Watchdog?.Disarm();
        KillFenceAgents(world.Now);
        _effects.Clear();
        _resources.Clear();
        Processes.KillAll();
        host.Unmanaged.KillAll();
        (_core, _stateFile, _leaseEnd, _unavailableUntil, _isRestartGraceActive) = (null, new SavedState(0, []), 0, 0, false);
    }

    /// <summary>Ends a freeze or outage of the keeper immediately.</summary>
    public void Wake()
    {
        if (!IsUnavailable) return;
        _unavailableUntil = world.Now;
        Tick();
        if (host.Watchdog is { IsArmed: true } watchdog) FeedWatchdog(watchdog, ++_watchdogLoopGeneration);
    }

    /// <summary>Schedules an action for when the keeper is awake. The action is dropped if the keeper has been restarted by then.</summary>
    public void RunWhenAwake(long after, Action action)
    {
        var generation = _generation;
        world.ScheduleAt(Math.Max(world.Now + after, _unavailableUntil), () =>
        {
            if (generation != _generation) return;
            if (IsUnavailable) RunWhenAwake(0, action);
            else action();
        });
    }

    /// <summary>Runs an input or an effect of the core after those in progress, so that the core is never re-entered.</summary>
    public void Perform(Action step)
    {
        if (_coreGeneration != _generation) _effects.Enqueue(AdoptStateFile);
        _coreGeneration = _generation;
        _effects.Enqueue(step);
        if (_isPerformingEffects) return;
        _isPerformingEffects = true;
        while (_effects.TryDequeue(out var next)) next();
        _isPerformingEffects = false;
        if (Core.NextDeadline != Moment.Never) ScheduleTick(host.ToGlobalTime(new Instant(Core.NextDeadline)));
        if (HasLease && !Core.Runs.IsEmpty) ScheduleTick(world.Now < _leaseEnd - LastLookLead ? _leaseEnd - LastLookLead : _leaseEnd);
    }

    public void Report(Run run, RunEvent runEvent) => Perform(() => Core.OnRunEvent(Now, run, runEvent));

    public long RandomDelay(long min, long max) => (long)random.NextLogUniform(min, Math.Max(min, max));

    void ISupervisorEffects.Save() => Perform(() =>
    {
        if (world.Now >= SaveFailsUntil) _stateFile = Core.GetState();
        Core.OnSaved(Now, world.Now < SaveFailsUntil ? "no space left on device" : null);
    });

    void ISupervisorEffects.Send(KeeperEvent keeperEvent) => Perform(() =>
    {
        Sent?.Invoke(keeperEvent);
        host.DeliverFromKeeper(keeperEvent);
    });

    void ISupervisorEffects.Log(string line) => world.WriteTraceLine(host, $"keeper: {line}");

    private void Start(KeeperCommand.Start start, ResourceSpec spec)
    {
        _resources.Find(resource => resource.Service.Number == start.Continues)?.NextSpec = spec;
        if (Core.Admit(Now, start) is not { } run) return;
        _startCommandCounts[start.Name] = CountStartCommands(start.Name) + 1;
        _resources.Add(new VirtualResource(world, host, run, new VirtualService(spec, start.StartNumber)));
        Core.Begin(Now, run, _resources[^1]);
    }

    private void AdoptStateFile()
    {
        _core = new Supervisor(_stateFile.ExpiryCount, this);
        var services = _resources.ToDictionary(static each => each.Service.Number, static each => each.Service);
        _resources.Clear();
        foreach (var (_, record) in _stateFile.Runs)
        {
            // A file that could not be written still lists runs that have ended.
            var service = services.GetValueOrDefault(record.StartNumber) ?? _endedServices[record.StartNumber];
            _resources.Add(new VirtualResource(world, host, _core.Restore(record), service));
        }

        _core.Adopt(Now, _resources.ConvertAll(static each => (each.Run, (IRunEffects)each)));
    }

    private void Tick()
    {
        if (!IsUnavailable) Perform(() => Core.OnTick(Now));
    }

    private void ScheduleTick(long dueAt)
    {
        if (dueAt >= Math.Min(_nextTickAt, UnlimitedLease - LastLookLead)) return;
        var at = _nextTickAt = Math.Max(dueAt, world.Now);
        world.ScheduleAt(at, () =>
        {
            if (at != _nextTickAt) return;
            _nextTickAt = long.MaxValue;
            Tick();
        });
    }

    private void MakeUnavailable(long duration, string how)
    {
        world.WriteTraceLine(host, $"its keeper {how} for {duration / 1_000_000} ms");
        _unavailableUntil = Math.Max(_unavailableUntil, world.Now + duration);
        var awake = _unavailableUntil;
        world.ScheduleAt(awake, () => { if (awake == _unavailableUntil) Tick(); });
    }

    /// <summary>
    /// Returns the delay until the next command is executed. Commands arrive through one socket, so a frozen keeper executes them in order
    /// when it wakes.
    /// </summary>
    private long NextCommandDelay()
    {
        if (Delays is null) return CommandDelay;
        _lastCommandAt = Math.Max(Math.Max(world.Now + CommandDelay, _unavailableUntil), _lastCommandAt + 1);
        return _lastCommandAt - world.Now;
    }
}
