namespace Membership.Keeper.Processes;

/// <summary>Drains a pipe while waiting for a process. Otherwise the process would block on a full pipe and be mistaken for hung.</summary>
internal static class Reading
{
    /// <summary>If one read returns at least this many bytes, the pipe was full or soon will be, so it is polled faster.</summary>
    private const int Much = 32 * 1024;

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan Soon = TimeSpan.FromMilliseconds(1);

    /// <summary>Waits for a process to exit like <see cref="Task{T}.WaitAsync(TimeSpan, CancellationToken)"/>, draining its output meanwhile.</summary>
    /// <param name="drain">Reads the available output and returns the number of bytes read.</param>
    public static async Task<ExitStatus> WaitAsync(Task<ExitStatus> ended, Func<int> drain, TimeSpan limit, CancellationToken cancellationToken)
    {
        var waiting = ended.WaitAsync(limit, cancellationToken);
        for (var pace = Rest; await Task.WhenAny(waiting, Task.Delay(pace, CancellationToken.None)) != waiting;) pace = drain() >= Much ? Soon : Rest;
        return await waiting;
    }
}
