using System.CommandLine;
using Membership.Cli.Problems;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>
/// Implements <c>mbr config diff</c>, which compares each node's configuration file with the cluster's active configuration.
/// </summary>
internal static class ConfigDiffCommand
{
    /// <summary>
    /// The maximum number of polls. Another node's report about its file can be one second old (two on a busy host), so right after a
    /// reload the file may still appear not to have been loaded.
    /// </summary>
    private const int MaxPolls = 10;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host) =>
        new Command(
            "diff",
            "Show how the nodes' configuration files differ from the active configuration, and which changes need a restart. "
            + "Exits 0 if every member runs with the settings in its file and every file matches the active configuration, otherwise 1.")
            .WithDaemon(host, async (context, _, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var (cluster, problems) = await PollAsync(context, daemon, cancellationToken);
                for (var polls = 1; cluster.Settled && problems.Count > 0 && polls < MaxPolls; polls++)
                {
                    await Task.Delay(PollInterval, host.Time, cancellationToken);
                    (cluster, problems) = await PollAsync(context, daemon, cancellationToken);
                }

                var formatter = new ConfigurationDiffFormatter(context.Socket);
                context.WriteResult(
                    () => new ConfigurationDiffJson(
                        ConfigurationStateJson.From(cluster, context.Socket), problems.Select(ProblemJson.From)),
                    () => formatter.Render(cluster, problems, host.Terminal));
                return cluster.Settled && problems.Count == 0 ? ExitCode.Ok : ExitCode.Failed;
            });

    private static async Task<(GetConfigurationResponse Cluster, IReadOnlyList<Problem> Problems)> PollAsync(
        CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        var cluster = await ReadAsync(context, daemon, cancellationToken);
        return (cluster,
            ConfigurationFileProblems.FindNotShownInDiff(
                ProblemList.FromStatus(await context.ReadStatusAsync(daemon, cancellationToken)), cluster));
    }

    /// <summary>Reads the active configuration and the state of each node's file, within the command's timeout.</summary>
    public static Task<GetConfigurationResponse> ReadAsync(
        CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) => context.WithinTimeoutAsync(
        "reading the active configuration",
        token => daemon.CallAsync(
            "Reading the active configuration", call => daemon.RawAdminService.GetConfigurationAsync(new GetConfigurationRequest(), call),
            token),
        cancellationToken);
}
