using System.Globalization;

namespace Membership.Keeper.Postgres;

/// <summary>Reads positions in the WAL, as byte offsets, from the forms in which PostgreSQL prints them.</summary>
internal static class LogPositions
{
    private const int FieldDigits = 8;

    /// <summary>Parses a decimal number. Returns 0 for anything else, such as a null.</summary>
    public static ulong Parse(string? text) => ulong.TryParse(text, CultureInfo.InvariantCulture, out var position) ? position : 0;

    /// <summary>Parses the form <c>0/3000148</c>.</summary>
    public static ulong ParseLsn(string text) => text.Split('/') is [var high, var low] ? (ParseHex(high) << 32) | ParseHex(low) : 0;

    public static string Format(ulong position) =>
        string.Create(CultureInfo.InvariantCulture, $"{position >> 32:X}/{position & uint.MaxValue:X}");

    public static string GetHistoryFile(uint timeline) => string.Create(CultureInfo.InvariantCulture, $"{timeline:X8}.history");

    public static bool IsSegment(string name) => name.Length == 3 * FieldDigits && name.All(char.IsAsciiHexDigitUpper);

    /// <summary>Returns the timeline in the name of a segment or history file, or 0.</summary>
    public static uint GetTimeline(string name) => name.Length >= FieldDigits ? (uint)ParseHex(name.AsSpan(0, FieldDigits)) : 0;

    /// <summary>Returns the position at which a segment begins.</summary>
    public static ulong GetStart(string segment, ulong segmentBytes) =>
        (ParseHex(segment.AsSpan(FieldDigits, FieldDigits)) << 32) + (ParseHex(segment.AsSpan(2 * FieldDigits)) * segmentBytes);

    /// <summary>Returns the name of the segment that contains a position.</summary>
    public static string GetSegment(uint timeline, ulong position, ulong segmentBytes) =>
        string.Create(CultureInfo.InvariantCulture, $"{timeline:X8}{position >> 32:X8}{(position & uint.MaxValue) / segmentBytes:X8}");

    private static ulong ParseHex(ReadOnlySpan<char> text) => uint.TryParse(text, NumberStyles.HexNumber, null, out var value) ? value : 0;
}
