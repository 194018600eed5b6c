using System.CommandLine;
using Membership.Changes;
using Membership.Cli.Configuration;
using Membership.Cli.Setup;
using Membership.Cli.Status;
using Membership.Client;
using Membership.Configuration;
using Membership.Text;
using Membership.V1;

namespace Membership.Cli.Backup;

/// <summary>Implements <c>mbr cluster backup</c>.</summary>
internal static class BackupCommand
{
    /// <summary>Builds the command.</summary>
    public static Command Create(CliHost host)
    {
        var target = new Argument<string>("FILE")
        {
            Description = "The tar archive to write. An earlier backup is replaced, unless it has parts that the new one leaves out.",
        };
        var withoutCheckpoints = new Option<bool>("--without-checkpoints")
        {
            Description = "Leave out the checkpoints. This works without quorum, and then leaves out stops, holds and standby too.",
        };
        var command = new Command("backup", "Save the configuration, secret files, cluster key, operator commands and checkpoints.")
        {
            target, withoutCheckpoints,
        };
        return command.WithSystemDaemon(host, async (context, parse, cancellationToken) =>
        {
            var file = GetPath(context, parse, target);
            await using var client = await ManagedConfigurationClient.ConnectAsync(context, cancellationToken);
            var state = await client.GetStateAsync(cancellationToken);
            var files = await ReadFilesAsync(client, state, cancellationToken);
            var configuration = Parse(state.File, files.File);
            await using var daemon = await context.ConnectAsync(cancellationToken);
            var checkpoints = parse.GetValue(withoutCheckpoints) ? null : await ReadCheckpointsAsync(daemon, cancellationToken);
            var table = await daemon.Resources.ListAsync(cancellationToken);
            if (!table.Quorate && !parse.GetValue(withoutCheckpoints))
                throw new CliException(ErrorCatalogue.BackupLacksCheckpoints, ("detail", "the membership is changing"));
            var era = (uint)Math.Max(table.Era, (await daemon.GetStatusAsync(cancellationToken)).View?.Number ?? 0);
            var manifest = new BackupManifest(
                BackupManifest.CurrentFormat, VersionCommand.CurrentVersion, configuration.ClusterName, host.Time.GetUtcNow(),
                state.Managed);
            var keys = await client.ReadKeysAsync(cancellationToken);
            var backup = new ClusterBackup(manifest with { Era = era }, files, keys, checkpoints ?? [])
            {
                Commands = table.Quorate ? CommandCollector.Collect(table) : null,
                OmitsCheckpoints = checkpoints is null,
            };
            BackupArchive.Write(file, backup);
            context.WriteResult(
                () => new WrittenBackupJson(
                    file, manifest.Cluster, files.Secrets.Keys.Order(StringComparer.Ordinal), backup.Checkpoints.Count, table.Quorate),
                $"wrote {file} (mode 0600): the configuration and the key of {manifest.Cluster}, "
                + $"{Plural.Format(files.Secrets.Count, "secret file")} and {Plural.Format(backup.Checkpoints.Count, "checkpoint")}");
            if (!table.Quorate)
                context.ReportProgress("stops, holds and standby are unknown without quorum, so a restore puts every resource on hold");
            return ExitCode.Ok;
        });
    }

    /// <summary>Returns the absolute path that the argument names.</summary>
    public static string GetPath(CommandContext context, ParseResult parse, Argument<string> file) =>
        parse.GetRequiredValue(file) is not ("" or "-") and var path
            ? Path.GetFullPath(path)
            : throw new CliException(
                ErrorCatalogue.InvalidCommandLine, ("problem", $"{file.Name} must be a path"), ("help", $"{context.ClientName} --help"));

    /// <summary>Returns the committed version. The files on the disk count only where no version describes what the node runs.</summary>
    private static async Task<BundleContent> ReadFilesAsync(
        ManagedConfigurationClient client, ManagedConfiguration state, CancellationToken cancellationToken)
    {
        if (!state.Managed) return ReadLocalFiles(state.File);
        state = await client.GetInstalledStateAsync(cancellationToken);
        if ((state.Desired?.Version ?? state.InstalledVersion) is not (> 0 and var version))
        {
            ConfigurationClient.ThrowIfEdited(state);
            return ReadLocalFiles(state.File);
        }

        var committed = await client.FindBundleAsync(version, cancellationToken)
            ?? throw SetupReports.Fail($"this node does not have the committed version {version}", "make the backup on another node");
        // A change between mbr cluster unmanage and manage is in effect, but in no version yet.
        var isSuperseded = !state.Edited && state.InstalledVersion == version && !DurableFile.HasContent(state.File, committed.File);
        return isSuperseded ? ReadLocalFiles(state.File) : committed;
    }

    private static BundleContent ReadLocalFiles(string file)
    {
        try
        {
            return BundledSecrets.Collect(Parse(file, DurableFile.Read(file)));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", "a secret file"), ("detail", error.Message));
        }
    }

    private static ClusterConfiguration Parse(string file, byte[] content)
    {
        var result = ConfigurationReader.Read(file, content, null);
        return result.Configuration ?? throw CreateInvalidFileError(result.Errors[0]);
    }

    private static CliException CreateInvalidFileError(ConfigurationError error) =>
        SetupReports.Fail($"{error.Location} {error.Text.TrimEnd('.')}", "correct the file, because no cluster could be restored from it");

    /// <summary>Reads all checkpoints at one instant, except for the lists of replicas, which are in-sync records.</summary>
    /// <returns>Null if no member knows of a checkpoint, but a node is absent.</returns>
    private static async Task<SavedCheckpoint[]?> ReadCheckpointsAsync(MembershipClient daemon, CancellationToken cancellationToken)
    {
        try
        {
            return
            [
                .. from checkpoint in await daemon.Checkpoints.ListAsync("", cancellationToken)
                   where !Client.Replicas.ReplicaNames.IsReserved(checkpoint.Name)
                   select new SavedCheckpoint(checkpoint.Name, checkpoint.Value.ToArray(), checkpoint.Version),
            ];
        }
        catch (CheckpointException failure)
        {
            // A cluster that has never written a checkpoint refuses to read them while any node is absent.
            if ((failure.InnerException as MembershipException)?.Metadata.GetValueOrDefault("unused") == "true") return null;
            throw new CliException(ErrorCatalogue.BackupLacksCheckpoints, failure, ("detail", failure.Message.TrimEnd('.')));
        }
    }
}
