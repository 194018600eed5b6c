namespace Membership.Client;

/// <summary>Runs the singleton of a shard, from the end of the shard's previous run in this process until it is stopped.</summary>
internal sealed class ShardRun
{
    // The application's cancellation callbacks must not delay the other shards.
    private readonly TaskCompletionSource _stop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile bool _hasStarted;

    public ShardRun(ClusterSingletonService singleton, Task previous) =>
        Completion = BackgroundWork.Start(() => RunAsync(singleton, previous));

    /// <summary>Completes when the work has returned and the lock is released. Never fails.</summary>
    public Task Completion { get; }

    public bool IsStopRequested => _stop.Task.IsCompleted;

    public bool IsActive => _hasStarted && !IsStopRequested;

    public void Stop() => _stop.TrySetResult();

    private async Task RunAsync(ClusterSingletonService singleton, Task previous)
    {
        using (singleton)
        {
            await previous.ConfigureAwait(false);
            if (IsStopRequested) return;
            await singleton.StartAsync(CancellationToken.None).ConfigureAwait(false);
            _hasStarted = true;
            await _stop.Task.ConfigureAwait(false);
            await singleton.StopAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }
}
