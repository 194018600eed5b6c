using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Settings;

/// <summary>The comment line in a committed configuration file that names its version, so that a copy shows where it began.</summary>
/// <param name="Version">The version that last changed the file or a secret.</param>
/// <param name="Draft">The result of <see cref="IdentifyDraft"/> for the stamped draft that became this version; otherwise empty.</param>
public sealed record VersionStamp(ulong Version, string Draft)
{
    private const string Prefix = "# mbr: version ";
    private const string DraftInfix = " draft ";
    private const string Explanation = " (a copy that keeps this line cannot undo a later change)";
    private const int DraftIdLength = 8;

    private static ReadOnlySpan<byte> ByteOrderMark => [0xEF, 0xBB, 0xBF];

    /// <summary>Returns the first stamp of a file, or null if it has none.</summary>
    public static VersionStamp? Find(byte[] file) => SplitLines(file).Select(Parse).FirstOrDefault(static stamp => stamp is not null);

    /// <summary>Returns null for a line that is no stamp.</summary>
    public static VersionStamp? Parse(string line) =>
        line.StartsWith(Prefix, StringComparison.Ordinal) && line[Prefix.Length..].TrimEnd().Split(' ') is [var number, .. var rest]
        && ulong.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var version)
            ? new VersionStamp(version, rest is ["draft", var draft, ..] ? draft : "")
            : null;

    /// <summary>Returns true if two files differ in nothing but their stamps.</summary>
    public static bool HaveSameContent(byte[] first, byte[] second) => ListOtherLines(first).SequenceEqual(ListOtherLines(second));

    /// <summary>Returns true for a valid value of <see cref="Draft"/>.</summary>
    public static bool IsDraftId(string text) => text.Length is 0 or DraftIdLength && text.All(char.IsAsciiHexDigitLower);

    /// <summary>Returns the id of the copy with this stamp at a path on a host. It stays the same while that copy is edited.</summary>
    public string IdentifyDraft(string host, string path) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{host}\n{path}\n{Format()}")))[..DraftIdLength];

    /// <summary>Returns the file with this stamp as its first line, and no other. A file that is not UTF-8 stays as it is.</summary>
    public byte[] WriteTo(byte[] file)
    {
        if (file.Contains((byte)0)) return file;
        var lines = ListOtherLines(file).ToList();
        lines.Insert(0, Format() + (lines is [[.., '\r'], _, ..] ? "\r" : ""));
        return [.. file[..SkipByteOrderMark(file)], .. Encoding.Latin1.GetBytes(string.Join('\n', lines))];
    }

    private string Format() =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Version}{(Draft.Length > 0 ? DraftInfix : "")}{Draft}{Explanation}");

    /// <summary>In a file whose lines end with CR alone, the text after the stamp's CR is content.</summary>
    private static IEnumerable<string> ListOtherLines(byte[] file) =>
        from line in SplitLines(file)
        let rest = Parse(line) is null ? line : line.Split('\r', 2) is [_, { Length: > 0 } content] ? content : null
        where rest is not null
        select rest;

    /// <summary>Latin-1 maps each byte to one character, so the other lines keep their bytes.</summary>
    private static string[] SplitLines(byte[] file) => Encoding.Latin1.GetString(file.AsSpan(SkipByteOrderMark(file))).Split('\n');

    private static int SkipByteOrderMark(byte[] file) => file.AsSpan().StartsWith(ByteOrderMark) ? ByteOrderMark.Length : 0;
}
