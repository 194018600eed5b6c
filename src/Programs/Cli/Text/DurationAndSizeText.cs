using System.Globalization;
using Membership.Text;

namespace Membership.Cli.Text;

/// <summary>Parses and formats durations and sizes for the command line.</summary>
internal static class DurationAndSizeText
{
    /// <summary>Parses a duration as in the configuration file. In an option, a plain number means seconds.</summary>
    public static bool TryParseDuration(string text, out TimeSpan duration) =>
        Units.TryParseDuration(text.Any(char.IsAsciiLetter) ? text : $"{text}s", out duration);

    /// <summary>Parses a size as in the configuration file. In an option, a plain number means bytes.</summary>
    public static bool TryParseSize(string text, out long bytes) =>
        Units.TryParseSize(text.Any(char.IsAsciiLetter) ? text : $"{text}B", out bytes);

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
