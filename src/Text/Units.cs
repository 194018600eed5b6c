using System.Buffers;
using System.Globalization;

namespace Membership.Text;

/// <summary>Strictly parses values with units, and formats them in the most readable unit.</summary>
public static class Units
{
    private static readonly SearchValues<char> NumberCharacters = SearchValues.Create("0123456789.");

    private static readonly (string Unit, long Ticks)[] DurationUnits =
    [
        ("us", TimeSpan.TicksPerMicrosecond), ("ms", TimeSpan.TicksPerMillisecond), ("s", TimeSpan.TicksPerSecond),
        ("m", TimeSpan.TicksPerMinute), ("h", TimeSpan.TicksPerHour),
    ];

    private static readonly (string Unit, long Bytes)[] SizeUnits = [("B", 1), ("KiB", 1L << 10), ("MiB", 1L << 20), ("GiB", 1L << 30)];

    /// <summary>Parses a duration such as <c>250ms</c> or <c>1.5s</c>. The units are us, ms, s, m and h.</summary>
    public static bool TryParseDuration(string text, out TimeSpan duration)
    {
        var ok = TryParseWithUnit(text, DurationUnits, out var ticks);
        duration = new TimeSpan(ticks);
        return ok;
    }

    /// <summary>Parses a size such as <c>64KiB</c>. The units are B, KiB, MiB and GiB.</summary>
    public static bool TryParseSize(string text, out long bytes) => TryParseWithUnit(text, SizeUnits, out bytes);

    /// <summary>Formats a duration in configuration file syntax.</summary>
    public static string Format(TimeSpan duration) => FormatWithUnit(duration.Ticks, DurationUnits.AsSpan(0, 3));

    /// <summary>Formats a size in configuration file syntax.</summary>
    public static string Format(long bytes) => FormatWithUnit(bytes, SizeUnits);

    private static bool TryParseWithUnit(string text, (string Unit, long Factor)[] units, out long value)
    {
        value = 0;
        var digits = text.AsSpan().IndexOfAnyExcept(NumberCharacters);
        if (digits <= 0) return false;
        var factor = Array.Find(units, u => u.Unit.Equals(text[digits..], StringComparison.Ordinal)).Factor;
        if (factor == 0) return false;
        if (!decimal.TryParse(text.AsSpan(0, digits), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number))
            return false;
        if (number > long.MaxValue / factor || number * factor % 1 != 0) return false;
        value = (long)(number * factor);
        return true;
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
