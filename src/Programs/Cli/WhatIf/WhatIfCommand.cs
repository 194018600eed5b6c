using System.CommandLine;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary>
/// <c>mbr whatif</c>: simulates failures or changes by running the cluster's own logic on a copy of its state. Exits 0 if service
/// continues, 1 if a service would stay down, and 2 if quorum would be lost.
/// </summary>
internal static class WhatIfCommand
{
    /// <summary>Builds <c>mbr whatif</c>.</summary>
    public static Command Create(CliHost host)
    {
        var words = new Argument<string[]>("WHAT")
        {
            Description = $"The event to simulate: {WhatIfEvent.Syntax}. Separate several events with commas.",
            Arity = ArgumentArity.OneOrMore,
        };
        var svg =
            new Option<string?>("--svg") { Description = "Also write a before-and-after diagram to this SVG file.", HelpName = "FILE" };
        return new Command(
            "whatif",
            "Simulate a failure or change with the cluster's own logic, without changing anything. "
            + "Exits 0 if service continues, 1 if a service would stay down, 2 if this partition would lose quorum.") { words, svg }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
                var events = WhatIfEvent.ParseAll(parse.GetRequiredValue(words), table);
                var simulation = await context.WithinTimeoutAsync(
                    "running the simulation", token => daemon.WhatIf.SimulateAsync(events.Select(static each => each.Request), token),
                    cancellationToken);
                if (simulation.Refusal.Length == 0) events = [.. events.Select(each => each.WithAdvice(simulation.HowToApply))];
                if (parse.GetValue(svg) is { } file)
                    NewFile.Write(file, new BeforeAfterDiagram(table, simulation, FormatTitle(events)).Draw(), NewFile.PublicMode);
                context.WriteResult(() => SimulationJson.From(events, simulation, new ResourceFormatter(table)), () =>
                    Draw(host.Terminal, events, simulation, new ResourceFormatter(table)));
                return !simulation.Quorate ? ExitCode.NotQuorate
                    : simulation.Changes.Any(static change => change.NeedsOperator) ? ExitCode.Failed
                    : ExitCode.Ok;
            });
    }

    private static string FormatTitle(IReadOnlyList<WhatIfEvent> events) => string.Join(", and ", events.Select(static each => each.Title));

    private static Screen Draw(Terminal terminal, IReadOnlyList<WhatIfEvent> events, SimulateResponse simulation, ResourceFormatter text)
    {
        var screen = new Screen(terminal);
        var bar = TerminalSymbols.ForTerminal(terminal).Bar;
        screen.AddLine(new StyledSpan($" What if {FormatTitle(events)}?"));
        screen.AddLine(new StyledSpan(
            $" {bar} {Summarize(simulation)}",
            !simulation.Quorate ? TextStyle.Bad
                : simulation.Changes.Any(static change => change.NeedsOperator) ? TextStyle.Warning
                : TextStyle.Good));
        screen.AddLine(new StyledSpan($" {bar} {simulation.QuorumReason.TrimEnd('.')}."));
        foreach (var note in simulation.Notes) screen.AddLine(new StyledSpan($" {bar} {note}"));
        if (simulation.NextFailure.Length > 0)
            screen.AddLine(
                new StyledSpan($" {bar} After that: {char.ToLowerInvariant(simulation.NextFailure[0])}{simulation.NextFailure[1..]}"));
        if (simulation.Changes.Count > 0)
        {
            screen.AddLine();
            var rows = new Table("RESOURCE", "NOW", "THEN", "DOWNTIME", "WHY");
            foreach (var change in simulation.Changes)
                rows.AddRow(
                    new StyledSpan(change.Name), new StyledSpan(text.GetNodeName(change.From) ?? "-"),
                    new StyledSpan(text.GetNodeName(change.To) ?? "nowhere", change.To == 0 ? TextStyle.Warning : TextStyle.Normal),
                    new StyledSpan(FormatDowntime(change)), new StyledSpan(change.Reason.TrimEnd('.'), TextStyle.Dim));
            rows.WriteTo(screen);
        }

        screen.AddLine();
        screen.AddLine(new StyledSpan(" Nothing has been changed.", TextStyle.Dim));
        var commands = events.Select(static each => each.Command).OfType<string>().ToList();
        if (commands.Count < events.Count) return screen;
        foreach (var command in commands) screen.AddLine(new StyledSpan(" To apply: "), new StyledSpan(command, noWrap: true));
        foreach (var undo in events.Reverse().Select(static each => each.UndoCommand).OfType<string>())
            screen.AddLine(new StyledSpan(" To undo: "), new StyledSpan(undo, noWrap: true));
        return screen;
    }

    private static string Summarize(SimulateResponse simulation)
    {
        if (!simulation.Quorate) return "This partition would have no quorum, so all its resources would stop.";
        var (down, moved) = (simulation.Changes.Count(static change => change.To == 0 && change.NeedsOperator),
            simulation.Changes.Count(static change => change.To != 0 && change.From != 0 && !IsRestart(change)));
        var restarted = simulation.Changes.Count(IsRestart);
        var started = simulation.Changes.Count(static change => change.To != 0 && change.From == 0);
        if (simulation.Changes.Count == 0) return "No resources move.";
        var parts = new[]
        {
            FormatServiceCount(moved, "moves", "move"), FormatServiceCount(restarted, "restarts", "restart"),
            FormatServiceCount(started, "starts", "start"),
            FormatServiceCount(down, "stays down until an operator intervenes", "stay down until an operator intervenes"),
            FormatServiceCount(simulation.Changes.Count - moved - restarted - started - down, "stops", "stop"),
        }
            .Where(static part => part.Length > 0);
        return $"{string.Join(", ", parts)}.";
    }

    private static bool IsRestart(SupposedChange change) => change.To != 0 && change.To == change.From;

    private static string FormatServiceCount(int services, string singular, string plural) =>
        services switch { 0 => "", 1 => $"1 service {singular}", _ => $"{services} services {plural}" };

    private static string FormatDowntime(SupposedChange change) => change switch
    {
        { To: 0 } => "stays down",
        { From: 0 } => "-",
        { SilentMs: 0 } => "stop + start time",
        _ when change.SilentMaxMs > change.SilentMs =>
            $"{FormatDuration(change.SilentMs)} to {FormatDuration(change.SilentMaxMs)} + start time",
        _ => $"{FormatDuration(change.SilentMs)} + start time",
    };

    private static string FormatDuration(long milliseconds) => DurationAndSizeText.FormatDuration(TimeSpan.FromMilliseconds(milliseconds));
}
