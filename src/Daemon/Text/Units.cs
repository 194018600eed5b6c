using System.Buffers;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Membership.Daemon.Text;

/// <summary>Strictly parses values with units, and formats them in the most readable unit.</summary>
internal static class Units
{
    private static readonly SearchValues<char> NumberCharacters = SearchValues.Create("0123456789.");

    private static readonly (string Unit, long Ticks)[] Durations =
    [
        ("us", TimeSpan.TicksPerMicrosecond), ("ms", TimeSpan.TicksPerMillisecond), ("s", TimeSpan.TicksPerSecond),
        ("m", TimeSpan.TicksPerMinute), ("h", TimeSpan.TicksPerHour),
    ];

    private static readonly (string Unit, long Bytes)[] Sizes = [("B", 1), ("KiB", 1L << 10), ("MiB", 1L << 20), ("GiB", 1L << 30)];

    /// <summary>Parses a duration such as <c>250ms</c> or <c>1.5s</c>. The units are us, ms, s, m and h.</summary>
    public static bool TryParseDuration(string text, out TimeSpan duration)
    {
        var ok = TryParseWithUnit(text, Durations, out var ticks);
        duration = new TimeSpan(ticks);
        return ok;
    }

    /// <summary>Parses a size such as <c>64KiB</c>. The units are B, KiB, MiB and GiB.</summary>
    public static bool TryParseSize(string text, out long bytes) => TryParseWithUnit(text, Sizes, out bytes);

    /// <summary>Formats a duration in configuration file syntax.</summary>
    public static string Format(TimeSpan duration) => FormatWithUnit(duration.Ticks, Durations.AsSpan(0, 3));

    /// <summary>Formats a size in configuration file syntax.</summary>
    public static string Format(long bytes) => FormatWithUnit(bytes, Sizes);

    /// <summary>Parses an endpoint such as <c>10.0.0.1:5405</c> or <c>[fd00::1]:5405</c>. The port is required, and host names are not accepted.</summary>
    public static bool TryParseEndPoint(string text, out IPEndPoint endPoint)
    {
        endPoint = new IPEndPoint(IPAddress.None, 0);
        var colon = text.LastIndexOf(':');
        if (colon <= 0) return false;
        var host = text.AsSpan(0, colon);
        var bracketed = host is ['[', .., ']'];
        if (bracketed) host = host[1..^1];
        if (!ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)) return false;
        if (!NodeAddress.TryParse(host, out var address)) return false;
        if (bracketed != (address.AddressFamily == AddressFamily.InterNetworkV6)) return false;
        endPoint = new IPEndPoint(address, port);
        return true;
    }

    private static bool TryParseWithUnit(string text, (string Unit, long Factor)[] units, out long value)
    {
        value = 0;
        var digits = text.AsSpan().IndexOfAnyExcept(NumberCharacters);
        if (digits <= 0) return false;
        var factor = Array.Find(units, u => u.Unit.Equals(text[digits..], StringComparison.Ordinal)).Factor;
        if (factor == 0) return false;
        if (!decimal.TryParse(text.AsSpan(0, digits), NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var number)) return false;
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
