using System.CommandLine;
using Membership.Cli.Problems;
using Membership.Client;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>
/// Implements <c>mbr config reload</c>. Every member rereads its own file, and the new configuration becomes active once all files match.
/// </summary>
internal static class ConfigReloadCommand
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromHours(24);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var wait = new Option<string>("--wait")
        {
            Description = "How long to wait for the new configuration to become active.",
            HelpName = "DURATION",
            DefaultValueFactory = static _ => "10s",
        };
        var command = new Command(
            "reload",
            "Apply the configuration file on all nodes without a restart. Copy the same file to every node, "
            + "then run this once on any node. Exits 78 if the file has errors, 6 if a node does not have the new file yet.") { wait };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var limit = OptionValues.ParseDuration(parse, wait, TimeSpan.Zero, WaitMax);
            using var deadline = new CancellationTokenSource(limit, host.Time);
            // Extend the timeout, because the daemon responds only after all members have read their files.
            var longTimeoutContext = context with { Timeout = context.Timeout + limit };
            await using var daemon = await context.ConnectAsync(context.Socket, cancellationToken, options =>
                options.CallTimeout = longTimeoutContext.Timeout + CommandContext.TimeoutMargin);
            await PrintImpactWarningAsync(context, daemon, cancellationToken);
            var response = await longTimeoutContext.WithinTimeoutAsync(
                "reading the configuration files",
                token => daemon.CallAsync(
                    "Reloading", call => daemon.RawAdminService.ReloadAsync(new ReloadRequest { Apply = true, Everywhere = true }, call),
                    token),
                cancellationToken);
            if (response.Cluster is { } cluster)
                response.Cluster = await WaitUntilSettledAsync(context, daemon, cluster, deadline.Token, cancellationToken);
            PrintResult(context, response, await FindPendingRestartsAsync(context, daemon, response, cancellationToken));
            ThrowUnlessCommitted(response, context.Socket, limit);
            return ExitCode.Ok;
        });
    }

    /// <summary>Does a dry run and prints any warning about the impact of the change before the change is applied.</summary>
    private static async Task PrintImpactWarningAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        var dryRun = await context.WithinTimeoutAsync(
            "reading the configuration file",
            token => daemon.CallAsync("Reading", call => daemon.RawAdminService.ReloadAsync(new ReloadRequest(), call), token),
            cancellationToken);
        if (dryRun.Caution.Length > 0 && !context.Json)
            await context.Host.Error.WriteLineAsync(Escape.ForTerminal($"caution: {dryRun.Caution}"));
    }

    private static async Task<GetConfigurationResponse> WaitUntilSettledAsync(
        CommandContext context,
        MembershipClient daemon,
        GetConfigurationResponse cluster,
        CancellationToken deadline,
        CancellationToken cancellationToken)
    {
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, deadline);
        var lastPrintedState = "";
        try
        {
            while (!cluster.Settled)
            {
                if (context.Host.ErrorIsTerminal && !context.Json && cluster.State != lastPrintedState)
                    await context.Host.Error.WriteLineAsync(Escape.ForTerminal(lastPrintedState = cluster.State));
                await Task.Delay(PollInterval, context.Host.Time, linked.Token);
                cluster = await ConfigDiffCommand.ReadAsync(context, daemon, linked.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // The --wait time has elapsed. The last response describes what the cluster is still waiting for.
        }
        return cluster;
    }

    /// <summary>
    /// Finds changes from an earlier reload that still need a restart. The current reload no longer reports them as differences.
    /// </summary>
    private static async Task<IReadOnlyList<Problem>> FindPendingRestartsAsync(
        CommandContext context, MembershipClient daemon, ReloadResponse response, CancellationToken cancellationToken) =>
        response.Cluster is { Settled: true } cluster && !response.Differences.Any(static difference => difference.NeedsRestart)
            ?
            [
                .. ConfigurationFileProblems
                    .FindNotShownInDiff(ProblemList.FromStatus(await context.ReadStatusAsync(daemon, cancellationToken)), cluster)
                    .Where(static problem => ProblemList.GetKind(problem) == "restart-needed"),
            ]
            : [];

    private static void PrintResult(CommandContext context, ReloadResponse response, IReadOnlyList<Problem> pendingRestarts) =>
        context.WriteResult(
            () => ReloadJson.From(response, context.Socket),
            () =>
            {
                var screen = new Screen(context.Host.Terminal);
                foreach (var error in response.Mistakes.Where(static each => each.Kind != MistakeKind.PendingEdit))
                    screen.AddLine(new StyledSpan($"{FormatLocation(error)}: {error.Message}", TextStyle.Bad));
                if (response.Mistakes.Count == 0)
                    screen.AddLine(new StyledSpan(
                        response.Differences.Count == 0
                            ? "the file matches this daemon's active configuration"
                            : "changes (active -> file):"));
                ConfigurationDiffFormatter.AddDifferences(screen, response.Differences);
                if (response.Cluster is { Settled: true } cluster)
                    screen.AddLine(new StyledSpan($"{cluster.State.TrimEnd('.')}.", TextStyle.Good));
                foreach (var advice in RestartAdvice.ListInstructions(response.Differences))
                    screen.AddLine(new StyledSpan($"{advice}.", TextStyle.Warning));
                ConfigurationDiffFormatter.AddProblems(screen, pendingRestarts);
                return screen;
            });

    private static void ThrowUnlessCommitted(ReloadResponse response, string socket, TimeSpan limit)
    {
        if (response.Mistakes is [{ Kind: MistakeKind.PendingEdit }, ..])
            throw new CliException(ErrorCatalogue.ReloadOfPendingEdit, ("remedy", ApplyAdvice.ForOwnFile(response)));
        if (response.Mistakes is [var first, ..])
            throw new CliException(ErrorCatalogue.InvalidConfiguration,
                ("count", Plural.Format(response.Mistakes.Count, "error")), ("place", FormatLocation(first)),
                ("problem", first.Message.TrimEnd('.')), ("remedy", ApplyAdvice.AfterError(first.Kind, response.HowToApply)));
        if (!response.Applied)
            throw new CliException(ErrorCatalogue.ReloadRefused);
        if (response.Cluster is null)
            throw new CliException(ErrorCatalogue.InvalidResponse, ("socket", socket), ("detail", "a reload without the cluster's state"));
        if (!response.Cluster.Settled)
            throw new CliException(
                ErrorCatalogue.ReloadTimedOut, ("limit", DurationAndSizeText.FormatDuration(limit)),
                ("state", response.Cluster.State.TrimEnd('.')), ("remedy", ApplyAdvice.ForDifferingFiles(response.HowToApply)));
    }

    // Line 0 means that the error has no position, for example because the file could not be read.
    private static string FormatLocation(ConfigurationMistake error) =>
        error.Line == 0 ? "in the whole file" : $"in line {error.Line}, column {error.Column}";
}
