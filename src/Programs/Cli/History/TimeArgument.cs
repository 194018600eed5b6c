using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Cli.History;

/// <summary>Parses a point in time from the command line. Rejects text that is ambiguous or cannot be parsed completely.</summary>
internal static partial class TimeArgument
{
    /// <summary>Examples of the accepted formats, for help texts and error messages.</summary>
    public const string Examples = "03:12, \"2026-12-21 03:12\", 2026-12-21T03:12:00Z, \"Dec 21 03:12:00\", yesterday, 2h or 7d";

    private static readonly Dictionary<string, TimeSpan> Units = new(StringComparer.OrdinalIgnoreCase)
    {
        ["sec"] = TimeSpan.FromSeconds(1),
        ["second"] = TimeSpan.FromSeconds(1),
        ["min"] = TimeSpan.FromMinutes(1),
        ["minute"] = TimeSpan.FromMinutes(1),
        ["hour"] = TimeSpan.FromHours(1),
        ["day"] = TimeSpan.FromDays(1),
        ["week"] = TimeSpan.FromDays(7),
    };

    /// <summary>Parses a time as Unix time in milliseconds, at least 1. Returns 0 if <paramref name="text"/> is null.</summary>
    /// <param name="host">Provides the clock and the local time zone.</param>
    /// <param name="option">The option name to use in error messages.</param>
    /// <param name="text">The text to parse. A time of day without a date means its most recent occurrence.</param>
    /// <param name="start">The start of the range if this time is its end, otherwise 0. The result is never earlier than the start.</param>
    /// <exception cref="CliException">The text is not a time, is ambiguous, or is before <paramref name="start"/>.</exception>
    public static long Parse(CliHost host, string option, string? text, long start = 0)
    {
        if (text is null) return 0;
        try
        {
            var moment = Math.Max(1, ParseUnixMs(text.Trim(), host.Time, start));
            return moment >= start ? moment : throw new FormatException("it is before the start of the range");
        }
        catch (FormatException error)
        {
            var problem = $"cannot use {option} {text}: {error.Message}";
            throw new CliException(ErrorCatalogue.InvalidCommandLine, error, ("problem", problem), ("help", "mbr history --help"));
        }
    }

    private static long ParseUnixMs(string text, TimeProvider time, long start)
    {
        var now = time.GetUtcNow();
        if (text.Equals("now", StringComparison.OrdinalIgnoreCase)) return now.ToUnixTimeMilliseconds();
        if (UnixTimePattern().IsMatch(text)) return (long)(decimal.Parse(text[1..], CultureInfo.InvariantCulture) * 1000);
        if (AmbiguousNumberPattern().IsMatch(text))
            throw new FormatException("the number is ambiguous; add a unit (90s), write a date (2026-12-21), or put @ before a Unix time");
        if (ParseRelativeTime(text) is { } age) return now.ToUnixTimeMilliseconds() - (long)age.TotalMilliseconds;
        var calendarTime = CalendarTime.Parse(text, time.LocalTimeZone)
            ?? throw new FormatException($"it is not a recognized time format; examples: {Examples}");
        return calendarTime.Resolve(now, DateTimeOffset.FromUnixTimeMilliseconds(start)).ToUnixTimeMilliseconds();
    }

    /// <summary>Parses a relative time: <c>2h</c>, journalctl's <c>-2h</c>, <c>2h ago</c> or <c>2 hours ago</c>.</summary>
    private static TimeSpan? ParseRelativeTime(string text)
    {
        var amount = text.EndsWith(" ago", StringComparison.OrdinalIgnoreCase) ? text[..^" ago".Length]
            : text is ['-', .. var rest] ? rest : text;
        if (DurationAndSizeText.TryParseDuration(amount, out var age)) return age;
        return NumberWithUnitPattern().Match(amount) is { Success: true } counted
            && Units.TryGetValue(counted.Groups[2].Value, out var unit)
            ? unit * int.Parse(counted.Groups[1].Value, CultureInfo.InvariantCulture)
            : null;
    }

    [GeneratedRegex(@"^@[0-9]{1,11}(\.[0-9]{1,9})?\z")]
    private static partial Regex UnixTimePattern();

    // A plain number means seconds, unless it looks like a time (0312), a year, a date (20261221, 21.12) or a Unix time.
    [GeneratedRegex(@"^(0[0-9]+|20[1-9][0-9]|[0-9]{8,}|[0-9]*\.[0-9]*)\z")]
    private static partial Regex AmbiguousNumberPattern();

    [GeneratedRegex(@"^([0-9]{1,6}) ?([a-zA-Z]+?)[sS]?\z")]
    private static partial Regex NumberWithUnitPattern();
}
