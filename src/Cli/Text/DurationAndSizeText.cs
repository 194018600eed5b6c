using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Cli.Text;

/// <summary>Parses and formats human-readable durations and sizes.</summary>
internal static partial class DurationAndSizeText
{
    private static readonly Dictionary<string, long> TicksPerUnit = new()
    {
        ["us"] = TimeSpan.TicksPerMicrosecond,
        ["ms"] = TimeSpan.TicksPerMillisecond,
        [""] = TimeSpan.TicksPerSecond,
        ["s"] = TimeSpan.TicksPerSecond,
        ["m"] = TimeSpan.TicksPerMinute,
        ["h"] = TimeSpan.TicksPerHour,
        ["d"] = TimeSpan.TicksPerDay,
        ["w"] = 7 * TimeSpan.TicksPerDay,
    };

    private static readonly Dictionary<string, long> BytesPerUnit =
        new() { [""] = 1, ["B"] = 1, ["kB"] = 1000, ["MB"] = 1_000_000, ["KiB"] = 1 << 10, ["MiB"] = 1 << 20 };

    /// <summary>
    /// Parses a duration such as <c>250us</c>, <c>500ms</c>, <c>3s</c>, <c>1h30m</c>, <c>7d</c> or <c>1w</c>. A number without a unit means
    /// seconds.
    /// </summary>
    public static bool TryParseDuration(string text, out TimeSpan duration)
    {
        duration = TimeSpan.Zero;
        var parts = PartBoundaryPattern().Split(text);
        // Reject "1h30" rather than read it as 1 hour and 30 seconds.
        if (parts.Length > 1 && !char.IsAsciiLetter(text[^1])) return false;
        var total = 0L;
        foreach (var part in parts)
        {
            if (!TryParseWithUnit(part, NumberStyles.AllowDecimalPoint, TicksPerUnit, out var ticks) || ticks > (long.MaxValue / 2) - total)
                return false;
            total += ticks;
        }

        duration = new TimeSpan(total);
        return true;
    }

    [GeneratedRegex("(?<=[a-z])(?=[0-9])")]
    private static partial Regex PartBoundaryPattern();

    /// <summary>Parses a size such as <c>64</c>, <c>16KiB</c>, <c>1MiB</c>, <c>10kB</c> or <c>1MB</c> into bytes.</summary>
    public static bool TryParseSize(string text, out long bytes) => TryParseWithUnit(text, NumberStyles.None, BytesPerUnit, out bytes);

    private static bool TryParseWithUnit(string text, NumberStyles style, Dictionary<string, long> units, out long value)
    {
        value = 0;
        var digits = text.AsSpan().TrimEnd("BKMdhikmsuw");
        if (!units.TryGetValue(text[digits.Length..], out var unit)
            || !decimal.TryParse(digits, style, CultureInfo.InvariantCulture, out var number) || number > long.MaxValue / 2 / unit)
            return false;
        value = (long)decimal.Round(number * unit);
        return true;
    }

    /// <summary>Formats a timeout as a user would write it, such as <c>500ms</c> or <c>3s</c>.</summary>
    public static string FormatDuration(TimeSpan duration) => duration.TotalSeconds < 1 && duration.TotalSeconds > 0
        ? string.Create(CultureInfo.InvariantCulture, $"{duration.TotalMilliseconds:0.###}ms")
        : string.Create(CultureInfo.InvariantCulture, $"{duration.TotalSeconds:0.###}s");

    /// <summary>
    /// Formats an elapsed time in at most two units to fit a table column, such as <c>0.2s</c>, <c>14s</c>, <c>5m10s</c>, <c>3h12m</c> or
    /// <c>2d4h</c>.
    /// </summary>
    public static string FormatAge(long milliseconds)
    {
        var age = TimeSpan.FromMilliseconds(Math.Max(0, milliseconds));
        return age switch
        {
            { TotalSeconds: < 9.95 } => string.Create(CultureInfo.InvariantCulture, $"{age.TotalSeconds:0.0}s"),
            { TotalSeconds: < 59.5 } => string.Create(CultureInfo.InvariantCulture, $"{age.TotalSeconds:0}s"),
            { TotalHours: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{age.Minutes}m{age.Seconds:00}s"),
            { TotalDays: < 1 } => string.Create(CultureInfo.InvariantCulture, $"{age.Hours}h{age.Minutes:00}m"),
            _ => string.Create(CultureInfo.InvariantCulture, $"{age.Days}d{age.Hours}h"),
        };
    }
}
