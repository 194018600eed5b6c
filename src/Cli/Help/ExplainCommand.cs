using System.CommandLine;
using System.Text.Json;

namespace Membership.Cli.Help;

/// <summary><c>mbr explain</c>: explains an mbr error code, a log event or a cluster problem. Works without a daemon.</summary>
internal static class ExplainCommand
{
    /// <summary>Builds <c>mbr explain</c>.</summary>
    public static Command Create(CliHost host)
    {
        var code = new Argument<string?>("CODE") { Description = "An error code (MB1203), a log event number (1014) or a problem ID (node-lost:n3).", Arity = ArgumentArity.ZeroOrOne, HelpName = "CODE" };
        code.CompletionSources.Add(static _ => ErrorCatalogue.All.Select(static entry => entry.Code).Concat(ManualRow.Problems.SelectMany(static row => row.Names)).Select(static word => new System.CommandLine.Completions.CompletionItem(word)));
        var json = new Option<bool>("--json") { Description = "Write JSON instead of text." };
        var command = new Command("explain", "Explain an error code, log event or problem, and how to fix it. Without a code, list all errors.") { code, json };
        command.SetAction(parse =>
        {
            if (parse.GetValue(code) is { } asked) One(host, asked, parse.GetValue(json));
            else List(host, parse.GetValue(json));
            return ExitCode.Ok;
        });
        return command;
    }

    // The log prints event numbers in brackets. A bare number is looked up as a log event first, then as an error code without "MB".
    private static void One(CliHost host, string asked, bool isJson)
    {
        var word = asked.Trim('[', ']');
        var error = ErrorCatalogue.All.FirstOrDefault(entry => entry.Code.Equals(word, StringComparison.OrdinalIgnoreCase) || entry.Code == $"MB{word}");
        var found = Find(ManualRow.Events, word);
        if (isJson && found is not null && error is not null)
            host.Out.WriteLine(JsonText.Object(json => WriteBoth(json, error, word, found)));
        else if (found is not null)
            Tell("event", word, found, error is null ? "" : $"\n  (for the unrelated error {error.Code}, run: mbr explain {error.Code})");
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
        table.ToScreen(host.Terminal with { Width = Terminal.UnlimitedWidth }).WriteTo(host.Out); // Never drop the message column.
    }

    /// <summary>Writes the JSON for a number that is both an error code and a log event. Scripts rely on the error's fields, so the event uses separate ones.</summary>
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
