using System.Globalization;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.State;
using Membership.Distribution;
using Membership.Quorum;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Keeps recent bundles in the state directory. One thread may write while others read.</summary>
/// <remarks>The directory is created at the first write.</remarks>
internal sealed class BundleStore(string stateDirectory) : BundleDirectory(stateDirectory)
{
    /// <summary>The number of committed versions that are kept, and also the number of bundles that were only proposed.</summary>
    public const int VersionsMax = 20;

    /// <summary>Returns true for the errors of reading and writing files, whose messages are meant for the operator.</summary>
    public static bool IsFileError(Exception error) =>
        error is IOException or UnauthorizedAccessException or InvalidDataException or StateDirectoryException;

    /// <summary>Returns the bundle with the digest, or null if it is missing or damaged.</summary>
    public Bundle? Load(string digest) => ReadBundle(digest) is { } bytes ? new Bundle(bytes) : null;

    /// <summary>Stores a bundle durably, with its version if it is committed, and deletes the oldest ones.</summary>
    public void Save(Bundle bundle, DesiredVersion? version = null)
    {
        using var directory = DurableDirectory.Open(Location, "write.new", "Check the free space and the state of that disk.", out _)
            ?? throw new IOException($"{Location} is locked by another process.");
        if (Load(bundle.Digest) is null) directory.Write(bundle.Digest + BundleExtension, bundle.Content.Span);
        if (version is not null && ListVersions().All(stored => stored.Version.Digest != version.Digest))
            directory.Write(GetFileName(version), Encoding.UTF8.GetBytes($"{version.Digest} {version.Author}\n"));
        DeleteOldFiles(bundle.Digest);
    }

    private static string GetFileName(DesiredVersion version) => version.Version.ToString(CultureInfo.InvariantCulture) + VersionExtension;

    private void DeleteOldFiles(string newestDigest)
    {
        var versions = ListVersions().Select(static stored => stored.Version).ToList();
        foreach (var old in versions.Skip(VersionsMax).Where(version => version.Digest != newestDigest))
        {
            File.Delete(Path.Combine(Location, GetFileName(old)));
            File.Delete(Path.Combine(Location, old.Digest + BundleExtension));
        }

        HashSet<string> needed = [newestDigest, .. versions.Select(static version => version.Digest)];
        var proposed = ListFiles(BundleExtension).Where(file => !needed.Contains(Path.GetFileNameWithoutExtension(file.Name)));
        foreach (var file in proposed.OrderByDescending(static file => file.LastWriteTimeUtc).Skip(VersionsMax - 1)) file.Delete();
    }
}
