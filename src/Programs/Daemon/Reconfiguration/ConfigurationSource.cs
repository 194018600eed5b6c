using Membership.Configuration;
using Membership.Links;
using Membership.Linux;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Reconfiguration;

/// <summary>
/// Supplies the configuration file to a running daemon, and maintains the <see cref="CommittedFiles"/> of a managed node. Thread-safe.
/// </summary>
/// <remarks>The methods that write throw <see cref="IOException"/> and <see cref="UnauthorizedAccessException"/>.</remarks>
/// <param name="committed">The copy from which the daemon has started, or null.</param>
internal sealed class ConfigurationSource(ManagedDirectory directory, string stateDirectory, CommittedFiles? committed)
{
    private readonly Lock _writing = new();
    private CommittedFiles? _committed = committed;
    private bool _isWritten;
    private bool _mayHaveCopy = true;

    public ManagedDirectory Directory => directory;

    /// <summary>The copy from which the daemon would start, or null if it would start from its configuration directory.</summary>
    public CommittedFiles? Committed => Volatile.Read(ref _committed) is { } copy && directory.IsManaged ? copy : null;

    /// <summary>An operator has asked that the next start ignore the copy.</summary>
    public bool IsLocalStartRequested => File.Exists(MarkerPath);

    /// <summary>The installed version. The record in the configuration directory may come from a backup, so the copy goes first.</summary>
    public InstalledVersion? Installed => Committed is { } copy ? copy.Installed : directory.ReadInstalledVersion();

    private string MarkerPath => Path.Join(stateDirectory, BundleDirectory.LocalStartMarker);

    /// <summary>Reads the file for a reload. Once the cluster has committed a version, only an installation changes the result.</summary>
    public ConfigurationResult Read()
    {
        // The operator now owns the file, and may opt in again with another content.
        if (!directory.IsManaged) Volatile.Write(ref _committed, null);
        return Committed is { Installed: not null } copy
            ? ConfigurationReader.Read(directory.ConfigurationFile, copy.Content, null)
            : ConfigurationCheck.Read(directory.ConfigurationFile);
    }

    /// <summary>Returns the origin of a file's content.</summary>
    /// <param name="objection">The reason why a running daemon must not adopt the content, or null.</param>
    public FileOrigin FindOrigin(byte[] content, out ConfigurationError? objection)
    {
        objection = null;
        if (!directory.IsManaged) return FileOrigin.Unmanaged;
        try
        {
            if (Installed is not { } installed) return new FileOrigin(true, "");
            if (installed.FileDigest == InstalledVersion.DigestOf(content)) return new FileOrigin(true, installed.BundleDigest);
            objection = new ConfigurationError(
                directory.ConfigurationFile, 0, 0, "",
                $"the file was edited after version {installed.Version} was installed. "
                + "Run mbr config apply on this node to bring the change, or a local rollback, to all nodes.");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            objection = new ConfigurationError(directory.InstalledVersionFile, 0, 0, "", $"the file cannot be read: {error.Message}");
        }

        return new FileOrigin(true, "");
    }

    /// <summary>Returns why a reload would not take the file in the configuration directory, or null.</summary>
    public ConfigurationError? FindPendingEdit()
    {
        if (Committed is not { Installed: not null }) return null;
        var result = ConfigurationCheck.Read(directory.ConfigurationFile);
        if (result.Configuration is not { } file) return result.Errors[0];
        _ = FindOrigin(file.FileContent, out var objection);
        return objection;
    }

    /// <summary>Makes the choice of <see cref="StartupFiles"/> last. Call it as soon as the state directory is locked.</summary>
    public void RecordStart(byte[] loaded, IReadOnlyList<ClusterKey> keys)
    {
        lock (_writing)
        {
            if (!directory.IsManaged) DeleteCopy();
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
        lock (_writing) Replace(new CommittedFiles(directory.ConfigurationFile, version, content, KeyFile.Format(getKeys())));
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
            if (!directory.IsManaged) DeleteCopy();
            else if (Committed is { } copy && (copy.Installed is not null || copy.Content.SequenceEqual(loaded)))
            {
                if (!_isWritten) SaveKeys(getKeys);
            }
            else if (isQuorate && Installed is var installed
                && (installed is null || installed.FileDigest == InstalledVersion.DigestOf(loaded)))
                Replace(new CommittedFiles(directory.ConfigurationFile, installed, loaded, KeyFile.Format(getKeys())));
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
