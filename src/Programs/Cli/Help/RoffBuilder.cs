using System.Globalization;
using System.Text;

namespace Membership.Cli.Help;

/// <summary>Builds one manual page with the roff man macros (man(7)). All roff escaping happens in this class.</summary>
internal sealed class RoffBuilder
{
    private readonly StringBuilder _text = new();

    /// <summary>Starts the page with its title line.</summary>
    public RoffBuilder(string title, int section, string version, string manual) =>
        _text.Append(
            CultureInfo.InvariantCulture,
            $".TH {Quote(title.ToUpperInvariant())} {section} \"\" {Quote($"Membership {version}")} {Quote(manual)}\n.nh\n");

    /// <summary>Adds a section heading.</summary>
    public RoffBuilder AddSection(string title) => AppendLine($".SH {Quote(title)}");

    /// <summary>Adds a subsection heading.</summary>
    public RoffBuilder AddSubsection(string title) => AppendLine($".SS {Quote(title)}");

    /// <summary>Adds text as a new paragraph.</summary>
    public RoffBuilder AddParagraph(string text) => AppendLine(".PP").AppendLine(EscapeLine(text));

    /// <summary>Adds text without starting a new paragraph, for use directly after a heading.</summary>
    public RoffBuilder AddText(string text) => AppendLine(EscapeLine(text));

    /// <summary>Adds a term in bold, an optional value in italics, and an indented explanation below them.</summary>
    public RoffBuilder AddTerm(string term, string value, string explanation) =>
        AppendLine(".TP")
            .AppendLine(value.Length == 0 ? $"\\fB{EscapeInline(term)}\\fR" : $"\\fB{EscapeInline(term)}\\fR \\fI{EscapeInline(value)}\\fR")
            .AppendLine(EscapeLine(explanation));

    /// <summary>Adds one synopsis line: the command in bold, followed by its options and arguments.</summary>
    public RoffBuilder AddSynopsis(string command, IEnumerable<string> rest)
    {
        AppendLine(".HP 4");
        var parts = rest.Select(part => EscapeInline(part).Replace(" ", "\\ ", StringComparison.Ordinal));
        return AppendLine($"\\fB{EscapeInline(command)}\\fR {string.Join(' ', parts)}".TrimEnd());
    }

    /// <summary>Returns the roff source of the page.</summary>
    public override string ToString() => _text.ToString();

    private RoffBuilder AppendLine(string line)
    {
        _text.Append(line).Append('\n');
        return this;
    }

    private static string Quote(string text) => $"\"{EscapeInline(text).Replace("\"", "\\(dq", StringComparison.Ordinal)}\"";

    // roff treats a line that starts with a period as a request, so such a line needs a zero-width prefix.
    private static string EscapeLine(string text)
    {
        var line = EscapeInline(text);
        return line.StartsWith('.') ? $"\\&{line}" : line; // Apostrophes, the other control character, are already escaped.
    }

    private static string EscapeInline(string text)
    {
        var escaped = new StringBuilder(text.Length + 8);
        foreach (var rune in text.ReplaceLineEndings(" ").EnumerateRunes())
        {
            _ = rune.Value switch
            {
                '\\' => escaped.Append("\\e"),
                '-' => escaped.Append("\\-"),
                '\'' => escaped.Append("\\(aq"),
                '`' => escaped.Append("\\(ga"),
                '^' => escaped.Append("\\(ha"),
                '~' => escaped.Append("\\(ti"),
                < 0x20 => escaped,
                > 0x7e => escaped.Append(CultureInfo.InvariantCulture, $"\\[u{rune.Value:X4}]"),
                _ => escaped.Append(rune.ToString()),
            };
        }
        return escaped.ToString();
    }
}
