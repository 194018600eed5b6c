using System.CommandLine;
using Membership.Cli.Configuration;

namespace Membership.Cli.Checks;

/// <summary><c>mbr doctor</c>: diagnoses common faults and suggests fixes. Exits 7 on warnings and 2 on critical findings.</summary>
internal static class DoctorCommand
{
    /// <summary>The terminal column at which the text of a finding starts.</summary>
    private const int TextColumn = 26;

    /// <summary>Builds <c>mbr doctor</c>.</summary>
    public static Command Create(CliHost host)
    {
        var file = new Option<string>("--config")
        {
            Description = "The configuration file.",
            HelpName = "FILE",
            DefaultValueFactory = static _ => ConfigCommands.DefaultFile,
        };
        var node = new Option<string?>("--node")
        {
            Description = "The name of this node in the configuration (default: the daemon's node name, or the host name).",
            HelpName = "NAME",
        };
        var state = new Option<string>("--state-dir")
        {
            Description = "The daemon's state directory.",
            HelpName = "DIR",
            DefaultValueFactory = static _ => "/var/lib/membership",
        };
        var command = new Command(
            "doctor",
            "Check the configuration, key, ports, state directory, clock, links, versions and quorum, and suggest fixes. "
            + "Also works without a running daemon. Exits 7 on warnings, 2 if something is broken.")
        {
            file, node, state,
        };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var options = new DoctorOptions(parse.GetRequiredValue(file), parse.GetValue(node), parse.GetRequiredValue(state));
            var isSocketSpecified = context.SocketOption is not null || host.GetEnvironmentVariable("MBR_SOCKET") is { Length: > 0 };
            var findings = await new Doctor(context, options).RunChecksAsync(isSocketSpecified, cancellationToken);
            context.WriteResult(
                () => new DoctorJson(GetExitCode(findings), findings.Select(DoctorFindingJson.From)), () => Draw(findings, host.Terminal));
            return GetExitCode(findings);
        });
    }

    private static int GetExitCode(IReadOnlyList<DoctorFinding> findings) => findings.Max(static finding => finding.State) switch
    {
        CheckState.Critical => ExitCode.NotQuorate,
        CheckState.Warning => ExitCode.Degraded,
        _ => ExitCode.Ok,
    };

    private static Screen Draw(IReadOnlyList<DoctorFinding> findings, Terminal terminal)
    {
        var symbols = TerminalSymbols.ForTerminal(terminal);
        var screen = new Screen(terminal);
        foreach (var finding in findings)
        {
            var (symbol, label, tone) = finding.State switch
            {
                CheckState.Ok => (symbols.Dot, "ok", TextStyle.Good),
                CheckState.Warning => (symbols.Triangle, "warning", TextStyle.Warning),
                CheckState.Critical => (symbols.Cross, "broken", TextStyle.Bad),
                _ => ("?", "skipped", TextStyle.Dim),
            };
            screen.AddLine(
                TextColumn, new StyledSpan($" {symbol} {label,-9}", tone), new StyledSpan($"{finding.Check,-13} {finding.Text}"));
            if (finding.Fix.Length > 0)
                screen.AddLine(new StyledSpan($"{"",TextColumn}{symbols.Corner} {finding.Fix}"));
        }
        var (broken, warnings) = (findings.Count(static each => each.State == CheckState.Critical),
            findings.Count(static each => each.State == CheckState.Warning));
        screen.AddLine(new StyledSpan(
            $" {broken} broken, {warnings} warnings, {findings.Count(static each => each.State is null)} skipped", TextStyle.Dim));
        return screen;
    }
}
