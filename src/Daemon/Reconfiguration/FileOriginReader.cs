using Membership.Configuration;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Daemon.Reconfiguration;

/// <summary>Determines whether a loaded configuration file is an installed version of the managed configuration.</summary>
internal static class FileOriginReader
{
    /// <summary>Returns the origin of the file.</summary>
    /// <param name="file">The loaded file.</param>
    /// <param name="objection">The reason why a running daemon must not adopt the file, or null.</param>
    public static FileOrigin Read(ClusterConfiguration file, out ConfigurationError? objection)
    {
        objection = null;
        var directory = new ManagedDirectory(file.FilePath);
        if (!directory.IsManaged) return FileOrigin.Unmanaged;
        try
        {
            if (directory.ReadInstalledVersion() is not { } installed) return new FileOrigin(true, "");
            if (installed.FileDigest == InstalledVersion.DigestOf(file.FileContent)) return new FileOrigin(true, installed.BundleDigest);
            objection = new ConfigurationError(
                file.FilePath, 0, 0, "",
                $"the file was edited after version {installed.Version} was installed. "
                + "Run mbr config apply on this node to bring the change, or a local rollback, to all nodes.");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            objection = new ConfigurationError(directory.InstalledVersionFile, 0, 0, "", $"the file cannot be read: {error.Message}");
        }

        return new FileOrigin(true, "");
    }
}
