using System.Text.RegularExpressions;
using Membership.Text;

namespace Membership.Import.Routers;

/// <summary>Parses the line-based format of keepalived.conf(5). Malformed input produces import notes rather than exceptions.</summary>
internal static partial class KeepalivedFile
{
    private const int DepthMax = 16;

    /// <summary>Returns whether the text contains a section that is specific to keepalived.</summary>
    public static bool Recognizes(string text) => SectionPattern().IsMatch(text);

    /// <summary>Returns the non-empty lines of a file, with comments removed.</summary>
    public static IReadOnlyList<ImportSourceLine> ReadLines(string file, byte[] bytes) =>
    [
        .. TextFileDecoder.Decode(bytes)
            .Split('\n')
            .Select((text, index) => new ImportSourceLine(file, index + 1, KeepalivedWords.RemoveComment(text).Trim()))
            .Where(static line => line.Text.Length > 0),
    ];

    /// <summary>
    /// Parses preprocessed lines into a tree and returns the top-level statements. Syntax errors are added to <paramref name="notes"/>.
    /// </summary>
    public static IReadOnlyList<KeepalivedLine> Read(IReadOnlyList<ImportSourceLine> lines, List<ImportNote> notes)
    {
        var root = new KeepalivedLine(new ImportSourceLine("", 0, ""), [""]);
        var openSections = new Stack<KeepalivedLine>([root]);
        foreach (var line in lines) ParseLine(line, openSections, notes);
        if (openSections.Count > 1)
            notes.Add(ImportNote.At(
                openSections.Peek().Origin, ImportNoteSeverity.Mistake,
                $"{openSections.Peek().Origin.Text}: the opening brace is never closed"));
        return root.Children;
    }

    /// <summary>Returns the words of a statement that may be printed, which are those before a password.</summary>
    public static IEnumerable<string> Redact(IReadOnlyList<string> words) => words.TakeWhile((_, index) =>
        index == 0 || !(words[index - 1] is "password" or "key" || words[index - 1].Contains("auth_pas", StringComparison.Ordinal)));

    private static void ParseLine(ImportSourceLine line, Stack<KeepalivedLine> openSections, List<ImportNote> notes)
    {
        foreach (var (words, end) in KeepalivedWords.SplitLine(line.Text))
        {
            if (words.Count > 0)
                openSections.Peek().Children.Add(new KeepalivedLine(line with { Text = string.Join(' ', Redact(words)) }, words));
            if (end == '{' && openSections.Count <= DepthMax && openSections.Peek().Children.Count > 0)
                openSections.Push(openSections.Peek().Children[^1]);   // The opening brace may be on its own line.
            else if (end == '}' && openSections.Count > 1)
                openSections.Pop();
            else if (end is '{' or '}')
                notes.Add(ImportNote.At(
                    line, ImportNoteSeverity.Mistake,
                    end == '}'
                        ? "the closing brace has no matching opening brace"
                        : "the opening brace does not belong to any statement"));
        }
    }

    [GeneratedRegex(@"^\s*(vrrp_instance|vrrp_sync_group|vrrp_script|virtual_server|global_defs)\b", RegexOptions.Multiline)]
    private static partial Regex SectionPattern();
}
