using System.Text;
using System.Text.RegularExpressions;
using Membership.Text;

namespace Membership.Import.Routers;

/// <summary>A statement in keepalived.conf: its words, and the nested lines in the braces that follow it.</summary>
internal sealed class KeepalivedLine(ImportSourceLine origin, IReadOnlyList<string> words)
{
    /// <summary>The statement's source location and display text.</summary>
    public ImportSourceLine Origin { get; } = origin;

    /// <summary>The statement's words. There is always at least one.</summary>
    public IReadOnlyList<string> Words { get; } = words;

    /// <summary>The lines nested in this statement's braces.</summary>
    public List<KeepalivedLine> Children { get; } = [];

    /// <summary>The statement's keyword, which is its first word.</summary>
    public string Key => Words[0];

    /// <summary>The statement's second word, or an empty string if it has none.</summary>
    public string Value => Words.Count > 1 ? Words[1] : "";

    /// <summary>Whether the importer has used this line. Nested lines are tracked separately.</summary>
    public bool IsUsed { get; private set; }

    /// <summary>Whether an import note already covers this line and its nested lines.</summary>
    public bool IsReported { get; set; }

    /// <summary>
    /// Finds the last nested line with the given keyword, which is the one that keepalived applies, and marks it as used.
    /// </summary>
    public KeepalivedLine? ConsumeLastChild(string key) => Children.FindLast(line => line.Key == key)?.MarkUsed();

    /// <summary>Returns the entries of all nested sections that have one of the given keywords, and marks them as used.</summary>
    public List<KeepalivedLine> ConsumeSectionEntries(params string[] keys) =>
        [.. Children.Where(line => keys.Contains(line.Key)).SelectMany(static section => section.MarkUsed().Children)
            .Select(static line => line.MarkUsed())];

    /// <summary>Marks this line as used by the importer and returns it.</summary>
    public KeepalivedLine MarkUsed()
    {
        IsUsed = true;
        return this;
    }
}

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
            .Select((text, index) => new ImportSourceLine(file, index + 1, WithoutComment(text).Trim()))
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

    /// <summary>Splits a command into its words. Double quotes keep a word together.</summary>
    public static List<string> SplitCommand(string command) =>
        [.. CommandWordPattern().Matches(command).Select(static word => word.Value.Replace("\"", "", StringComparison.Ordinal))];

    [GeneratedRegex("""(?:"[^"]*"|[^ ])+""")]
    private static partial Regex CommandWordPattern();

    private static void ParseLine(ImportSourceLine line, Stack<KeepalivedLine> openSections, List<ImportNote> notes)
    {
        var words = new List<string>();
        foreach (var word in Tokenize(line.Text).Append("\n"))
        {
            if (word is not ("{" or "}" or "\n"))
            {
                words.Add(word);
                continue;
            }
            if (words.Count > 0)
                openSections.Peek().Children.Add(new KeepalivedLine(line with { Text = FormatRedacted(words) }, [.. words]));
            words.Clear();
            if (word == "{" && openSections.Count <= DepthMax && openSections.Peek().Children.Count > 0)
                openSections.Push(openSections.Peek().Children[^1]);   // The opening brace may be on its own line.
            else if (word == "}" && openSections.Count > 1)
                openSections.Pop();
            else if (word is "{" or "}")
                notes.Add(ImportNote.At(
                    line, ImportNoteSeverity.Mistake,
                    word == "}"
                        ? "the closing brace has no matching opening brace"
                        : "the opening brace does not belong to any statement"));
        }
    }

    [GeneratedRegex(@"^\s*(vrrp_instance|vrrp_sync_group|vrrp_script|virtual_server|global_defs)\b", RegexOptions.Multiline)]
    private static partial Regex SectionPattern();

    private static string FormatRedacted(List<string> words) =>
        string.Join(' ', words.IndexOf("auth_pass") is >= 0 and var secret ? words.Take(secret + 1) : words);

    // Returns the quote character that is open after this character. Both single and double quotes protect whitespace and comment
    // characters.
    private static char GetNextQuoteState(char quote, char letter) =>
        quote == letter ? '\0' : quote == '\0' && letter is '"' or '\'' ? letter : quote;

    // Any other backslash is kept, because it may belong to a regular expression.
    private static bool IsEscape(string line, int index, char quote) =>
        quote != '\0' && line[index] == '\\' && index + 1 < line.Length && line[index + 1] == quote;

    private static string WithoutComment(string line)
    {
        var quote = '\0';
        for (var index = 0; index < line.Length; index++)
            if (quote == '\0' && line[index] is '#' or '!')
                return line[..index];
            else if (IsEscape(line, index, quote))
                index++;
            else
                quote = GetNextQuoteState(quote, line[index]);
        return line;
    }

    private static IEnumerable<string> Tokenize(string line)
    {
        var word = new StringBuilder();
        var quote = '\0';
        for (var index = 0; index < line.Length; index++)
        {
            if (IsEscape(line, index, quote))
            {
                word.Append(line[++index]);
                continue;
            }
            var letter = line[index];
            var before = quote;
            quote = GetNextQuoteState(quote, letter);
            if (quote != before)
                continue;
            if (quote != '\0' || !(char.IsWhiteSpace(letter) || letter is '{' or '}'))
            {
                word.Append(letter);
                continue;
            }
            if (word.Length > 0)
                yield return word.ToString();
            word.Clear();
            if (letter is '{' or '}')
                yield return letter.ToString();
        }
        if (word.Length > 0)
            yield return word.ToString();
    }
}
