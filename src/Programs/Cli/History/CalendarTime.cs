using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Cli.History;

/// <summary>A date, a time of day or both, in the formats used by ISO 8601, journalctl, systemctl and <c>date</c>.</summary>
/// <param name="Date">The tokens of the date. Empty if only a time of day was given.</param>
/// <param name="TimeOfDay">The time of day. Midnight if only a date was given.</param>
/// <param name="Zone">The time zone given in the text, or the local time zone.</param>
/// <param name="IsDaylight">
/// Whether a zone abbreviation such as CEST selects daylight saving time or standard time. Null if no abbreviation was given.
/// </param>
internal sealed partial record CalendarTime(IReadOnlyList<string> Date, TimeSpan TimeOfDay, TimeZoneInfo Zone, bool? IsDaylight)
{
    /// <summary>A date without a year is taken to be in an earlier year if it would be more than this many days in the future.</summary>
    private const int DaysAheadMax = 31;

    /// <summary>The longest gap between two leap years, which bounds the search for the year of February 29.</summary>
    private const int YearsBackMax = 8;

    private static readonly string[] NamedMonthFormats = ["MMM d yyyy", "MMMM d yyyy", "d MMM yyyy", "d MMMM yyyy"];
    private static readonly string[] UnambiguousFormats =
        ["yyyy-M-d", "yyyy/M/d", "yyyy.M.d", "yyyy-M", "MMM yyyy", "MMMM yyyy", "d-MMM-yyyy", "d/MMM/yyyy", .. NamedMonthFormats];
    private static readonly string[] DayFirstFormats = ["d/M/yyyy", "d.M.yyyy", "d-M-yyyy"];
    private static readonly string[] MonthFirstFormats = ["M/d/yyyy", "M.d.yyyy", "M-d-yyyy"];

    /// <summary>
    /// Splits the text into date, time of day and time zone. Returns null if it has neither a date nor a valid time of day.
    /// </summary>
    public static CalendarTime? Parse(string text, TimeZoneInfo local)
    {
        var found = TimeOfDayPattern().Match(text);
        if (TimeRangePattern().IsMatch(text) || (found.Success ? ParseTimeOfDay(found) : TimeSpan.Zero) is not { } clock) return null;
        var rest = found.Success ? $"{text[..found.Index]} {text[(found.Index + found.Length)..]}" : text;
        List<string> words = [.. rest.Split([' ', ','], StringSplitOptions.RemoveEmptyEntries)];
        var (zone, isDaylight) = (local, (bool?)null);
        if (words.FindIndex(word => ParseZone(word, local) is not null) is >= 0 and var index
            && ParseZone(words[index], local) is { } named)
        {
            (zone, isDaylight) = named;
            words.RemoveAt(index);
        }

        return found.Success || words.Count > 0 ? new CalendarTime(words, clock, zone, isDaylight) : null;
    }

    /// <summary>Converts this date and time to an absolute point in time.</summary>
    /// <param name="now">The current time. A time of day without a date means its most recent occurrence.</param>
    /// <param name="start">The start of the time range. If the most recent occurrence is before it, the next occurrence is used.</param>
    /// <exception cref="FormatException">
    /// The date cannot be parsed, or the time does not exist or occurs twice in the time zone.
    /// </exception>
    public DateTimeOffset Resolve(DateTimeOffset now, DateTimeOffset start)
    {
        var wallClock = TimeZoneInfo.ConvertTime(now, Zone).DateTime;
        if (Date.Count > 0) return ResolveOnDay(ParseDate(wallClock.Date));
        var isPast = GetUtcOffsets(wallClock.Date + TimeOfDay).Any(offset => wallClock.Date + TimeOfDay - offset <= now.UtcDateTime);
        var day = isPast ? wallClock.Date : wallClock.Date.AddDays(-1);
        return ResolveOnDay(day + TimeOfDay < TimeZoneInfo.ConvertTime(start, Zone).DateTime ? day.AddDays(1) : day);
    }

    private DateTimeOffset ResolveOnDay(DateTime day)
    {
        var at = day + TimeOfDay;
        if (at.Year is < 1970 or 9999) return at.Year < 1970 ? DateTimeOffset.UnixEpoch : DateTimeOffset.MaxValue;
        if (Zone.IsInvalidTime(at))
        {
            // Daylight saving time makes this day start at 01:00.
            if (TimeOfDay == TimeSpan.Zero) return new DateTimeOffset(at, Zone.GetUtcOffset(at.AddDays(-1)));
            throw new FormatException("this time does not exist, because daylight saving time skips it");
        }

        List<DateTimeOffset> instants = [.. GetUtcOffsets(at).Select(offset => new DateTimeOffset(at, offset)).Order()];
        if (IsDaylight is { } isDaylight) instants.RemoveAll(instant => Zone.IsDaylightSavingTime(instant) != isDaylight);
        return instants switch
        {
            [] => throw new FormatException("this zone abbreviation does not apply on that date; write an offset such as +01:00"),
            [var only] => only,
            _ => throw new FormatException(string.Create(CultureInfo.InvariantCulture,
                $"this time occurs twice because of daylight saving time; add {instants[0]:zzz} for the first or {instants[1]:zzz} for "
                + $"the second")),
        };
    }

    private TimeSpan[] GetUtcOffsets(DateTime at) => Zone.IsAmbiguousTime(at) ? Zone.GetAmbiguousTimeOffsets(at) : [Zone.GetUtcOffset(at)];

    private DateTime ParseDate(DateTime today)
    {
        var weekday = ParseWeekday(Date[0]);
        var text = string.Join(' ', Date.Skip(weekday is null ? 0 : 1));
        var day = text.ToLowerInvariant() switch
        {
            "today" => today,
            "yesterday" => today.AddDays(-1),
            _ => ParseExact(text, UnambiguousFormats) ?? ParseNumericDate(text) ?? ParseDateWithoutYear(text, today)
                ?? throw new FormatException(
                    $"\"{string.Join(' ', Date)}\" is not a date or a known zone; examples: {TimeArgument.Examples}"),
        };
        return weekday is null || weekday == day.DayOfWeek ? day : throw new FormatException($"that date is a {day.DayOfWeek}");
    }

    private static DateTime? ParseNumericDate(string text) =>
        (ParseExact(text, DayFirstFormats), ParseExact(text, MonthFirstFormats)) switch
        {
            ({ } one, { } other) when one != other => throw new FormatException("day and month are ambiguous; write YYYY-MM-DD"),
            var (one, other) => one ?? other,
        };

    private static DateTime? ParseDateWithoutYear(string text, DateTime today) =>
        Enumerable.Range(-1, YearsBackMax + 2)
            .Select(back => ParseExact(string.Create(CultureInfo.InvariantCulture, $"{text} {today.Year - back}"), NamedMonthFormats))
            .FirstOrDefault(day => day <= today.AddDays(DaysAheadMax));

    private static DateTime? ParseExact(string text, string[] formats) =>
        DateTime.TryParseExact(text, formats, CultureInfo.InvariantCulture, DateTimeStyles.None, out var day) ? day : null;

    private static DayOfWeek? ParseWeekday(string word) => Enum.GetValues<DayOfWeek>().Cast<DayOfWeek?>()
        .FirstOrDefault(day => word.Length >= 3 && $"{day}".StartsWith(word, StringComparison.OrdinalIgnoreCase));

    private static TimeSpan? ParseTimeOfDay(Match found)
    {
        var (hour, minute, second) =
            (ParseRegexGroupAsInt(found, "hour"), ParseRegexGroupAsInt(found, "minute"), ParseRegexGroupAsInt(found, "second"));
        if (found.Groups["half"] is { Success: true } half)
        {
            if (hour is < 1 or > 12) return null;
            hour = (hour % 12) + (half.Value is "p" or "P" ? 12 : 0);
        }

        var milliseconds = int.Parse(found.Groups["fraction"].Value.PadRight(3, '0')[..3], CultureInfo.InvariantCulture);
        return hour < 24 && minute < 60 && second < 60 ? new TimeSpan(0, hour, minute, second, milliseconds) : null;
    }

    /// <summary>
    /// Parses a time zone name, offset or abbreviation. Abbreviations are not unique (IST, CST), so only those of the local time zone are
    /// accepted.
    /// </summary>
    private static (TimeZoneInfo Zone, bool? IsDaylight)? ParseZone(string word, TimeZoneInfo local)
    {
        if (word.ToUpperInvariant() is "Z" or "UTC" or "GMT") return (TimeZoneInfo.Utc, null);
        if (OffsetPattern().Match(word) is { Success: true } found)
        {
            var size = new TimeSpan(ParseRegexGroupAsInt(found, "hour"), ParseRegexGroupAsInt(found, "minute"), 0);
            var offset = word.Contains('-', StringComparison.Ordinal) ? -size : size;
            return size <= TimeSpan.FromHours(14) ? (TimeZoneInfo.CreateCustomTimeZone(word, offset, word, word), null) : null;
        }

        if (word == local.StandardName) return (local, false);
        if (word == local.DaylightName) return (local, true);
        return ZoneNamePattern().IsMatch(word) && TimeZoneInfo.TryFindSystemTimeZoneById(word, out var zone) ? (zone, null) : null;
    }

    private static int ParseRegexGroupAsInt(Match found, string group) =>
        found.Groups[group].Success ? int.Parse(found.Groups[group].Value, CultureInfo.InvariantCulture) : 0;

    [GeneratedRegex(
        @"(?:(?<=[0-9])[Tt]|(?<=^|\ )) (?<hour>[0-9]{1,2})
          (?: :(?<minute>[0-9]{2}) (?: :(?<second>[0-9]{2}) (?:[.,](?<fraction>[0-9]+))? )? (?:\ ?(?<half>[apAP])[mM]\b)?
            | \ ?(?<half>[apAP])[mM]\b )
          (?![0-9:.])",
        RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex TimeOfDayPattern();

    // Matches input such as 10:00-11:00, which is more likely a range than a time with an offset.
    [GeneratedRegex(@"(^| )[0-9]{1,2}:[0-9]{2}-[0-9]")]
    private static partial Regex TimeRangePattern();

    [GeneratedRegex(@"^(?:UTC|GMT)?[+-](?<hour>[0-9]{1,2})(?::?(?<minute>[0-5][0-9]))?\z")]
    private static partial Regex OffsetPattern();

    [GeneratedRegex(@"^[A-Za-z]+(/[A-Za-z][A-Za-z0-9_+-]*)+\z")]
    private static partial Regex ZoneNamePattern();
}
