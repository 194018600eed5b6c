using System.CommandLine;
using Membership.Cli.Configuration;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>Implements <c>mbr cluster manage</c> and <c>unmanage</c>, which decide whether the cluster writes this node's files.</summary>
internal static class ManageCommands
{
    /// <summary>The consequence of opting in.</summary>
    public const string TrustNotice =
        "note: root on any node of the cluster can change this node's configuration, and can thereby run commands here as root";

    /// <summary>Builds <c>cluster manage</c>.</summary>
    public static Command CreateManageCommand(CliHost host) =>
        new Command("manage", "Allow mbr config apply on any node to replace this node's configuration. Run it on each node.")
            .WithSystemDaemon(host, static async (context, _, cancellationToken) =>
            {
                await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
                var state = await client.GetStateAsync(cancellationToken);
                var files = new ManagedDirectory(state.File);
                var wasManaged = files.IsManaged;
                if (!wasManaged)
                {
                    // The present file counts as the desired version, so that an old bundle does not replace later manual edits.
                    var digest = InstalledVersion.DigestOf(DurableFile.Read(state.File));
                    WriteMarker(files, state.Desired is { } desired ? new InstalledVersion(desired.Version, desired.Digest, digest) : null);
                }
                WriteResult(context, files, wasManaged);
                context.ReportProgress(TrustNotice);
                return ExitCode.Ok;
            });

    /// <summary>Builds <c>cluster unmanage</c>, which also works while the daemon is stopped.</summary>
    public static Command CreateUnmanageCommand(CliHost host)
    {
        var file = new Option<string?>("--config")
        {
            Description = $"The configuration file (default: that of the running daemon, or else {ConfigCommands.DefaultFile}).",
            HelpName = "FILE",
        };
        return new Command("unmanage", "Stop the cluster from writing this node's configuration. Run it on each node.") { file }
            .WithSystemDaemon(host, async (context, parse, cancellationToken) =>
            {
                var path = parse.GetValue(file) ?? await FindFileAsync(context, cancellationToken);
                if (!File.Exists(path)) throw SetupReports.Fail($"{path} does not exist", "name the configuration file with --config");
                var files = new ManagedDirectory(Path.GetFullPath(path));
                var wasManaged = files.IsManaged;
                if (wasManaged) DurableFile.Delete(files.MarkerFile);
                DeleteInstalledSecrets(files);
                WriteResult(context, files, wasManaged);
                return ExitCode.Ok;
            });
    }

    /// <summary>Records the installed version, and only then opts the node in.</summary>
    /// <param name="backup">The date of the backup from which the node is restored. The members compare it.</param>
    public static void WriteMarker(ManagedDirectory files, InstalledVersion? installed, DateTimeOffset? backup = null)
    {
        DeleteInstalledSecrets(files);
        if (installed is null) DurableFile.Delete(files.InstalledVersionFile);
        else DurableFile.Write(files.InstalledVersionFile, installed.Format(), NewFile.SecretMode);
        DurableFile.Write(files.MarkerFile, ManagedDirectory.FormatMarker(backup), NewFile.PublicMode);
    }

    /// <summary>The secret files themselves count from here on, until the daemon of a managed node records them again.</summary>
    private static void DeleteInstalledSecrets(ManagedDirectory files)
    {
        if (File.Exists(files.InstalledSecretsFile)) DurableFile.Delete(files.InstalledSecretsFile);
    }

    private static async Task<string> FindFileAsync(CommandContext context, CancellationToken cancellationToken)
    {
        try
        {
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            return (await client.GetStateAsync(cancellationToken)).File;
        }
        catch (CliException error) when (error.Entry.ExitCode == ExitCode.Unreachable && context.Socket == CommonOptions.DefaultSocket)
        {
            return ConfigCommands.DefaultFile;
        }
    }

    private static void WriteResult(CommandContext context, ManagedDirectory files, bool wasManaged) => context.WriteResult(
        () => new ManagedStateJson(files.ConfigurationFile, files.IsManaged, Changed: files.IsManaged != wasManaged),
        $"{files.ConfigurationFile} is {(files.IsManaged == wasManaged ? "already" : "now")} {(files.IsManaged ? "" : "un")}managed");
}
