using System.Buffers;
using System.Globalization;
using System.Text;

namespace Membership.Cpg;

/// <summary>
/// Validates group names: 1 to 255 bytes of valid UTF-8, with no leading or trailing space and no control, format, separator, surrogate,
/// private-use or unassigned character.
/// </summary>
/// <remarks>
/// The only separator allowed is U+0020 inside the name. The set of assigned characters depends on the runtime's Unicode tables, so only
/// the node that receives the client's request applies the full rule. Names from other nodes get the runtime-independent check
/// <see cref="IsWellFormed"/>, because all nodes must accept or drop the same messages.
/// </remarks>
public static class GroupName
{
    /// <summary>The maximum length of a group name in UTF-8 bytes.</summary>
    public const int BytesMax = 255;

    /// <summary>Returns null if the name is valid, or else an error message. The message does not repeat the raw name.</summary>
    public static string? Validate(string name)
    {
        ArgumentNullException.ThrowIfNull(name);
        if (name.Length == 0) return "The group name is empty. Use 1 to 255 bytes of UTF-8.";
        var bytes = 0L;
        for (var at = 0; at < name.Length;)
        {
            if (Rune.DecodeFromUtf16(name.AsSpan(at), out var rune, out var length) != OperationStatus.Done)
                return FormatErrorAt($"contains an unpaired surrogate (U+{(int)name[at]:X4})", at);
            if (DescribeInvalidCharacter(rune) is { } description)
                return FormatErrorAt(string.Create(CultureInfo.InvariantCulture, $"contains {description} (U+{rune.Value:X4})"), at);
            bytes += rune.Utf8SequenceLength;
            at += length;
        }

        if (bytes > BytesMax)
            return string.Create(
                CultureInfo.InvariantCulture, $"The group name is {bytes} bytes long in UTF-8. The maximum is {BytesMax}.");
        return name[0] == ' ' || name[^1] == ' ' ? "The group name begins or ends with a space. Remove the space." : null;
    }

    /// <summary>Compares names in UTF-8 byte order, which equals code point order. Groups are listed in this order.</summary>
    public static int Compare(string left, string right)
    {
        ArgumentNullException.ThrowIfNull(left);
        ArgumentNullException.ThrowIfNull(right);
        var shared = left.AsSpan().CommonPrefixLength(right);
        if (shared == left.Length || shared == right.Length) return left.Length.CompareTo(right.Length);
        return GetSortKey(left[shared]).CompareTo(GetSortKey(right[shared]));
    }

    internal static bool AreSame(string name, ReadOnlySpan<byte> utf8)
    {
        Span<byte> bytes = stackalloc byte[BytesMax];
        return bytes[..Encoding.UTF8.GetBytes(name, bytes)].SequenceEqual(utf8);
    }

    /// <summary>Checks the runtime-independent part of the naming rule: 1 to 255 bytes of valid UTF-8 without control characters.</summary>
    internal static bool IsWellFormed(ReadOnlySpan<byte> utf8)
    {
        if (utf8.IsEmpty || utf8.Length > BytesMax) return false;
        while (!utf8.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(utf8, out var rune, out var length) != OperationStatus.Done || Rune.IsControl(rune)) return false;
            utf8 = utf8[length..];
        }

        return true;
    }

    private static string? DescribeInvalidCharacter(Rune rune)
    {
        if (rune.Value == ' ') return null;
        return Rune.GetUnicodeCategory(rune) switch
        {
            UnicodeCategory.Control => "a control character",
            UnicodeCategory.Format => "a format character",
            UnicodeCategory.SpaceSeparator or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator =>
                "a separator other than the space",
            UnicodeCategory.PrivateUse => "a private-use character",
            UnicodeCategory.OtherNotAssigned => "an unassigned character",
            _ => null,
        };
    }

    private static string FormatErrorAt(string problem, int at) =>
        string.Create(CultureInfo.InvariantCulture, $"The group name {problem} at position {at + 1}. Remove that character.");

    /// <summary>Returns the sort key of a UTF-16 code unit. Surrogates sort last because they encode the highest code points.</summary>
    private static int GetSortKey(char unit) => char.IsSurrogate(unit) ? unit + 0x10000 : unit;
}
