using System.Text;
using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Routers;

/// <summary>A line of keepalived.conf: its words, and the lines in braces behind it.</summary>
internal sealed class KeepalivedLine(OriginalLine origin, IReadOnlyList<string> words)
{
    /// <summary>Where it stands.</summary>
    public OriginalLine Origin { get; } = origin;

    /// <summary>At least one.</summary>
    public IReadOnlyList<string> Words { get; } = words;

    /// <summary>What stands in its braces.</summary>
    public List<KeepalivedLine> Lines { get; } = [];

    /// <summary>The first word.</summary>
    public string Key => Words[0];

    /// <summary>The second word; empty where there is none.</summary>
    public string Value => Words.Count > 1 ? Words[1] : "";

    /// <summary>The import has made something of it. The lines in its braces count separately.</summary>
    public bool IsUsed { get; private set; }

    /// <summary>A note covers it, with the lines in its braces.</summary>
    public bool IsReported { get; set; }

    /// <summary>Uses the last line in it with that word, which counts.</summary>
    public KeepalivedLine? Last(string key) => Lines.FindLast(line => line.Key == key)?.Use();

    /// <summary>Uses the lines in the braces of all its sections with one of these words.</summary>
    public List<KeepalivedLine> Entries(params string[] keys) =>
        [.. Lines.Where(line => keys.Contains(line.Key)).SelectMany(static section => section.Use().Lines)
            .Select(static line => line.Use())];

    /// <summary>Marks it as used.</summary>
    public KeepalivedLine Use()
    {
        IsUsed = true;
        return this;
    }
}

/// <summary>Reads the line format of keepalived.conf(5). Takes any text.</summary>
internal static partial class KeepalivedFile
{
    private const int DepthMax = 16;

    /// <summary>It has a section that only keepalived knows.</summary>
    public static bool Is(string text) => AnySection().IsMatch(text);

    /// <summary>The lines of a file that say something, without their comments.</summary>
    public static IReadOnlyList<OriginalLine> Lines(string file, byte[] bytes) =>
    [
        .. ForeignText.Decode(bytes).Split('\n').Select((text, index) => new OriginalLine(file, index + 1, WithoutComment(text).Trim())).Where(static line => line.Text.Length > 0),
    ];

    /// <summary>The lines outside of all braces. What cannot be read goes to <paramref name="notes"/>.</summary>
    public static IReadOnlyList<KeepalivedLine> Read(IReadOnlyList<OriginalLine> lines, List<ImportNote> notes)
    {
        if (Placeholder.Find(lines) is { Count: > 0 } gaps)
        {
            notes.AddRange(gaps);
            return [];
        }
        var root = new KeepalivedLine(new OriginalLine("", 0, ""), [""]);
        var open = new Stack<KeepalivedLine>([root]);
        var values = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var line in lines)
        {
            string Filled(string text) => Parameter().Replace(text, match => values.GetValueOrDefault(match.Groups[1].Value, match.Value));
            if (Definition().Match(line.Text) is { Success: true } definition)
                values[definition.Groups[1].Value] = Filled(line.Text[definition.Length..]);
            else if (line.Text.StartsWith('@'))
                notes.Add(ImportNote.At(line, NoteKind.Mistake, $"{Shown([.. line.Text.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries)])}: a line for certain machines only; delete those of the others, and the words that begin with @"));
            else
                Read(line, Filled(line.Text), open, notes);
        }
        if (open.Count > 1)
            notes.Add(ImportNote.At(open.Peek().Origin, NoteKind.Mistake, $"{open.Peek().Origin.Text}: its brace is never closed"));
        return root.Lines;
    }

    private static void Read(OriginalLine line, string text, Stack<KeepalivedLine> open, List<ImportNote> notes)
    {
        var words = new List<string>();
        foreach (var word in Words(text).Append("\n"))
        {
            if (word is not ("{" or "}" or "\n"))
            {
                words.Add(word);
                continue;
            }
            if (words.Count > 0)
                open.Peek().Lines.Add(new KeepalivedLine(line with { Text = Shown(words) }, [.. words]));
            words.Clear();
            if (word == "{" && open.Count <= DepthMax && open.Peek().Lines.Count > 0)
                open.Push(open.Peek().Lines[^1]);   // the brace may stand on a line of its own
            else if (word == "}" && open.Count > 1)
                open.Pop();
            else if (word is "{" or "}")
                notes.Add(ImportNote.At(line, NoteKind.Mistake, word == "}" ? "closes a brace, but none is open" : "opens a brace that belongs to nothing"));
        }
    }

    [GeneratedRegex(@"^\s*(vrrp_instance|vrrp_sync_group|vrrp_script|virtual_server|global_defs)\b", RegexOptions.Multiline)]
    private static partial Regex AnySection();

    // $VIP=10.0.0.100 says what $VIP and ${VIP} stand for from there on.
    [GeneratedRegex(@"^\$([A-Za-z_]\w*)=")]
    private static partial Regex Definition();

    [GeneratedRegex(@"\$\{?([A-Za-z_]\w*)\}?")]
    private static partial Regex Parameter();

    private static string Shown(List<string> words) =>
        string.Join(' ', words.IndexOf("auth_pass") is >= 0 and var secret ? words.Take(secret + 1) : words);

    // Quotes of either kind keep blanks, and the signs of a comment.
    private static char QuoteAfter(char quote, char letter) => quote == letter ? '\0' : quote == '\0' && letter is '"' or '\'' ? letter : quote;

    private static string WithoutComment(string line)
    {
        var quote = '\0';
        for (var index = 0; index < line.Length; index++)
            if (quote == '\0' && line[index] is '#' or '!')
                return line[..index];
            else
                quote = QuoteAfter(quote, line[index]);
        return line;
    }

    private static IEnumerable<string> Words(string line)
    {
        var word = new StringBuilder();
        var quote = '\0';
        foreach (var letter in line)
        {
            var before = quote;
            quote = QuoteAfter(quote, letter);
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
