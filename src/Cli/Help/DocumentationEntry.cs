using System.Text;
using System.Text.RegularExpressions;

namespace Membership.Cli.Help;

/// <summary>
/// One table row from the operator documentation embedded in <c>mbr</c>. It lets <c>mbr explain</c> describe log events and problems
/// exactly as the documentation does.
/// </summary>
/// <param name="Names">The log event numbers or the problem kind that the row describes.</param>
/// <param name="Level">The severity of the event or problem.</param>
/// <param name="Meaning">The description of the event or problem.</param>
/// <param name="Fix">The suggested fix, or empty if no action is needed.</param>
internal sealed partial record DocumentationEntry(IReadOnlyList<string> Names, string Level, string Meaning, string Fix)
{
    private const int ColumnCount = 4;

    /// <summary>The daemon's log events, identified by number.</summary>
    public static IReadOnlyList<DocumentationEntry> LogEvents { get; } = ReadEmbeddedPage("logs.md");

    /// <summary>The cluster problems, identified by kind.</summary>
    public static IReadOnlyList<DocumentationEntry> Problems { get; } = ReadEmbeddedPage("problems.md");

    /// <summary>Parses the rows of all four-column Markdown tables whose first column holds event numbers or problem kinds.</summary>
    public static IReadOnlyList<DocumentationEntry> Parse(string markdown)
    {
        var rows = new List<DocumentationEntry>();
        foreach (var line in markdown.Split('\n').Where(static line => line.StartsWith("| ", StringComparison.Ordinal)))
        {
            string[] cells = [.. CellSeparatorPattern().Split(line.Trim().Trim('|')).Select(ToPlainText)];
            if (cells.Length == ColumnCount && cells[0].Split(", ") is var names && names.All(static name => NamePattern().IsMatch(name))
                && cells[1] != "level")
                rows.Add(new DocumentationEntry(names, cells[1], cells[2], cells[3]));
        }
        return rows;
    }

    private static IReadOnlyList<DocumentationEntry> ReadEmbeddedPage(string page)
    {
        using var stream = typeof(DocumentationEntry).Assembly.GetManifestResourceStream(page);
        if (stream is null) return [];
        using var text = new StreamReader(stream, Encoding.UTF8);
        return Parse(text.ReadToEnd());
    }

    // Strips HTML anchors and backticks, and replaces each link with its text and the path of its target.
    private static string ToPlainText(string cell) =>
        LinkPattern()
            .Replace(MarkupPattern().Replace(cell, ""), "$1 (docs/operating/$2)")
            .Replace("\\|", "|", StringComparison.Ordinal)
            .Trim();

    [GeneratedRegex(@"(?<!\\)\|")]
    private static partial Regex CellSeparatorPattern();

    [GeneratedRegex("<[^>]*>|`")]
    private static partial Regex MarkupPattern();

    [GeneratedRegex(@"\[([^\]]*)\]\(([^)]*)\)")]
    private static partial Regex LinkPattern();

    // Matches a four-digit event number or a kebab-case problem kind, but not the headings of other tables.
    [GeneratedRegex("^([0-9]{4}|[a-z]+(-[a-z]+)*)$")]
    private static partial Regex NamePattern();
}
