using System.CommandLine;
using Membership.Settings;

namespace Membership.Cli.Configuration;

/// <summary>The options that locate a node's files, for the commands that also work without its daemon.</summary>
internal sealed class NodeFileOptions
{
    private readonly Option<string?> _file = new("--config")
    {
        Description = $"The configuration file, if the daemon is not running (default: {ConfigCommands.DefaultFile}).",
        HelpName = "FILE",
    };

    private readonly Option<string?> _stateDirectory = new("--state-dir")
    {
        Description = $"The daemon's state directory (default: {LocalVersions.DefaultStateDirectory}).",
        HelpName = "DIR",
    };

    public NodeFileOptions(Command command)
    {
        command.Options.Add(_file);
        command.Options.Add(_stateDirectory);
    }

    public bool AreGiven(ParseResult parse) => (parse.GetValue(_file) ?? parse.GetValue(_stateDirectory)) is not null;

    public bool HasStateDirectory(ParseResult parse) => parse.GetValue(_stateDirectory) is not null;

    /// <param name="runningFile">The file of the running daemon, if there is one.</param>
    public LocalVersions Open(ParseResult parse, string? runningFile = null) => new(
        new ManagedDirectory(Path.GetFullPath(runningFile ?? parse.GetValue(_file) ?? ConfigCommands.DefaultFile)),
        Path.GetFullPath(parse.GetValue(_stateDirectory) ?? LocalVersions.DefaultStateDirectory));

    /// <summary>Returns the files of the running daemon, or else those that the options name.</summary>
    public async Task<LocalVersions> OpenAsync(CommandContext context, ParseResult parse, CancellationToken cancellationToken)
    {
        try
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            return LocalVersions.Of(await client.GetStateAsync(cancellationToken));
        }
        catch (CliException error) when (IsDaemonStopped(error, context, parse))
        {
            return Open(parse);
        }
    }

    /// <summary>Returns true if the error means that the daemon of these files is not running.</summary>
    public bool IsDaemonStopped(CliException error, CommandContext context, ParseResult parse) =>
        (error.Entry == ErrorCatalogue.SocketMissing || error.Entry == ErrorCatalogue.ConnectionRefused)
        && (AreGiven(parse) || context.Socket == CommonOptions.DefaultSocket);
}
