using System.CommandLine;
using System.Text.Json;

namespace Membership.Cli.Help;

/// <summary><c>mbr explain</c>: an error of <c>mbr</c>, an event of the log or a problem of the cluster. Needs no daemon.</summary>
internal static class ExplainCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var code = new Argument<string?>("CODE") { Description = "As printed: an error (MB1203), the number of a line of the log (1014), or the id of a problem (node-lost:n3).", Arity = ArgumentArity.ZeroOrOne, HelpName = "CODE" };
        code.CompletionSources.Add(static _ => ErrorCatalogue.All.Select(static entry => entry.Code).Concat(ManualRow.Problems.SelectMany(static row => row.Names)).Select(static word => new System.CommandLine.Completions.CompletionItem(word)));
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command("explain", "Explain an error code, an event of the log or a problem: what it means and what to do. Without a code, list all errors.") { code, json };
        command.SetAction(parse =>
        {
            if (parse.GetValue(code) is { } asked) One(host, asked, parse.GetValue(json));
            else List(host, parse.GetValue(json));
            return ExitCode.Ok;
        });
        return command;
    }

    // The log has its numbers in brackets; a number alone is an event before it is an error without its letters.
    private static void One(CliHost host, string asked, bool isJson)
    {
        var word = asked.Trim('[', ']');
        var error = ErrorCatalogue.All.FirstOrDefault(entry => entry.Code.Equals(word, StringComparison.OrdinalIgnoreCase) || entry.Code == $"MB{word}");
        var found = Find(ManualRow.Events, word);
        if (isJson && found is not null && error is not null)
            host.Out.WriteLine(JsonText.Object(json => WriteBoth(json, error, word, found)));
        else if (found is not null)
            Tell("event", word, found, error is null ? "" : $"\n  (the error {error.Code} is something else: mbr explain {error.Code})");
        else if (Find(ManualRow.Problems, word.Split(':')[0]) is { } problem)
            Tell("problem", word.Split(':')[0], problem, "");
        else if (error is not null)
            host.Out.WriteLine(isJson ? JsonText.Object(json => Write(json, error)) : $"{error.Code} {error.Sentence}\n  exit code: {error.ExitCode} ({ExitCode.MeaningOf(error.ExitCode)})\n  cause: {error.Cause}\n  fix: {error.Fix}");
        else
            throw new CliException(ErrorCatalogue.NoSuchCode, ("code", asked));

        void Tell(string kind, string name, ManualRow row, string more) => host.Out.WriteLine(isJson
            ? JsonText.Object(json =>
            {
                json.WriteString(kind, name);
                json.WriteString("level", row.Level);
                json.WriteString("sentence", row.Meaning);
                json.WriteString("fix", row.Fix);
            })
            : $"{kind} {name}: {row.Meaning}\n  level: {row.Level}{(row.Fix.Length > 0 ? $"\n  fix: {row.Fix}" : "")}{more}");
    }

    private static ManualRow? Find(IReadOnlyList<ManualRow> rows, string name) => rows.FirstOrDefault(row => row.Names.Contains(name));

    private static void List(CliHost host, bool isJson)
    {
        if (isJson)
        {
            host.Out.WriteLine(JsonText.Object(static json => json.WriteObjects("errors", ErrorCatalogue.All, entry => Write(json, entry))));
            return;
        }
        var table = new Table("CODE", "EXIT", "SENTENCE");
        foreach (var entry in ErrorCatalogue.All)
            table.Row(new Span(entry.Code), new Span(entry.ExitCode.ToString(System.Globalization.CultureInfo.InvariantCulture)), new Span(entry.Sentence));
        table.ToScreen(host.Terminal with { Width = Terminal.UnlimitedWidth }).WriteTo(host.Out); // a sentence that is left out would explain nothing
    }

    /// <summary>A number that is both an error and a log event. Scripts rely on the error's fields, so the event gets its own.</summary>
    private static void WriteBoth(Utf8JsonWriter json, ErrorEntry error, string number, ManualRow logEvent)
    {
        Write(json, error);
        json.WriteString("event", number);
        json.WriteString("level", logEvent.Level);
        json.WriteString("event_sentence", logEvent.Meaning);
        json.WriteString("event_fix", logEvent.Fix);
    }

    private static void Write(Utf8JsonWriter json, ErrorEntry entry)
    {
        json.WriteString("code", entry.Code);
        json.WriteNumber("exit", entry.ExitCode);
        json.WriteString("sentence", entry.Sentence);
        json.WriteString("cause", entry.Cause);
        json.WriteString("fix", entry.Fix);
    }
}
