using System.CommandLine;

namespace Membership.Cli.History;

/// <summary>
/// <c>mbr record</c> and <c>mbr replay</c>: save a node's decisions to a file, and check whether this version makes the same decisions.
/// </summary>
internal static class RecordReplayCommands
{
    /// <summary>Builds <c>mbr record</c>.</summary>
    public static Command CreateRecordCommand(CliHost host)
    {
        var file = new Argument<string>("FILE") { Description = "The output file. An existing file is not overwritten." };
        var withoutText = new Option<bool>("--without-text")
        {
            Description = "Omit names, commands and the last output of programs. The recording still replays to the same decisions.",
        };
        return new Command(
            "record",
            "Save the node's recent quorum and resource decisions, with their inputs, to a file for mbr replay. "
            + "Attach the file when you report a wrong decision.") { file, withoutText }
            .WithDaemon(host, async (context, parse, cancellationToken) =>
            {
                await using var daemon = await context.ConnectAsync(cancellationToken);
                var decisions = await context.WithinTimeoutAsync(
                    "reading decisions", token => daemon.History.GetDecisionsAsync(parse.GetValue(withoutText), token), cancellationToken);
                var name = parse.GetRequiredValue(file);
                NewFile.Write(name, decisions.Span, NewFile.SecretMode);
                context.WriteResult(
                    () => new RecordingJson(name, decisions.Length),
                    $"Wrote {decisions.Length} bytes to "
                    + $"{name}{(parse.GetValue(withoutText) ? "" : ", including the commands of your resources")}. "
                    + $"To replay it, run: mbr replay {name}");
                return ExitCode.Ok;
            });
    }

    /// <summary>Builds <c>mbr replay</c>.</summary>
    public static Command CreateReplayCommand(CliHost host)
    {
        var file = new Argument<string>("FILE") { Description = "A file written by mbr record." };
        var command = new Command(
            "replay",
            "Replay recorded decisions with this version, without a cluster. Exits 0 if all decisions match. "
            + "Otherwise prints the first difference and exits 1.") { file };
        command.SetAction(
            (parse, cancellationToken) => DaemonExecutable.RunAsync(host, [$"--replay={parse.GetRequiredValue(file)}"], cancellationToken));
        return command;
    }
}
