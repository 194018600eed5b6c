using Membership.Keeper.Resources;
using Membership.Keeper.Systemd;
using Membership.Linux;

namespace Membership.Keeper.HealthChecks;

/// <summary>
/// Adds a health check to a resource of any type. The resource keeps its own status checks, at their own interval, and is healthy only if
/// both agree.
/// </summary>
/// <param name="isStarting">Whether no keeper has seen the start complete.</param>
/// <param name="log">Writes a message to the keeper's log.</param>
internal sealed class HealthCheckedResource(
    IResource resource,
    IHealthCheck check,
    HealthSettings settings,
    TimeSpan startTimeout,
    bool isStarting,
    HoldFlag hold,
    Action<string> log,
    TimeProvider time)
    : IResourceWrapper, ISchedulesChecks, IReportsFrequentFailures, IChecksInBackground, IAbandonable, IObservesLeaseRestored
{
    /// <summary>How long a failed health check waits for the resource's status, which may give a better reason, or may hang.</summary>
    private static readonly TimeSpan StatusWait = TimeSpan.FromMilliseconds(200);

    private readonly HealthMonitor _monitor = new(check, settings, time, log);
    private Task _verdictChange = Task.CompletedTask;   // Completes when the verdict differs from the one last reported.
    private Task _holdChange = hold.NextChange;
    private bool _isStarting = isStarting;
    private bool _hasFailed;   // A failure was reported, and the resource is about to be stopped for it.
    private bool _isHung;
    private bool _isTransitioning;
    private volatile bool _wasSuspended;

    public IResource Inner => resource;

    public TimeSpan? HealthCheckInterval => resource.HealthCheckInterval ?? TimeSpan.FromMilliseconds(settings.EveryMs);

    public TimeSpan StartTimeout => IsUnit ? resource.StartTimeout : startTimeout;

    public Task<string> Ended => resource.Ended;

    public ProcessKey? MainProcess => resource.MainProcess;

    public bool HasPrerequisites => resource.HasPrerequisites && check.HasPrerequisites;

    public string? FrequentFailures => _isStarting || hold.IsSet ? null : _monitor.Verdict.DescribeFrequentFailures(check.Target);

    public TimeSpan CheckDuration => _monitor.Watch.Elapsed;

    /// <summary>systemd answers even if the service hangs, and only its answer tells a restart from a failure.</summary>
    private bool IsUnit => resource is SystemdResource;

    /// <summary>The service fails its check, and neither a restart by hand, a suspension nor a broken check explains that.</summary>
    private bool IsFailing =>
        !_isTransitioning && !_wasSuspended && _monitor.Verdict is { IsPassing: false, Failures: > 0, LastFailure.CannotRun: false };

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await resource.StartAsync(cancellationToken);
        StartMonitor(isPassing: false);
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        resource.Adopt(mainProcess);
        Attach();
    }

    /// <summary>Begins to check a resource that has been started before.</summary>
    public void Attach() => StartMonitor(isPassing: !_isStarting);

    /// <summary>Ends the health check, and returns the resource without it.</summary>
    public async Task<IResource> DetachAsync()
    {
        await _monitor.StopAsync();
        await check.CleanUpAsync();
        return resource;
    }

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        if (_wasSuspended)
        {
            // Checks that failed while the resource or its address was suspended do not count.
            _wasSuspended = false;
            await _monitor.StopAsync();
            StartMonitor(isPassing: !_isStarting);
        }

        (_hasFailed, _isHung, _verdictChange) = (false, false, _monitor.NextChange);
        var status = await QueryStatusAsync(cancellationToken);
        (var wasTransitioning, _isTransitioning) = (_isTransitioning, status.Health == Health.Transitioning && !_isStarting);
        if (wasTransitioning && !_isTransitioning)
        {
            // Checks that failed during a restart by hand do not count.
            await _monitor.StopAsync();
            StartMonitor(isPassing: true);
        }

        if (_isTransitioning) return status;
        var verdict = await GetVerdictAsync(cancellationToken);
        if (verdict.IsPassing) _isStarting &= status.Health != Health.Healthy;
        var failingFor = verdict.FailingSince is { } since ? time.GetElapsedTime(since) : TimeSpan.Zero;
        if (status.Health is not (Health.Healthy or Health.NoResponse)) return status with { FailingFor = failingFor };
        if (verdict.IsPassing) return status;
        _hasFailed = !hold.IsSet;
        _isHung = _hasFailed && !_isStarting && verdict.LastFailure is { IsTimeout: true };
        return new HealthCheckResult(
            verdict is { Failures: > 0, LastFailure.CannotRun: true } ? Health.CannotCheck : Health.Unhealthy,
            verdict.Describe(check.Target, settings))
        { FailingFor = failingFor };
    }

    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        RunUntilAsync(
            token => _isStarting
                ? Task.Delay(interval, time, token)
                : resource.WaitForNextCheckAsync(resource.HealthCheckInterval ?? Timeout.InfiniteTimeSpan, time, token),
            _verdictChange, cancellationToken);

    public async Task StopAsync(TimeSpan timeout)
    {
        await DetachAsync();
        if (_hasFailed) resource.Find<IContinuesProcesses>()?.Resume();
        _hasFailed = false;
        if (_isHung && settings.KillAfterMs is { } limit) await resource.StopWithinAsync(timeout, TimeSpan.FromMilliseconds(limit));
        else if (IsFailing) await resource.StopWithinAsync(timeout, limit: timeout);   // without a unit's own longer limit
        else await resource.StopAsync(timeout);
    }

    public async Task AbandonAsync()
    {
        await DetachAsync();
        await resource.AbandonAsync();
    }

    public void ForceStop() => resource.ForceStop();

    public void OnLeaseRestored(long expiryCount)
    {
        _wasSuspended = true;
        resource.Find<IObservesLeaseRestored>()?.OnLeaseRestored(expiryCount);
    }

    /// <summary>Runs an operation, and cancels it if the interruption completes first.</summary>
    private static async Task RunUntilAsync(Func<CancellationToken, Task> operation, Task interruption, CancellationToken cancellationToken)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = operation(cancellation.Token);
        if (await Task.WhenAny(running, interruption) != running) await cancellation.CancelAsync();
        try
        {
            await running;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The operation was interrupted.
        }
    }

    private void StartMonitor(bool isPassing)
    {
        _verdictChange = _monitor.NextChange;
        _monitor.Start(isPassing);
    }

    /// <summary>Runs the resource's own status check. If the health check fails meanwhile, a slow status counts as unanswered.</summary>
    private async Task<HealthCheckResult> QueryStatusAsync(CancellationToken cancellationToken)
    {
        var change = _monitor.NextChange;
        using var timeout = new CancellationTokenSource(Timeout.InfiniteTimeSpan, time);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        var status = resource.CheckHealthAsync(cancellation.Token);
        if (_isStarting || _isTransitioning || IsUnit || hold.IsSet) return await status;
        if (_monitor.Verdict.IsPassing) await Task.WhenAny(status, change);
        timeout.CancelAfter(StatusWait);
        try
        {
            return await status;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return new HealthCheckResult(Health.NoResponse, "the status query was interrupted by a failed health check");
        }
    }

    /// <summary>Returns the current verdict. A failure from before the end of a hold counts only if a new check confirms it.</summary>
    private async Task<HealthVerdict> GetVerdictAsync(CancellationToken cancellationToken)
    {
        var hasHoldChanged = _holdChange.IsCompleted;
        (_holdChange, _verdictChange) = (hold.NextChange, _monitor.NextChange);
        var verdict = _monitor.Verdict;
        if (verdict.IsPassing || !hasHoldChanged || hold.IsSet) return verdict;
        await _monitor.StopAsync();
        var failure = await _monitor.CheckOnceAsync(cancellationToken);
        StartMonitor(isPassing: failure is null);
        return failure is null ? new HealthVerdict(IsPassing: true) : verdict.After(failure, settings);
    }
}
