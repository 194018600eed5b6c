using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.History;

/// <summary><c>mbr history</c>: what happened when, and why.</summary>
internal static class HistoryCommand
{
    /// <summary>Whose history is told, too.</summary>
    public static Option<string[]> Also() => new("--also") { Description = "Tell also what this daemon has seen, by its Unix socket or https://HOST:PORT; several times for several. What more than one has seen is told once.", HelpName = "ADDRESS", DefaultValueFactory = static _ => [] };

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var since = new Option<string?>("--since") { Description = $"Nothing earlier than this: {Moment.Forms}.", HelpName = "TIME" };
        var until = new Option<string?>("--until") { Description = "Nothing later than this.", HelpName = "TIME" };
        var about = new Option<string?>("--about") { Description = "Only what is about this node or resource.", HelpName = "NAME" };
        var last = new Option<int>("--last") { Description = "So many of the latest, 1 to 10000.", DefaultValueFactory = static _ => 50, HelpName = "N" };
        var also = Also();
        return new Command("history", "Tell what happened when, and why, as the asked node has seen it: members, quorum, links, services with their silence, locks of lost nodes, changed files, and what operators asked for.") { since, until, about, last, also }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var wanted = Values.Within(parse, last, 1, 10_000);
            var from = Moment.Read(host, "--since", parse.GetValue(since));
            var request = new GetHistoryRequest
            {
                FromUnixMs = from,
                ToUnixMs = Moment.Read(host, "--until", parse.GetValue(until), start: from),
                About = parse.GetValue(about) ?? "",
                Last = (uint)wanted + 1,   // whether there is more
            };
            var reader = new HistoryReader(context, parse.GetRequiredValue(also));
            var found = await reader.ReadAsync(request, cancellationToken);
            var history = found.Latest(wanted);
            List<string> notes = [.. reader.Silent, .. history.Clocks];
            if (request.FromUnixMs > 0 && found.Events.Count > wanted) notes.Add($"more happened before this; --last {Math.Min(10 * wanted, 10_000)} shows it");
            context.Answer(
                json =>
                {
                    json.WriteString("seen_by", history.Nodes[0]);
                    HistoryText.WriteEvents(json, history);
                    json.WriteArray("notes", notes, json.WriteStringValue);
                },
                () =>
                {
                    var screen = new Screen(host.Terminal);
                    if (history.Events.Count == 0) screen.Line(new Span($" {string.Join(", ", history.Nodes)} {(history.Nodes.Count == 1 ? "knows" : "know")} of nothing that happened then."));
                    new HistoryText(host).AddTo(screen, history);
                    foreach (var note in notes) screen.Line(3, new Span($" {Symbols.Of(host.Terminal).Triangle} {note}", Tone.Warning));
                    return screen;
                });
            return ExitCode.Ok;
        });
    }
}
