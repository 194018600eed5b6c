using System.CommandLine;
using System.Text.Json;
using Membership.Cli.Problems;
using Membership.Client;
using Membership.Daemon.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config reload</c>. Every member rereads its own file, and the new configuration becomes active once all files match.</summary>
internal static class ConfigReloadCommand
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromHours(24);
    private static readonly TimeSpan PollPace = TimeSpan.FromMilliseconds(200);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var wait = new Option<string>("--wait") { Description = "How long to wait for the new configuration to become active.", HelpName = "DURATION", DefaultValueFactory = static _ => "10s" };
        var command = new Command("reload", "Apply the configuration file on all nodes without a restart. Copy the same file to every node, then run this once on any node. Exits 78 if the file has errors, 6 if a node does not have the new file yet.") { wait };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = Values.Duration(parse, wait, TimeSpan.Zero, WaitMax);
            using var time = new CancellationTokenSource(limit, host.Time);
            // Extend the timeout, because the daemon responds only after all members have read their files.
            var patient = context with { Timeout = context.Timeout + limit };
            await using var daemon = await context.ConnectAsync(context.Socket, cancellationToken, options => options.CallTimeout = patient.Timeout + CommandContext.Slack);
            await CautionAsync(context, daemon, cancellationToken);
            var answer = await patient.WithinTimeoutAsync(
                "reading the configuration files",
                token => daemon.CallAsync("Reloading", call => daemon.Admin.ReloadAsync(new ReloadRequest { Apply = true, Everywhere = true }, call), token), cancellationToken);
            if (answer.Cluster is { } cluster)
                answer.Cluster = await UntilSettledAsync(context, daemon, cluster, time.Token, cancellationToken);
            Tell(context, answer, await StillWaitingAsync(context, daemon, answer, cancellationToken));
            await RequireInForceAsync(context, daemon, answer, limit, cancellationToken);
            return ExitCode.Ok;
        });
    }

    /// <summary>Does a dry run and prints any warning about the impact of the change before the change is applied.</summary>
    private static async Task CautionAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        var look = await context.WithinTimeoutAsync(
            "reading the configuration file", token => daemon.CallAsync("Reading", call => daemon.Admin.ReloadAsync(new ReloadRequest(), call), token), cancellationToken);
        if (look.Caution.Length > 0 && !context.Json) await context.Host.Error.WriteLineAsync(Escape.ForTerminal($"caution: {look.Caution}"));
    }

    private static async Task<GetConfigurationResponse> UntilSettledAsync(
        CommandContext context, MembershipClient daemon, GetConfigurationResponse cluster, CancellationToken time, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, time);
        var told = "";
        try
        {
            while (!cluster.Settled)
            {
                if (context.Host.ErrorIsWatched && !context.Json && cluster.State != told)
                    await context.Host.Error.WriteLineAsync(Escape.ForTerminal(told = cluster.State));
                await Task.Delay(PollPace, context.Host.Time, either.Token);
                cluster = await ConfigDiffCommand.ReadAsync(context, daemon, either.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The --wait time has elapsed. The last response describes what the cluster is still waiting for.
        }
        return cluster;
    }

    /// <summary>Finds changes from an earlier reload that still need a restart. The current reload no longer reports them as differences.</summary>
    private static async Task<IReadOnlyList<Problem>> StillWaitingAsync(CommandContext context, MembershipClient daemon, ReloadResponse answer, CancellationToken cancellationToken) =>
        answer.Cluster is { Settled: true } cluster && !answer.Differences.Any(static difference => difference.NeedsRestart)
            ? [.. FileProblems.Of(ProblemList.Of(await context.ReadStatusAsync(daemon, cancellationToken)), cluster).Where(static problem => ProblemList.KindOf(problem) == "restart-needed")]
            : [];

    private static void Tell(CommandContext context, ReloadResponse answer, IReadOnlyList<Problem> waiting) => context.Answer(
        json =>
        {
            json.WriteBoolean("applied", answer.Applied);
            json.WriteString("caution", answer.Caution);
            WriteMistakes(json, answer.Mistakes);
            ClusterFiles.WriteDifferences(json, answer.Differences);
            json.WriteObject("cluster", answer.Cluster, cluster => new ClusterFiles(context.Socket).WriteFields(json, cluster));
        },
        () =>
        {
            var screen = new Screen(context.Host.Terminal);
            foreach (var mistake in answer.Mistakes)
                screen.Line(new Span($"{PlaceOf(mistake)}: {mistake.Message}", Tone.Bad));
            if (answer.Mistakes.Count == 0)
                screen.Line(new Span(answer.Differences.Count == 0 ? "the file matches this daemon's active configuration" : "changes (active -> file):"));
            ClusterFiles.AddDifferences(screen, answer.Differences);
            if (answer.Cluster is { Settled: true } cluster)
                screen.Line(new Span($"{cluster.State.TrimEnd('.')}.", Tone.Good));
            foreach (var advice in RestartAdvice.Of(answer.Differences))
                screen.Line(new Span($"{advice}.", Tone.Warning));
            ClusterFiles.AddProblems(screen, waiting);
            return screen;
        });

    private static async Task RequireInForceAsync(CommandContext context, MembershipClient daemon, ReloadResponse answer, TimeSpan limit, CancellationToken cancellationToken)
    {
        if (answer.Mistakes is [var first, ..])
            throw new CliException(ErrorCatalogue.FileHasMistakes,
                ("count", Counted.Of(answer.Mistakes.Count, "error")), ("place", PlaceOf(first)), ("problem", first.Message.TrimEnd('.')));
        if (!answer.Applied)
            throw new CliException(ErrorCatalogue.ReloadRefused);
        if (answer.Cluster is null)
        {
            var status = await context.ReadStatusAsync(daemon, cancellationToken);
            throw new CliException(ErrorCatalogue.ReloadsKeysOnly, ("node", status.NodeName), ("version", status.Version));
        }
        if (!answer.Cluster.Settled)
            throw new CliException(ErrorCatalogue.ReloadUnderWay, ("limit", Durations.Format(limit)), ("state", answer.Cluster.State.TrimEnd('.')));
    }

    private static void WriteMistakes(Utf8JsonWriter json, IEnumerable<ConfigurationMistake> mistakes) => json.WriteObjects("mistakes", mistakes, mistake =>
    {
        json.WriteNumber("line", mistake.Line);
        json.WriteNumber("column", mistake.Column);
        json.WriteString("message", mistake.Message);
    });

    // Line 0 means that the error has no position, for example because the file could not be read.
    private static string PlaceOf(ConfigurationMistake mistake) => mistake.Line == 0 ? "in the whole file" : $"in line {mistake.Line}, column {mistake.Column}";
}
