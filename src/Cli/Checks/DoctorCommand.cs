using System.CommandLine;
using System.Text.Json;
using Membership.Cli.Configuration;

namespace Membership.Cli.Checks;

/// <summary><c>mbr doctor</c>: diagnoses common faults and suggests fixes. Exits 7 on warnings and 2 on critical findings.</summary>
internal static class DoctorCommand
{
    /// <summary>The terminal column at which the text of a finding starts.</summary>
    private const int TextAt = 26;

    /// <summary>Builds <c>mbr doctor</c>.</summary>
    public static Command Create(CliHost host)
    {
        var file = new Option<string>("--config") { Description = "The configuration file.", HelpName = "FILE", DefaultValueFactory = static _ => ConfigCommands.DefaultFile };
        var node = new Option<string?>("--node") { Description = "The name of this node in the configuration (default: the daemon's node name, or the host name).", HelpName = "NAME" };
        var state = new Option<string>("--state-dir") { Description = "The daemon's state directory.", HelpName = "DIR", DefaultValueFactory = static _ => "/var/lib/membership" };
        var command = new Command("doctor", "Check the configuration, key, ports, state directory, clock, links, versions and quorum, and suggest fixes. Also works without a running daemon. Exits 7 on warnings, 2 if something is broken.")
        {
            file, node, state,
        };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var places = new DoctorPlaces(parse.GetRequiredValue(file), parse.GetValue(node), parse.GetRequiredValue(state));
            var socketIsNamed = context.SocketOption is not null || host.Environment("MBR_SOCKET") is { Length: > 0 };
            var findings = await new Doctor(context, places).ExamineAsync(socketIsNamed, cancellationToken);
            context.Answer(json => Write(json, findings), () => Draw(findings, host.Terminal));
            return ExitCodeOf(findings);
        });
    }

    private static int ExitCodeOf(IReadOnlyList<Finding> findings) => findings.Max(static finding => finding.State) switch
    {
        CheckState.Critical => ExitCode.NotQuorate,
        CheckState.Warning => ExitCode.Degraded,
        _ => ExitCode.Ok,
    };

    private static Screen Draw(IReadOnlyList<Finding> findings, Terminal terminal)
    {
        var symbols = Symbols.Of(terminal);
        var screen = new Screen(terminal);
        foreach (var finding in findings)
        {
            var (symbol, word, tone) = finding.State switch
            {
                CheckState.Ok => (symbols.Dot, "ok", Tone.Good),
                CheckState.Warning => (symbols.Triangle, "warning", Tone.Warning),
                CheckState.Critical => (symbols.Cross, "broken", Tone.Bad),
                _ => ("?", "skipped", Tone.Dim),
            };
            screen.Line(TextAt, new Span($" {symbol} {word,-9}", tone), new Span($"{finding.Check,-13} {finding.Text}"));
            if (finding.Fix.Length > 0)
                screen.Line(new Span($"{"",TextAt}{symbols.Corner} {finding.Fix}"));
        }
        var (broken, warnings) = (findings.Count(static each => each.State == CheckState.Critical), findings.Count(static each => each.State == CheckState.Warning));
        screen.Line(new Span($" {broken} broken, {warnings} warnings, {findings.Count(static each => each.State is null)} skipped", Tone.Dim));
        return screen;
    }

    private static void Write(Utf8JsonWriter json, IReadOnlyList<Finding> findings)
    {
        json.WriteNumber("exit", ExitCodeOf(findings));
        json.WriteObjects("findings", findings, finding =>
        {
            json.WriteString("check", finding.Check);
            json.WriteString("state", finding.State is { } state ? CheckResult.WordOf(state) : "skipped");
            json.WriteString("text", finding.Text);
            json.WriteString("fix", finding.Fix);
        });
    }
}
