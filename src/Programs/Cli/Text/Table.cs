namespace Membership.Cli.Text;

/// <summary>
/// A text table without borders. Each column is as wide as its widest cell. On a narrow terminal, columns are dropped from the right.
/// </summary>
/// <param name="headings">The column headings.</param>
internal sealed class Table(params IReadOnlyList<string> headings)
{
    private const string Indent = " ";
    private const int ColumnGap = 2;

    private readonly List<IReadOnlyList<StyledSpan>> _rows = [];

    /// <summary>Adds a row. Missing trailing cells are left empty.</summary>
    public void AddRow(params IReadOnlyList<StyledSpan> cells) => _rows.Add(cells);

    /// <summary>Creates a screen that contains only this table.</summary>
    public Screen ToScreen(Terminal terminal)
    {
        var screen = new Screen(terminal);
        WriteTo(screen);
        return screen;
    }

    /// <summary>Adds the table to a screen.</summary>
    public void WriteTo(Screen screen)
    {
        var widths = MeasureColumns();
        var columns = headings.Count;
        while (columns > 1 && Indent.Length + widths.Take(columns).Sum() + (ColumnGap * (columns - 1)) > screen.Terminal.Width)
            columns--;

        screen.AddLine(LayOutRow([.. headings.Select(static heading => new StyledSpan(heading, TextStyle.Dim))], widths, columns));
        foreach (var row in _rows)
            screen.AddLine(LayOutRow(row, widths, columns));
    }

    private int[] MeasureColumns()
    {
        var widths = headings.Select(static heading => new StyledSpan(heading).Width).ToArray();
        foreach (var row in _rows)
            for (var column = 0; column < row.Count; column++)
                widths[column] = Math.Max(widths[column], row[column].Width);
        return widths;
    }

    private static List<StyledSpan> LayOutRow(IReadOnlyList<StyledSpan> cells, int[] widths, int columns)
    {
        var line = new List<StyledSpan> { new(Indent) };
        for (var column = 0; column < Math.Min(columns, cells.Count); column++)
        {
            line.Add(cells[column]);
            line.Add(new StyledSpan(new string(' ', widths[column] - cells[column].Width + ColumnGap)));
        }
        return line;
    }
}
