namespace Membership.Client;

/// <summary>Arithmetic on delays that cannot overflow, and whose results every timer accepts.</summary>
internal static class Delays
{
    /// <summary>Timers accept up to 49.7 days, so the sum of two such delays is still valid.</summary>
    public static readonly TimeSpan Longest = TimeSpan.FromDays(24);

    /// <summary>
    /// Exponential back-off: <paramref name="first"/>, doubled for each earlier failure, at most <paramref name="longest"/>.
    /// </summary>
    public static TimeSpan Backoff(TimeSpan first, TimeSpan longest, int earlierFailures)
    {
        double ticks = Math.ScaleB(first.Ticks, earlierFailures);   // saturates at infinity
        return ticks < longest.Ticks ? TimeSpan.FromTicks((long)ticks) : longest;
    }

    /// <summary>
    /// A time limit for a timer. One beyond <see cref="Longest"/>, such as <see cref="TimeSpan.MaxValue"/>, means no limit.
    /// </summary>
    public static TimeSpan AsLimit(TimeSpan limit) => limit > Longest ? Timeout.InfiniteTimeSpan : limit;

    /// <summary>A pause for a timer: at most <see cref="Longest"/>.</summary>
    public static TimeSpan AsPause(TimeSpan pause) => pause > Longest || pause == Timeout.InfiniteTimeSpan ? Longest : pause;

    /// <summary>Two time limits in a row.</summary>
    public static TimeSpan Sum(TimeSpan first, TimeSpan second) =>
        AsLimit(first) == Timeout.InfiniteTimeSpan || AsLimit(second) == Timeout.InfiniteTimeSpan
            ? Timeout.InfiniteTimeSpan
            : first + second;
}
