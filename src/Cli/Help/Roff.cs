using System.Globalization;
using System.Text;

namespace Membership.Cli.Help;

/// <summary>Builds one manual page with the roff man macros (man(7)). All roff escaping happens in this class.</summary>
internal sealed class Roff
{
    private readonly StringBuilder _text = new();

    /// <summary>Starts the page with its title line.</summary>
    public Roff(string title, int section, string version, string manual) =>
        _text.Append(CultureInfo.InvariantCulture, $".TH {Quoted(title.ToUpperInvariant())} {section} \"\" {Quoted($"Membership {version}")} {Quoted(manual)}\n.nh\n");

    /// <summary>Adds a section heading.</summary>
    public Roff Section(string title) => Line($".SH {Quoted(title)}");

    /// <summary>Adds a subsection heading.</summary>
    public Roff Subsection(string title) => Line($".SS {Quoted(title)}");

    /// <summary>Adds text as a new paragraph.</summary>
    public Roff Paragraph(string text) => Line(".PP").Line(Escaped(text));

    /// <summary>Adds text without starting a new paragraph, for use directly after a heading.</summary>
    public Roff Text(string text) => Line(Escaped(text));

    /// <summary>Adds a term in bold, an optional value in italics, and an indented explanation below them.</summary>
    public Roff Term(string term, string value, string explanation) =>
        Line(".TP").Line(value.Length == 0 ? $"\\fB{Inline(term)}\\fR" : $"\\fB{Inline(term)}\\fR \\fI{Inline(value)}\\fR").Line(Escaped(explanation));

    /// <summary>Adds one synopsis line: the command in bold, followed by its options and arguments.</summary>
    public Roff Synopsis(string command, IEnumerable<string> rest)
    {
        Line(".HP 4");
        var parts = rest.Select(part => Inline(part).Replace(" ", "\\ ", StringComparison.Ordinal));
        return Line($"\\fB{Inline(command)}\\fR {string.Join(' ', parts)}".TrimEnd());
    }

    /// <summary>Returns the roff source of the page.</summary>
    public override string ToString() => _text.ToString();

    private Roff Line(string line)
    {
        _text.Append(line).Append('\n');
        return this;
    }

    private static string Quoted(string text) => $"\"{Inline(text).Replace("\"", "\\(dq", StringComparison.Ordinal)}\"";

    // roff treats a line that starts with a period as a request, so such a line needs a zero-width prefix.
    private static string Escaped(string text)
    {
        var line = Inline(text);
        return line.StartsWith('.') ? $"\\&{line}" : line; // Apostrophes, the other control character, are already escaped.
    }

    private static string Inline(string text)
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
