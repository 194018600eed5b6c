using System.Diagnostics;

namespace Membership.Bench.Addresses;

/// <summary>Converts durations to <see cref="Stopwatch"/> ticks.</summary>
internal static class Clock
{
    public static long ToStopwatchTicks(TimeSpan time) => (long)(time.TotalSeconds * Stopwatch.Frequency);
}
