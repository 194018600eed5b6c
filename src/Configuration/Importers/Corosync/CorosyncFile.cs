using Membership.Text;

namespace Membership.Import.Corosync;

/// <summary>A <c>key: value</c> line in corosync.conf.</summary>
/// <param name="Line">The 1-based line number.</param>
/// <param name="Key">The key as written in the file.</param>
/// <param name="Value">The value as written in the file, without surrounding whitespace.</param>
internal sealed record CorosyncEntry(int Line, string Key, string Value)
{
    /// <summary>Whether the importer has handled the entry, either by translating it or by reporting a note about it.</summary>
    public bool IsUsed { get; set; }
}

/// <summary>A section of corosync.conf, with its entries and subsections.</summary>
/// <param name="Path">The section names from the outermost inward, joined by dots. Empty for the root of the file.</param>
/// <param name="Line">The number of the line on which the section begins.</param>
internal sealed record CorosyncSection(string Path, int Line)
{
    /// <summary>The entries directly in this section.</summary>
    public List<CorosyncEntry> Entries { get; } = [];

    /// <summary>The direct subsections of this section.</summary>
    public List<CorosyncSection> Sections { get; } = [];

    /// <summary>Returns the direct subsections with the given name, in file order.</summary>
    public IEnumerable<CorosyncSection> SubsectionsNamed(string name) =>
        Sections.Where(section => section.Path == (Path.Length == 0 ? name : $"{Path}.{name}"));

    /// <summary>Returns this section and all of its descendants.</summary>
    public IEnumerable<CorosyncSection> DescendantsAndSelf() =>
        Sections.SelectMany(static section => section.DescendantsAndSelf()).Prepend(this);
}

/// <summary>
/// Parses the line-based format of corosync.conf(5): sections in braces, <c>key: value</c> entries and full-line comments. Malformed input
/// produces import notes rather than exceptions.
/// </summary>
internal static class CorosyncFile
{
    /// <summary>The maximum size of an imported file, in bytes.</summary>
    public const int BytesMax = 1024 * 1024;

    /// <summary>The maximum nesting depth of sections. Corosync itself uses three levels.</summary>
    public const int DepthMax = 8;

    /// <summary>The maximum line length that corosync reads, in characters.</summary>
    public const int LineLengthMax = 511;

    /// <summary>The maximum number of errors reported. A file in a different format would otherwise produce one error per line.</summary>
    public const int MaxErrors = 20;

    /// <summary>
    /// Parses the content of a corosync.conf and returns its root section. Syntax errors are added to <paramref name="notes"/>.
    /// </summary>
    public static CorosyncSection Read(byte[] bytes, List<ImportNote> notes)
    {
        var root = new CorosyncSection("", 0);
        var openSections = new Stack<CorosyncSection>([root]);
        var lines = TextFileDecoder.Decode(bytes).Split('\n');
        for (var index = 0; index < lines.Length && notes.Count < MaxErrors; index++)
        {
            var line = lines[index].Trim();
            if (lines[index].Length > LineLengthMax)
                notes.Add(new ImportNote(
                    index + 1, ImportNoteSeverity.Mistake,
                    $"the line is longer than {LineLengthMax} characters, so corosync truncates it"));
            else if (line.Length > 0 && line[0] != '#')
                ReadLine(line, index + 1, openSections, notes);
        }
        if (openSections.Count > 1 && notes.Count < MaxErrors)
            notes.Add(new ImportNote(
                openSections.Peek().Line, ImportNoteSeverity.Mistake, $"section {openSections.Peek().Path} is never closed"));
        return root;
    }

    private static void ReadLine(string line, int number, Stack<CorosyncSection> openSections, List<ImportNote> notes)
    {
        var brace = line.IndexOf('{', StringComparison.Ordinal);
        var colon = line.IndexOf(':', StringComparison.Ordinal);
        if (line == "}")
        {
            if (openSections.Count == 1)
                notes.Add(new ImportNote(number, ImportNoteSeverity.Mistake, "the line closes a section, but no section is open"));
            else
                openSections.Pop();
        }
        else if (brace >= 0)
            OpenSection(line[..brace].Trim(), line[(brace + 1)..].Trim(), number, openSections, notes);
        else if (colon <= 0)
            notes.Add(new ImportNote(
                number, ImportNoteSeverity.Mistake, "the line is not a section header, a \"key: value\" entry or a comment"));
        else
            openSections.Peek().Entries.Add(new CorosyncEntry(number, line[..colon].Trim(), line[(colon + 1)..].Trim()));
    }

    private static void OpenSection(string name, string rest, int number, Stack<CorosyncSection> openSections, List<ImportNote> notes)
    {
        if (name.Length == 0)
            notes.Add(new ImportNote(number, ImportNoteSeverity.Mistake, "the line opens a section without a name"));
        if (rest.Length > 0)
            notes.Add(new ImportNote(
                number, ImportNoteSeverity.Mistake, "the line has text after {; corosync requires that text to be on a separate line"));
        if (openSections.Count > DepthMax)
        {
            notes.Add(new ImportNote(
                number, ImportNoteSeverity.Mistake,
                $"the section is nested {openSections.Count} levels deep, but the maximum is {DepthMax}"));
            return;
        }
        var parent = openSections.Peek();
        var section = new CorosyncSection(parent.Path.Length == 0 ? name : $"{parent.Path}.{name}", number);
        parent.Sections.Add(section);
        openSections.Push(section);
    }
}
