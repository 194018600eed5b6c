using System.Diagnostics;

namespace Membership.Bench.Addresses;

/// <summary>Converts durations to <see cref="Stopwatch"/> ticks.</summary>
internal static class StopwatchTicks
{
    public static long FromTimeSpan(TimeSpan time) => (long)(time.TotalSeconds * Stopwatch.Frequency);
}
