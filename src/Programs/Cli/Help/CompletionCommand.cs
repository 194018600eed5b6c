using System.CommandLine;

namespace Membership.Cli.Help;

/// <summary><c>mbr completion</c>: prints a shell completion script generated from the command tree.</summary>
internal static class CompletionCommand
{
    private static readonly Dictionary<string, Func<CommandDescriptor, string>> RenderersByShell = new(StringComparer.Ordinal)
    {
        ["bash"] = BashCompletion.Render,
        ["zsh"] = ZshCompletion.Render,
        ["fish"] = FishCompletion.Render,
    };

    /// <summary>Builds <c>mbr completion</c>.</summary>
    /// <param name="host">The streams and environment of the process.</param>
    /// <param name="buildCommandTree">Builds the complete command tree.</param>
    public static Command Create(CliHost host, Func<CliHost, RootCommand> buildCommandTree)
    {
        var shell = new Argument<string>("SHELL") { Description = "bash, zsh or fish." };
        shell.AcceptOnlyFromAmong([.. RenderersByShell.Keys.Order(StringComparer.Ordinal)]);
        var command =
            new Command("completion", "Print a shell completion script. For bash, load it with: source <(mbr completion bash).") { shell };
        command.SetAction(parse =>
        {
            host.Out.Write(RenderersByShell[parse.GetRequiredValue(shell)](CommandDescriptor.From(buildCommandTree(host))));
            return ExitCode.Ok;
        });
        return command;
    }
}
