using Membership.Text;
using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>Emulates heartbeat's <c>cl_status</c> command, including its output and exit codes.</summary>
internal static class ClStatusCommand
{
    private const string Usage = """
        Usage: cl_status <sub-command> [<options>] [<parameters>]

        hbstatus [-v]                     whether the local daemon is running
        listnodes [-p|-n] [-v]            list nodes; -p: ping nodes only (always empty), -n: normal nodes only
        nodestatus <node>                 active, init (reachable, but not a cluster member) or dead
        nodetype <node>                   normal
        nodeweight <node>                 the node's votes
        nodesite <node>                   always empty
        listhblinks <node> [-v]           list the node's links; -v: include their state
        hblinkstatus <node> <link>        up or dead
        rscstatus                         resources held by this node: none, local, foreign, all or transition
        clientstatus <node> <client> [ms] always offline
        hbparameter -p <name>             hbversion or cluster

        -m prints human-readable output.

        """;

    private static readonly SubCommand[] SubCommands =
    [
        new("hbstatus", "mv", 0, static (queries, _) => queries.PrintDaemonStatus()),
        new("listnodes", "mpnv", 0, static (queries, _) => queries.PrintNodes()),
        new("nodestatus", "m", 1, static (queries, operands) => queries.PrintNodeStatus(operands[0])),
        new("nodetype", "m", 1, static (queries, operands) => queries.PrintNodeType(operands[0])),
        new("nodeweight", "m", 1, static (queries, operands) => queries.PrintNodeWeight(operands[0])),
        new("nodesite", "m", 1, static (queries, operands) => queries.PrintNodeSite(operands[0])),
        new("listhblinks", "mv", 1, static (queries, operands) => queries.PrintLinks(operands[0])),
        new("hblinkstatus", "m", 2, static (queries, operands) => queries.PrintLinkStatus(operands[0], operands[1])),
        new("clientstatus", "m", 2, static (queries, _) => queries.PrintClientStatus()),
        new("rscstatus", "m", 0, static (queries, _) => queries.PrintResourceStatus()),
        new("hbparameter", "mp:", 0, static (queries, _) => queries.PrintParameter()),
    ];

    /// <summary>Runs one <c>cl_status</c> sub-command and returns its exit code.</summary>
    public static async Task<int> RunAsync(CommandContext context, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        var (output, error) = (context.Host.Out, context.Host.Error);
        if (arguments is [] or ["-h"] or ["--help"])
        {
            await output.WriteAsync(Usage);
            return ClStatusExitCode.Success;
        }
        if (Array.Find(SubCommands, each => each.Name == arguments[0]) is not { } command)
            return ReportUsageError($"{Escape.ForTerminal(arguments[0])}: invalid sub-command.");
        if (ClStatusOptions.Parse(arguments.Skip(1), command.OptionString, out var options) is { } problem)
            return ReportUsageError(Escape.ForTerminal(problem));
        if (options!.Operands.Count < command.RequiredArgumentCount)   // Not null, because parsing succeeded.
            return ReportUsageError("Not enough parameters.");
        try
        {
            var (status, resources) = await ReadAsync(context, cancellationToken);
            return command.Execute(new ClStatusQueries(status, resources, options, output, error), options.Operands);
        }
        catch (CliException failure) when (command.Name == "hbstatus" && failure.Entry.ExitCode == ExitCode.Unreachable)
        {
            await output.WriteLineAsync("Heartbeat is stopped on this machine.");
            return ClStatusExitCode.FalseOrUnreachable;
        }
        catch (CliException failure) when (command.Name == "hbstatus" && failure.Entry == ErrorCatalogue.PermissionDenied)
        {
            await output.WriteLineAsync("Heartbeat is apparently running on this machine, but refuses my connection");
            return ClStatusExitCode.Success;
        }
        catch (CliException failure)
        {
            await error.WriteLineAsync("cl_status: ERROR: Cannot signon with heartbeat");
            ErrorWriter.Write(error, failure, json: false);
            return failure.Entry == ErrorCatalogue.TimedOut ? ClStatusExitCode.TimedOut : ClStatusExitCode.FalseOrUnreachable;
        }

        int ReportUsageError(string message)
        {
            error.WriteLine($"cl_status: ERROR: {message}");
            return ClStatusExitCode.BadParameter;
        }
    }

    private static async Task<(GetStatusResponse Status, ResourceTable Resources)> ReadAsync(
        CommandContext context, CancellationToken cancellationToken) =>
        await context.WithinTimeoutAsync("reading the status", async token =>
        {
            await using var daemon = await context.ConnectAsync(token);
            return (await daemon.GetStatusAsync(token), await daemon.Resources.ListAsync(token));
        }, cancellationToken);

    /// <summary>The definition of a <c>cl_status</c> sub-command.</summary>
    /// <param name="Name">The sub-command's name on the command line.</param>
    /// <param name="OptionString">The accepted options, as a getopt option string.</param>
    /// <param name="RequiredArgumentCount">The number of required positional arguments. Extra arguments are ignored.</param>
    /// <param name="Execute">Writes the output and returns the exit code.</param>
    private sealed record SubCommand(
        string Name, string OptionString, int RequiredArgumentCount, Func<ClStatusQueries, IReadOnlyList<string>, int> Execute);
}
