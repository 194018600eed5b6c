namespace Membership.Keeper.Runs;

/// <summary>Learns from the checks of one run whether it is being restarted outside the cluster. Thread-safe.</summary>
internal sealed class RestartWatch(TimeProvider time)
{
    private readonly Lock _gate = new();
    private (TaskCompletionSource Requested, TaskCompletionSource Done) _nextCheck = CreateCheck();
    private bool _isRestarting;
    private long? _endedAt;

    /// <summary>Completes when the next check should begin ahead of its time.</summary>
    public Task CheckRequested
    {
        get
        {
            lock (_gate) return _nextCheck.Requested.Task;
        }
    }

    /// <summary>Completes when a check that begins after this call has ended.</summary>
    public Task RequestCheckAsync()
    {
        lock (_gate)
        {
            _nextCheck.Requested.TrySetResult();
            return _nextCheck.Done.Task;
        }
    }

    /// <summary>Runs a check of the run, and records its result.</summary>
    public async Task<HealthCheckResult> ObserveAsync(Func<Task<HealthCheckResult>> check)
    {
        TaskCompletionSource done;
        lock (_gate) (done, _nextCheck) = (_nextCheck.Done, CreateCheck());
        try
        {
            var result = await check();
            lock (_gate)
            {
                if (_isRestarting) _endedAt = time.GetTimestamp();
                _isRestarting = result.Health is Health.Transitioning;
            }

            return result;
        }
        finally
        {
            done.SetResult();
        }
    }

    /// <summary>Returns true during a restart, and for the given time after it.</summary>
    public bool WasRestartingWithin(TimeSpan period)
    {
        lock (_gate) return _isRestarting || (_endedAt is { } endedAt && time.GetElapsedTime(endedAt) < period);
    }

    private static (TaskCompletionSource, TaskCompletionSource) CreateCheck() =>
        (new(TaskCreationOptions.RunContinuationsAsynchronously), new(TaskCreationOptions.RunContinuationsAsynchronously));
}
