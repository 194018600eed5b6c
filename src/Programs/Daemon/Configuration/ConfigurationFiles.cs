using System.Text;
using Membership.Configuration;
using Membership.Links;
using Membership.Linux;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Configuration;

/// <summary>Reads the configuration file, the keys and the secrets, and maintains the <see cref="CommittedFiles"/>. Thread-safe.</summary>
/// <remarks>The methods that write, and those for single files, throw the exceptions of <see cref="IsFileError"/>.</remarks>
/// <param name="configurationFile">The path as the operator gave it.</param>
internal sealed class ConfigurationFiles(string configurationFile, string stateDirectory)
{
    private readonly Lock _writing = new();
    private readonly BundleDirectory _bundles = new(stateDirectory);
    private CommittedFiles? _committed;
    private bool _isWritten;
    private bool _mayHaveCopy = true;
    private volatile DiskFacts? _inspected;
    private volatile Tuple<string?, BundleContent?>? _installedBundle;

    public ManagedDirectory Directory { get; } = new(Path.GetFullPath(configurationFile));

    /// <summary>The copy of a managed node, or null. After a start from the configuration directory, there is none at first.</summary>
    public CommittedFiles? Committed => Volatile.Read(ref _committed) is { } copy && Directory.IsManaged ? copy : null;

    /// <inheritdoc cref="StartFacts.Installed"/>
    public InstalledVersion? Installed => Committed is { } copy ? copy.Installed : Directory.ReadInstalledVersion();

    private string MarkerPath => Path.Join(stateDirectory, BundleDirectory.LocalStartMarker);

    /// <summary>Reads a key file. Returns null if it has errors.</summary>
    public static IReadOnlyList<ClusterKey>? ReadKeys(string file, out IReadOnlyList<ConfigurationError> errors)
    {
        var list = new ConfigurationErrorList(file);
        var keys = KeyFile.Read(file, list);
        errors = list.Errors;
        return list.HasNoErrors ? keys : null;
    }

    /// <summary>Chooses the file to start from, and reads it. Writes nothing.</summary>
    /// <param name="warning">Something that the operator should know about the choice, or null.</param>
    public ConfigurationResult ReadAtStart(string? nodeName, out string? warning)
    {
        var (start, copy) = ReadStartFacts(markers =>
            markers.MayUseCopy && CommittedFiles.Read(stateDirectory) is { } found && found.FilePath == Directory.ConfigurationFile
                ? found
                : null);
        _committed = copy;
        warning = start switch
        {
            { IsSetupUnfinished: true } => null,
            { IsLocalStartRequested: true } => $"starting from {configurationFile}, and not from the committed configuration",
            { Fault: { } fault } => $"starting from {configurationFile}, because the copy is unreadable: {fault}",
            _ when copy is null || ReadFile(start).FileDigest == InstalledVersion.DigestOf(copy.Content) => null,
            _ => $"starting from the committed configuration, and not from {configurationFile}, which has a pending edit. "
                + "To start from that file, run: mbr config apply --local",
        };
        return copy is null
            ? ConfigurationCheck.Read(configurationFile, nodeName)
            : ConfigurationReader.Read(configurationFile, copy.Content, nodeName);
    }

    /// <summary>Returns the keys that belong to the choice of <see cref="ReadAtStart"/>, or null if they have errors.</summary>
    public IReadOnlyList<ClusterKey>? ReadKeysAtStart(string keyFile, out IReadOnlyList<ConfigurationError> errors)
    {
        var local = ReadKeys(keyFile, out errors);
        if (KeyFile.Parse(keyFile, Encoding.UTF8.GetBytes(_committed?.Keys ?? ""), new(keyFile)) is not [_, ..] committed) return local;

        // Only a rotation retires a key, so such a file is newer than the copy. An earlier release may have run meanwhile.
        var active = committed.First(static key => key.Active);
        return local?.Any(key => key.IsRetired && key.Secret.SequenceEqual(active.Secret)) == true ? local : committed;
    }

    /// <summary>Reads the file for a reload. Once the cluster has committed a version, only an installation changes the result.</summary>
    public ConfigurationResult ReadForReload()
    {
        // The operator now owns the file, and may opt in again with another content.
        if (!Directory.IsManaged) Volatile.Write(ref _committed, null);
        var result = Committed is { Installed: not null } copy
            ? ConfigurationReader.Read(Directory.ConfigurationFile, copy.Content, null)
            : ConfigurationCheck.Read(Directory.ConfigurationFile);
        if (result.Configuration is not { } file) return result;
        var origin = FindOrigin(file.FileContent, out var objection);
        return objection is null ? result with { Origin = origin } : new ConfigurationResult(null, [objection], result.Warnings);
    }

    /// <summary>Returns the present content of the disk. An unchanged file is not parsed again.</summary>
    public DiskFacts Inspect()
    {
        var disk = ReadFile(ReadStartFacts(_ => Committed).Facts);
        try
        {
            return disk.Start.IsManaged ? disk with { EditedSecret = ListEditedSecrets().FirstOrDefault() } : disk;
        }
        catch (Exception error) when (IsFileError(error))
        {
            return disk;   // Unknown is not an edit. A change of the configuration reports the error.
        }
    }

    /// <summary>Returns the content of the file in the configuration directory, or null if it does not exist.</summary>
    public byte[]? ReadContent() => File.Exists(Directory.ConfigurationFile) ? YamlReader.ReadFile(Directory.ConfigurationFile) : null;

    /// <summary>Returns the paths of the secrets that were changed after they were installed. A missing secret is not an edit.</summary>
    public IEnumerable<string> ListEditedSecrets() =>
        ListDifferingSecrets(ReadInstalledSecrets()).Where(static each => each.Local is not null).Select(static each => each.Path);

    /// <summary>Returns those of the secrets that have another content in the configuration directory, or none.</summary>
    public IEnumerable<(string Path, byte[]? Local)> ListDifferingSecrets(IReadOnlyDictionary<string, byte[]> secrets) =>
        from secret in secrets
        let path = Path.Combine(Directory.Location, secret.Key)
        let local = BundledSecrets.Read(path)
        where local?.SequenceEqual(secret.Value) != true
        select (path, local);

    /// <summary>Every status reads them, so they are loaded once for each version.</summary>
    public IReadOnlyDictionary<string, byte[]> ReadInstalledSecrets()
    {
        var digest = Installed?.BundleDigest;
        if (_installedBundle is not { Item2: not null } cached || cached.Item1 != digest)
            _installedBundle = cached = new(digest, _bundles.LoadContent(digest));
        return cached.Item2?.Secrets ?? new Dictionary<string, byte[]>();
    }

    /// <summary>Returns the origin of a file's content.</summary>
    /// <param name="objection">The reason why a running daemon must not adopt the content, or null.</param>
    public FileOrigin FindOrigin(byte[] content, out ConfigurationError? objection)
    {
        objection = null;
        if (!Directory.IsManaged) return FileOrigin.Unmanaged;
        try
        {
            if (Installed is not { } installed) return new FileOrigin(true, "");
            if (installed.FileDigest == InstalledVersion.DigestOf(content)) return new FileOrigin(true, installed.BundleDigest);
            objection = ConfigurationError.ForPendingEdit(Directory.ConfigurationFile, installed.Version);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            objection = new ConfigurationError(Directory.InstalledVersionFile, 0, 0, "", $"the file cannot be read: {error.Message}");
        }

        return new FileOrigin(true, "");
    }

    /// <summary>Makes the choice of <see cref="ReadAtStart"/> last. Call it as soon as the state directory is locked.</summary>
    public void RecordStart(byte[] loaded, IReadOnlyList<ClusterKey> keys)
    {
        lock (_writing)
        {
            if (!Directory.IsManaged) DeleteCopy();
            else if (Committed is { } copy)
            {
                _isWritten = CommittedFiles.Read(stateDirectory) is { } stored
                    && stored.Installed == copy.Installed && stored.Keys == copy.Keys;
                SaveKeys(() => keys);
            }
            else if (Installed is { } installed && installed.FileDigest != InstalledVersion.DigestOf(loaded))
                new AtomicFile(MarkerPath, Durability.PowerLoss) { Mode = AtomicFile.OwnerOnly }.Write([]);
        }
    }

    /// <summary>Records a version that the keeper has installed.</summary>
    public void SaveVersion(InstalledVersion version, byte[] content, Func<IReadOnlyList<ClusterKey>> getKeys)
    {
        lock (_writing) Replace(new CommittedFiles(Directory.ConfigurationFile, version, content, KeyFile.Format(getKeys())));
    }

    /// <summary>Records the keys, if there is a copy.</summary>
    public void SaveKeys(Func<IReadOnlyList<ClusterKey>> getKeys)
    {
        lock (_writing)
        {
            if (Committed is { } copy && KeyFile.Format(getKeys()) is var keys && (keys != copy.Keys || !_isWritten))
                Write(copy with { Keys = keys });
        }
    }

    /// <summary>Deletes the copy of an unmanaged node, and creates that of a managed one once its files have proved to work.</summary>
    public void Follow(byte[] loaded, Func<IReadOnlyList<ClusterKey>> getKeys, bool isQuorate)
    {
        lock (_writing)
        {
            if (!Directory.IsManaged) DeleteCopy();
            else if (Committed is { } copy && (copy.Installed is not null || copy.Content.SequenceEqual(loaded)))
            {
                if (!_isWritten) SaveKeys(getKeys);
            }
            else if (isQuorate && Installed is var installed
                && (installed is null || installed.FileDigest == InstalledVersion.DigestOf(loaded)))
                Replace(new CommittedFiles(Directory.ConfigurationFile, installed, loaded, KeyFile.Format(getKeys())));
        }
    }

    private static bool IsFileError(Exception error) => error is IOException or UnauthorizedAccessException or InvalidDataException;

    /// <summary>Returns the facts that decide the next start, and the copy that it takes, if any.</summary>
    private (StartFacts Facts, CommittedFiles? Copy) ReadStartFacts(Func<StartFacts, CommittedFiles?> getCopy)
    {
        if (!Directory.IsManaged) return (new StartFacts(), null);
        var facts = new StartFacts
        {
            IsManaged = true,
            IsSetupUnfinished = File.Exists(Directory.UnfinishedSetupFile),
            IsLocalStartRequested = File.Exists(MarkerPath),
        };
        try
        {
            var copy = getCopy(facts);
            facts = facts with { HasCopy = copy is not null, CopyVersion = copy?.Installed };
            facts = facts with { RecordedVersion = Directory.ReadInstalledVersion() };
            if (facts is not { MayUseCopy: true, IsCopyBehind: true, RecordedVersion: { } recorded }
                || _bundles.LoadContent(recorded.BundleDigest) is not { } bundle)
                return (facts, facts.Source == StartSource.Copy ? copy : null);
            var path = Directory.ConfigurationFile;
            facts = facts with
            {
                BundledFileDigest = InstalledVersion.DigestOf(bundle.File),
                WasFileLoaded = File.Exists(path)
                    && File.GetLastWriteTimeUtc(path) < File.GetLastWriteTimeUtc(Path.Join(stateDirectory, "lock")),
            };
            return (facts, facts.Source == StartSource.Bundle ? new CommittedFiles(path, recorded, bundle.File, copy?.Keys ?? "") : null);
        }
        catch (Exception error) when (IsFileError(error))
        {
            return (facts with { Fault = error.Message }, null);
        }
    }

    private DiskFacts ReadFile(StartFacts start)
    {
        try
        {
            var content = YamlReader.ReadFile(Directory.ConfigurationFile);
            var digest = InstalledVersion.DigestOf(content);
            var file = _inspected is { } last && last.FileDigest == digest
                ? last.File
                : ConfigurationReader.Read(Directory.ConfigurationFile, content, null);
            return _inspected = new DiskFacts(file, digest, start);
        }
        catch (Exception error) when (IsFileError(error))
        {
            return new DiskFacts(ConfigurationCheck.ForUnreadableFile(Directory.ConfigurationFile, error), null, start);
        }
    }

    private void DeleteCopy()
    {
        Volatile.Write(ref _committed, null);
        if (_mayHaveCopy) File.Delete(Path.Join(stateDirectory, CommittedFiles.FileName));
        _mayHaveCopy = false;
    }

    /// <summary>New content also ends an operator's request to start from the configuration directory.</summary>
    private void Replace(CommittedFiles copy)
    {
        Write(copy);
        File.Delete(MarkerPath);
    }

    private void Write(CommittedFiles copy)
    {
        (_mayHaveCopy, _isWritten) = (true, false);
        copy.Write(stateDirectory);
        _isWritten = true;
        Volatile.Write(ref _committed, copy);
    }
}
