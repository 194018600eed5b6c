using System.Globalization;

namespace Membership.Bench.Detect;

/// <summary>One row of the result table.</summary>
/// <param name="Text">The row in Markdown.</param>
/// <param name="IsMet">Whether the measurement met its target.</param>
internal sealed record Row(string Text, bool IsMet)
{
    /// <summary>Creates the row for a repeated measurement. The target is an upper limit for the 99th percentile of the times.</summary>
    public static Row OfTimes(string what, IReadOnlyList<TimeSpan> times, TimeSpan target)
    {
        var sorted = times.Order().ToArray();
        var p99 = At(sorted, 0.99);
        var met = p99 <= target;
        return new Row(Line(what, $"{sorted.Length}", Seconds(At(sorted, 0.50)), Seconds(p99), Seconds(sorted[^1]), $"p99 <= {Seconds(target)}", met ? "met" : "**missed**"), met);
    }

    /// <summary>Creates the row for an observation period during which the cluster must remain stable.</summary>
    public static Row OfLook(string what, string length, string seen, string target, bool met) =>
        new(Line(what, length, seen, "", "", target, met ? "met" : "**missed**"), met);

    private static string Line(params ReadOnlySpan<string> cells) => $"| {string.Join(" | ", cells.ToArray())} |";

    private static string Seconds(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.000} s");

    /// <summary>Returns a percentile by the nearest-rank method.</summary>
    private static TimeSpan At(TimeSpan[] sorted, double share) => sorted[Math.Max(0, (int)Math.Ceiling(share * sorted.Length) - 1)];
}
