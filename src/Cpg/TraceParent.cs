using System.Buffers;

namespace Membership.Cpg;

/// <summary>The trace context of a group message: the ASCII text of a W3C <c>traceparent</c> header in version 00.</summary>
public static class TraceParent
{
    public const int Bytes = 55;

    private static readonly SearchValues<byte> Characters = SearchValues.Create("0123456789abcdef-"u8);

    /// <summary>Checks for the version, a trace id of 32 digits, a span id of 16 and flags of 2, joined by hyphens.</summary>
    public static bool IsValid(ReadOnlySpan<byte> text) =>
        text.Length == Bytes && text.StartsWith("00-"u8) && text[35] == '-' && text[52] == '-' && text.Count((byte)'-') == 3
        && !text.ContainsAnyExcept(Characters);
}
