using System.CommandLine;
using Membership.Text;

namespace Membership.Cli.Help;

/// <summary><c>mbr explain</c>: explains an mbr error code, a log event or a cluster problem. Works without a daemon.</summary>
internal static class ExplainCommand
{
    /// <summary>Builds <c>mbr explain</c>.</summary>
    public static Command Create(CliHost host)
    {
        var code = new Argument<string?>("CODE")
        {
            Description = "An error code (MB1203), a log event number (1014) or a problem ID (node-lost:n3).",
            Arity = ArgumentArity.ZeroOrOne,
            HelpName = "CODE",
        };
        code.CompletionSources.Add(static _ =>
            ErrorCatalogue.All.Select(static entry => entry.Code)
                .Concat(ProblemKind.All.Select(static row => row.Name))
                .Select(static key => new System.CommandLine.Completions.CompletionItem(key)));
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command(
            "explain", "Explain an error code, log event or problem, and how to fix it. Without a code, list all errors.") { code, json };
        command.SetAction(parse =>
        {
            if (parse.GetValue(code) is { } query) Explain(host, query, parse.GetValue(json));
            else ListErrors(host, parse.GetValue(json));
            return ExitCode.Ok;
        });
        return command;
    }

    // The log prints event numbers in brackets. A bare number is looked up as a log event first, then as an error code without "MB".
    private static void Explain(CliHost host, string query, bool isJson)
    {
        var key = query.Trim('[', ']');
        var error = ErrorCatalogue.All.FirstOrDefault(
            entry => entry.Code.Equals(key, StringComparison.OrdinalIgnoreCase) || entry.Code == $"MB{key}");
        var logEvent = Find(LogEventCatalogue.All, key);
        if (isJson && logEvent is not null && error is not null)
            host.Out.WriteLine(JsonText.Format(
                new ErrorAndEventExplanationJson(ErrorExplanationJson.From(error), key, logEvent.Level, logEvent.Meaning, logEvent.Fix)));
        else if (logEvent is not null)
            PrintEntry(
                "event", key, logEvent, error is null ? "" : $"\n  (for the unrelated error {error.Code}, run: mbr explain {error.Code})");
        else if (Find(ProblemKind.All.Select(DocumentationEntry.From), key.Split(':')[0]) is { } problem)
            PrintEntry("problem", problem.Name, problem, $"\n  harm: {problem.Harm}");
        else if (Find(WarningKind.All.Select(DocumentationEntry.From), key) is { } warning)
            PrintEntry("warning", key, warning, $"\n  harm: {warning.Harm}");
        else if (error is not null)
            host.Out.WriteLine(
                isJson
                    ? JsonText.Format(ErrorExplanationJson.From(error))
                    : $"{error.Code} {error.Message}\n  exit code: {error.ExitCode} ({ExitCode.Describe(error.ExitCode)})\n"
                      + $"  cause: {error.Cause}\n  fix: {error.Fix}");
        else
            throw new CliException(ErrorCatalogue.UnknownErrorCode, ("code", query));

        void PrintEntry(string kind, string name, DocumentationEntry row, string suffix) => host.Out.WriteLine(isJson
            ? JsonText.Format(kind == "event"
                ? new EventExplanationJson(name, row.Level, row.Meaning, row.Fix)
                : new ProblemExplanationJson(name, row.Level, row.Meaning, row.Fix, row.Harm))
            : $"{kind} {name}: {row.Meaning}\n  level: {row.Level}{(row.Fix.Length > 0 ? $"\n  fix: {row.Fix}" : "")}{suffix}");
    }

    private static DocumentationEntry? Find(IEnumerable<DocumentationEntry> rows, string name) =>
        rows.FirstOrDefault(row => row.Name == name)?.ToPlainText();

    private static void ListErrors(CliHost host, bool isJson)
    {
        if (isJson)
        {
            host.Out.WriteLine(JsonText.Format(new ErrorListJson(ErrorCatalogue.All.Select(ErrorExplanationJson.From))));
            return;
        }
        var table = new Table("CODE", "EXIT", "SENTENCE");
        foreach (var entry in ErrorCatalogue.All)
            table.AddRow(
                new StyledSpan(entry.Code), new StyledSpan(entry.ExitCode.ToString(System.Globalization.CultureInfo.InvariantCulture)),
                new StyledSpan(entry.Message));
        table.ToScreen(host.Terminal with { Width = Terminal.UnlimitedWidth }).WriteTo(host.Out); // Never drop the message column.
    }
}
