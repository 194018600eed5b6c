using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// The <c>systemd</c> and <c>script</c> resource types: services with separate start, status and stop commands that outlive the command
/// that started them.
/// </summary>
[SuppressMessage(
    "Design", "CA1001",
    Justification = "The cancellation token source has no timer, so it holds nothing to free. StopAsync disposes _output.")]
internal sealed class ServiceResource : IResource
{
    /// <summary>The time that a stop command gets to clean up after the stop timeout has expired and the service was killed.</summary>
    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The upper limit of the cleanup timeout, which doubles each time a stop command is cut short.</summary>
    private static readonly TimeSpan CleanupTimeoutMax = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan StopRetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan JobQueueBypassDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(50);

    private IServiceCommands _service;
    private readonly IServiceCommands _configuredService;
    private readonly MaintenanceFlag _maintenance;
    private readonly IServiceTimeouts _timeouts;
    private readonly IReadOnlyList<string> _environment;
    private readonly ProcessFamily _family;
    private readonly ControlGroup? _cgroup;
    private readonly ChildProcesses _children;
    private readonly Func<ServiceOutput> _openOutput;
    private readonly Action<string> _log;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _forceStop = new();
    private readonly UnitStopper _unitStopper;
    private readonly TimeProvider _time;
    private TimeSpan _cleanupTimeout = CleanupTimeout;
    private bool _wasStopKilled;   // The last stop command was killed by a signal.
    private ServiceOutput? _output;   // Opened before any command runs.
    private Task _starting = Task.CompletedTask;
    private Task _maintenanceChange;   // Completes when maintenance has begun or ended since the last unit lookup.
    private Task<bool>? _unitLookup;
    private volatile ControlGroup? _unitCgroup;   // The cgroup of the systemd unit that runs the service, if any.
    private bool _isStarted;
    private bool _hadProcesses;   // The service had processes at some point under this keeper.
    private int? _lastRestartCount;   // The service manager's restart count at the last status query.

    /// <param name="marker">The environment variable (NAME=VALUE) that identifies the service's processes.</param>
    /// <param name="group">The cgroup for the processes that its commands start, or null if cgroups are unavailable.</param>
    /// <param name="openOutput">Opens the pipes and log for the service's output.</param>
    /// <param name="log">Writes a message to the keeper's log.</param>
    public ServiceResource(
        IServiceCommands service,
        IServiceTimeouts timeouts,
        string marker,
        ControlGroup? group,
        ChildProcesses children,
        MaintenanceFlag maintenance,
        Func<ServiceOutput> openOutput,
        Action<string> log,
        TimeProvider time)
    {
        _time = time;
        (_service, _timeouts, _cgroup, _children, _openOutput, _log) = (service, timeouts, group, children, openOutput, log);
        (_configuredService, _maintenance, _maintenanceChange) = (service, maintenance, maintenance.NextChange);
        (_environment, _family) =
            (ProgramEnvironment.Build(service.Environment, marker), new ProcessFamily(marker, leader: null, group, _time));
        _unitStopper = new UnitStopper(
            async (command, token) => await QueryAsync(command, token) is ({ IsSuccess: true }, var text) ? text : null, _time);
        if (service is SystemdService unit) _unitStopper.TrackUnit(unit.Unit);
    }

    public TimeSpan? HealthCheckInterval => TimeSpan.FromMilliseconds(_timeouts.CheckIntervalMs);

    public TimeSpan StartTimeout => TimeSpan.FromMilliseconds(_timeouts.StartTimeoutMs);

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public bool RanBeforeStart { get; set; }

    /// <summary>The journal of the service's unit, or null if the service is a script.</summary>
    public UnitJournal? Journal { get; init; }

    private bool MayHaveBeenRestartedByHand => _maintenance.IsSet || _maintenanceChange.IsCompleted;

    private ServiceOutput Output => _output ?? throw new InvalidOperationException("the output pipe has not been opened yet");

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _output = _openOutput();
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

        var (process, ended) = SpawnCommand(_service.StartCommand, Output.LogPipe.Path);
        _starting = ended;
        try
        {
            var exitStatus = await ended.WaitAsync(StartTimeout, _time, cancellationToken);
            // systemctl fails if systemd re-executes itself during the call, but the start job still completes. So check the status before
            // failing.
            var after = !exitStatus.IsSuccess && _service.HasReliableStatus ? await QueryStatusWithRetryAsync(cancellationToken) : null;
            if (!exitStatus.IsSuccess && after is not { State: ServiceState.Running or ServiceState.Transitioning })
                throw new ResourceException($"{_service.Name} failed to start: {DescribeFailedStart(exitStatus, after)}");
            await FindUnitOnceAsync(cancellationToken);
        }
        catch (TimeoutException)
        {
            KillProcessGroup(process);
            throw new ResourceException(
                $"{_service.Name} failed to start: the start command timed out after {StartTimeout.TotalSeconds} "
                + $"s{Output.LogPipe.LastOutputSuffix}");
        }
    }

    /// <param name="unitStatus">The unit's status after the start, or null if the service is a script.</param>
    private string DescribeFailedStart(ExitStatus exitStatus, ServiceStatus? unitStatus)
    {
        var suffix = Output.LogPipe.LastOutputSuffix;
        return unitStatus is not null && SystemdService.RemoveJournalHint(Output.LogPipe.LastLine) is { } message
            ? message.Length > 0 ? message : $"it {unitStatus.Description}"
            : $"the start command {exitStatus}{suffix}";
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _isStarted = true;
        try
        {
            _output = _openOutput();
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
        var status = await QueryStatusAsync(cancellationToken);
        if (status.State == ServiceState.Running && MayHaveBeenRestartedByHand) await FindUnitAgainAsync(cancellationToken);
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
            : new HealthCheckResult(
                health, $"{_service.Name} {status.Description}", IsAlive: _service.HasReliableStatus && _unitCgroup?.HasProcesses == true)
            {
                // A script also reports "not running" for a service that still has processes but does not work.
                IsStopped = health == Health.Exited || (health == Health.Unhealthy && !HasProcesses),
            };
    }

    // systemd does not restart the service, so check immediately when its last process exits instead of waiting for the interval.
    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        LastProcessWatcher.WaitAsync(() => HasProcesses, interval, time, cancellationToken);

    /// <summary>Whether the service's cgroups contain any process. Some services have no processes.</summary>
    private bool HasProcesses
    {
        get
        {
            var hasProcesses = _unitCgroup?.HasProcesses == true || _cgroup?.HasProcesses == true;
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

    public async Task StopAsync(TimeSpan timeout)
    {
        if (_isStarted)
        {
            _output ??= _openOutput();
            var requestedAt = _time.GetTimestamp();
            bool MustForce() => _forceStop.IsCancellationRequested || _time.GetElapsedTime(requestedAt) >= timeout;
            async Task StopUntilConfirmedAsync()
            {
                while (!await TryStopAsync(MustForce(), timeout - _time.GetElapsedTime(requestedAt)))
                    await Task.WhenAny(Task.Delay(StopRetryInterval, _time, _forceStop.Token));
            }

            await WaitForExitAsync(_starting, timeout);   // Concurrent start and stop commands would interfere with each other.
            if (MustForce()) KillAll();             // Kill before querying systemd, which may not respond.
            await FindUnitOnceAsync(CancellationToken.None);
            // Retry: the query in progress was killed along with everything else.
            if (_unitLookup is null) await FindUnitOnceAsync(CancellationToken.None);
            if (MayHaveBeenRestartedByHand && !_service.HasReliableStatus) await FindUnitAgainAsync(CancellationToken.None);
            if (!MustForce()) await _unitStopper.RecordStartingUnitsAsync();
            await StopUntilConfirmedAsync();
            for (var isConfirmed = false; await TerminateLeftoversAsync(MustForce) && !isConfirmed;)
            {
                // A leftover process may have completed its work after the status query, such as a mount that was blocked in the kernel.
                // Query again.
                isConfirmed = (await QueryStatusAsync(CancellationToken.None)).State == ServiceState.Stopped;
                if (!isConfirmed) await StopUntilConfirmedAsync();
            }
        }

        _output?.Dispose();
    }

    public Task AbandonAsync()
    {
        // Processes that keep running would block on a pipe that nobody reads.
        if (_family.ListRunning().Count > 0) return Task.CompletedTask;
        _output?.Dispose();
        _output = null;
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

    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze() =>
        _configuredService is SystemdService && _unitLookup is { IsCompletedSuccessfully: true } ? _unitStopper.FindCgroupsToFreeze() : [];

    public bool HasEscapedProcesses() => _unitStopper.HasEscapedMainProcess();

    private void KillAll()
    {
        ProcessFamily.Signal(_family.ListRunning(), ProcessCalls.SignalKill);
        KillCgroups();
    }

    private void KillCgroups()
    {
        if (_cgroup is not null) ProcessFamily.Signal(_cgroup.ListProcessKeys(), ProcessCalls.SignalKill);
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
        (_maintenanceChange, _unitLookup) = (_maintenance.NextChange, null);
        if (!_service.HasReliableStatus) (_service, _unitCgroup) = (_configuredService, null);
        return FindUnitOnceAsync(cancellationToken);
    }

    /// <summary>
    /// Checks whether systemd runs the service, because it was started at boot, by hand or by a script redirect. It is then not a child of
    /// the keeper. Returns false if systemd did not respond.
    /// </summary>
    private async Task<bool> FindUnitAsync(CancellationToken cancellationToken)
    {
        if (_service.Unit is not { } name) return true;
        var (exitStatus, text) = await QueryAsync(SystemdService.BuildCgroupQuery(name), cancellationToken);
        if (exitStatus is not { IsSuccess: true }) return false;
        var reported = UnitProperties.Parse(text, 1)[0];
        var cgroupPath = reported.GetValueOrDefault("ControlGroup", "");
        // An inactive unit has an empty cgroup path, which would mean the root cgroup. An alias reports the cgroup of the real unit.
        if (Path.GetExtension(cgroupPath) == ".service" && ControlGroup.FindByName(cgroupPath) is { } unit
            && unit.ListProcessIds().Count > 0)
        {
            (_unitCgroup, _service) = (unit, _service.AsSystemdUnit([]));
            var isKnown = await _unitStopper.RefreshUnitSnapshotAsync(name, cancellationToken) is not null;
            if (_forceStop.IsCancellationRequested) KillCgroups();
            return isKnown;
        }

        return await FindPartOfUnitsAsync(
            [
                .. reported.GetValueOrDefault("ConsistsOf", "")
                    .Split(' ')
                    .Where(static part => part.EndsWith(".service", StringComparison.Ordinal)),
            ], cancellationToken);
    }

    /// <summary>
    /// Finds the running parts of a unit that has no process itself, such as postgresql.service, which only groups its database clusters.
    /// Returns false if systemd did not respond.
    /// </summary>
    private async Task<bool> FindPartOfUnitsAsync(string[] parts, CancellationToken cancellationToken)
    {
        if (parts.Length == 0) return true;
        var (exitStatus, text) = await QueryAsync(SystemdService.BuildStatesQuery(parts), cancellationToken);
        if (exitStatus is not { IsSuccess: true }) return false;
        string[] running =
        [
            .. parts.Zip(UnitProperties.Parse(text, parts.Length))
                .Where(static part => SystemdService.IsRunningOrStarting(part.Second.GetValueOrDefault("ActiveState", "")))
                .Select(static part => part.First),
        ];
        if (running.Length > 0) _service = _service.AsSystemdUnit(running);
        if (_service.ImmediateStopCommand is null) return true;   // The script stops the service, not systemd.
        // Track all parts, not only the running ones: a restarted keeper may find them stopping, or failed during their stop.
        var isKnown = true;
        foreach (var part in parts) isKnown &= await _unitStopper.RefreshUnitSnapshotAsync(part, cancellationToken) is not null;
        return isKnown;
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
        && await QueryAsync(SystemdService.BuildLoadStateQuery(unit), cancellationToken) is ({ IsSuccess: true }, var reported)
        && reported.Trim() == "masked";

    private string MaskedMessage =>
        $"its unit {_service.Unit} is masked on this node, so its init.d script does nothing. Run: systemctl unmask {_service.Unit}";

    /// <summary>Makes one stop attempt. Returns false if the service is still running and the stop should be retried.</summary>
    private async Task<bool> TryStopAsync(bool mustForce, TimeSpan remaining)
    {
        if (mustForce)
        {
            KillAll();
            await _unitStopper.ForceStopAsync();
        }

        var (process, stopping) = SpawnCommand(_service.StopCommand, Output.LogPipe.Path);
        if (mustForce) await KillUntilStoppedAsync(stopping);
        else await Task.WhenAll(BypassJobQueueIfSlowAsync(stopping), WaitForExitAsync(stopping, remaining));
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
            return mustForce ? throw new ResourceException(reason) : false;
        }

        var isMasked = hasEnded && status.State == ServiceState.Running && !_service.HasReliableStatus
            && await QueryIsMaskedAsync(CancellationToken.None);
        // A masked script does nothing. A service with processes is stopped by killing them next; one without, such as a mount, stays
        // active.
        if (isMasked && (HasProcesses || _hadProcesses)) return true;
        if (!mustForce) return false;
        if (isMasked) throw new ResourceException($"{_service.Name} cannot stop what it started: {MaskedMessage}");
        var failure = $"the stop failed: {_service.Name} {status.Description}{Output.LogPipe.LastOutputSuffix}";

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

    /// <summary>
    /// Bypasses systemd's job queue if the stop is slow. At shutdown, systemd queues the unit's stop behind the daemon's, while the daemon
    /// waits for the unit: a deadlock.
    /// </summary>
    private async Task BypassJobQueueIfSlowAsync(Task stopping)
    {
        if (_service.ImmediateStopCommand is not null && await Task.WhenAny(stopping, Task.Delay(JobQueueBypassDelay, _time)) != stopping)
            await BypassJobQueueAsync();
    }

    private async Task BypassJobQueueAsync()
    {
        // The original stop command returns when this one completes.
        if (_service.ImmediateStopCommand is { } immediateStop && (await QueryStatusAsync(CancellationToken.None)).HasQueuedJob)
            _ = SpawnCommand(immediateStop, Output.LogPipe.Path);
    }

    /// <summary>
    /// Repeatedly kills the unit's processes until the stop command returns. Until systemd has processed the stop, it may restart what was
    /// killed.
    /// </summary>
    private async Task KillUntilStoppedAsync(Task stopping)
    {
        var since = _time.GetTimestamp();
        var hasBypassedQueue = false;
        while (!stopping.IsCompleted && _time.GetElapsedTime(since) < _cleanupTimeout)
        {
            await _unitStopper.ForceStopAsync();
            if (!hasBypassedQueue && _time.GetElapsedTime(since) >= JobQueueBypassDelay)
            {
                hasBypassedQueue = true;
                await BypassJobQueueAsync();
            }

            await Task.WhenAny(stopping, Task.Delay(hasBypassedQueue ? JobQueueBypassDelay : KillRetryInterval, _time));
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
        var (exitStatus, text) = await QueryAsync(_service.StatusCommand, cancellationToken);
        return exitStatus is { } ended
            ? _service.ParseStatus(ended, text)
            : new ServiceStatus(ServiceState.Unknown, $"did not respond to a status query within {_timeouts.CheckTimeoutMs} ms");
    }

    /// <summary>
    /// Runs a query command. It is killed when the lease expires, because a hung query would delay the stop. Queries made after that are
    /// part of the stop and run normally.
    /// </summary>
    private async Task<(ExitStatus? How, string Text)> QueryAsync(IReadOnlyList<string> command, CancellationToken cancellationToken)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(
            cancellationToken, _forceStop.IsCancellationRequested ? default : _forceStop.Token);
        var status = await Output.QueryPipe.RunAsync(
            _children, new SpawnRequest(command, "/", _environment, Group: _cgroup), TimeSpan.FromMilliseconds(_timeouts.CheckTimeoutMs),
            cancellationToken: end.Token);
        cancellationToken.ThrowIfCancellationRequested();
        return status;
    }

    private (ProcessKey Process, Task<ExitStatus> Ended) SpawnCommand(IReadOnlyList<string> command, string output) =>
        _children.Start(new SpawnRequest(command, "/", _environment, output, _cgroup));

    /// <summary>Kills a command together with its process group.</summary>
    private static void KillProcessGroup(ProcessKey process) => _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
}
