using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// The <c>systemd</c> and <c>script</c> resource types: services with separate start, status and stop commands that outlive the command
/// that started them.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free.")]
internal sealed class ServiceResource : IResource
{
    /// <summary>The time that a stop command gets to clean up after the stop timeout has expired and the service was killed.</summary>
    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The upper limit of the cleanup timeout, which doubles each time a stop command is cut short.</summary>
    private static readonly TimeSpan CleanupTimeoutMax = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan StopRetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan JobQueueBypassDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The interval between looks at the units while one of them is about to start.</summary>
    private static readonly TimeSpan MemberPollInterval = TimeSpan.FromMilliseconds(500);

    private IServiceCommands _service;
    private readonly HoldFlag _hold;
    private IServiceTimeouts _settings;
    private readonly ProcessFamily _family;
    private readonly Action<string> _log;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _forceStop = new();
    private readonly ServiceCommandRunner _commands;
    private readonly FrozenUnitWatch? _frozenWatch;   // A script is never frozen.
    private readonly UnitSet _units;
    private readonly UnitStopper _unitStopper;
    private ServiceTimeouts _timeouts;
    private readonly PackageUpgradeWait _upgrade;
    private readonly TimeSpan _recordedStopTimeout;
    private readonly TimeProvider _time;
    private TimeSpan _cleanupTimeout = CleanupTimeout;
    private bool _wasStopKilled;   // The last stop command was killed by a signal.
    private Task _starting = Task.CompletedTask;
    private Task _holdChange;   // Completes when a hold has begun or ended since the last unit lookup.
    private Task<bool>? _unitLookup;
    private string? _lastReport;   // The status at which the units were last discovered.
    private volatile Func<bool>? _mustForceStop;   // Set when the stop begins.
    private bool _isStarted;
    private bool _hadProcesses;   // The service had processes at some point under this keeper.
    private int? _lastRestartCount;   // The service manager's restart count at the last status query.

    public ServiceResource(IServiceCommands service, IServiceTimeouts settings, RunContext run, KeeperServices services)
    {
        (_service, _settings, _log, _time) = (service, settings, run.Log, run.Time);
        (_hold, _holdChange) = (run.Hold, run.Hold.NextChange);
        (RanBeforeStart, _recordedStopTimeout) = (run.Record.RanBeforeStart, TimeSpan.FromMilliseconds(run.Record.StopTimeoutMs));
        _commands = new ServiceCommandRunner(
            run, services.Children, ProgramEnvironment.Build(service.Environment, run.MarkerVariable),
            TimeSpan.FromMilliseconds(settings.CheckTimeoutMs), _forceStop.Token);
        _family = new ProcessFamily(run.MarkerVariable, leader: null, _commands.Cgroup, _time);
        _units = new UnitSet(services.Units, _commands);
        _unitStopper = new UnitStopper(_units, _commands, _time);
        _timeouts = new ServiceTimeouts(settings, _units, _commands);
        _upgrade = new PackageUpgradeWait(_units, _commands, Path.Combine(services.Directory, $"{run.Record.StartNumber}.upgrade"), run);
        if (service is SystemdService unit) _frozenWatch = new(unit.Unit, _units, StopPartlyFrozenUnits, _time, _forceStop.Token);
    }

    public bool IsUnit => _service is SystemdService;

    public bool IsStoppingGracefully => _mustForceStop?.Invoke() == false;

    public TimeSpan? HealthCheckInterval => TimeSpan.FromMilliseconds(_settings.CheckIntervalMs);

    public TimeSpan StartTimeout => _timeouts.Start;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public bool RanBeforeStart { get; private set; }

    /// <summary>The journal of the service's unit, or null if the service is a script.</summary>
    public UnitJournal? Journal { get; init; }

    private bool MayHaveBeenRestartedByHand => _hold.IsSet || _holdChange.IsCompleted;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _commands.OpenOutput();
        await ThrowIfMaskedAsync(cancellationToken);
        var before = await QueryStatusWithRetryAsync(cancellationToken);
        if (before.State == ServiceState.Unknown) throw new ResourceException($"{_service.Name} {before.Description}");
        if (_forceStop.IsCancellationRequested) throw new ResourceException("the lease expired before the service could be started");
        _isStarted = true;
        _unitStopper.MarkStarted();
        if (before.State == ServiceState.Running)
        {
            RanBeforeStart = true;
            _log($"{_service.Name} is already running; the cluster now manages it and will also stop it");
            await FindUnitOnceAsync(cancellationToken);
            return;
        }

        var (process, ended) = _commands.Spawn(_service.StartCommand);
        _starting = ended;
        try
        {
            var exitStatus = await WaitForStartAsync(ended, cancellationToken);
            // systemctl fails if systemd re-executes itself during the call, but the start job still completes. So check the status before
            // failing.
            var after = !exitStatus.IsSuccess && _service.HasReliableStatus ? await QueryStatusWithRetryAsync(cancellationToken) : null;
            await FindUnitOnceAsync(cancellationToken);
            if (!exitStatus.IsSuccess && after is not { State: ServiceState.Running or ServiceState.Transitioning })
                throw new ResourceException($"{_service.Name} failed to start: {DescribeFailedStart(exitStatus, after)}");
        }
        catch (TimeoutException)
        {
            KillProcessGroup(process);
            throw new ResourceException(
                $"{_service.Name} failed to start: the start command timed out after {StartTimeout.TotalSeconds} s; "
                + $"raise start_timeout if it needs longer{_commands.Log.LastOutputSuffix}");
        }
    }

    /// <summary>A start that is not over at once has its units looked up, for their timeouts and for a forced stop.</summary>
    /// <exception cref="TimeoutException">The start timeout has passed.</exception>
    private async Task<ExitStatus> WaitForStartAsync(Task<ExitStatus> command, CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        TimeSpan GetRemaining() => TimeSpan.FromTicks(Math.Max(0, (StartTimeout - _time.GetElapsedTime(began)).Ticks));
        while (IsUnit && _units.Members.Count == 0 && GetRemaining() > MemberPollInterval
            && await Task.WhenAny(command, Task.Delay(MemberPollInterval, _time, cancellationToken)) != command)
            _ = await DiscoverUnitsAsync(cancellationToken);
        return await command.WaitAsync(GetRemaining(), _time, cancellationToken);
    }

    /// <param name="unitStatus">The unit's status after the start, or null if the service is a script.</param>
    private string DescribeFailedStart(ExitStatus exitStatus, ServiceStatus? unitStatus)
    {
        if (IsUnit && _units.Members is [{ HasStartTimedOut: true, Timeouts.Start: { } limit }, ..])
            return $"systemd gave up after {limit.TotalSeconds} s; set a start_timeout above that if it needs longer";
        var suffix = _commands.Log.LastOutputSuffix;
        return unitStatus is not null && SystemdService.RemoveJournalHint(_commands.Log.LastLine) is { } message
            ? message.Length > 0 ? message : $"it {unitStatus.Description}"
            : $"the start command {exitStatus}{suffix}";
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _isStarted = true;
        try
        {
            _commands.OpenOutput();
            // The next health check awaits the result.
            FindUnitOnceAsync(CancellationToken.None).LogOnFailure("finding an adopted service's unit");
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public bool HasPrerequisites => _service.IsInstalled;

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        await FindUnitOnceAsync(cancellationToken);
        if (_upgrade.IsActive && !_starting.IsCompleted) return DescribeTransition("is starting after a package upgrade");
        var status = await QueryStatusAsync(cancellationToken);
        var mayHaveOtherUnits = _upgrade.IsActive || MayHaveBeenRestartedByHand;
        if (await FollowPackageUpgradeAsync(status, cancellationToken)) return DescribeTransition("is waiting for a package upgrade");
        if (status.State == ServiceState.Running && mayHaveOtherUnits) await FindUnitAgainAsync(cancellationToken);
        else if (status.State == ServiceState.Running && IsUnit && (status.Report != _lastReport || _units.Members.Count > 1))
            _lastReport = await DiscoverUnitsAsync(cancellationToken) ? status.Report : null;
        if (status.State == ServiceState.Running && await IsMaskedAsync(cancellationToken))
            return new HealthCheckResult(Health.Exited, $"{_service.Name} reports that it is running, but it is not: {MaskedMessage}");
        var health = status.State switch
        {
            ServiceState.Running => Health.Healthy,
            ServiceState.Transitioning => Health.Transitioning,
            ServiceState.Restarting => Health.Exited,
            ServiceState.Stopped => _service.HasReliableStatus ? Health.Exited : Health.Unhealthy,
            _ => Health.NoResponse,
        };
        // Treat a restart by systemd as a failure. The cluster counts failures and moves a failing service, whereas systemd would restart
        // it forever.
        var isRestarted = health == Health.Healthy && status.Restarts > _lastRestartCount;
        if (status.State != ServiceState.Unknown) _lastRestartCount = status.Restarts;
        return isRestarted ? new HealthCheckResult(Health.Exited, $"{_service.Name} exited and was restarted by systemd")
            : health == Health.Healthy ? HealthCheckResult.Healthy
            : health == Health.Transitioning ? DescribeTransition(status.Description)
            : new HealthCheckResult(
                health, $"{_service.Name} {status.Description}", IsAlive: IsUnit && (HaveUnitsProcesses || _upgrade.IsActive))
            {
                // A script also reports "not running" for a service that still has processes but does not work.
                IsStopped = health == Health.Exited || (health == Health.Unhealthy && !HasProcesses),
            };
    }

    private HealthCheckResult DescribeTransition(string description) => new(Health.Transitioning, $"{_service.Name} {description}")
    {
        TransitionTimeout = _timeouts.GetStop(_recordedStopTimeout) + StartTimeout
            + (_upgrade.IsActive ? PackageUpgradeWait.Limit : TimeSpan.Zero),
    };

    /// <summary>Returns true if a package upgrade has stopped the unit, and starts the unit again when that is over.</summary>
    private async Task<bool> FollowPackageUpgradeAsync(ServiceStatus status, CancellationToken cancellationToken)
    {
        if (_hold.IsSet) return false;
        var step = await _upgrade.DecideAsync(status, cancellationToken);
        if (step == PackageUpgradeWait.Step.StartUnit && !_forceStop.IsCancellationRequested)
            (_, _starting) = _commands.Spawn(_service.StartCommand);
        return step != PackageUpgradeWait.Step.None;
    }

    // systemd does not restart the service, so check immediately when a unit's last process exits instead of waiting for the interval.
    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        var populated = _units.Cgroups.Where(static group => group.HasProcesses).ToList();
        var isUnchecked = _lastRestartCount is null;   // adopted, and possibly stopped while no keeper watched
        var isSettling = IsUnit && interval > MemberPollInterval
            && (isUnchecked || _units.Members.Any(static unit => unit.IsInactiveOrFailed && unit.HasJob));
        return LastProcessWatcher.WaitAsync(
            () => HasProcesses && populated.TrueForAll(static group => group.HasProcesses), isSettling ? MemberPollInterval : interval,
            time, cancellationToken);
    }

    private bool HaveUnitsProcesses => _units.Cgroups.Any(static group => group.HasProcesses);

    /// <summary>Whether the service's cgroups contain any process. Some services have no processes.</summary>
    private bool HasProcesses
    {
        get
        {
            var hasProcesses = HaveUnitsProcesses || _commands.Cgroup?.HasProcesses == true;
            _hadProcesses |= hasProcesses;
            return hasProcesses;
        }
    }

    public Task<string> ReadFailureDetailsAsync() => _isStarted && Journal is not null ? Journal.ReadSuffixAsync() : Task.FromResult("");

    public void Resume()
    {
        ProcessFamily.Signal(_family.ListRunning(), ProcessCalls.SignalContinue);
        _unitStopper.Resume(_forceStop.Token);
    }

    public void SetChecks(string json)
    {
        _settings = IsUnit ? SystemdSettings.Parse(json) : ScriptSettings.Parse(json);
        _commands.QueryTimeout = TimeSpan.FromMilliseconds(_settings.CheckTimeoutMs);
        _timeouts = new ServiceTimeouts(_settings, _units, _commands);
        _lastReport = null;
    }

    public Task StopUnmanagedAsync(TimeSpan timeout)
    {
        _isStarted = true;
        return StopAsync(timeout);
    }

    public Task StopAsync(TimeSpan timeout) => StopWithinAsync(timeout, TimeSpan.MaxValue);

    public async Task StopWithinAsync(TimeSpan timeout, TimeSpan limit)
    {
        if (_isStarted)
        {
            _commands.OpenOutput();
            var requestedAt = _time.GetTimestamp();
            TimeSpan GetRemaining() =>
                (_timeouts.GetStop(timeout) is var own && own < limit ? own : limit) - _time.GetElapsedTime(requestedAt);
            bool MustForce() => _forceStop.IsCancellationRequested || GetRemaining() <= TimeSpan.Zero;
            bool IsOverdue() => _time.GetElapsedTime(requestedAt) >= timeout;
            async Task StopUntilConfirmedAsync()
            {
                while (!await TryStopAsync(MustForce(), GetRemaining(), IsOverdue()))
                    await Task.WhenAny(Task.Delay(StopRetryInterval, _time, _forceStop.Token));
            }

            _mustForceStop = MustForce;
            _upgrade.End();
            await WaitForExitAsync(_starting, GetRemaining());   // Concurrent start and stop commands would interfere with each other.
            if (MustForce())
            {
                KillAll();   // Kill before querying systemd, which may not respond.
                await _unitStopper.PreventRestartsAsync();
            }

            if (_frozenWatch is not null) await _frozenWatch.Completion.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await FindUnitOnceAsync(CancellationToken.None);
            // Retry: the query in progress was killed along with everything else.
            if (_unitLookup is null) await FindUnitOnceAsync(CancellationToken.None);
            if (MayHaveBeenRestartedByHand && !IsUnit) await FindUnitAgainAsync(CancellationToken.None);
            else if (_units.Members.Count > 0) _ = await DiscoverUnitsAsync(CancellationToken.None);
            _unitStopper.MarkStopping();
            await StopUntilConfirmedAsync();
            for (var isConfirmed = false; await TerminateLeftoversAsync(() => MustForce() || IsOverdue()) && !isConfirmed;)
            {
                // A leftover process may have completed its work after the status query, such as a mount that was blocked in the kernel.
                // Query again.
                isConfirmed = (await QueryStatusAsync(CancellationToken.None)).State == ServiceState.Stopped;
                if (!isConfirmed) await StopUntilConfirmedAsync();
            }
        }

        _commands.CloseOutput();
    }

    public Task AbandonAsync()
    {
        // Processes that keep running would block on a pipe that nobody reads.
        if (_family.ListRunning().Count > 0) return Task.CompletedTask;
        _commands.CloseOutput();
        return Task.CompletedTask;
    }

    /// <summary>Terminates the service's leftover processes and waits until they have exited. Returns false if there were none.</summary>
    private async Task<bool> TerminateLeftoversAsync(Func<bool> mustForce)
    {
        var hadFamily = await _family.TerminateAsync(sendSigterm: !mustForce(), mustForce, () => { });
        return await _unitStopper.TerminateLeftoversAsync(mustForce) || hadFamily;
    }

    public void ForceStop()
    {
        // Kill everything at once, but only the first time: the stop command that follows runs in the same cgroup.
        if (_forceStop.IsCancellationRequested) return;
        // Cancel asynchronously, so that continuations do not run on the lease monitor's thread.
        _forceStop.CancelAsync().LogOnFailure("cancelling the commands of a service");
        KillCgroups();
    }

    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze() => IsUnit ? _units.FindCgroupsToFreeze() : [];

    public bool HasEscapedProcesses() => _units.HasEscapedMainProcess();

    public void OnFrozen() => _frozenWatch?.Begin();

    public void OnLeaseRestored(long expiryCount) => _frozenWatch?.End();

    private void StopPartlyFrozenUnits()
    {
        ForceStop();
        _ended.TrySetResult("was stopped because this node's lease expired, and not all of its units were frozen");
    }

    private void KillAll()
    {
        ProcessFamily.Signal(_family.ListRunning(), ProcessCalls.SignalKill);
        KillCgroups();
    }

    private void KillCgroups()
    {
        if (_commands.Cgroup is { } group) ProcessFamily.Signal(group.ListProcessKeys(), ProcessCalls.SignalKill);
        _unitStopper.KillOrPause();
    }

    private async Task FindUnitOnceAsync(CancellationToken cancellationToken)
    {
        var lookup = _unitLookup is null or { IsFaulted: true } or { IsCanceled: true }
            ? _unitLookup = FindUnitAsync(cancellationToken)
            : _unitLookup;
        if (!await lookup) _unitLookup = null;   // The next call queries systemd again.
    }

    /// <summary>Finds the service again after an operator may have restarted it, with or without systemd.</summary>
    private Task FindUnitAgainAsync(CancellationToken cancellationToken)
    {
        (_holdChange, _unitLookup) = (_hold.NextChange, null);
        return FindUnitOnceAsync(cancellationToken);
    }

    /// <summary>
    /// Checks whether systemd runs the service, because it was started at boot, by hand or by a script redirect. It is then not a child of
    /// the keeper. Returns false if systemd did not respond.
    /// </summary>
    private async Task<bool> FindUnitAsync(CancellationToken cancellationToken)
    {
        if (!await DiscoverUnitsAsync(cancellationToken)) return false;
        if (_units.Members is not [var own, ..] || own.FindCgroup() is { HasProcesses: true }) return true;

        // A unit without processes, such as postgresql.service, has the state of its running parts.
        string[] parts = [.. _units.Parts.Where(static part => !part.IsAtRest).Select(static part => part.Name)];
        if (parts.Length > 0 && _service is SystemdService unit) _service = unit.WithParts(parts);
        if (parts.Length == 0 && !IsUnit) _units.Clear();   // The script stops the service, not systemd.
        return true;
    }

    /// <summary>Returns false if systemd did not respond.</summary>
    private async Task<bool> DiscoverUnitsAsync(CancellationToken cancellationToken)
    {
        if ((_units.Members is [var own, ..] ? own.Name : _service.Unit) is not { } name) return true;
        if (!await _units.DiscoverAsync(name, cancellationToken)) return false;
        if (!_forceStop.IsCancellationRequested) await _timeouts.LearnDefaultsAsync(cancellationToken);
        return true;
    }

    /// <summary>
    /// Throws if a script's systemd unit is masked. Debian's init script functions then exit immediately with code 0 for every action.
    /// </summary>
    private async Task ThrowIfMaskedAsync(CancellationToken cancellationToken)
    {
        if (!_service.HasReliableStatus && await QueryIsMaskedAsync(cancellationToken))
            throw new ResourceException($"{_service.Name} cannot be started: {MaskedMessage}");
    }

    /// <summary>
    /// Returns whether a script's unit is masked. In the common case that the service has processes, systemd is not queried.
    /// </summary>
    private async Task<bool> IsMaskedAsync(CancellationToken cancellationToken) =>
        !_service.HasReliableStatus && !HasProcesses && await QueryIsMaskedAsync(cancellationToken);

    private async Task<bool> QueryIsMaskedAsync(CancellationToken cancellationToken) =>
        _service.Unit is { } unit
        && (await _commands.QueryTextAsync(SystemdService.BuildLoadStateQuery(unit), cancellationToken))?.Trim() == "masked";

    private string MaskedMessage =>
        $"its unit {_service.Unit} is masked on this node, so its init.d script does nothing. Run: systemctl unmask {_service.Unit}";

    /// <summary>Makes one stop attempt. Returns false if the service is still running and the stop should be retried.</summary>
    /// <param name="isOverdue">The cluster's own timeout has passed. A unit's longer one applies only while the unit is stopping.</param>
    private async Task<bool> TryStopAsync(bool mustForce, TimeSpan remaining, bool isOverdue)
    {
        if (mustForce)
        {
            KillAll();
            await _unitStopper.ForceStopAsync();
        }

        var (process, stopping) = _commands.Spawn(_unitStopper.BuildStopCommand() ?? _service.StopCommand);
        if (mustForce) await KillUntilStoppedAsync(stopping);
        else await ExpediteStopUntilAsync(WaitForExitAsync(stopping, remaining));
        var hasEnded = stopping.IsCompleted;
        if (!hasEnded && mustForce)
        {
            KillProcessGroup(process);
            if (_cleanupTimeout * 2 <= CleanupTimeoutMax) _cleanupTimeout *= 2;
        }

        // systemd limits the stop command with TimeoutStopSec=.
        if (!hasEnded && mustForce && _unitStopper.IsStopCommandRunning) return false;
        if (hasEnded && WasStopInterrupted(await stopping, mustForce)) return false;
        var status = hasEnded
            ? await _service.ConfirmStopAsync(
                new StopAttempt(await stopping, mustForce, RanBeforeStart), () => QueryStatusAsync(CancellationToken.None))
            : new ServiceStatus(ServiceState.Running, "is still running");
        if (status.State == ServiceState.Stopped)
        {
            if (await GetUnconfirmedStopReasonAsync() is not { } reason) return true;
            return mustForce || isOverdue ? throw new ResourceException(reason) : false;
        }

        var isMasked = hasEnded && status.State == ServiceState.Running && !_service.HasReliableStatus
            && await QueryIsMaskedAsync(CancellationToken.None);
        // A masked script does nothing. A service with processes is stopped by killing them next; one without, such as a mount, stays
        // active.
        if (isMasked && (HasProcesses || _hadProcesses)) return true;
        if (!mustForce) return false;
        if (isMasked) throw new ResourceException($"{_service.Name} cannot stop what it started: {MaskedMessage}");
        var failure = $"the stop failed: {_service.Name} {status.Description}{_commands.Log.LastOutputSuffix}";

        // A power cut would not repair a status action that gives no answer after a successful stop.
        throw status.State == ServiceState.Unknown && _service is ScriptService && (await stopping).IsSuccess
            ? new StopException(StopObstacle.SurvivesFencing, failure)
            : new ResourceException(failure);
    }

    /// <summary>
    /// Returns whether a stop command was interrupted and must be repeated regardless of the status, because it may have done only part of
    /// its work.
    /// </summary>
    private bool WasStopInterrupted(ExitStatus exitStatus, bool wasForced)
    {
        // Repeat only once: a script that stops its service with killall may kill itself every time.
        var isFirstKill = exitStatus.ExitCode is null && !_wasStopKilled;
        var hasLeaseEnded = !wasForced && _forceStop.IsCancellationRequested;
        _wasStopKilled = exitStatus.ExitCode is null && !hasLeaseEnded;
        return isFirstKill || hasLeaseEnded;
    }

    /// <summary>
    /// Returns why the stop of an inactive unit is not confirmed, or null if it is. For a script, its own status decides.
    /// </summary>
    private async Task<string?> GetUnconfirmedStopReasonAsync()
    {
        if (!_service.HasReliableStatus) return null;
        await FindUnitOnceAsync(CancellationToken.None);
        return _unitLookup is null
            ? $"systemd did not report which units belong to {_service.Name}"
            : await _unitStopper.GetUnconfirmedStopReasonAsync();
    }

    private async Task ExpediteStopUntilAsync(Task end)
    {
        while (await Task.WhenAny(end, Task.Delay(JobQueueBypassDelay, _time)) != end) await _unitStopper.ExpediteStopAsync();
    }

    /// <summary>
    /// Repeatedly kills the unit's processes until the stop command returns. Until systemd has processed the stop, it may restart what was
    /// killed.
    /// </summary>
    private async Task KillUntilStoppedAsync(Task stopping)
    {
        var since = _time.GetTimestamp();
        while (!stopping.IsCompleted && _time.GetElapsedTime(since) < _cleanupTimeout)
        {
            await _unitStopper.ForceStopAsync();
            var isSlow = _time.GetElapsedTime(since) >= JobQueueBypassDelay;
            if (isSlow) await _unitStopper.ExpediteStopAsync();
            await Task.WhenAny(stopping, Task.Delay(isSlow ? JobQueueBypassDelay : KillRetryInterval, _time));
        }
    }

    /// <summary>Waits until a command exits, the timeout elapses or the lease expires.</summary>
    private async Task WaitForExitAsync(Task command, TimeSpan timeout) =>
        await Task.WhenAny(command, Task.Delay(timeout > TimeSpan.Zero ? timeout : TimeSpan.Zero, _time, _forceStop.Token));

    /// <summary>Queries the status, retrying while there is no response. One unanswered query must not make a start fail.</summary>
    private async Task<ServiceStatus> QueryStatusWithRetryAsync(CancellationToken cancellationToken)
    {
        var startedAt = _time.GetTimestamp();
        for (var attempts = 1; ; attempts++)
        {
            var status = await QueryStatusAsync(cancellationToken);
            if (status.State != ServiceState.Unknown || NoResponsePolicy.IsFailure(attempts, _time.GetElapsedTime(startedAt)))
                return status;
            await Task.Delay(NoResponsePolicy.RetryInterval, _time, cancellationToken);
        }
    }

    private async Task<ServiceStatus> QueryStatusAsync(CancellationToken cancellationToken)
    {
        var (exitStatus, text) = await _commands.QueryAsync(_service.StatusCommand, cancellationToken);
        return exitStatus is { } ended
            ? _service.ParseStatus(ended, text)
            : new ServiceStatus(ServiceState.Unknown, $"did not respond to a status query within {_settings.CheckTimeoutMs} ms");
    }

    /// <summary>Kills a command together with its process group.</summary>
    private static void KillProcessGroup(ProcessKey process) => _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
}
