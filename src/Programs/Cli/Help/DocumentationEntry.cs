using Membership.Text;

namespace Membership.Cli.Help;

/// <summary>The explanation of a log event, or of a kind of problem or warning. Its texts are <see cref="ReferenceMarkdown"/>.</summary>
/// <param name="Name">The number of the log event, or the kind of problem.</param>
/// <param name="Level">The possible severities, separated by commas.</param>
/// <param name="Meaning">The description of the event or problem.</param>
/// <param name="Fix">The suggested fix, or empty if no action is needed.</param>
internal sealed record DocumentationEntry(string Name, string Level, string Meaning, string Fix = "")
{
    /// <summary>The name of the harm; empty for a log event.</summary>
    public string Harm { get; private init; } = "";

    public static DocumentationEntry From(ProblemKind kind) =>
        new(kind.Name, string.Join(", ", kind.Levels).ToLowerInvariant(), kind.Meaning, kind.Fix) { Harm = kind.Harm.Name };

    public static DocumentationEntry From(WarningKind kind) => new(kind.Name, "warning", kind.Meaning) { Harm = kind.Harm.Name };

    /// <summary>Returns the entry as <c>mbr explain</c> prints it.</summary>
    public DocumentationEntry ToPlainText() =>
        this with { Meaning = ReferenceMarkdown.ToPlainText(Meaning), Fix = ReferenceMarkdown.ToPlainText(Fix) };
}
