using System.Buffers.Text;
using System.Text;
using Membership.Linux;

namespace Membership.Settings;

/// <summary>A secret file that the cluster has distributed.</summary>
/// <param name="Digest">The digest of its last distributed content. A file with another content is the operator's.</param>
/// <param name="Content">The content that is in effect. Null if the file itself counts, as for the secret of an earlier version.</param>
public sealed record InstalledSecret(string Digest, byte[]? Content);

/// <summary>
/// A managed node's record of the distributed secrets. Their readers take the content from here, so an edit of a secret file has no effect
/// before its commit.
/// </summary>
/// <param name="Stamp">The directory's installed version when the record was written. With any other, the record is outdated.</param>
/// <param name="BundleDigest">The committed bundle that the record stands for. It differs from the stamp after a restore of /etc.</param>
/// <param name="Files">The secrets by file name.</param>
public sealed record InstalledSecrets(InstalledVersion Stamp, string BundleDigest, IReadOnlyDictionary<string, InstalledSecret> Files)
{
    /// <summary>The name of the record in the configuration directory. No distributed secret has a name that begins with a dot.</summary>
    public const string FileName = ".installed-secrets";

    private const string NoContent = "-";

    /// <summary>Returns the content that is in effect for a secret file, or null if the file itself counts.</summary>
    /// <exception cref="IOException">The record cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read the record was denied.</exception>
    public static byte[]? FindContent(string path)
    {
        var directory = new ManagedDirectory(Path.GetFullPath(path));
        return Read(directory) is { } record && record.Files.GetValueOrDefault(Path.GetFileName(path))?.Content is { } content
            && directory.IsManaged && record.Stamp == directory.ReadInstalledVersion()
            ? content
            : null;
    }

    /// <summary>Returns whether a secret has a file or a content in the record.</summary>
    public static bool Exists(string path)
    {
        try
        {
            return File.Exists(path) || FindContent(path) is not null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;   // The secret's readers would fail too.
        }
    }

    /// <summary>Returns null if the record is missing or damaged, or if another user may have put it there.</summary>
    /// <inheritdoc cref="FindContent" path="/exception"/>
    public static InstalledSecrets? Read(ManagedDirectory directory) =>
        FileStatus.Read(directory.InstalledSecretsFile) is { IsRegularFile: true, Owner: var owner }
        && (owner == 0 || owner == ProcessCalls.GetEffectiveUserId())
            ? Parse(File.ReadAllBytes(directory.InstalledSecretsFile))
            : null;

    /// <summary>Parses the result of <see cref="Format"/>, or returns null.</summary>
    public static InstalledSecrets? Parse(byte[] content)
    {
        if (Encoding.UTF8.GetString(content).Split('\n') is not [var version, var bundle, .. var lines, ""]
            || InstalledVersion.Parse(version) is not { } stamp)
            return null;
        Dictionary<string, InstalledSecret> files = [];
        foreach (var line in lines)
        {
            if (line.Split(' ', 3) is not [var digest, var text, var name] || (text != NoContent && !Base64.IsValid(text))) return null;
            files[name] = new InstalledSecret(digest, text == NoContent ? null : Convert.FromBase64String(text));
        }

        return new InstalledSecrets(stamp, bundle, files);
    }

    /// <summary>Returns the content of the file: the stamp, the bundle's digest, and a line for each secret.</summary>
    public byte[] Format() => Encoding.UTF8.GetBytes($"{Stamp.Format()}{BundleDigest}\n" + string.Concat(
        from file in Files
        let text = file.Value.Content is { } content ? Convert.ToBase64String(content) : NoContent
        select $"{file.Value.Digest} {text} {file.Key}\n"));
}
