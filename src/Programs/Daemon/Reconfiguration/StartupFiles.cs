using System.Text;
using Membership.Configuration;
using Membership.Links;
using Membership.Settings;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Decides whether a daemon starts from its <see cref="CommittedFiles"/> or from its configuration directory.</summary>
/// <param name="Committed">The copy to start from, or null for the configuration directory.</param>
/// <param name="Warning">Something that the operator should know about that choice, or null.</param>
internal sealed record StartupFiles(string FilePath, CommittedFiles? Committed, string? Warning = null)
{
    /// <summary>Reads the state directory, and changes nothing.</summary>
    public static StartupFiles Choose(string configurationFile, string stateDirectory)
    {
        var directory = new ManagedDirectory(Path.GetFullPath(configurationFile));
        if (!directory.IsManaged || File.Exists(directory.UnfinishedSetupFile)) return new(configurationFile, null);
        if (File.Exists(Path.Join(stateDirectory, BundleDirectory.LocalStartMarker)))
            return new(configurationFile, null, $"starting from {configurationFile}, and not from the committed configuration");
        try
        {
            if (FindCommitted(directory, stateDirectory) is not { } committed) return new(configurationFile, null);
            return new(configurationFile, committed, HasContent(configurationFile, committed.Content) ? null
                : $"starting from the committed configuration, and not from {configurationFile}, which has a pending edit. "
                  + "To start from that file, run: mbr config apply --local");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return new(configurationFile, null, $"starting from {configurationFile}, because the copy is unreadable: {error.Message}");
        }
    }

    public ConfigurationResult ReadConfiguration(string? nodeName) =>
        Committed is null ? ConfigurationCheck.Read(FilePath, nodeName) : ConfigurationReader.Read(FilePath, Committed.Content, nodeName);

    /// <summary>Returns null if the keys have errors.</summary>
    public IReadOnlyList<ClusterKey>? ReadKeys(string keyFile, out IReadOnlyList<ConfigurationError> errors)
    {
        var local = ConfigurationReloader.ReadKeys(keyFile, out errors);
        if (KeyFile.Parse(keyFile, Encoding.UTF8.GetBytes(Committed?.Keys ?? ""), new(keyFile)) is not [_, ..] committed) return local;

        // Only a rotation retires a key, so such a file is newer than the copy. An earlier release may have run meanwhile.
        var active = committed.First(static key => key.Active);
        return local?.Any(key => key.IsRetired && key.Secret.SequenceEqual(active.Secret)) == true ? local : committed;
    }

    private static CommittedFiles? FindCommitted(ManagedDirectory directory, string stateDirectory)
    {
        var copy = CommittedFiles.Read(stateDirectory) is { } found && found.FilePath == directory.ConfigurationFile ? found : null;
        if (directory.ReadInstalledVersion() is not { } installed || installed.Version <= copy?.Installed?.Version) return copy;

        // The copy is missing or behind, after an upgrade or a crash during an installation. The bundle is stored before both.
        if (new BundleDirectory(stateDirectory).LoadContent(installed.BundleDigest) is not { } bundle) return copy;
        return InstalledVersion.DigestOf(bundle.File) == installed.FileDigest && (copy is not null || !WasLoaded(directory, stateDirectory))
            ? new CommittedFiles(directory.ConfigurationFile, installed, bundle.File, copy?.Keys ?? "")
            : null;
    }

    /// <summary>Release 0.1.0 starts from an edited file too. An upgrade must not undo an edit that is in use.</summary>
    private static bool WasLoaded(ManagedDirectory directory, string stateDirectory) =>
        File.Exists(directory.ConfigurationFile)
        && File.GetLastWriteTimeUtc(directory.ConfigurationFile) < File.GetLastWriteTimeUtc(Path.Join(stateDirectory, "lock"));

    private static bool HasContent(string file, byte[] content) =>
        ConfigurationCheck.Read(file).Configuration?.FileContent.SequenceEqual(content) == true;
}
