namespace Membership.Keeper.Processes;

/// <summary>Drains a pipe while waiting for a process. Otherwise the process would block on a full pipe and be mistaken for hung.</summary>
internal static class PipeDrainer
{
    private static readonly TimeSpan IdleInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(1);

    /// <summary>
    /// Waits for a process to exit like <see cref="Task{T}.WaitAsync(TimeSpan, CancellationToken)"/>, draining its output meanwhile.
    /// </summary>
    /// <param name="drain">Reads the available output and returns the number of bytes read.</param>
    public static async Task<ExitStatus> WaitAsync(
        Task<ExitStatus> exited, Func<int> drain, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        var waiting = exited.WaitAsync(timeout, time, cancellationToken);

        // The interval grows gradually, so that a writer that was only descheduled does not then wait at a full pipe.
        for (var interval = IdleInterval; await Task.WhenAny(waiting, Task.Delay(interval, time, CancellationToken.None)) != waiting;)
            interval = drain() > 0 ? BusyInterval : TimeSpan.FromTicks(Math.Min(2 * interval.Ticks, IdleInterval.Ticks));
        return await waiting;
    }
}
