using System.Text;
using Membership.Text;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace Membership.Cli.Text;

/// <summary>The semantic style of a piece of text, which selects its colour. The text must also be clear without colour.</summary>
internal enum TextStyle
{
    /// <summary>Ordinary text, in the default colour.</summary>
    Normal,

    /// <summary>A healthy state.</summary>
    Good,

    /// <summary>A degraded state.</summary>
    Warning,

    /// <summary>A failed state.</summary>
    Bad,

    /// <summary>Headings and less important text.</summary>
    Dim,
}

/// <summary>A piece of styled text. All untrusted text on a screen is escaped here and nowhere else.</summary>
internal readonly record struct StyledSpan
{
    /// <summary>Creates a span from <paramref name="text"/>, escaping it for the terminal.</summary>
    /// <param name="text">The text, which may be untrusted.</param>
    /// <param name="tone">The semantic style of the text.</param>
    /// <param name="noWrap">True to prevent line wrapping inside the span, so that a command can be copied in one piece.</param>
    public StyledSpan(string text, TextStyle tone = TextStyle.Normal, bool noWrap = false)
    {
        Text = Escape.ForTerminal(text);
        TextStyle = tone;
        NoWrap = noWrap;
    }

    /// <summary>The escaped text.</summary>
    public string Text { get; }

    /// <summary>The semantic style of the text.</summary>
    public TextStyle TextStyle { get; }

    /// <summary>Whether the span must stay on one line.</summary>
    public bool NoWrap { get; }

    /// <summary>The display width in terminal cells.</summary>
    public int Width => System.Text.Ascii.IsValid(Text) ? Text.Length : new Segment(Text).CellCount();
}

/// <summary>Collects lines of styled text, fits them to the terminal and writes them in one pass.</summary>
/// <param name="terminal">The display capabilities of the output.</param>
internal sealed class Screen(Terminal terminal)
{
    private readonly List<IReadOnlyList<StyledSpan>> _lines = [];

    /// <summary>The display capabilities of the output.</summary>
    public Terminal Terminal { get; } = terminal;

    /// <summary>The number of lines added so far, after wrapping.</summary>
    public int Height => _lines.Count;

    /// <summary>Adds a line, wrapping it between words if it is wider than the terminal.</summary>
    public void AddLine(params IReadOnlyList<StyledSpan> spans) => _lines.AddRange(Wrap(spans));

    /// <summary>
    /// Adds a line whose continuation lines are indented by <paramref name="indent"/> cells, if the terminal is wide enough for that.
    /// </summary>
    public void AddLine(int indent, params IReadOnlyList<StyledSpan> spans) =>
        _lines.AddRange(Wrap(spans, Terminal.Width >= 2 * indent ? new StyledSpan(new string(' ', indent)) : null));

    /// <summary>
    /// Adds as many of the most recent lines as fit on the terminal, oldest first, leaving <paramref name="reservedRows"/> rows free at the
    /// bottom.
    /// </summary>
    public void AddMostRecentLines(IEnumerable<IReadOnlyList<StyledSpan>> lines, int reservedRows)
    {
        var at = Height;
        foreach (var line in lines.Reverse().Select(line => Wrap(line)))
        {
            if (Height + line.Count + reservedRows > Terminal.Height) return;
            _lines.InsertRange(at, line);
        }
    }

    /// <summary>Appends another screen. If both do not fit on the terminal, the last lines of this screen are dropped.</summary>
    public void Append(Screen other)
    {
        var availableRows = Math.Max(0, Terminal.Height - other.Height);
        if (Height > availableRows) _lines.RemoveRange(availableRows, Height - availableRows);
        _lines.AddRange(other._lines);
    }

    /// <summary>Adds a line, dropping parts from the right until it fits. The first part is always kept.</summary>
    public void AddTruncatedLine(params IReadOnlyList<IReadOnlyList<StyledSpan>> parts)
    {
        var kept = parts.Count;
        while (kept > 1 && parts.Take(kept).Sum(static part => part.Sum(static span => span.Width)) > Terminal.Width)
            kept--;
        AddLine([.. parts.Take(kept).SelectMany(static part => part)]);
    }

    /// <summary>Writes all lines, in colour if the terminal supports it.</summary>
    public void WriteTo(TextWriter writer)
    {
        if (!Terminal.HasColour)
        {
            writer.Write(ToString());
            return;
        }
        var console = AnsiConsole.Create(new AnsiConsoleSettings
        {
            Ansi = AnsiSupport.Yes,
            ColorSystem = ColorSystemSupport.EightBit,
            Interactive = InteractionSupport.No,
            Out = new AnsiConsoleOutput(writer),
        });
        console.Profile.Width = Terminal.UnlimitedWidth; // The lines are already wrapped.
        foreach (var line in _lines)
        {
            foreach (var span in line)
                console.Write(new SpanRenderable(span));
            console.WriteLine();
        }
    }

    /// <summary>Returns all lines as plain text, without colour.</summary>
    public override string ToString()
    {
        var text = new StringBuilder();
        foreach (var line in _lines)
            text.AppendJoin("", line.Select(static span => span.Text)).Append('\n');
        return text.ToString();
    }

    private List<IReadOnlyList<StyledSpan>> Wrap(IReadOnlyList<StyledSpan> spans, StyledSpan? continuationPrefix = null)
    {
        // Trim trailing spaces, which could otherwise wrap onto an extra line.
        var trimmed = spans.ToList();
        while (trimmed.Count > 0 && string.IsNullOrWhiteSpace(trimmed[^1].Text)) trimmed.RemoveAt(trimmed.Count - 1);
        if (trimmed.Count > 0) trimmed[^1] = new StyledSpan(trimmed[^1].Text.TrimEnd(), trimmed[^1].TextStyle, trimmed[^1].NoWrap);
        if (trimmed.Sum(static span => span.Width) <= Terminal.Width) return [trimmed];

        var lines = new List<IReadOnlyList<StyledSpan>>();
        var prefix = continuationPrefix ?? GetContinuationPrefix(trimmed[0]);
        var (line, width, blanks) = (new List<StyledSpan>(), 0, 0);
        foreach (var piece in trimmed.SelectMany(SplitIntoWords))
        {
            if (string.IsNullOrWhiteSpace(piece.Text))
            {
                blanks += piece.Width;   // Written only if a word follows on the same line.
                continue;
            }
            if (width + blanks + piece.Width > Terminal.Width && width > prefix.Width)
            {
                lines.Add(line);
                (line, width, blanks) = ([prefix], prefix.Width, 0);
            }
            line.Add(new StyledSpan(new string(' ', blanks)));
            line.Add(piece);
            (width, blanks) = (width + blanks + piece.Width, 0);
        }
        lines.Add(line);
        return lines;
    }

    // Builds the prefix of continuation lines from the symbols before the first word. A vertical bar is repeated; other symbols become
    // spaces.
    private static StyledSpan GetContinuationPrefix(StyledSpan first) =>
        new(
            string.Concat(
                first.Text.TakeWhile(static character => !char.IsLetterOrDigit(character))
                    .Select(static character => character is '│' or '|' ? character : ' ')), first.TextStyle);

    // Splits a span into words and runs of spaces, each with the span's tone.
    private static IEnumerable<StyledSpan> SplitIntoWords(StyledSpan span)
    {
        if (span.NoWrap) yield return span;
        for (var (at, end) = (0, 0); at < span.Text.Length && !span.NoWrap; at = end)
        {
            var isBlank = span.Text[at] == ' ';
            while (end < span.Text.Length && span.Text[end] == ' ' == isBlank) end++;
            yield return new StyledSpan(span.Text[at..end], span.TextStyle);
        }
    }

    // Spectre's own widgets would measure and wrap the text again, whereas a raw segment is drawn unchanged.
    private sealed class SpanRenderable(StyledSpan span) : IRenderable
    {
        public Measurement Measure(RenderOptions options, int maxWidth) => new(span.Width, span.Width);

        public IEnumerable<Segment> Render(RenderOptions options, int maxWidth) => [new Segment(span.Text, GetStyle(span.TextStyle))];

        // Uses the fixed 256-colour palette. A terminal's standard yellow is unreadable on white, but these colours work on white and on
        // black.
        private static Style GetStyle(TextStyle tone) => tone switch
        {
            TextStyle.Good => new Style(Color.FromInt32(28)),
            TextStyle.Warning => new Style(Color.FromInt32(130)),
            TextStyle.Bad => new Style(Color.FromInt32(196), decoration: Decoration.Bold),
            TextStyle.Dim => new Style(decoration: Decoration.Dim),
            _ => Style.Plain,
        };
    }
}
