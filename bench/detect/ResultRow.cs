using System.Globalization;

namespace Membership.Bench.Detect;

/// <summary>One row of the result table.</summary>
/// <param name="Text">The row in Markdown.</param>
/// <param name="IsTargetMet">Whether the measurement met its target.</param>
internal sealed record ResultRow(string Text, bool IsTargetMet)
{
    /// <summary>Creates the row for a repeated measurement. The target is an upper limit for the 99th percentile of the times.</summary>
    public static ResultRow FromTimes(string title, IReadOnlyList<TimeSpan> times, TimeSpan target)
    {
        var sorted = times.Order().ToArray();
        var p99 = Percentile(sorted, 0.99);
        var met = p99 <= target;
        return new ResultRow(
            FormatRow(
                title, $"{sorted.Length}", FormatSeconds(Percentile(sorted, 0.50)), FormatSeconds(p99), FormatSeconds(sorted[^1]),
                $"p99 <= {FormatSeconds(target)}", met ? "met" : "**missed**"), met);
    }

    /// <summary>Creates the row for an observation period during which the cluster must remain stable.</summary>
    public static ResultRow FromObservation(string title, string length, string observed, string target, bool met) =>
        new(FormatRow(title, length, observed, "", "", target, met ? "met" : "**missed**"), met);

    private static string FormatRow(params ReadOnlySpan<string> cells) => $"| {string.Join(" | ", cells.ToArray())} |";

    private static string FormatSeconds(TimeSpan time) => string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds:0.000} s");

    /// <summary>Returns a percentile by the nearest-rank method.</summary>
    private static TimeSpan Percentile(TimeSpan[] sorted, double fraction) =>
        sorted[Math.Max(0, (int)Math.Ceiling(fraction * sorted.Length) - 1)];
}
