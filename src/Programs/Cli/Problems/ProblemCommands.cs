using System.CommandLine;
using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary><c>mbr problem</c>: lists the cluster's problems and lets an operator hide known ones temporarily.</summary>
internal static class ProblemCommands
{
    private static readonly TimeSpan HideDurationMax = TimeSpan.FromDays(30);

    /// <summary>Builds <c>problem list</c>.</summary>
    public static Command CreateListCommand(CliHost host) =>
        new Command("list", "List all problems with their IDs, and the impact of the next failure.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var status = await context.ReadStatusAsync(daemon, cancellationToken);
                var problems = ProblemList.FromStatus(status);
                context.WriteResult(
                    () => new ProblemListJson(problems.All.Select(ProblemJson.From), status.NextFailure),
                    () => Draw(problems, status, host));
                return ExitCode.Ok;
            });

    /// <summary>Builds <c>problem hide</c>.</summary>
    public static Command CreateHideCommand(CliHost host)
    {
        var id = CreateIdArgument();
        var duration = new Option<string>("--for")
        {
            Description = "How long to hide the problem (0: stop hiding it).",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "8h",
        };
        return new Command(
            "hide",
            "Hide a known problem temporarily on all nodes, so that status and checks report only new ones. "
            + "It remains visible as one dimmed line.") { id, duration }
            .WithDaemon(host, (context, parse, cancellationToken) =>
                SetHiddenAsync(
                    context, parse.GetRequiredValue(id), OptionValues.ParseDuration(parse, duration, TimeSpan.Zero, HideDurationMax),
                    cancellationToken));
    }

    /// <summary>Builds <c>problem show</c>.</summary>
    public static Command CreateShowCommand(CliHost host)
    {
        var id = CreateIdArgument();
        return new Command("show", "Stop hiding a problem.") { id }.WithDaemon(host, (context, parse, cancellationToken) =>
            SetHiddenAsync(context, parse.GetRequiredValue(id), TimeSpan.Zero, cancellationToken));
    }

    private static Argument<string> CreateIdArgument() =>
        new("ID") { Description = "The problem ID from mbr problem list, for example node-lost:n3." };

    private static async Task<int> SetHiddenAsync(CommandContext context, string id, TimeSpan duration, CancellationToken cancellationToken)
    {
        await using var daemon = await context.ConnectAsync(cancellationToken);
        var problem = await context.WithinTimeoutAsync(
            "hiding or unhiding the problem", token => daemon.Problems.SetHiddenAsync(id, duration, token), cancellationToken);
        var until = new ProblemFormatter(context.Host.Time.GetLocalNow()).FormatHiddenUntil(problem);
        context.WriteResult(
            () => ProblemJson.From(problem),
            problem.HiddenMs > 0
                ? $"{problem.Id} is hidden until {until} (undo with mbr problem show {problem.Id})"
                : $"{problem.Id} is not hidden");
        return ExitCode.Ok;
    }

    private static Screen Draw(ProblemList problems, GetStatusResponse status, CliHost host)
    {
        var screen = new Screen(host.Terminal);
        if (!problems.Visible.Any())
            screen.AddLine(
                new StyledSpan($" {TerminalSymbols.ForTerminal(host.Terminal).Dot} "), new StyledSpan("no problems", TextStyle.Good),
                new StyledSpan(problems.All.Count > 0 ? " except hidden ones" : ""));
        new ProblemFormatter(host.Time.GetLocalNow()).AddTo(screen, problems, showIds: true);
        if (status.NextFailure.Length > 0) screen.AddLine(new StyledSpan($"   {status.NextFailure}"));
        return screen;
    }
}
