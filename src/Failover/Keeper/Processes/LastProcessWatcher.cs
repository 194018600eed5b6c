namespace Membership.Keeper.Processes;

/// <summary>Brings a service's next status check forward when its last process exits.</summary>
internal static class LastProcessWatcher
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    /// <summary>Waits for the interval, or until a service that had processes has none.</summary>
    public static async Task WaitAsync(Func<bool> hasProcesses, TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        var startedAt = time.GetTimestamp();
        var had = hasProcesses();
        while (interval - time.GetElapsedTime(startedAt) is { Ticks: > 0 } remaining)
        {
            await Task.Delay(remaining < PollInterval ? remaining : PollInterval, time, cancellationToken);
            var has = hasProcesses();
            if (had && !has) return;
            had = has;
        }
    }
}
