using System.CommandLine;
using System.Text.Json;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary><c>mbr whatif</c>: simulates failures or changes by running the cluster's own logic on a copy of its state. Exits 0 if service continues, 1 if a service would stay down, and 2 if quorum would be lost.</summary>
internal static class WhatIfCommand
{
    /// <summary>Builds <c>mbr whatif</c>.</summary>
    public static Command Create(CliHost host)
    {
        var words = new Argument<string[]>("WHAT") { Description = $"The event to simulate: {SuppositionText.Forms}. Separate several events with commas.", Arity = ArgumentArity.OneOrMore };
        var svg = new Option<string?>("--svg") { Description = "Also write a before-and-after diagram to this SVG file.", HelpName = "FILE" };
        return new Command("whatif", "Simulate a failure or change with the cluster's own logic, without changing anything. Exits 0 if service continues, 1 if a service would stay down, 2 if this partition would lose quorum.") { words, svg }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var supposed = SuppositionText.ReadAll(parse.GetRequiredValue(words), table);
            var then = await context.WithinTimeoutAsync("running the simulation", token => daemon.WhatIf.SimulateAsync(supposed.Select(static each => each.Question), token), cancellationToken);
            if (parse.GetValue(svg) is { } file) NewFile.Write(file, new BeforeAndAfter(table, then, Title(supposed)).Draw(), NewFile.Public);
            context.Answer(json => Write(json, supposed, then, new ResourceText(table)), () => Draw(host.Terminal, supposed, then, new ResourceText(table)));
            return !then.Quorate ? ExitCode.NotQuorate : then.Changes.Any(static change => change.NeedsOperator) ? ExitCode.Failed : ExitCode.Ok;
        });
    }

    private static string Title(IReadOnlyList<SuppositionText> supposed) => string.Join(", and ", supposed.Select(static each => each.Title));

    private static Screen Draw(Terminal terminal, IReadOnlyList<SuppositionText> supposed, SimulateResponse then, ResourceText text)
    {
        var screen = new Screen(terminal);
        var bar = Symbols.Of(terminal).Bar;
        screen.Line(new Span($" What if {Title(supposed)}?"));
        screen.Line(new Span($" {bar} {Result(then)}", !then.Quorate ? Tone.Bad : then.Changes.Any(static change => change.NeedsOperator) ? Tone.Warning : Tone.Good));
        screen.Line(new Span($" {bar} {then.QuorumReason.TrimEnd('.')}."));
        foreach (var note in then.Notes) screen.Line(new Span($" {bar} {note}"));
        if (then.NextFailure.Length > 0) screen.Line(new Span($" {bar} After that: {char.ToLowerInvariant(then.NextFailure[0])}{then.NextFailure[1..]}"));
        if (then.Changes.Count > 0)
        {
            screen.Line();
            var rows = new Table("RESOURCE", "NOW", "THEN", "DOWNTIME", "WHY");
            foreach (var change in then.Changes)
                rows.Row(new Span(change.Name), new Span(text.NameOf(change.From) ?? "-"), new Span(text.NameOf(change.To) ?? "nowhere", change.To == 0 ? Tone.Warning : Tone.Normal), new Span(Silent(change)), new Span(change.Reason.TrimEnd('.'), Tone.Dim));
            rows.WriteTo(screen);
        }

        screen.Line();
        screen.Line(new Span(" Nothing has been changed.", Tone.Dim));
        var commands = supposed.Select(static each => each.Command).OfType<string>().ToList();
        if (commands.Count < supposed.Count) return screen;
        foreach (var command in commands) screen.Line(new Span(" To apply: "), new Span(command, isWhole: true));
        foreach (var undo in supposed.Reverse().Select(static each => each.Undo).OfType<string>()) screen.Line(new Span(" To undo: "), new Span(undo, isWhole: true));
        return screen;
    }

    private static string Result(SimulateResponse then)
    {
        if (!then.Quorate) return "This partition would have no quorum, so all its resources would stop.";
        var (down, moved) = (then.Changes.Count(static change => change.To == 0 && change.NeedsOperator), then.Changes.Count(static change => change.To != 0 && change.From != 0));
        var started = then.Changes.Count(static change => change.To != 0 && change.From == 0);
        if (then.Changes.Count == 0) return "No resources move.";
        var parts = new[] { Count(moved, "moves", "move"), Count(started, "starts", "start"), Count(down, "stays down until an operator intervenes", "stay down until an operator intervenes"), Count(then.Changes.Count - moved - started - down, "stops", "stop") }.Where(static part => part.Length > 0);
        return $"{string.Join(", ", parts)}.";
    }

    private static string Count(int services, string one, string many) => services switch { 0 => "", 1 => $"1 service {one}", _ => $"{services} services {many}" };

    private static string Silent(SupposedChange change) => change switch
    {
        { To: 0 } => "stays down",
        { From: 0 } => "-",
        { SilentMs: 0 } => "stop + start time",
        _ when change.SilentMaxMs > change.SilentMs => $"{Duration(change.SilentMs)} to {Duration(change.SilentMaxMs)} + start time",
        _ => $"{Duration(change.SilentMs)} + start time",
    };

    private static string Duration(long milliseconds) => Durations.Format(TimeSpan.FromMilliseconds(milliseconds));

    private static void Write(Utf8JsonWriter json, IReadOnlyList<SuppositionText> supposed, SimulateResponse then, ResourceText text)
    {
        json.WriteObjects("supposed", supposed, each =>
        {
            json.WriteString("title", each.Title);
            json.WriteString("command", each.Command);
            json.WriteString("undo", each.Undo);
        });
        json.WriteStartObject("quorum");
        json.WriteBoolean("quorate", then.Quorate);
        json.WriteNumber("votes", then.Votes);
        json.WriteNumber("needed", then.VotesNeeded);
        json.WriteNumber("expected", then.VotesExpected);
        json.WriteString("reason", then.QuorumReason);
        json.WriteEndObject();
        json.WriteArray("members", then.Members, member => json.WriteStringValue(text.NameOf(member)));
        json.WriteObjects("changes", then.Changes, change =>
        {
            json.WriteString("name", change.Name);
            json.WriteString("from", text.NameOf(change.From));
            json.WriteString("to", text.NameOf(change.To));
            json.WriteString("reason", change.Reason);
            json.WriteNumber("silent_ms", change.SilentMs);
            json.WriteNumber("silent_max_ms", change.SilentMaxMs);
            json.WriteBoolean("needs_operator", change.NeedsOperator);
        });
        json.WriteArray("notes", then.Notes, json.WriteStringValue);
        json.WriteString("next_failure", then.NextFailure);
        json.WriteNumber("era", then.Era);
        json.WriteNumber("place", then.Place);
    }
}
