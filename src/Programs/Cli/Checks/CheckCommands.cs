using System.CommandLine;
using Membership.Cli.Problems;
using Membership.Cli.Resources;
using Membership.Cli.Status;
using Membership.Client;

namespace Membership.Cli.Checks;

/// <summary>
/// <c>mbr check</c>: health checks for monitoring systems. Exits 0 for OK, 7 for a warning and 2 for critical. Other codes from 3 upwards
/// mean that the check could not run.
/// </summary>
internal static class CheckCommands
{
    /// <summary>The Nagios plugin exit code for UNKNOWN.</summary>
    private const int NagiosUnknownExitCode = 3;

    private const long ThresholdMax = 1_000_000;

    private delegate Task<CheckResult> CheckEvaluator(
        CommandContext context,
        ParseResult parse,
        MembershipClient daemon,
        long? warning,
        long? critical,
        CancellationToken cancellationToken);

    /// <summary>Builds <c>check quorum</c>.</summary>
    public static Command CreateQuorumCommand(CliHost host)
    {
        var exclusive = new Option<bool>("--exclusive")
        {
            Description = "Also report critical while a node outside the view may still hold a lease. "
                + "Use this in scripts that must never run in two partitions at once. The result is valid for the duration it prints.",
        };
        var command = Create(
            host, "quorum", "Critical if quorum is lost. Warning if a node is missing or few spare votes remain.",
            "Warn if there are fewer spare votes than this (default 1).", "Critical if there are fewer spare votes than this (default 0).",
            async (context, parse, daemon, warning, critical, cancellationToken) =>
            {
                if (!parse.GetValue(exclusive))
                {
                    var problems = ProblemList.FromStatus(await context.ReadStatusAsync(daemon, cancellationToken));
                    return ClusterChecks.CheckQuorum(
                        (await QuorumCommands.ReadAsync(context, daemon, cancellationToken)).Quorum, problems, warning ?? 1, critical ?? 0);
                }

                if (warning is not null || critical is not null)
                    throw new CliException(
                        ErrorCatalogue.ConflictingOptions, ("option", exclusive.Name),
                        ("other", warning is not null ? "--warn" : "--crit"));
                return ClusterChecks.CheckQuorumAndLeaseExpiry(await QuorumCommands.ReadAsync(context, daemon, cancellationToken));
            });
        command.Options.Add(exclusive);
        return command;
    }

    /// <summary>Builds <c>check problems</c>.</summary>
    public static Command CreateProblemsCommand(CliHost host) => Create(
        host, "problems",
        "Critical if a service is down. Warning if redundancy is reduced. Checks the problems that mbr status shows, except hidden ones.",
        "Warn at this many problems or more (default 1).", "Critical at this many problems or more (default: if any problem is critical).",
        static async (context, _, daemon, warning, critical, cancellationToken) =>
            ProblemChecks.Evaluate(await context.ReadStatusAsync(daemon, cancellationToken), warning ?? 1, critical));

    /// <summary>Builds <c>check links</c>.</summary>
    public static Command CreateLinksCommand(CliHost host) => Create(
        host, "links", "Critical if all links to a peer are down. Warning if any link of this node is not up.",
        "Warn if this many links or more are not up (default 1).",
        "Critical if this many links or more are not up (default: if no link to some peer is up).",
        static async (context, _, daemon, warning, critical, cancellationToken) =>
            ClusterChecks.CheckLinks(await context.ReadStatusAsync(daemon, cancellationToken), warning ?? 1, critical));

    /// <summary>Builds <c>check resources</c>.</summary>
    public static Command CreateResourcesCommand(CliHost host) => Create(
        host, "resources",
        "Critical if a resource should be running but is not. Warning if a resource has failed or is in transition, "
        + "or if a node cannot take over resources.",
        "Warn at this many issues or more (default 1). Counts resources that failed or are in transition, "
        + "and nodes with no keeper or a different resources section.",
        "Critical if this many resources or more should be running but are not (default 1).",
        static async (context, _, daemon, warning, critical, cancellationToken) =>
            ResourceChecks.Evaluate(
                await ResourceTableReader.ReadAsync(context, daemon, cancellationToken),
                ProblemList.FromStatus(await context.ReadStatusAsync(daemon, cancellationToken)), warning ?? 1, critical ?? 1));

    private static Command Create(
        CliHost host, string name, string description, string warnDescription, string critDescription, CheckEvaluator evaluate)
    {
        var format = new Option<string>("--format")
        {
            Description = "Output format.",
            HelpName = "FORMAT",
            DefaultValueFactory = static _ => "nagios",
        };
        format.AcceptOnlyFromAmong("nagios", "json", "prometheus");
        var warn = new Option<long?>("--warn") { Description = warnDescription, HelpName = "N" };
        var crit = new Option<long?>("--crit") { Description = critDescription, HelpName = "N" };
        var command = new Command(
            name,
            $"{description} Exits 0 ok, 7 warning, 2 critical; with an explicit --format nagios, 0 ok, 1 warning, 2 critical, 3 unknown.")
            {
                format,
                warn,
                crit,
            };
        return command.WithDaemon(host, async (context, parse, cancellationToken) =>
        {
            var outputFormat = context.Json ? "json" : parse.GetRequiredValue(format);
            // Nagios expects codes 0 to 3; scripts get mbr's codes.
            var usesNagiosExitCodes = outputFormat == "nagios" && parse.GetResult(format) is { Implicit: false };
            var (warning, critical) = (ReadThreshold(parse, warn), ReadThreshold(parse, crit));
            try
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var result = await evaluate(context, parse, daemon, warning, critical, cancellationToken);
                await host.Out.WriteAsync(outputFormat switch
                {
                    "json" => result.ToJson() + "\n",
                    "prometheus" => result.ToPrometheus(),
                    _ => result.ToNagios() + "\n",
                });
                return usesNagiosExitCodes ? (int)result.State : result.ExitCode;
            }
            catch (CliException error) when (outputFormat == "nagios")
            {
                // Nagios reads only standard output.
                await host.Out.WriteLineAsync(CheckResult.FormatNagiosUnknown(name, $"{error.Entry.Code} {error.Message}"));
                if (usesNagiosExitCodes) return NagiosUnknownExitCode;
                throw;
            }
        });
    }

    private static long? ReadThreshold(ParseResult parse, Option<long?> option) =>
        parse.GetValue(option) is { } value ? OptionValues.RequireInRange(option.Name, value, 0, ThresholdMax) : null;
}
