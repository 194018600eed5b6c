namespace Membership.Manual;

/// <summary>Checks a part of a page that is generated from the code. With REWRITE=1, the check rewrites that part.</summary>
internal static class GeneratedRegion
{
    /// <summary>Compares the text between the comments <c>generated: SOURCE</c> and <c>end</c> with the expected text.</summary>
    public static void AssertCurrent(string page, string source, string expected)
    {
        var marker = $"<!-- generated: {source} -->\n";
        var parts = ManualPage.Read(page).Split(marker);
        Assert.True(parts.Length == 2, $"{page} must have one line {marker}");
        var current = $"{parts[0]}{marker}{expected}{parts[1][parts[1].IndexOf("<!-- end -->", StringComparison.Ordinal)..]}";

        if (Environment.GetEnvironmentVariable("REWRITE") == "1") File.WriteAllText(ManualPage.Locate(page), current);
        Assert.True(ManualPage.Read(page) == current, $"{page} differs from {source}; run this test with REWRITE=1");
    }

    public static string FormatTable(string[] header, IEnumerable<string[]> rows) =>
        $"{FormatRow(header)}|{string.Concat(header.Select(static _ => "---|"))}\n{string.Concat(rows.Select(FormatRow))}";

    /// <summary>Escapes the characters of plain text that Markdown would take for markup.</summary>
    public static string Escape(string text) =>
        string.Concat(text.Select(static letter => letter is '\\' or '<' or '*' or '`' or '~' ? $"\\{letter}" : $"{letter}"));

    private static string FormatRow(string[] cells) =>
        $"| {string.Join(" | ", cells.Select(static cell => cell.Replace("|", "\\|", StringComparison.Ordinal)))} |\n";
}
