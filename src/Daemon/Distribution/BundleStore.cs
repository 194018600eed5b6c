using System.Globalization;
using System.Text;
using Membership.Daemon.State;
using Membership.Node.Distribution;
using Membership.Quorum;

namespace Membership.Daemon.Distribution;

/// <summary>A committed version whose bundle this node has stored.</summary>
internal sealed record StoredVersion(DesiredVersion Version, DateTimeOffset StoredAt);

/// <summary>Keeps recent bundles in the state directory. One thread may write while others read.</summary>
/// <remarks>
/// DIGEST.bundle holds a bundle, and NUMBER.version holds the digest and the author of a committed version. The directory is created at the
/// first write. The methods throw the exceptions that <see cref="IsFileError"/> accepts.
/// </remarks>
internal sealed class BundleStore(string stateDirectory)
{
    /// <summary>The number of committed versions that are kept, and also the number of bundles that were only proposed.</summary>
    public const int VersionsMax = 20;

    private const string BundleExtension = ".bundle";
    private const string VersionExtension = ".version";

    private readonly string _path = Path.GetFullPath(Path.Combine(stateDirectory, "configurations"));

    /// <summary>Returns true for the errors of reading and writing files, whose messages are meant for the operator.</summary>
    public static bool IsFileError(Exception error) =>
        error is IOException or UnauthorizedAccessException or InvalidDataException or StateDirectoryException;

    /// <summary>Returns the bundle with the digest, or null if it is missing or damaged.</summary>
    public Bundle? Load(string digest) =>
        Read(digest + BundleExtension) is { } bytes && new Bundle(bytes) is var bundle && bundle.Digest == digest ? bundle : null;

    /// <summary>Returns the files of the bundle with the digest, or null if it is missing or damaged.</summary>
    public BundleContent? LoadContent(string? digest) =>
        digest is not null && Load(digest) is { } found ? BundleContent.Unpack(found) : null;

    /// <summary>Returns the stored versions, newest first.</summary>
    public IReadOnlyList<StoredVersion> ListVersions() =>
        [.. ListFiles(VersionExtension).Select(ReadVersion).OfType<StoredVersion>().OrderByDescending(static each => each.Version.Version)];

    /// <summary>Stores a bundle durably, with its version if it is committed, and deletes the oldest ones.</summary>
    public void Save(Bundle bundle, DesiredVersion? version = null)
    {
        using var directory = DurableDirectory.Open(_path, "write.new", "Check the free space and the state of that disk.", out _)
            ?? throw new IOException($"{_path} is locked by another process.");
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
            File.Delete(Path.Combine(_path, GetFileName(old)));
            File.Delete(Path.Combine(_path, old.Digest + BundleExtension));
        }

        HashSet<string> needed = [newestDigest, .. versions.Select(static version => version.Digest)];
        var proposed = ListFiles(BundleExtension).Where(file => !needed.Contains(Path.GetFileNameWithoutExtension(file.Name)));
        foreach (var file in proposed.OrderByDescending(static file => file.LastWriteTimeUtc).Skip(VersionsMax - 1)) file.Delete();
    }

    private FileInfo[] ListFiles(string extension) => Directory.Exists(_path) ? new DirectoryInfo(_path).GetFiles($"*{extension}") : [];

    private StoredVersion? ReadVersion(FileInfo file) =>
        ulong.TryParse(Path.GetFileNameWithoutExtension(file.Name), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
        && Encoding.UTF8.GetString(Read(file.Name) ?? []).TrimEnd('\n').Split(' ', 2) is [var digest, var author]
        && DesiredVersion.IsDigest(digest)
            ? new StoredVersion(new DesiredVersion(number, digest, author), file.LastWriteTimeUtc)
            : null;

    private byte[]? Read(string name)
    {
        try
        {
            return File.ReadAllBytes(Path.Combine(_path, name));
        }
        catch (IOException missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }
}
