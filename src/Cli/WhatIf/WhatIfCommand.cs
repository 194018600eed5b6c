using System.CommandLine;
using System.Text.Json;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.WhatIf;

/// <summary><c>mbr whatif</c>: what would become of the cluster, by its own rules on a copy. Exits 0 when all goes on, 1 when a service would stay down, 2 without quorum.</summary>
internal static class WhatIfCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var words = new Argument<string[]>("WHAT") { Description = $"{SuppositionText.Forms}; several with commas between them.", Arity = ArgumentArity.OneOrMore };
        var svg = new Option<string?>("--svg") { Description = "Also draw it, before and after, into this file.", HelpName = "FILE" };
        return new Command("whatif", "Tell what would happen, by the cluster's own rules, and change nothing. Exits 0 when all goes on, 1 when a service would stay down, 2 when this side would have no quorum.") { words, svg }.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
            var supposed = SuppositionText.ReadAll(parse.GetRequiredValue(words), table);
            var then = await context.WithinTimeoutAsync("asking what if", token => daemon.WhatIf.SimulateAsync(supposed.Select(static each => each.Question), token), cancellationToken);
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
            var rows = new Table("RESOURCE", "NOW", "THEN", "SILENT", "WHY");
            foreach (var change in then.Changes)
                rows.Row(new Span(change.Name), new Span(text.NameOf(change.From) ?? "-"), new Span(text.NameOf(change.To) ?? "nowhere", change.To == 0 ? Tone.Warning : Tone.Normal), new Span(Silent(change)), new Span(change.Reason.TrimEnd('.'), Tone.Dim));
            rows.WriteTo(screen);
        }

        screen.Line();
        screen.Line(new Span(" Nothing has been changed.", Tone.Dim));
        var commands = supposed.Select(static each => each.Command).OfType<string>().ToList();
        if (commands.Count < supposed.Count) return screen;
        foreach (var command in commands) screen.Line(new Span(" Do it: "), new Span(command, isWhole: true));
        foreach (var undo in supposed.Reverse().Select(static each => each.Undo).OfType<string>()) screen.Line(new Span(" Undo it: "), new Span(undo, isWhole: true));
        return screen;
    }

    private static string Result(SimulateResponse then)
    {
        if (!then.Quorate) return "Everything stops on this side: it would have no quorum.";
        var (down, moved) = (then.Changes.Count(static change => change.To == 0 && change.NeedsOperator), then.Changes.Count(static change => change.To != 0 && change.From != 0));
        var started = then.Changes.Count(static change => change.To != 0 && change.From == 0);
        if (then.Changes.Count == 0) return "Nothing moves.";
        var parts = new[] { Count(moved, "moves", "move"), Count(started, "starts", "start"), Count(down, "stays down until somebody acts", "stay down until somebody acts"), Count(then.Changes.Count - moved - started - down, "stops", "stop") }.Where(static part => part.Length > 0);
        return $"{string.Join(", ", parts)}.";
    }

    private static string Count(int services, string one, string many) => services switch { 0 => "", 1 => $"1 service {one}", _ => $"{services} services {many}" };

    private static string Silent(SupposedChange change) => change switch
    {
        { To: 0 } => "stays down",
        { From: 0 } => "-",
        { SilentMs: 0 } => "its stop and start",
        _ when change.SilentMaxMs > change.SilentMs => $"{Duration(change.SilentMs)} to {Duration(change.SilentMaxMs)} and its start",
        _ => $"{Duration(change.SilentMs)} and its start",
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
