using System.CommandLine;
using Google.Protobuf;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config apply</c>, which replaces the whole file on all nodes.</summary>
internal static class ConfigApplyCommands
{
    /// <summary>Builds <c>config apply</c>.</summary>
    public static Command CreateApplyCommand(CliHost host)
    {
        var file = new Argument<string?>("FILE")
        {
            Description = "The new configuration (default: this node's own file).",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var baseVersion = new Option<ulong?>("--base")
        {
            Description = "The version from which FILE was copied. The change is refused if a later version exists.",
            HelpName = "N",
        };
        var command = new Command(
            "apply",
            "Install a configuration file and its secret files on all nodes of a managed cluster. "
            + "Shows the changed lines and the predicted moves, and asks first.") { file, baseVersion };
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var state = await client.GetInstalledStateAsync(cancellationToken);
            var path = parse.GetValue(file) ?? state.File;
            var content = ByteString.CopyFrom(AtomicallyEditedFile.ReadContent(path));
            if (!options.MayOverwrite && Path.GetFullPath(path) != state.File) ManagedConfigurationClient.ThrowIfEdited(state);
            var change = new ConfigurationChange(content, parse.GetValue(baseVersion) ?? state.InstalledVersion);
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }
}
