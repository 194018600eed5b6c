using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Membership.Configuration;
using Membership.Linux;

namespace Membership.Cli.Backup;

/// <summary>Writes a backup to its file, and reads and verifies it. No name in an archive is ever used as a path.</summary>
internal static class BackupArchive
{
    public const string KeysName = "cluster.key";
    public const string ConfigurationName = "membership.yaml";

    private const string ManifestName = "membership-backup.json";
    private const string CheckpointsName = "checkpoints.json";
    private const string CommandsName = "commands.json";
    private const string SecretsPrefix = "secrets/";

    /// <summary>Several times what a managed configuration, the keys and all checkpoints can take.</summary>
    private const int BytesMax = 16 * 1024 * 1024;

    /// <summary>Creates the file with mode 0600, or replaces a backup that is not fuller. A crash leaves one of the two.</summary>
    public static void Write(string file, ClusterBackup backup)
    {
        var archive = Pack(backup);
        try
        {
            if (archive.Length > BytesMax) throw new IOException($"the backup would exceed {BytesMax / 1024 / 1024} MiB");
            if (!MayReplace(file)) throw new IOException("it exists, and is not an earlier backup");
            if (ReadEarlier(file) is { } earlier && backup.FindLoss(earlier) is { } loss)
                throw new CliException(ErrorCatalogue.BackupIsPoorer, ("file", file), ("loss", loss));
            new AtomicFile(file, Durability.PowerLoss)
            {
                Mode = NewFile.SecretMode,
                TemporaryPath = Path.Join(Path.GetDirectoryName(file), $".backup-{Path.GetRandomFileName()}"),
            }.Write(archive);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotWriteFile, error, ("file", file), ("detail", error.Message));
        }
    }

    public static ClusterBackup Read(string file)
    {
        try
        {
            return Load(file);
        }
        catch (InvalidDataException error)
        {
            throw new CliException(ErrorCatalogue.BadBackup, error, ("file", file), ("problem", error.Message));
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new CliException(ErrorCatalogue.CannotReadFile, error, ("file", file), ("detail", error.Message));
        }
    }

    public static byte[] Pack(ClusterBackup backup)
    {
        OrderedDictionary<string, byte[]> files = new()
        {
            [ManifestName] = JsonSerializer.SerializeToUtf8Bytes(backup.Manifest, BackupJsonContext.Default.BackupManifest),
            [ConfigurationName] = backup.Files.File,
            [KeysName] = backup.Keys,
            [CheckpointsName] =
                JsonSerializer.SerializeToUtf8Bytes([.. backup.Checkpoints], BackupJsonContext.Default.SavedCheckpointArray),
        };
        if (backup.Commands is { } commands)
            files.Add(CommandsName, JsonSerializer.SerializeToUtf8Bytes(commands, BackupJsonContext.Default.SavedCommands));
        foreach (var (name, secret) in backup.Files.Secrets) files.Add(SecretsPrefix + name, secret);
        return ChecksummedTar.Pack(files, backup.Manifest.Created);
    }

    /// <exception cref="InvalidDataException">The bytes are not an intact backup.</exception>
    public static ClusterBackup Unpack(byte[] archive)
    {
        var files = ChecksummedTar.Unpack(archive);
        var manifest = Parse(ManifestName, BackupJsonContext.Default.BackupManifest);
        if (manifest.Format is < BackupManifest.OldestFormat or > BackupManifest.CurrentFormat)
            throw new InvalidDataException($"this release cannot read its format, which release {manifest.Release} has written");
        var (configuration, keys) = (Take(ConfigurationName), Take(KeysName));
        var checkpoints = Parse(CheckpointsName, BackupJsonContext.Default.SavedCheckpointArray);
        var commands = files.ContainsKey(CommandsName) ? Parse(CommandsName, BackupJsonContext.Default.SavedCommands) : null;
        if (commands?.Resources.Any(static each => each is null || each.Servers.Any(static server => server is null)) == true)
            throw new InvalidDataException($"its entry {CommandsName} is invalid");
        var secrets = files.ToDictionary(static file => GetSecretName(file.Key), static file => file.Value);
        var backup = new ClusterBackup(manifest, new BundleContent(configuration, secrets), keys, checkpoints) { Commands = commands };
        return checkpoints.Any(static each => each is null) || backup.EncodeCheckpoints() is null
            ? throw new InvalidDataException($"its entry {CheckpointsName} is invalid")
            : backup;

        byte[] Take(string name) =>
            files.Remove(name, out var content) ? content : throw new InvalidDataException($"it has no entry {name}");

        T Parse<T>(string name, JsonTypeInfo<T> type)
        {
            try
            {
                return JsonSerializer.Deserialize(Take(name), type) ?? throw new JsonException();
            }
            catch (JsonException error)
            {
                throw new InvalidDataException($"its entry {name} is invalid", error);
            }
        }
    }

    private static ClusterBackup Load(string file)
    {
        using var stream = File.OpenRead(file);
        var bytes = new byte[BytesMax + 1];
        var length = stream.ReadAtLeast(bytes, bytes.Length, throwOnEndOfStream: false);
        return length <= BytesMax ? Unpack(bytes[..length]) : throw new InvalidDataException("it is too large");
    }

    /// <summary>Returns null if there is no file, or if nothing could be restored from it.</summary>
    private static ClusterBackup? ReadEarlier(string file)
    {
        try
        {
            return File.Exists(file) ? Load(file) : null;
        }
        catch (InvalidDataException)
        {
            return null;
        }
    }

    private static string GetSecretName(string entry) =>
        Path.GetFileName(entry) is [not '.', ..] name && entry == SecretsPrefix + name
            ? name
            : throw new InvalidDataException($"it has the unexpected entry {entry}");

    /// <summary>A mistyped path must not cost a configuration file, and a device or a link must not become a regular file.</summary>
    private static bool MayReplace(string file)
    {
        if (new FileInfo(file).LinkTarget is not null) return false;
        if (FileStatus.Read(file) is not { } status) return true;
        if (!status.IsRegularFile) return false;
        using var stream = File.OpenRead(file);
        var start = new byte[ManifestName.Length];
        // A tar archive begins with the name of its first entry. An empty file may come from mktemp.
        return stream.ReadAtLeast(start, start.Length, throwOnEndOfStream: false) == 0 || Ascii.Equals(start, ManifestName);
    }
}
