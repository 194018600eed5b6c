using Membership.Configuration;

namespace Membership.Cli.Configuration;

/// <summary>Implements <c>mbr config apply --local</c>, which makes a managed node start from its configuration directory.</summary>
/// <remarks>The voters and their votes are in the state directory, so no file can make a second partition quorate.</remarks>
internal static class LocalStart
{
    public static async Task RunAsync(CommandContext context, ApplyOptions options, LocalVersions node, CancellationToken cancellationToken)
    {
        var file = node.Files.ConfigurationFile;
        if (!node.Files.IsManaged) throw new CliException(ErrorCatalogue.NotManaged);
        var check = await ConfigurationCheck.CheckAsync(file, DurableFile.Read(file), null);
        if (check.Errors is [var error, ..]) throw new CliException(ErrorCatalogue.ProposedConfigurationInvalid, ("detail", $"{error}"));

        // A repair must not depend on the stored versions, so every warning counts as new.
        foreach (var warning in check.Warnings) context.Warn(warning.ToString());
        string[] next =
        [
            "do the same on the other nodes that cannot join, and run systemctl restart membershipd on each",
            "when the cluster has quorum again, run on one of them: mbr config apply",
        ];
        if (!options.IsDryRun)
        {
            if (!options.IsConfirmed)
                await Prompt.RequireConfirmationAsync(
                    context, $"Start this node from {file}, without the cluster's checks?", cancellationToken);
            node.SetStartsFromFile(true);
        }

        context.WriteResult(
            () => new LocalStartJson(file, Local: true, Committed: false, options.IsDryRun ? [] : next),
            () =>
            {
                var screen = new Screen(context.Host.Terminal);
                screen.AddLine(new StyledSpan(options.IsDryRun
                    ? "dry run: nothing was changed"
                    : $"this node starts from {file} and its key file until it installs the next version"));
                foreach (var step in options.IsDryRun ? [] : next) screen.AddLine(new StyledSpan($"next: {step}"));
                return screen;
            });
    }
}
