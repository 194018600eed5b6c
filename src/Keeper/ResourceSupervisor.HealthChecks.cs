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
    /// Repeats the health check after a start until it succeeds. Returns null on success, otherwise the reason for the failure.
    /// </summary>
    private async Task<string?> WaitUntilHealthyAsync(CancellationToken cancellationToken)
    {
        if (_resource.HealthCheckInterval is not { } interval) return null;
        var started = TimeProvider.System.GetTimestamp();
        while (await _resource.CheckHealthAsync(cancellationToken) is { Health: not Health.Healthy } result)
        {
            if (result.Health == Health.Exited) return result.Message;
            if (TimeProvider.System.GetElapsedTime(started) > _resource.StartTimeout)
                return $"did not become healthy within {_resource.StartTimeout.TotalSeconds} s: {result.Message}";
            await Task.Delay(interval < FirstCheckInterval ? interval : FirstCheckInterval, cancellationToken);
        }

        return null;
    }

    /// <summary>
    /// Repeats the health check until its result is conclusive. Returns null if the resource is healthy, otherwise the reason.
    /// </summary>
    private async Task<string?> CheckUntilConclusiveAsync(CancellationToken cancellationToken)
    {
        var began = TimeProvider.System.GetTimestamp();
        for (var attempts = 1; ; attempts++)
        {
            var result = await _resource.CheckHealthAsync(cancellationToken);
            var elapsed = TimeProvider.System.GetElapsedTime(began);
            if (result.Health == Health.Healthy)
            {
                if (Problem is not null) SetState(HeldState.Running, "is running");
                return null;
            }

            var isConclusive = result.Health switch
            {
                Health.NoResponse => NoResponsePolicy.IsFailure(attempts, elapsed, result.IsAlive),
                Health.Transitioning => elapsed >= _resource.StartTimeout + StopTimeout,   // A manual restart may take this long.
                _ => true,
            };
            if (isConclusive) return result.Message;
            if (elapsed >= ProblemReportDelay)
                ReportProblem(
                    result.Health == Health.NoResponse ? HeldResourceProblem.Unknown : HeldResourceProblem.Starting, result.Message);
            await Task.Delay(NoResponsePolicy.RetryInterval, cancellationToken);
        }
    }

    private void ReportProblem(HeldResourceProblem kind, string reason)
    {
        if (Problem is { } known && known.Kind == kind
            && (known.Reason == reason || TimeProvider.System.GetElapsedTime(_problemReportedAt) < ProblemReportIntervalMin))
            return;
        (Problem, _problemReportedAt) = ((kind, reason), TimeProvider.System.GetTimestamp());
        _onStateChanged(this);
        if (kind is HeldResourceProblem.Stuck) _firstStopFailure.TrySetResult();
    }
}
