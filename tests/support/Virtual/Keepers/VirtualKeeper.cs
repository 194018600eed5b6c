using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Virtual;

/// <summary>
/// The simulated keeper (privileged resource executor) of a host. Like src/Keeper, it is a separate process that starts and stops resources
/// for the daemon, and stops or suspends all of them when the lease expires.
/// </summary>
/// <remarks>
/// The keeper can freeze or die while its resource processes keep running. On waking or restarting, it first stops the resources that the
/// lease no longer covers.
/// </remarks>
internal sealed partial class VirtualKeeper(SimulatedCluster world, SimulatedHost host, SeededRandom random)
{
    /// <summary>The lease expiry for resources on hold that outlive their daemon.</summary>
    public const long UnlimitedLease = long.MaxValue;

    private const long CommandDelay = 300_000;
    private const long StepDelay = 4_000_000;
    private const long HealthCheckDelay = 500_000_000;

    /// <summary>The maximum number of end reports that <see cref="GetEndReport"/> remembers.</summary>
    private const int MaxEndReports = 1024;

    private readonly SortedDictionary<(string Name, ulong StartNumber), ResourceRun> _resourceRuns =
        new(Comparer<(string Name, ulong StartNumber)>.Create(static (left, right) =>
            string.CompareOrdinal(left.Name, right.Name) is var order and not 0 ? order : left.StartNumber.CompareTo(right.StartNumber)));

    private readonly SortedDictionary<ulong, Operation.Ended> _endReports = [];
    // How the last run of each resource ended.
    private readonly SortedDictionary<string, Operation.Ended> _lastEndReports = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _startCommandCounts = [];
    private readonly Dictionary<string, long> _foreignMasterEnds = [];
    private long _leaseEnd;
    private bool _isLeaseWatched;
    private bool _isRestartGraceActive;
    private long _unavailableUntil;
    private long _lastCommandAt;
    private int _generation;   // incremented for each new keeper process

    /// <summary>The keeper's record of one run of a resource.</summary>
    private sealed class ResourceRun(ResourceSpec spec, ulong startNumber)
    {
        public ResourceSpec Spec { get; set; } = spec;

        public ulong StartNumber => startNumber;

        /// <summary>The generation of the keeper process that accepted the start command.</summary>
        public required int KeeperGeneration { get; init; }

        /// <summary>True while the start waits for an earlier run of the same resource to end.</summary>
        public bool IsWaitingForEarlierRun { get; set; } = true;

        public IReadOnlyList<ResourceClaim>? AcceptedClaims { get; init; }

        public bool IsRunning { get; set; }

        public bool IsStopping { get; set; }

        public bool IsOnHold { get; set; }

        /// <summary>The run has failed, and ends when the daemon commands its stop.</summary>
        public bool HasFailed { get; set; }

        /// <summary>True if the keeper has reported that the process is gone, and keeps the run because of a hold.</summary>
        public bool IsStoppedOnHold { get; set; }

        /// <summary>True if the lease has expired since the start. The resource must then stop, even if the lease is renewed.</summary>
        public bool HasLeaseExpired { get; set; }

        /// <summary>True if the stop has hung, so that only a power-off is certain to end the resource.</summary>
        public bool IsStopHung { get; set; }

        public LapsePolicy Policy { get; set; } = LapsePolicy.Stop;

        /// <summary>A policy that arrived during the suspension.</summary>
        public LapsePolicy? NextPolicy { get; set; }

        /// <summary>The expiry of the lease that suspended the run, or null while it is not suspended.</summary>
        public long? SuspendedAt { get; set; }
    }

    /// <summary>The resource processes that really run on this host.</summary>
    public ResourceProcesses Processes { get; } = new();

    /// <summary>The number of resource starts since the simulation began.</summary>
    public int ResourceStartCount { get; private set; }

    /// <summary>Changes with each new keeper process.</summary>
    public int Generation => _generation;

    /// <summary>True while the keeper is frozen or not running.</summary>
    public bool IsUnavailable => world.Now < _unavailableUntil;

    /// <summary>The earliest time at which the keeper can act.</summary>
    public long AvailableAt => Math.Max(world.Now, _unavailableUntil);

    /// <summary>The resources that the keeper holds, as it reports them to a daemon.</summary>
    public IReadOnlyList<HeldResource> HeldResources =>
    [
        .. _resourceRuns.Values.Select(
            start => new HeldResource(host.Id, start.Spec.Name, start.StartNumber, start.IsRunning && !start.IsStopping)
            {
                IsExclusive = start.Spec.Exclusive,
                IsOnHold = start.IsOnHold,
                Policy = start.Policy,
            }),
    ];

    /// <summary>True if the lease has not expired.</summary>
    public bool HasLease => world.Now < _leaseEnd;

    public bool Holds(string name) => _resourceRuns.Keys.Any(key => key.Name == name);

    /// <summary>Makes a router outside the cluster the master of a virtual IP until the given time.</summary>
    public void YieldToForeignMaster(string name, long until)
    {
        _foreignMasterEnds[name] = until;
        foreach (var run in _resourceRuns.Values.Where(run => run.Spec.Name == name))
        {
            RunWhenAwake(StepDelay, () =>
            {
                if (IsRunTracked(run) && run is { IsRunning: true, IsStopping: false, HasLeaseExpired: false })
                    FinishResourceRun(run, hasFailed: false, leaseEnded: false, "another router is the master");
            });
        }
    }

    /// <summary>Returns how many start commands for a resource the keepers of this host have accepted.</summary>
    public int CountStartCommands(string name) => _startCommandCounts.GetValueOrDefault(name);

    /// <summary>How the last run of each resource ended, for a daemon that may have missed the report.</summary>
    public IReadOnlyList<Operation.Ended> LastEndReports => [.. _lastEndReports.Values];

    /// <summary>Returns the last end report that the keeper sent for a start number, or null if there is none.</summary>
    public Operation.Ended? GetEndReport(ulong startNumber) => _endReports.GetValueOrDefault(startNumber);

    private KeeperDelays? Delays => world.KeeperTiming;

    /// <summary>Returns the lease expiry if the lease currently covers a run of the resource, and otherwise null.</summary>
    public long? GetLeaseExpiry(string name)
    {
        if (world.Now >= _leaseEnd) return null;
        foreach (var start in _resourceRuns.Values)
        {
            if (start.Spec.Name == name && start is { HasLeaseExpired: false, SuspendedAt: null, IsWaitingForEarlierRun: false })
                return _leaseEnd;
        }

        return null;
    }

    /// <summary>Returns a random delay until the keeper reports its resources to a new daemon.</summary>
    public long NextResponseDelay() => Delays is { } delays ? RandomDelay(50_000_000, delays.MaxResponseTime) : CommandDelay;

    /// <summary>Sets the lease expiry, as the daemon does in the memory page that it shares with the keeper.</summary>
    public void RenewLease(long until)
    {
        if (world.Now >= _leaseEnd) HandleLeaseExpiry();   // a renewal at the instant of expiry does not save the resources
        if (world.Now >= _leaseEnd) KillFenceAgents(_leaseEnd);
        if (world.Now >= _leaseEnd) ExpiryCount++;
        _leaseEnd = _isRestartGraceActive ? until : Math.Max(_leaseEnd, until);
        if (!_isRestartGraceActive) return;
        _isRestartGraceActive = _isLeaseWatched = false;   // the lease may now expire earlier than the scheduled check
        WatchLease();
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
        HandleLeaseExpiry();
    }

    /// <summary>Accepts the daemon's command to start a resource, issued under a lease that lasts until the given time.</summary>
    public void HandleStartCommand(ResourceSpec spec, ulong startNumber, long until = long.MaxValue, StartOptions options = default) =>
        RunWhenAwake(NextCommandDelay(), () =>
        {
            StartResource(spec, startNumber, until, options);
            WatchLease();
        });

    public void HandleStopCommand(string name, ulong startNumber)
    {
        if (Delays is null) RunWhenAwake(StepDelay, () => StopImmediately(name, startNumber));
        else RunWhenAwake(NextCommandDelay(), () => StopResource(name, startNumber));
    }

    public void HandleHoldCommand(string name, ulong startNumber, bool isOnHold) =>
        RunWhenAwake(NextCommandDelay(), () =>
        {
            if (!_resourceRuns.TryGetValue((name, startNumber), out var start)) return;
            start.IsOnHold = isOnHold;
            CheckHealth(start);
        });

    /// <summary>Starts a probe in the order of the daemon's commands.</summary>
    public void HandleProbeCommand(ActivityProbe probe, Action<ActivityProbeResult> onResult) =>
        RunWhenAwake(NextCommandDelay(), () => host.Prober.Run(probe, onResult));

    /// <summary>Passes an order to a copy, in the order of the daemon's commands.</summary>
    public void HandleCopyCommand(Action pass) => RunWhenAwake(NextCommandDelay(), pass);

    /// <summary>Returns the start number of the run of a resource that is neither waiting nor ending, or 0.</summary>
    public ulong FindActiveRun(string name) => _resourceRuns.Values
        .FirstOrDefault(run => run.Spec.Name == name && run is { IsWaitingForEarlierRun: false, IsStopping: false, HasLeaseExpired: false })
        ?.StartNumber ?? 0;

    /// <summary>Reports a primary role as running, which happens when the primary opens.</summary>
    public void CompleteStart(string name, ulong startNumber)
    {
        if (_resourceRuns.GetValueOrDefault((name, startNumber)) is not { IsRunning: false } start) return;
        start.IsRunning = true;
        ReportStarted(start);
    }

    /// <summary>Kills the process of a resource. If its start is still under way, that start fails.</summary>
    public void KillProcess(string name)
    {
        SetRunningByHand(name, isRunning: false);
        if (_resourceRuns.GetValueOrDefault((name, FindActiveRun(name))) is not { IsRunning: false } start) return;
        Processes.Remove(start.StartNumber);
        RunWhenAwake(HealthCheckDelay, () =>
        {
            if (IsRunTracked(start) && !start.IsStopping) FinishResourceRun(start, hasFailed: true, leaseEnded: false, "it exited");
        });
    }

    /// <summary>Starts or stops the process of a managed resource behind the keeper's back, which notices at its next check.</summary>
    public void SetRunningByHand(string name, bool isRunning)
    {
        if (_resourceRuns.Values.FirstOrDefault(run =>
            run.Spec.Name == name && run is { IsRunning: true, IsStopping: false, HasFailed: false }) is not { } start)
            return;
        if (isRunning) Processes.Add(new ResourceProcesses.ResourceProcess(start.Spec, start.StartNumber));
        else Processes.Remove(start.StartNumber);
        RunWhenAwake(HealthCheckDelay, () => CheckHealth(start));
    }

    /// <summary>Reports the resources that failed or were stopped during a hold again, for a new daemon.</summary>
    public void RepeatTroubles()
    {
        foreach (var start in _resourceRuns.Values.Where(static start => start.HasFailed).ToList()) ReportFailure(start);
        foreach (var start in _resourceRuns.Values.Where(static start => start.IsStoppedOnHold).ToList()) ReportStoppedOnHold(start);
    }

    /// <summary>Freezes the keeper for the given time in nanoseconds. Commands stay queued meanwhile.</summary>
    public void Freeze(long duration) => MakeUnavailable(duration, "is frozen");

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
        _resourceRuns.Clear();
        _lastEndReports.Clear();
        Processes.KillAll();
        host.Unmanaged.KillAll();
        (_leaseEnd, _unavailableUntil, _isRestartGraceActive) = (0, 0, false);
    }

    /// <summary>Ends a freeze or outage of the keeper immediately.</summary>
    public void Wake()
    {
        if (!IsUnavailable) return;
        _unavailableUntil = world.Now;
        CatchUpOnMissedEvents();
    }

    private void MakeUnavailable(long duration, string how)
    {
        world.WriteTraceLine(host, $"its keeper {how} for {duration / 1_000_000} ms");
        _unavailableUntil = Math.Max(_unavailableUntil, world.Now + duration);
        var awake = _unavailableUntil;
        world.ScheduleAt(awake, () => { if (awake == _unavailableUntil) CatchUpOnMissedEvents(); });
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

    private long RandomDelay(long min, long max) => (long)random.NextLogUniform(min, Math.Max(min, max));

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

    /// <summary>Catches up on the lease expiry and process exits that happened while the keeper was frozen or not running.</summary>
    private void CatchUpOnMissedEvents()
    {
        if (world.Now >= _leaseEnd) HandleLeaseExpiry();
        foreach (var start in _resourceRuns.Values.ToArray())
        {
            WatchGrace(start);
            if (start is { IsWaitingForEarlierRun: true, HasLeaseExpired: false } && start.KeeperGeneration == _generation) continue;
            if (start.IsStopHung && Processes.Contains(start.StartNumber)) ReportHungStops(start);
            else if (start.HasLeaseExpired) FinishResourceRun(start, hasFailed: true, leaseEnded: true, "the lease is over");
            else if (start is { IsRunning: true, IsStopping: false }) CheckHealth(start);
            else if (!Processes.Contains(start.StartNumber))
                FinishResourceRun(
                    start, hasFailed: !start.IsStopping, leaseEnded: false, start.IsStopping ? "it was stopped" : "it ended by itself");
            else if (start.IsStopping) Stop(start);
            else if (!start.IsRunning) ScheduleStartCompletion(start);
        }

        WatchLease();
    }

    /// <summary>Ends the run of a resource whose process is gone. During a hold, a type that can be probed is only reported.</summary>
    private void CheckHealth(ResourceRun start)
    {
        if (!IsRunTracked(start) || start is not { IsRunning: true, IsStopping: false, HasLeaseExpired: false, HasFailed: false })
            return;
        if (start.SuspendedAt is not null) return;
        var wasStopped = start.IsStoppedOnHold;
        start.IsStoppedOnHold = !Processes.Contains(start.StartNumber);
        if (!start.IsStoppedOnHold)
        {
            if (wasStopped) ReportStarted(start);
        }
        else if (!start.IsOnHold && start.Spec.Capabilities.AwaitsStopAfterFailure)
        {
            (start.HasFailed, start.IsStoppedOnHold) = (true, false);
            ReportFailure(start);
        }
        else if (!start.IsOnHold || !start.Spec.Capabilities.CanProbe)
            FinishResourceRun(start, hasFailed: true, leaseEnded: false, "it ended by itself");
        else if (!wasStopped) ReportStoppedOnHold(start);
    }

    private void ReportStoppedOnHold(ResourceRun start) => ReportTrouble(start, Trouble.StoppedOnHold);

    private void ReportFailure(ResourceRun start) => ReportTrouble(start, Trouble.Stopping);

    private void ReportTrouble(ResourceRun start, Trouble trouble) =>
        host.DeliverToNode(
            host.DaemonGeneration,
            node => node.OnResourceTroubled(
                host.LocalTime, new Operation.Troubled(start.Spec.Name, start.StartNumber, trouble, "it is not running"), host));

    private void ReportStarted(ResourceRun start) =>
        host.DeliverToNode(host.DaemonGeneration, node => node.OnResourceStarted(host.LocalTime, start.Spec.Name, start.StartNumber, host));

    private void StartResource(ResourceSpec spec, ulong startNumber, long until, StartOptions options)
    {
        var name = spec.Name;
        if (_resourceRuns.TryGetValue((name, startNumber), out var known))
        {
            // A repeated start only changes whether the resource is exclusive.
            if (known.Spec.Exclusive == spec.Exclusive) return;
            known.Spec = known.Spec with { Exclusive = spec.Exclusive };
            if (known is { IsRunning: true, IsStopping: false, IsStoppedOnHold: false }) ReportStarted(known);
            return;
        }

        if (Delays is not null && _lastEndReports.GetValueOrDefault(name) is { } ended && ended.StartNumber == startNumber)
        {
            ReportEnded(ended);
            return;
        }

        if (options.ContinuedNumber != 0)
        {
            Continue(spec, startNumber, options.ContinuedNumber);
            return;
        }

        if (world.Now >= _leaseEnd || (Delays is not null && world.Now >= until))
        {
            ReportEnded(new Operation.Ended(name, startNumber, true, true, "the lease is over"));
            return;
        }

        foreach (var older in _resourceRuns.Values.Where(start => start.Spec.Name == name && !start.IsStopping).ToList())
        {
            if (Delays is null) RemoveRun(older);
            else StopResource(name, older.StartNumber);
        }

        var next = new ResourceRun(spec, startNumber) { KeeperGeneration = _generation, AcceptedClaims = options.AcceptedClaims };
        _resourceRuns.Add((name, startNumber), next);
        _startCommandCounts[name] = CountStartCommands(name) + 1;
        _lastEndReports.Remove(name);
        LaunchResource(next);
    }

    /// <summary>Launches a resource as soon as no earlier run of it is left.</summary>
    private void LaunchResource(ResourceRun next)
    {
        if (!IsRunTracked(next) || !next.IsWaitingForEarlierRun) return;
        if (_resourceRuns.Values.Any(start => start != next && start.Spec.Name == next.Spec.Name))
        {
            RunWhenAwake(StepDelay, () => LaunchResource(next));
            return;
        }

        if (ReportClaims(next).Except(next.AcceptedClaims ?? []).Any() && next.AcceptedClaims is not null)
        {
            FinishResourceRun(next, hasFailed: false, leaseEnded: false, "the cluster first checks its claims");
            return;
        }

        world.Services?.OnStarting(host, next.Spec, next.StartNumber);
        world.CheckResourceStart(host, next.Spec, next.StartNumber);
        next.IsWaitingForEarlierRun = false;
        Processes.Add(new ResourceProcesses.ResourceProcess(next.Spec, next.StartNumber));
        ResourceStartCount++;
        host.HasHadGrant = true;
        var isAdopted = host.Unmanaged.Remove(next.Spec.Name);
        world.WriteTraceLine(host, $"{(isAdopted ? "adopts" : "starts")} {next.Spec.Name} ({next.StartNumber:x})");
        if (!FailsToStart(next)) ScheduleStartCompletion(next);
        ScheduleFailure(next);
    }

    private void ScheduleStartCompletion(ResourceRun start) =>
        RunWhenAwake(Delays is { } delays ? RandomDelay(StepDelay, delays.MaxStartTime) : StepDelay, () =>
        {
            if (!IsRunTracked(start) || start.HasLeaseExpired || start.IsStopping || start.IsRunning || start.Spec.IsPrimaryRole
                || !Processes.Contains(start.StartNumber))
                return;
            if (_foreignMasterEnds.GetValueOrDefault(start.Spec.Name) - world.Now is > 0 and var remaining)
            {
                ReportTrouble(start, Trouble.Backup);
                RunWhenAwake(remaining, () => ScheduleStartCompletion(start));
                return;
            }

            start.IsRunning = true;
            ReportStarted(start);
        });

    private bool IsRunTracked(ResourceRun start) =>
        _resourceRuns.TryGetValue((start.Spec.Name, start.StartNumber), out var known) && known == start;

    private void StopResource(string name, ulong startNumber)
    {
        if (!_resourceRuns.TryGetValue((name, startNumber), out var start))
            ReportEnded(new Operation.Ended(name, startNumber, false, false, "nothing of it runs here"));
        else if (start.IsWaitingForEarlierRun) FinishResourceRun(start, hasFailed: false, leaseEnded: false, "it was stopped");
        else if (!start.IsStopping)
        {
            if (Processes.Contains(startNumber)) world.Services?.OnStopping(host, start.Spec, startNumber);
            Stop(start);
        }
    }

    /// <summary>Asks a resource process to stop. It exits after a random delay, even if the keeper freezes or dies meanwhile.</summary>
    private void Stop(ResourceRun start)
    {
        if (start is { SuspendedAt: not null, Policy.Action: LapseAction.Freeze })
        {
            FinishResourceRun(start, hasFailed: true, leaseEnded: true, "it was killed while it was frozen");
            return;
        }

        start.IsStopping = true;
        if (TryHangOnDefect(start) || TryHangAtRandom(start)) return;
        // Not null: without configured delays, every stop completes immediately.
        var duration = RandomDelay(StepDelay, Delays!.MaxStopTime);
        world.WriteTraceLine(host, $"stops {start.Spec.Name} ({start.StartNumber:x}), which takes {duration / 1_000_000} ms");
        world.ScheduleAt(world.Now + duration, () => Processes.Remove(start.StartNumber));
        RunWhenAwake(
            duration, () => { if (IsRunTracked(start)) FinishResourceRun(start, start.HasFailed, leaseEnded: false, "it was stopped"); });
    }

    private void StopImmediately(string name, ulong startNumber)
    {
        if (_resourceRuns.TryGetValue((name, startNumber), out var start)) RemoveRun(start);
        world.WriteTraceLine(host, $"stopped {name} ({startNumber:x})");
        ReportEnded(new Operation.Ended(name, startNumber, false, start?.SuspendedAt is not null, "it was stopped"));
    }

    private void FinishResourceRun(ResourceRun start, bool hasFailed, bool leaseEnded, string reason)
    {
        RemoveRun(start);
        world.WriteTraceLine(
            host,
            leaseEnded
                ? $"stops {start.Spec.Name}: the lease expired"
                : $"has no process left of {start.Spec.Name} ({start.StartNumber:x}): {reason}");
        leaseEnded |= start.SuspendedAt is not null;
        ReportEnded(new Operation.Ended(start.Spec.Name, start.StartNumber, hasFailed, leaseEnded, reason));
    }

    /// <summary>Removes the record of a resource run and kills its remaining process.</summary>
    private void RemoveRun(ResourceRun start)
    {
        _resourceRuns.Remove((start.Spec.Name, start.StartNumber));
        Processes.Remove(start.StartNumber);
    }

    private void ReportEnded(Operation.Ended ended)
    {
        if (_endReports.Count >= MaxEndReports) _endReports.Remove(_endReports.Keys.First());
        _lastEndReports[ended.Name] = _endReports[ended.StartNumber] = ended;
        host.DeliverToNode(host.DaemonGeneration, node => node.OnResourceEnded(host.LocalTime, ended, host));
    }

    private void WatchLease()
    {
        if (_isLeaseWatched || _leaseEnd == UnlimitedLease
            || !_resourceRuns.Values.Any(static start => start is { HasLeaseExpired: false, SuspendedAt: null })) return;
        _isLeaseWatched = true;
        world.ScheduleAt(_leaseEnd, () =>
        {
            _isLeaseWatched = false;
            if (world.Now >= _leaseEnd) HandleLeaseExpiry();
            WatchLease();
        });
    }

    /// <summary>
    /// Handles lease expiry. The resources count as released at once, as a virtual IP would be; an awake keeper also stops their processes.
    /// </summary>
    private void HandleLeaseExpiry()
    {
        foreach (var start in _resourceRuns.Values.ToArray())
        {
            if (TrySuspend(start)) continue;
            start.HasLeaseExpired = true;
            if (!IsUnavailable && !start.IsStopHung) FinishResourceRun(start, hasFailed: true, leaseEnded: true, "the lease is over");
        }
    }
}
