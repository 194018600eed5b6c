namespace Membership.Keeper.Copies;

/// <summary>The health of a run whose owner observes it continuously, for the supervisor's checks. Thread-safe.</summary>
internal sealed class Condition
{
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile HealthCheckResult _result = HealthCheckResult.Healthy;
    private volatile HealthCheckResult _lastRead = HealthCheckResult.Healthy;

    public bool HasFailed => _result.Health != Health.Healthy;

    /// <param name="failure">The reason why the run no longer works, or null if it does.</param>
    public void Set(string? failure)
    {
        var result = failure is null ? HealthCheckResult.Healthy : new HealthCheckResult(Health.Exited, failure) { IsStopped = true };
        if (result == _result) return;
        _result = result;
        Interlocked.Exchange(ref _changed, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }

    public Task<HealthCheckResult> ReadAsync() => Task.FromResult(_lastRead = _result);

    /// <summary>Waits until the health differs from what was read last.</summary>
    public Task WaitForChangeAsync(CancellationToken cancellationToken)
    {
        var changed = Volatile.Read(ref _changed).Task;
        return _result == _lastRead ? changed.WaitAsync(cancellationToken) : Task.CompletedTask;
    }
}
