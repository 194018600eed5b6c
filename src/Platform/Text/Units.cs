using System.Buffers;
using System.Globalization;

namespace Membership.Text;

/// <summary>The one grammar of durations and sizes, for the configuration file and the command line.</summary>
public static class Units
{
    /// <summary>Leaves room for adding two values.</summary>
    private const long ValueMax = long.MaxValue / 2;

    private static readonly SearchValues<char> NumberCharacters = SearchValues.Create("0123456789.");

    private static readonly (string Unit, long Ticks)[] DurationUnits =
    [
        ("us", TimeSpan.TicksPerMicrosecond), ("ms", TimeSpan.TicksPerMillisecond), ("s", TimeSpan.TicksPerSecond),
        ("m", TimeSpan.TicksPerMinute), ("h", TimeSpan.TicksPerHour), ("d", TimeSpan.TicksPerDay), ("w", 7 * TimeSpan.TicksPerDay),
    ];

    /// <summary>The binary units come first, because only they are printed.</summary>
    private static readonly (string Unit, long Bytes)[] SizeUnits =
        [("B", 1), ("KiB", 1L << 10), ("MiB", 1L << 20), ("GiB", 1L << 30), ("kB", 1000), ("MB", 1_000_000), ("GB", 1_000_000_000)];

    /// <summary>Parses one or more numbers with the units us, ms, s, m, h, d or w, such as <c>1.5s</c> or <c>1m30s</c>.</summary>
    public static bool TryParseDuration(string text, out TimeSpan duration)
    {
        duration = TimeSpan.Zero;
        var rest = text.AsSpan();
        decimal ticks = 0;
        do
        {
            if (ReadQuantity(ref rest, DurationUnits) is not { } part || (ticks += part) > ValueMax) return false;
        }
        while (!rest.IsEmpty);

        duration = new TimeSpan((long)decimal.Round(ticks));
        return true;
    }

    /// <summary>Parses a whole number of bytes with the unit B, KiB, MiB, GiB, kB, MB or GB, such as <c>1.5KiB</c>.</summary>
    public static bool TryParseSize(string text, out long bytes)
    {
        var rest = text.AsSpan();
        var size = ReadQuantity(ref rest, SizeUnits);
        var isValid = size % 1 == 0 && rest.IsEmpty;
        bytes = isValid ? (long)size.GetValueOrDefault() : 0;
        return isValid;
    }

    /// <summary>Formats a duration in configuration file syntax.</summary>
    public static string Format(TimeSpan duration) => FormatWithUnit(duration.Ticks, DurationUnits.AsSpan(0, 3));

    /// <summary>Formats a size in configuration file syntax.</summary>
    public static string Format(long bytes) => FormatWithUnit(bytes, SizeUnits.AsSpan(0, 4));

    /// <summary>Formats a duration like <see cref="Format(TimeSpan)"/>, but also in minutes and hours.</summary>
    public static string FormatCoarsely(TimeSpan duration) => FormatWithUnit(duration.Ticks, DurationUnits.AsSpan(0, 5));

    /// <summary>Reads a number and its unit from the start of the text. Returns null if they are invalid.</summary>
    private static decimal? ReadQuantity(ref ReadOnlySpan<char> text, (string Unit, long Factor)[] units)
    {
        var digits = text.IndexOfAnyExcept(NumberCharacters);
        if (digits <= 0) return null;
        var end = text[digits..].IndexOfAny(NumberCharacters) is >= 0 and var length ? digits + length : text.Length;
        var unit = text[digits..end].ToString();
        var factor = Array.Find(units, each => each.Unit == unit).Factor;
        var isNumber = decimal.TryParse(text[..digits], NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number);
        text = text[end..];
        return isNumber && factor != 0 && number <= ValueMax / factor ? number * factor : null;
    }

    private static string FormatWithUnit(long value, ReadOnlySpan<(string Unit, long Factor)> units)
    {
        var best = units[0];
        foreach (var unit in units)
        {
            if (value != 0 && value % unit.Factor == 0) best = unit;
        }
        return string.Create(CultureInfo.InvariantCulture, $"{(decimal)value / best.Factor}{best.Unit}");
    }
}
