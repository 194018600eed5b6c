using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <content>Health checks of a running resource, and reporting of its degraded states.</content>
internal sealed partial class ResourceSupervisor
{
    /// <summary>The shorter health check interval that applies until the first check succeeds.</summary>
    private static readonly TimeSpan FirstCheckInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>A degraded state is reported to the daemon only if it lasts at least this long.</summary>
    private static readonly TimeSpan ProblemReportDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The minimum interval between reports of the same kind of problem. The reason text may change each time, because it can contain times
    /// and counters.
    /// </summary>
    private static readonly TimeSpan ProblemReportIntervalMin = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _firstStopFailure = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _problemReportedAt;

    /// <summary>Completes when a stop has failed for the first time. The stop is retried after that.</summary>
    public Task FirstStopFailure => _firstStopFailure.Task;

    /// <summary>The kind and description of the resource's current problem, or null if it has none.</summary>
    public (HeldResourceProblem Kind, string Reason)? Problem { get; private set; }

    /// <summary>
    /// Repeats the health check after a start until it succeeds. Returns null on success, otherwise the failure.
    /// </summary>
    private async Task<HealthCheckResult?> WaitUntilHealthyAsync(CancellationToken cancellationToken)
    {
        if (_resource.HealthCheckInterval is not { } interval) return null;
        var (started, lease) = (_time.GetTimestamp(), Suspension.ExpiryCount);
        while (await CheckHealthAsync(cancellationToken) is { Health: not Health.Healthy } result)
        {
            if (result.Health is Health.Exited or Health.CannotCheck) return result;
            if (lease != Suspension.ExpiryCount) (started, lease) = (_time.GetTimestamp(), Suspension.ExpiryCount);
            if (_time.GetElapsedTime(started) > _resource.StartTimeout)
                return result with
                {
                    Message = $"did not become healthy within its start_timeout of {_resource.StartTimeout.TotalSeconds} s: "
                        + result.Message,
                };
            await _resource.WaitForNextCheckAsync(interval < FirstCheckInterval ? interval : FirstCheckInterval, _time, cancellationToken);
        }

        return null;
    }

    /// <summary>Runs health checks until one fails outside maintenance. Returns the reason for the failure.</summary>
    /// <param name="maintenanceChange">Brings the first check forward when it completes.</param>
    private async Task<string> MonitorAsync(Task maintenanceChange, CancellationToken cancellationToken)
    {
        while (true)
        {
            await WaitForNextCheckAsync(maintenanceChange, cancellationToken);
            maintenanceChange = Maintenance.NextChange;
            if (await CheckUntilConclusiveAsync(cancellationToken) is not { } failure)
            {
                if (!Maintenance.IsSet && !maintenanceChange.IsCompleted) Stopper.Waiver?.OnHealthy();
                continue;
            }

            if (Maintenance.IsSet) ReportFailureInMaintenance(failure);
            // A check that overlapped maintenance is repeated, because the operator may have repaired the resource since it began.
            else if (!maintenanceChange.IsCompleted) return failure.Message;
        }
    }

    private async Task WaitForNextCheckAsync(Task maintenanceChange, CancellationToken cancellationToken)
    {
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var due = _resource.WaitForNextCheckAsync(_resource.HealthCheckInterval ?? Timeout.InfiniteTimeSpan, _time, wait.Token);
        if (await Task.WhenAny(due, maintenanceChange) != due) await wait.CancelAsync();
        try
        {
            await due;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Maintenance has begun or ended.
        }
    }

    /// <summary>
    /// Repeats the health check until its result is conclusive. Returns null if the resource is healthy, otherwise the failure.
    /// </summary>
    private async Task<HealthCheckResult?> CheckUntilConclusiveAsync(CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        for (var attempts = 1; ; attempts++)
        {
            var result = await CheckHealthAsync(cancellationToken);
            var elapsed = _time.GetElapsedTime(began);
            if (result.Health == Health.Healthy)
            {
                if (RecordCgroupsToFreeze() || Problem is not null) SetState(HeldState.Running, "is running");
                return null;
            }

            var isConclusive = result.Health switch
            {
                Health.NoResponse => NoResponsePolicy.IsFailure(attempts, elapsed, result.IsAlive),
                Health.Transitioning => elapsed >= (result.TransitionTimeout ?? _resource.StartTimeout + StopTimeout),
                _ => true,
            };
            if (isConclusive) return result;
            var isAlreadyReported = Maintenance.IsSet && Problem is { Kind: HeldResourceProblem.CheckFailsInMaintenance };
            if (elapsed >= ProblemReportDelay && !isAlreadyReported)
                ReportProblem(
                    result.Health == Health.NoResponse ? HeldResourceProblem.Unknown : HeldResourceProblem.Starting, result.Message);
            await Task.Delay(NoResponsePolicy.RetryInterval, _time, cancellationToken);
        }
    }

    /// <summary>Runs a check while the lease covers the resource. A failure that overlaps a suspension is checked again.</summary>
    private async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            await Suspension.WaitUntilCoveredAsync(cancellationToken);
            var lease = Suspension.ExpiryCount;
            var result = await RunHealthCheckAsync(cancellationToken);
            if (result.Health == Health.Healthy || (Suspension.IsCovered && Suspension.ExpiryCount == lease)) return result;
        }
    }

    private async Task<HealthCheckResult> RunHealthCheckAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await _resource.CheckHealthAsync(cancellationToken);
        }
        catch (ResourceException e)
        {
            // The check cannot be run, for example while a package upgrade replaces the script.
            return new HealthCheckResult(Health.CannotCheck, e.Message);
        }
    }

    private void ReportFailureInMaintenance(HealthCheckResult failure) =>
        ReportProblem(
            failure.IsStopped ? HeldResourceProblem.StoppedInMaintenance : HeldResourceProblem.CheckFailsInMaintenance, failure.Message);

    private void ReportProblem(HeldResourceProblem kind, string reason)
    {
        if (Problem is { } known && known.Kind == kind
            && (known.Reason == reason || _time.GetElapsedTime(_problemReportedAt) < ProblemReportIntervalMin))
            return;
        (Problem, _problemReportedAt) = ((kind, reason), _time.GetTimestamp());
        _onStateChanged(this);
        if (kind is HeldResourceProblem.Stuck) _firstStopFailure.TrySetResult();
    }
}
