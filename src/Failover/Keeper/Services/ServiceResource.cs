using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Keeper.Systemd;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Services;

/// <summary>
/// The start and the stop of a service with separate start, status and stop commands, which outlives the command that started it.
/// </summary>
/// <remarks>systemd may run even the service of a script, so the systemd units of every service are looked up and stopped.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free.")]
internal abstract class ServiceResource
    : IResource, IMayRunBeforeStart, ISchedulesChecks, IChangesChecks, IContinuesProcesses, IHasOwnStopTimeout, ILimitsStop,
        IExplainsSlowStop, IStopsUnmanaged, IAbandonable, IMayHaveExternalWorkload, IHasUnits
{
    /// <summary>The time that a stop command gets to clean up after the stop timeout has expired and the service was killed.</summary>
    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The upper limit of the cleanup timeout, which doubles each time a stop command is cut short.</summary>
    private static readonly TimeSpan CleanupTimeoutMax = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan StopRetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan JobQueueBypassDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan KillRetryInterval = TimeSpan.FromMilliseconds(50);

    private readonly ProcessFamily _family;
    private readonly Action<string> _log;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _forceStop = new();
    private IServiceTimeouts _settings;
    private TimeSpan _cleanupTimeout = CleanupTimeout;
    private bool _wasStopKilled;   // The last stop command was killed by a signal.
    private Task _holdChange;   // Completes when a hold has begun or ended since the last unit lookup.
    private Task<bool>? _unitLookup;
    private volatile Func<bool>? _mustForceStop;   // Set when the stop begins.
    private volatile Func<TimeSpan>? _getStopTimeLeft;   // Likewise.

    /// <param name="environment">Environment variables in addition to those that every program gets.</param>
    protected ServiceResource(
        IServiceTimeouts settings, IReadOnlyDictionary<string, string>? environment, RunContext run, KeeperServices services)
    {
        (_settings, _log, Time, RanBeforeStart) = (settings, run.Log, run.Time, run.Record.RanBeforeStart);
        (Hold, _holdChange) = (run.Hold, run.Hold.NextChange);
        Commands = new ServiceCommandRunner(
            run, services.Children, ProgramEnvironment.Build(environment, run.MarkerVariable),
            TimeSpan.FromMilliseconds(settings.CheckTimeoutMs), _forceStop.Token);
        _family = new ProcessFamily(run.MarkerVariable, leader: null, Commands.Cgroup, Time);
        Units = new UnitSet(services.Units, Commands);
        UnitStopper = new UnitStopper(Units, Commands, Time);
        Timeouts = new ServiceTimeouts(settings, Units, Commands, () => ConfiguredStopTimeout);
    }

    public bool IsStoppingGracefully => _mustForceStop?.Invoke() == false;

    public TimeSpan? StopTimeLeft => _getStopTimeLeft?.Invoke();

    public string? OverdueStopReason => UnitStopper.UnitWithStopCommand is { } unit
        ? $"the ExecStop= or ExecStopPost= of unit {unit} is still running, and only the unit's TimeoutStopSec= limits it"
        : null;

    public TimeSpan? ForcedAfter { get; private set; }

    public TimeSpan? HealthCheckInterval => TimeSpan.FromMilliseconds(_settings.CheckIntervalMs);

    public TimeSpan StartTimeout => Timeouts.Start;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public bool RanBeforeStart { get; private set; }

    public bool HasPrerequisites => Service.IsInstalled;

    public IEnumerable<ControlGroup> UnitCgroups => Units.Cgroups;

    protected abstract IServiceCommands Service { get; }

    protected ServiceCommandRunner Commands { get; }

    protected UnitSet Units { get; }

    protected UnitStopper UnitStopper { get; }

    protected ServiceTimeouts Timeouts { get; private set; }

    /// <summary>The <c>stop_timeout</c> that overrides the limits of the units, or null. It can change during a stop.</summary>
    protected virtual TimeSpan? ConfiguredStopTimeout => null;

    protected HoldFlag Hold { get; }

    protected TimeProvider Time { get; }

    protected CancellationToken ForcedStop => _forceStop.Token;

    /// <summary>The latest start command. A stop waits for it.</summary>
    protected Task Starting { get; set; } = Task.CompletedTask;

    /// <summary>The service may be running, so a stop must run the stop command.</summary>
    protected bool IsStarted { get; private set; }

    protected bool MayHaveBeenRestartedByHand => Hold.IsSet || _holdChange.IsCompleted;

    protected bool HaveUnitsProcesses => Units.Cgroups.Any(static group => group.HasProcesses);

    /// <summary>Whether the service's cgroups contain any process. Some services have no processes.</summary>
    protected bool HasProcesses
    {
        get
        {
            var hasProcesses = HaveUnitsProcesses || Commands.Cgroup?.HasProcesses == true;
            HadProcesses |= hasProcesses;
            return hasProcesses;
        }
    }

    /// <summary>The service had processes at some point under this keeper.</summary>
    protected bool HadProcesses { get; private set; }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        Commands.OpenOutput();
        await CheckCanStartAsync(cancellationToken);
        var before = await QueryStatusWithRetryAsync(cancellationToken);
        if (before.State == ServiceState.Unknown) throw new ResourceException($"{Service.Name} {before.Description}");
        if (_forceStop.IsCancellationRequested) throw new ResourceException("the lease expired before the service could be started");
        IsStarted = true;
        OnStarting();
        UnitStopper.MarkStarted();
        if (before.State == ServiceState.Running)
        {
            RanBeforeStart = true;
            _log($"{Service.Name} is already running; the cluster now manages it and will also stop it");
            await FindUnitOnceAsync(cancellationToken);
            return;
        }

        var (process, ended) = Commands.Spawn(Service.StartCommand);
        Starting = ended;
        try
        {
            var exitStatus = await WaitForStartAsync(ended, cancellationToken);
            if (await ConfirmStartAsync(exitStatus, cancellationToken) is { } reason)
                throw new ResourceException($"{Service.Name} failed to start: {reason}");
        }
        catch (TimeoutException)
        {
            KillProcessGroup(process);
            throw new ResourceException(
                $"{Service.Name} failed to start: the start command timed out after {StartTimeout.TotalSeconds} s; "
                + $"raise start_timeout if it needs longer{Commands.Log.LastOutputSuffix}");
        }
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        IsStarted = true;
        try
        {
            Commands.OpenOutput();
            // The next health check awaits the result.
            FindUnitOnceAsync(CancellationToken.None).LogOnFailure("finding an adopted service's unit");
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
        }
    }

    public abstract Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken);

    // systemd does not restart the service, so check immediately when a unit's last process exits instead of waiting for the interval.
    public virtual Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        var populated = Units.Cgroups.Where(static group => group.HasProcesses).ToList();
        return LastProcessWatcher.WaitAsync(
            () => HasProcesses && populated.TrueForAll(static group => group.HasProcesses), interval, time, cancellationToken);
    }

    public abstract void SetChecks(string json);

    public TimeSpan? GetExternalStopLimit(TimeSpan timeout) => Units.HasExternalWorkload ? Timeouts.GetStop(timeout) : null;

    public void Resume()
    {
        ProcessFamily.Signal(_family.ListRunning(), ProcessCalls.SignalContinue);
        UnitStopper.Resume(_forceStop.Token);
    }

    public Task StopUnmanagedAsync(TimeSpan timeout)
    {
        IsStarted = true;
        return StopAsync(timeout);
    }

    public Task StopAsync(TimeSpan timeout) => StopWithinAsync(timeout, TimeSpan.MaxValue);

    public async Task StopWithinAsync(TimeSpan timeout, TimeSpan limit)
    {
        if (IsStarted)
        {
            Commands.OpenOutput();
            var requestedAt = Time.GetTimestamp();
            TimeSpan GetLimit() => Timeouts.GetStop(timeout) is var own && own < limit ? own : limit;
            TimeSpan GetRemaining() => GetLimit() - Time.GetElapsedTime(requestedAt);
            bool MustForce() => _forceStop.IsCancellationRequested || GetRemaining() <= TimeSpan.Zero;
            bool IsOverdue() => Time.GetElapsedTime(requestedAt) >= timeout;
            async Task StopUntilConfirmedAsync()
            {
                while (!await TryStopAsync(MustForce(), GetRemaining, IsOverdue()))
                {
                    await Task.WhenAny(Task.Delay(StopRetryInterval, Time, _forceStop.Token));
                    if (MustForce() && !_forceStop.IsCancellationRequested) ForcedAfter ??= GetLimit();
                }
            }

            _mustForceStop = MustForce;
            _getStopTimeLeft = GetRemaining;
            OnStopRequested();
            await WaitForExitAsync(Starting, GetRemaining());   // Concurrent start and stop commands would interfere with each other.
            if (MustForce())
            {
                KillAll();   // Kill before querying systemd, which may not respond.
                await UnitStopper.PreventRestartsAsync();
            }

            await FindUnitsToStopAsync();
            UnitStopper.MarkStopping();
            await StopUntilConfirmedAsync();
            for (var isConfirmed = false; await TerminateLeftoversAsync(() => MustForce() || IsOverdue()) && !isConfirmed;)
            {
                // A leftover process may have completed its work after the status query, such as a mount that was blocked in the kernel.
                // Query again.
                isConfirmed = (await QueryStatusAsync(CancellationToken.None)).State == ServiceState.Stopped;
                if (!isConfirmed) await StopUntilConfirmedAsync();
            }
        }

        Commands.CloseOutput();
    }

    public virtual Task AbandonAsync()
    {
        // Processes that keep running would block on a pipe that nobody reads.
        if (_family.ListRunning().Count > 0) return Task.CompletedTask;
        Commands.CloseOutput();
        return Task.CompletedTask;
    }

    public void ForceStop()
    {
        // Kill everything at once, but only the first time: the stop command that follows runs in the same cgroup.
        if (_forceStop.IsCancellationRequested) return;
        // Cancel asynchronously, so that continuations do not run on the lease monitor's thread.
        _forceStop.CancelAsync().LogOnFailure("cancelling the commands of a service");
        KillCgroups();
    }

    /// <exception cref="ResourceException">The start command would have no effect.</exception>
    protected virtual Task CheckCanStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Called before the start command, also if the service is already running. A stop or an abandonment follows.</summary>
    protected virtual void OnStarting()
    {
    }

    /// <summary>Runs beside the start command, and completes no later than that command or the start timeout.</summary>
    protected virtual Task ObserveStartAsync(Task command, Func<TimeSpan> getRemaining, CancellationToken cancellationToken) =>
        Task.CompletedTask;

    /// <summary>Looks up the units after the start command has exited. Returns why the start has failed, or null if it has not.</summary>
    protected abstract Task<string?> ConfirmStartAsync(ExitStatus exitStatus, CancellationToken cancellationToken);

    /// <param name="runningParts">The units that are part of the service's unit and are not at rest.</param>
    protected abstract void OnUnitWithoutProcesses(IReadOnlyList<string> runningParts);

    protected virtual void OnStopRequested()
    {
    }

    /// <summary>Brings <see cref="Units"/> up to date before the first stop command.</summary>
    protected abstract Task FindUnitsToStopAsync();

    /// <summary>Returns why the status "stopped" does not confirm the stop, or null if it does.</summary>
    protected virtual Task<string?> GetUnconfirmedStopReasonAsync() => Task.FromResult<string?>(null);

    /// <summary>Handles a stop command after which the status is not "stopped". Returns false if the stop should be retried.</summary>
    /// <param name="exitStatus">Null if the stop command has not exited.</param>
    /// <exception cref="ResourceException">The stop has failed.</exception>
    protected virtual Task<bool> EvaluateIneffectiveStopAsync(ServiceStatus status, ExitStatus? exitStatus, bool isLastAttempt) =>
        isLastAttempt ? throw new ResourceException(DescribeFailedStop(status)) : Task.FromResult(false);

    protected string DescribeFailedStartCommand(ExitStatus exitStatus) => $"the start command {exitStatus}{Commands.Log.LastOutputSuffix}";

    protected string DescribeFailedStop(ServiceStatus status) =>
        $"the stop failed: {Service.Name} {status.Description}{Commands.Log.LastOutputSuffix}";

    protected void End(string reason) => _ended.TrySetResult(reason);

    protected void SetTimeouts(IServiceTimeouts settings)
    {
        _settings = settings;
        Commands.QueryTimeout = TimeSpan.FromMilliseconds(settings.CheckTimeoutMs);
        Timeouts = new ServiceTimeouts(settings, Units, Commands, () => ConfiguredStopTimeout);
    }

    /// <summary>Looks up the service's units, unless that has succeeded before. Returns false if systemd did not respond.</summary>
    protected async Task<bool> FindUnitOnceAsync(CancellationToken cancellationToken)
    {
        var lookup = _unitLookup is null or { IsFaulted: true } or { IsCanceled: true }
            ? _unitLookup = FindUnitAsync(cancellationToken)
            : _unitLookup;
        if (await lookup) return true;
        _unitLookup = null;   // The next call queries systemd again.
        return false;
    }

    /// <summary>Looks up the units for a stop. The query in progress may have been killed along with everything else.</summary>
    protected async Task FindUnitWithRetryAsync()
    {
        if (!await FindUnitOnceAsync(CancellationToken.None)) await FindUnitOnceAsync(CancellationToken.None);
    }

    /// <summary>Finds the service again after an operator may have restarted it, with or without systemd.</summary>
    protected Task FindUnitAgainAsync(CancellationToken cancellationToken)
    {
        (_holdChange, _unitLookup) = (Hold.NextChange, null);
        return FindUnitOnceAsync(cancellationToken);
    }

    /// <summary>Returns false if systemd did not respond.</summary>
    protected async Task<bool> DiscoverUnitsAsync(CancellationToken cancellationToken)
    {
        if ((Units.Members is [var own, ..] ? own.Name : Service.Unit) is not { } name) return true;
        if (!await Units.DiscoverAsync(name, cancellationToken)) return false;
        if (!_forceStop.IsCancellationRequested) await Timeouts.LearnDefaultsAsync(cancellationToken);
        return true;
    }

    /// <summary>Queries the status, retrying while there is no response. One unanswered query must not make a start fail.</summary>
    protected async Task<ServiceStatus> QueryStatusWithRetryAsync(CancellationToken cancellationToken)
    {
        var startedAt = Time.GetTimestamp();
        for (var attempts = 1; ; attempts++)
        {
            var status = await QueryStatusAsync(cancellationToken);
            if (status.State != ServiceState.Unknown || NoResponsePolicy.IsFailure(attempts, Time.GetElapsedTime(startedAt)))
                return status;
            await Task.Delay(NoResponsePolicy.RetryInterval, Time, cancellationToken);
        }
    }

    protected async Task<ServiceStatus> QueryStatusAsync(CancellationToken cancellationToken)
    {
        var (exitStatus, text) = await Commands.QueryAsync(Service.StatusCommand, cancellationToken);
        return exitStatus is { } ended
            ? Service.ParseStatus(ended, text)
            : new ServiceStatus(ServiceState.Unknown, $"did not respond to a status query within {_settings.CheckTimeoutMs} ms");
    }

    /// <summary>
    /// Checks whether systemd runs the service, because it was started at boot, by hand or by a script redirect. It is then not a child of
    /// the keeper. Returns false if systemd did not respond.
    /// </summary>
    private async Task<bool> FindUnitAsync(CancellationToken cancellationToken)
    {
        if (!await DiscoverUnitsAsync(cancellationToken)) return false;
        if (Units.Members is [var own, ..] && own.FindCgroup() is not { HasProcesses: true })
            OnUnitWithoutProcesses([.. Units.Parts.Where(static part => !part.IsAtRest).Select(static part => part.Name)]);
        return true;
    }

    /// <exception cref="TimeoutException">The start timeout has passed.</exception>
    private async Task<ExitStatus> WaitForStartAsync(Task<ExitStatus> command, CancellationToken cancellationToken)
    {
        var began = Time.GetTimestamp();
        TimeSpan GetRemaining() => TimeSpan.FromTicks(Math.Max(0, (StartTimeout - Time.GetElapsedTime(began)).Ticks));
        await ObserveStartAsync(command, GetRemaining, cancellationToken);
        return await command.WaitAsync(GetRemaining(), Time, cancellationToken);
    }

    /// <summary>Terminates the service's leftover processes and waits until they have exited. Returns false if there were none.</summary>
    private async Task<bool> TerminateLeftoversAsync(Func<bool> mustForce)
    {
        var hadFamily = await _family.TerminateAsync(sendSigterm: !mustForce(), mustForce, () => { });
        return await UnitStopper.TerminateLeftoversAsync(mustForce) || hadFamily;
    }

    private void KillAll()
    {
        ProcessFamily.Signal(_family.ListRunning(), ProcessCalls.SignalKill);
        KillCgroups();
    }

    private void KillCgroups()
    {
        if (Commands.Cgroup is { } group) ProcessFamily.Signal(group.ListProcessKeys(), ProcessCalls.SignalKill);
        UnitStopper.KillOrPause();
    }

    /// <summary>Makes one stop attempt. Returns false if the service is still running and the stop should be retried.</summary>
    /// <param name="isOverdue">The cluster's own timeout has passed. A unit's longer one applies only while the unit is stopping.</param>
    private async Task<bool> TryStopAsync(bool mustForce, Func<TimeSpan> getRemaining, bool isOverdue)
    {
        if (mustForce)
        {
            KillAll();
            await UnitStopper.ForceStopAsync();
        }

        var (process, stopping) = Commands.Spawn(UnitStopper.BuildStopCommand() ?? Service.StopCommand);
        if (mustForce) await KillUntilStoppedAsync(stopping);
        else await WaitForGracefulStopAsync(stopping, getRemaining);
        var hasEnded = stopping.IsCompleted;
        if (!hasEnded && mustForce)
        {
            KillProcessGroup(process);
            if (_cleanupTimeout * 2 <= CleanupTimeoutMax) _cleanupTimeout *= 2;
        }

        // systemd limits the stop command with TimeoutStopSec=.
        if (!hasEnded && mustForce && UnitStopper.UnitWithStopCommand is not null) return false;
        if (hasEnded && WasStopInterrupted(await stopping, mustForce)) return false;
        var status = hasEnded
            ? await Service.ConfirmStopAsync(
                new StopAttempt(await stopping, mustForce, RanBeforeStart), () => QueryStatusAsync(CancellationToken.None))
            : new ServiceStatus(ServiceState.Running, "is still running");
        if (status.State != ServiceState.Stopped)
            return await EvaluateIneffectiveStopAsync(status, hasEnded ? await stopping : null, isLastAttempt: mustForce);
        if (await GetUnconfirmedStopReasonAsync() is not { } reason) return true;
        return mustForce || isOverdue ? throw new ResourceException(reason) : false;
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

    /// <summary>Waits until the stop command exits, no time remains or the lease expires.</summary>
    private async Task WaitForGracefulStopAsync(Task stopping, Func<TimeSpan> getRemaining)
    {
        while (true)
        {
            var remaining = getRemaining();
            await WaitForExitAsync(stopping, remaining < JobQueueBypassDelay ? remaining : JobQueueBypassDelay);
            if (stopping.IsCompleted || _forceStop.IsCancellationRequested || remaining <= JobQueueBypassDelay) return;
            await UnitStopper.ExpediteStopAsync();
        }
    }

    /// <summary>
    /// Repeatedly kills the unit's processes until the stop command returns. Until systemd has processed the stop, it may restart what was
    /// killed.
    /// </summary>
    private async Task KillUntilStoppedAsync(Task stopping)
    {
        var since = Time.GetTimestamp();
        while (!stopping.IsCompleted && Time.GetElapsedTime(since) < _cleanupTimeout)
        {
            await UnitStopper.ForceStopAsync();
            var isSlow = Time.GetElapsedTime(since) >= JobQueueBypassDelay;
            if (isSlow) await UnitStopper.ExpediteStopAsync();
            await Task.WhenAny(stopping, Task.Delay(isSlow ? JobQueueBypassDelay : KillRetryInterval, Time));
        }
    }

    /// <summary>Waits until a command exits, the timeout elapses or the lease expires.</summary>
    private async Task WaitForExitAsync(Task command, TimeSpan timeout) =>
        await Task.WhenAny(command, Task.Delay(timeout > TimeSpan.Zero ? timeout : TimeSpan.Zero, Time, _forceStop.Token));

    /// <summary>Kills a command together with its process group.</summary>
    private static void KillProcessGroup(ProcessKey process) => _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
}
