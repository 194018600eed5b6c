using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.History;

/// <summary><c>mbr history</c>: shows the cluster's event history with times and reasons.</summary>
internal static class HistoryCommand
{
    /// <summary>Creates the <c>--also</c> option, which names further daemons whose history is merged in.</summary>
    public static Option<string[]> CreateExtraDaemonsOption() =>
        new("--also")
        {
            Description = "Also include the history of this daemon (Unix socket or https://HOST:PORT). Can be repeated. "
                + "An event seen by several nodes is shown once.",
            HelpName = "ADDRESS",
            DefaultValueFactory = static _ => [],
        };

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var since = new Option<string?>("--since")
        {
            Description = $"Show only events at or after this time. Examples: {TimeArgument.Examples}.",
            HelpName = "TIME",
        };
        var until = new Option<string?>("--until") { Description = "Show only events up to this time.", HelpName = "TIME" };
        var about = new Option<string?>("--about") { Description = "Show only events about this node or resource.", HelpName = "NAME" };
        var last = new Option<int>("--last")
        {
            Description = "Show the latest N events, 1 to 10000.",
            DefaultValueFactory = static _ => 50,
            HelpName = "N",
        };
        var all = new Option<bool>("--all")
        {
            Description = "Also show each failure of a crash loop, and each step of a move that took less than 5 s.",
        };
        var faults = new Option<bool>("--faults") { Description = "Show only failures, fencing, and the loss of nodes or quorum." };
        var also = CreateExtraDaemonsOption();
        return new Command(
            "history",
            "Show the node's event history with times and reasons: membership, quorum, links, resources and their downtime, "
            + "fencing, locks of lost nodes, configuration changes and operator commands.") { since, until, about, faults, last, all, also }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                var limit = OptionValues.RequireInRange(parse, last, 1, 10_000);
                var from = TimeArgument.Parse(host, "--since", parse.GetValue(since));
                var request = new GetHistoryRequest
                {
                    FromUnixMs = from,
                    ToUnixMs = TimeArgument.Parse(host, "--until", parse.GetValue(until), start: from),
                    About = parse.GetValue(about) ?? "",
                    OnlyFaults = parse.GetValue(faults),
                    AllTransitions = parse.GetValue(all),
                    FoldCrashLoops = !parse.GetValue(all) && !context.Json,
                    Last = (uint)limit + 1,   // Request one extra event to detect whether there are more.
                };
                var reader = new HistoryReader(context, parse.GetRequiredValue(also));
                var found = await reader.ReadAsync(request, cancellationToken);
                var history = found.Latest(limit);
                List<string> notes = [.. reader.Warnings, .. history.ClockWarnings];
                if (request.FromUnixMs > 0 && found.Events.Count > limit)
                    notes.Add($"earlier events are not shown; use --last {Math.Min(10 * limit, 10_000)} to see more");
                context.WriteResult(
                    () => new HistoryJson(history.Nodes[0], history.Events.Select(HistoryEventJson.From), notes),
                    () =>
                    {
                        var screen = new Screen(host.Terminal);
                        if (history.Events.Count == 0)
                            screen.AddLine(new StyledSpan(
                                $" {string.Join(", ", history.Nodes)} {(history.Nodes.Count == 1 ? "has" : "have")} no matching events."));
                        new HistoryFormatter(host).AddTo(screen, history);
                        foreach (var note in notes)
                            screen.AddLine(
                                3, new StyledSpan($" {TerminalSymbols.ForTerminal(host.Terminal).Triangle} {note}", TextStyle.Warning));
                        return screen;
                    });
                return ExitCode.Ok;
            });
    }
}
