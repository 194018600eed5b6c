using System.Globalization;
using System.Text;
using Membership.Quorum;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>A committed version whose bundle this node has stored.</summary>
public sealed record StoredVersion(DesiredVersion Version, DateTimeOffset StoredAt)
{
    public ulong Number => Version.Version;

    public string Digest => Version.Digest;

    public string Author => Version.Author;
}

/// <summary>Reads the versions of the managed configuration in a state directory, with or without a running daemon.</summary>
/// <remarks>
/// DIGEST.bundle holds a bundle, and NUMBER.version holds the digest and the author of a committed version. The methods throw
/// <see cref="IOException"/>, <see cref="UnauthorizedAccessException"/> and <see cref="InvalidDataException"/>.
/// </remarks>
public class BundleDirectory(string stateDirectory)
{
    /// <summary>The file in the state directory that makes a managed node start from its configuration directory.</summary>
    public const string LocalStartMarker = "start-from-file";

    protected const string BundleExtension = ".bundle";
    protected const string VersionExtension = ".version";

    protected string Location { get; } = Path.GetFullPath(Path.Combine(stateDirectory, "configurations"));

    /// <summary>Returns the files of the bundle with the digest, or null if it is missing or damaged.</summary>
    public BundleContent? LoadContent(string? digest) =>
        digest is not null && ReadBundle(digest) is { } found ? BundleContent.Unpack(found) : null;

    /// <summary>Returns the stored versions, newest first.</summary>
    public IReadOnlyList<StoredVersion> ListVersions() =>
        [.. ListFiles(VersionExtension).Select(ReadVersion).OfType<StoredVersion>().OrderByDescending(static each => each.Version.Version)];

    protected byte[]? ReadBundle(string digest) =>
        Read(digest + BundleExtension) is { } bytes && InstalledVersion.DigestOf(bytes) == digest ? bytes : null;

    protected FileInfo[] ListFiles(string extension) =>
        Directory.Exists(Location) ? new DirectoryInfo(Location).GetFiles($"*{extension}") : [];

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
            return File.ReadAllBytes(Path.Combine(Location, name));
        }
        catch (IOException missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }
}
