namespace Membership.Client;

/// <summary>Overflow-safe arithmetic on delays, with results that every timer accepts.</summary>
internal static class Delays
{
    /// <summary>The maximum delay. Timers accept up to 49.7 days, so the sum of two such delays is still valid.</summary>
    public static readonly TimeSpan MaxDelay = TimeSpan.FromDays(24);

    /// <summary>
    /// Exponential back-off: <paramref name="first"/>, doubled for each earlier failure, at most <paramref name="longest"/>.
    /// </summary>
    public static TimeSpan ComputeBackoff(TimeSpan first, TimeSpan longest, int earlierFailures)
    {
        double ticks = Math.ScaleB(first.Ticks, earlierFailures);   // saturates at infinity
        return ticks < longest.Ticks ? TimeSpan.FromTicks((long)ticks) : longest;
    }

    /// <summary>
    /// Converts a timeout for use with a timer. A value above <see cref="MaxDelay"/>, such as <see cref="TimeSpan.MaxValue"/>, becomes
    /// infinite.
    /// </summary>
    public static TimeSpan ToTimeout(TimeSpan limit) => limit > MaxDelay ? Timeout.InfiniteTimeSpan : limit;

    /// <summary>Clamps a delay to at most <see cref="MaxDelay"/> for use with a timer.</summary>
    public static TimeSpan ClampDelay(TimeSpan pause) => pause > MaxDelay || pause == Timeout.InfiniteTimeSpan ? MaxDelay : pause;

    /// <summary>Adds two timeouts. The result is infinite if either of them is.</summary>
    public static TimeSpan AddTimeouts(TimeSpan first, TimeSpan second) =>
        ToTimeout(first) == Timeout.InfiniteTimeSpan || ToTimeout(second) == Timeout.InfiniteTimeSpan
            ? Timeout.InfiniteTimeSpan
            : first + second;
}
