using Membership.Cli.Configuration;
using Membership.Cli.Setup;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Cli.Backup;

/// <summary>The files that a backup puts on this host. Only <see cref="Write"/> changes anything.</summary>
internal sealed class RestorePlan
{
    private const UnixFileMode StateDirectoryMode = NewFile.SecretMode | UnixFileMode.UserExecute;

    private readonly ClusterBackup _backup;
    private readonly ManagedDirectory _files;
    private readonly Dictionary<string, byte[]> _secrets;

    /// <summary>Checks that the daemon could use the backup, and that all its files belong into the configuration directory.</summary>
    /// <param name="source">The backup's file, for error messages.</param>
    /// <param name="configurationFile">The absolute path that the configuration gets.</param>
    public RestorePlan(string source, ClusterBackup backup, string configurationFile)
    {
        (_backup, _files) = (backup, new ManagedDirectory(configurationFile));
        var parsed = ConfigurationReader.Read(configurationFile, backup.Files.File, null);
        Configuration = parsed.Configuration ?? throw Reject($"its configuration is invalid: {parsed.Errors[0].Text.TrimEnd('.')}");
        if (KeyFile.FindError(BackupArchive.KeysName, backup.Keys) is { } error)
            throw Reject($"its key file is invalid: {error.Text.TrimEnd('.')}");
        if (backup.Files.Secrets.Keys.Except(BundledSecrets.ListNames(Configuration)).FirstOrDefault() is { } stray)
            throw Reject($"its configuration does not name {Path.Join(_files.Location, stray)} as a secret file, or that path is a link");

        _secrets = backup.Files.Secrets.ToDictionary(secret => Path.Join(_files.Location, secret.Key), static secret => secret.Value);
        var keyFile = Configuration.KeyFile;

        // The backup has the keys as the daemon formats them, so a file with other comments is not another version.
        var existing = File.Exists(keyFile) ? DurableFile.Read(keyFile) : [];
        var hasKeys = KeyFile.HaveSameKeys(existing, backup.Keys);
        if (keyFile.StartsWith($"{_files.Location}/", StringComparison.Ordinal)) _secrets[keyFile] = hasKeys ? existing : backup.Keys;
        else if (!hasKeys)
            throw RestoreCommand.Refuse(
                $"the key file {keyFile} is outside {_files.Location}",
                $"write it yourself, then repeat the command: (umask 077; tar -xOf {source} {BackupArchive.KeysName} > {keyFile})");

        CliException Reject(string problem) => new(ErrorCatalogue.BadBackup, ("file", source), ("problem", problem));
    }

    public ClusterConfiguration Configuration { get; }

    /// <summary>The resources that start on hold, because the backup does not show whether an operator had stopped them.</summary>
    public IReadOnlyList<string> HeldForReview => Commands.ListUnknown(Configuration);

    private SavedCommands Commands => _backup.Commands ?? SavedCommands.Unknown;

    /// <summary>Returns the existing files whose content the restore would change.</summary>
    public IReadOnlyList<string> ListReplacedFiles() =>
    [
        .. _secrets.Prepend(new(_files.ConfigurationFile, _backup.Files.File))
            .Where(static file => File.Exists(file.Key) && Differs(file.Key, file.Value))
            .Select(static file => file.Key),
    ];

    /// <summary>Writes the files, and keeps each one that it replaces with the suffix <c>.old</c>. Can be repeated.</summary>
    public void Write(string stateDirectory)
    {
        WriteState(stateDirectory);
        foreach (var (path, content) in _secrets) DurableFile.WriteSecret(path, content);
        DurableFile.Delete(_files.UnfinishedSetupFile);
        // The new cluster numbers its versions from 1 again.
        if (_backup.Manifest.Managed) ManageCommands.WriteMarker(_files, null, _backup.Manifest.Created);
        else
        {
            DurableFile.Delete(_files.MarkerFile);
            DurableFile.Delete(_files.InstalledVersionFile);
        }

        // The configuration comes last, so that no daemon can start on a new host with a part of the files.
        var file = _files.ConfigurationFile;
        if (File.Exists(file) && Differs(file, _backup.Files.File))
            DurableFile.Write($"{file}.old", DurableFile.Read(file), NewFile.SecretMode);
        DurableFile.Write(file, _backup.Files.File, NewFile.SecretMode);
    }

    private static bool Differs(string file, byte[] content) => !DurableFile.Read(file).SequenceEqual(content);

    private void WriteState(string stateDirectory)
    {
        try
        {
            var directory = Directory.CreateDirectory(stateDirectory, StateDirectoryMode);
            if (directory.UnixFileMode.HasFlag(UnixFileMode.OtherWrite))
                directory = Directory.CreateDirectory(Path.Join(directory.FullName, LocalVersions.PrivateSubdirectory), StateDirectoryMode);
            DurableFile.Write(
                new RestoredTablesFile(directory.FullName).Location,
                RestoredTablesFile.Encode(_backup.Manifest.Created, _backup.Manifest.Era, Commands, Configuration), NewFile.SecretMode);
            var file = new RestoredCheckpointsFile(directory.FullName);
            if (_backup.Checkpoints.Count > 0 && _backup.EncodeCheckpoints() is { } content)
                DurableFile.Write(file.Location, content, NewFile.SecretMode);
            else file.Delete();
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", stateDirectory), ("detail", error.Message));
        }
    }
}
