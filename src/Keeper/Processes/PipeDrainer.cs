namespace Membership.Keeper.Processes;

/// <summary>Drains a pipe while waiting for a process. Otherwise the process would block on a full pipe and be mistaken for hung.</summary>
internal static class PipeDrainer
{
    /// <summary>If one read returns at least this many bytes, the pipe was full or soon will be, so it is polled faster.</summary>
    private const int FastPollThresholdBytes = 32 * 1024;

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
        for (var interval = IdleInterval; await Task.WhenAny(waiting, Task.Delay(interval, time, CancellationToken.None)) != waiting;)
            interval = drain() >= FastPollThresholdBytes ? BusyInterval : IdleInterval;
        return await waiting;
    }
}
