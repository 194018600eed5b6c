using System.CommandLine;
using Membership.Changes;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config apply</c>, which replaces the whole file on all nodes.</summary>
internal static class ConfigApplyCommands
{
    /// <summary>Builds <c>config apply</c>.</summary>
    public static Command CreateApplyCommand(CliHost host)
    {
        var file = new Argument<string?>("FILE")
        {
            Description = "The new configuration (default: this node's own file). The secret files beside it replace the installed ones.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var baseVersion = new Option<ulong?>("--base")
        {
            Description = "The version from which FILE was copied (default: the one that its stamp names). "
                + "The change is refused if a later version exists.",
            HelpName = "N",
        };
        var local = new Option<bool>("--local")
        {
            Description = "Only make this node start from its own files, for a cluster that has lost its network or its quorum.",
        };
        var keepWitness = new Option<bool>("--keep-witness") { Description = "If FILE has no witness, add the cluster's present one." };
        var command = new Command(
            "apply",
            "Install a configuration file and its secret files on all nodes of a managed cluster. "
            + "Shows the changed lines and the predicted moves, and asks first.") { file, baseVersion, local, keepWitness };
        var files = new NodeFileOptions(command);
        return ApplyOptions.AddTo(command, host, async (context, options, parse, cancellationToken) =>
        {
            if (parse.GetValue(local))
            {
                if (parse.GetValue(file) is not null)
                    throw new CliException(
                        ErrorCatalogue.InvalidCommandLine, ("problem", "--local takes this node's own file, and no other"),
                        ("help", "mbr config apply --help"));
                await LocalStart.RunAsync(context, options, await files.OpenAsync(context, parse, cancellationToken), cancellationToken);
                return;
            }

            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var state = await client.GetInstalledStateAsync(cancellationToken);
            var path = parse.GetValue(file) ?? state.File;
            var draft = new DraftFile(path, AtomicallyEditedFile.ReadContent(path));
            if (!options.MayOverwrite)
                ConfigurationClient.ThrowIfEdited(state, edited => edited != state.File || DurableFile.HasContent(edited, draft.Content));
            if (parse.GetValue(keepWitness))
                draft = draft.WithWitnessOf(state.File, await ConfigurationClient.ReadInstalledTextAsync(state, cancellationToken));
            if (parse.GetValue(baseVersion) is null) await draft.ThrowIfOutdatedAsync(client, state, cancellationToken);
            var change = await draft.CreateChangeAsync(client, state, options.MayOverwrite, cancellationToken);
            change = change with { BaseVersion = parse.GetValue(baseVersion) ?? change.BaseVersion };
            await new ApplyWorkflow(client, options, change).RunAsync(cancellationToken);
        });
    }
}
