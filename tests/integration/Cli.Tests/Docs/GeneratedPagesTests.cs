using Membership.Cli.Help;
using Membership.Cli.Run;
using Membership.Text;
using static Membership.Manual.GeneratedRegion;

namespace Membership.Cli.Tests.Docs;

/// <summary>Checks the reference pages that are generated from the tables of mbr. With REWRITE=1, the tests rewrite them.</summary>
public sealed class GeneratedPagesTests
{
    private static readonly CommandDescriptor Root = CommandDescriptor.From(
        Mbr.BuildCommandTree(new CliHost(Stream.Null, Stream.Null, Stream.Null) { Connector = new FakeConnector() }));

    [Fact]
    public void Commands_are_current()
    {
        const string Page = "reference/commands.md";
        var exitCodes = from exit in ExitCode.All select new[] { $"{exit.Code}", exit.Meaning };
        var variables = from variable in ManPages.Environment select new[] { $"`{variable.Name}`", Escape(variable.Meaning) };

        AssertCurrent(Page, nameof(CommonOptions), CommandReference.RenderConnectionOptions(Root));
        AssertCurrent(Page, $"the command tree and {nameof(CommandNotes)}", CommandReference.RenderCommands(Root));
        AssertCurrent(Page, nameof(ExitCode), FormatTable(["code", "meaning"], exitCodes));
        AssertCurrent(Page, nameof(ManPages), FormatTable(["variable", "meaning"], variables));
    }

    [Fact]
    public void Every_note_belongs_to_a_command() => Assert.Empty(
        CommandNotes.All.Select(static note => note.Command).Except(Root.SelfAndDescendants().Select(static command => command.Path)));

    [Fact]
    public void Error_codes_are_current()
    {
        var rows =
            from error in ErrorCatalogue.All
            let text = $"**{Escape(error.Message)}** <br>Cause: {Escape(error.Cause)} <br>Fix: {Escape(error.Fix)}"
            select new[] { FormatAnchor(error.Code), $"{error.ExitCode}", text };

        AssertCurrent("reference/error-codes.md", nameof(ErrorCatalogue), FormatTable(["code", "exit", "message, cause and fix"], rows));
    }

    [Fact]
    public void Problems_are_current()
    {
        var rows =
            from kind in ProblemKind.All.Select(DocumentationEntry.From)
            select new[] { FormatAnchor(kind.Name), kind.Level, kind.Harm, kind.Meaning, kind.Fix };

        AssertCurrent(
            "reference/problems.md", nameof(ProblemKind), FormatTable(["kind", "level", "harm", "meaning", "how to fix it"], rows));
    }

    [Fact]
    public void Warnings_are_current()
    {
        var rows = from kind in WarningKind.All select new[] { $"`{kind.Name}`", kind.Harm.Name, kind.Meaning };

        AssertCurrent("reference/problems.md", nameof(WarningKind), FormatTable(["kind", "harm", "meaning"], rows));
    }

    [Fact]
    public void Dangers_that_remain_are_current()
    {
        var rows =
            from kind in ProblemKind.All.Select(static each => (each.Name, each.Harm))
                .Union(WarningKind.All.Select(static each => (each.Name, each.Harm)))
            where kind.Harm.IsGrave
            orderby kind.Harm.Origin
            group $"`{kind.Name}`" by kind.Harm into same
            select new[] { string.Join(", ", same), same.Key.Name, $"{$"{same.Key.Origin}".ToLowerInvariant()}: {same.Key.Condition}" };

        AssertCurrent("reference/guarantees.md", nameof(Harm), FormatTable(["problem or warning", "harm", "why it remains"], rows));
    }

    [Fact]
    public void Log_events_are_current()
    {
        var sections =
            from section in LogEventCatalogue.Sections
            let rows = section.Events.Select(static entry => new[] { FormatAnchor(entry.Name), entry.Level, entry.Meaning, entry.Fix })
            select $"## {section.Title}\n\n{FormatTable(["event", "level", "meaning", "fix"], rows)}";

        AssertCurrent("reference/log-events.md", nameof(LogEventCatalogue), string.Join('\n', sections));
    }

    private static string FormatAnchor(string name) => $"<a id=\"{name.ToLowerInvariant()}\"></a>`{name}`";
}
