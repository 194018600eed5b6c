using Membership.Text;

namespace Membership.Import;

/// <summary>A source line of an imported file.</summary>
/// <param name="File">The file's path, as the operator specified it.</param>
/// <param name="Number">The 1-based line number.</param>
/// <param name="Text">The line's text, without comments and surrounding whitespace.</param>
internal sealed record ImportSourceLine(string File, int Number, string Text);

/// <summary>
/// The severity of an import note, most urgent first. Notes appear in this order on the terminal and in the generated file.
/// </summary>
public enum ImportNoteSeverity
{
    /// <summary>An error that must be fixed before a configuration can be generated. The JSON output contains this name.</summary>
    Mistake,

    /// <summary>
    /// The operator must make a decision or take a manual step. Otherwise something is missing, is not migrated or causes harm.
    /// </summary>
    Decision,

    /// <summary>The imported configuration behaves differently from the original.</summary>
    Difference,

    /// <summary>The note is informational and requires no action.</summary>
    Information,
}

/// <summary>A reason why resources may run on other nodes than in the original cluster.</summary>
/// <param name="Cause">A stable code, such as <c>tie</c>. The JSON output contains it.</param>
/// <param name="Resources">The resources concerned.</param>
/// <param name="Nodes">The nodes between which the placement may differ. Empty if that cannot be narrowed down.</param>
public sealed record PlacementDifference(string Cause, IReadOnlyList<string> Resources, IReadOnlyList<string> Nodes);

/// <summary>An error, warning or remark about an imported line, shown to the operator.</summary>
/// <param name="Line">The 1-based line number, or 0 if the note applies to the whole file.</param>
/// <param name="Kind">The severity of the note.</param>
/// <param name="Text">The message.</param>
public sealed record ImportNote(int Line, ImportNoteSeverity Kind, string Text)
{
    /// <summary>The file that contains the line, when several files are read. Empty for the file named on the command line.</summary>
    public string File { get; init; } = "";

    /// <summary>The difference in placement that the note describes, or null.</summary>
    public PlacementDifference? Placement { get; init; }

    /// <summary>What the generated configuration lacks for the reason in the note, or null. An import with such a note fails.</summary>
    public OmittedResource? Omitted { get; init; }

    /// <summary>Whether the note is an error that prevents the configuration from being generated.</summary>
    public bool IsError => Kind == ImportNoteSeverity.Mistake;

    /// <summary>Creates a note about a source line. The text may quote a check script, so credentials in URLs are removed.</summary>
    internal static ImportNote At(ImportSourceLine at, ImportNoteSeverity kind, string text) =>
        new(at.Number, kind, UrlRedactor.Redact(text)) { File = at.File };

    /// <summary>Creates the note about a resource, or a node's fencing, that the generated configuration lacks.</summary>
    /// <param name="reason">A clause that follows "because".</param>
    internal static ImportNote Omit(ImportSourceLine at, string name, string reason, string? remedy = null) =>
        At(at, ImportNoteSeverity.Decision, $"{name}: not imported, because {reason}{(remedy is null ? "" : $"; {remedy}")}")
            .Omitting(name, reason);

    /// <summary>Returns a copy that reports an omission.</summary>
    internal ImportNote Omitting(string name, string reason) =>
        this with { Omitted = new OmittedResource(UrlRedactor.Redact(name), UrlRedactor.Redact(reason)) };

    /// <summary>Sorts notes by severity (most urgent first), then by file and line.</summary>
    public static List<ImportNote> Sort(IEnumerable<ImportNote> notes) =>
        [
            .. notes.OrderBy(static note => note.Kind)
                .ThenBy(static note => note.File, StringComparer.Ordinal)
                .ThenBy(static note => note.Line),
        ];
}
