using Membership.Cli.Resources;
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
        new("hbstatus", "mv", 0, static (answers, _) => answers.IsRunning()),
        new("listnodes", "mpnv", 0, static (answers, _) => answers.Nodes()),
        new("nodestatus", "m", 1, static (answers, words) => answers.StateOf(words[0])),
        new("nodetype", "m", 1, static (answers, words) => answers.TypeOf(words[0])),
        new("nodeweight", "m", 1, static (answers, words) => answers.WeightOf(words[0])),
        new("nodesite", "m", 1, static (answers, words) => answers.SiteOf(words[0])),
        new("listhblinks", "mv", 1, static (answers, words) => answers.LinksOf(words[0])),
        new("hblinkstatus", "m", 2, static (answers, words) => answers.StateOf(words[0], words[1])),
        new("clientstatus", "m", 2, static (answers, _) => answers.Client()),
        new("rscstatus", "m", 0, static (answers, _) => answers.Held()),
        new("hbparameter", "mp:", 0, static (answers, _) => answers.Parameter()),
    ];

    /// <summary>Runs one <c>cl_status</c> sub-command and returns its exit code.</summary>
    public static async Task<int> RunAsync(CommandContext context, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        var (output, error) = (context.Host.Out, context.Host.Error);
        if (arguments is [] or ["-h"] or ["--help"])
        {
            await output.WriteAsync(Usage);
            return StatusExit.Yes;
        }
        if (Array.Find(SubCommands, each => each.Name == arguments[0]) is not { } command)
            return Wrong($"{Escape.ForTerminal(arguments[0])}: invalid sub-command.");
        if (StatusOptions.Read(arguments.Skip(1), command.Letters, out var options) is { } problem)
            return Wrong(Escape.ForTerminal(problem));
        if (options!.Words.Count < command.Parameters)   // Not null, because parsing succeeded.
            return Wrong("Not enough parameters.");
        try
        {
            var (status, resources) = await ReadAsync(context, cancellationToken);
            return command.Answer(new StatusAnswers(status, resources, options, output, error), options.Words);
        }
        catch (CliException failure) when (command.Name == "hbstatus" && failure.Entry.ExitCode == ExitCode.Unreachable)
        {
            await output.WriteLineAsync("Heartbeat is stopped on this machine.");
            return StatusExit.No;
        }
        catch (CliException failure) when (command.Name == "hbstatus" && failure.Entry == ErrorCatalogue.Refused)
        {
            await output.WriteLineAsync("Heartbeat is apparently running on this machine, but refuses my connection");
            return StatusExit.Yes;
        }
        catch (CliException failure)
        {
            await error.WriteLineAsync("cl_status: ERROR: Cannot signon with heartbeat");
            ErrorWriter.Write(error, failure, json: false);
            return failure.Entry == ErrorCatalogue.TimedOut ? StatusExit.TimedOut : StatusExit.No;
        }

        int Wrong(string sentence)
        {
            error.WriteLine($"cl_status: ERROR: {sentence}");
            return StatusExit.BadParameter;
        }
    }

    private static async Task<(GetStatusResponse Status, ResourceTable Resources)> ReadAsync(CommandContext context, CancellationToken cancellationToken) =>
        await context.WithinTimeoutAsync("reading the status", async token =>
        {
            await using var daemon = await context.ConnectAsync(token);
            return (await daemon.GetStatusAsync(token), await ResourceReader.ReadOrNoneAsync(daemon, token));
        }, cancellationToken);

    /// <summary>The definition of a <c>cl_status</c> sub-command.</summary>
    /// <param name="Name">The sub-command's name on the command line.</param>
    /// <param name="Letters">The accepted options, as a getopt option string.</param>
    /// <param name="Parameters">The number of required positional arguments. Extra arguments are ignored.</param>
    /// <param name="Answer">Writes the output and returns the exit code.</param>
    private sealed record SubCommand(string Name, string Letters, int Parameters, Func<StatusAnswers, IReadOnlyList<string>, int> Answer);
}
