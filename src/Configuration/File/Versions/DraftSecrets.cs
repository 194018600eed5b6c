using Membership.Grpc.Unix;

namespace Membership.Configuration;

/// <summary>The secret files that lie beside a draft of the configuration, in a directory other than the node's own.</summary>
/// <param name="Secrets">Their content, by name.</param>
/// <param name="Foreign">The paths of the files that were left out, because another user may have put them there.</param>
public sealed record DraftSecrets(IReadOnlyDictionary<string, byte[]> Secrets, IReadOnlyList<string> Foreign)
{
    /// <summary>Reads the secrets that the draft names. An invalid draft names none.</summary>
    /// <param name="draft">The path of the draft.</param>
    /// <param name="installed">The path of the node's configuration file.</param>
    /// <exception cref="IOException">A secret file cannot be read.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read a secret file was denied.</exception>
    public static DraftSecrets Read(string draft, byte[] content, string installed)
    {
        var (directory, secrets, foreign) = (GetDirectory(draft), new Dictionary<string, byte[]>(), new List<string>());
        var file = directory == GetDirectory(installed) ? null : ConfigurationReader.Read(installed, content, null).Configuration;
        foreach (var name in file is null ? [] : BundledSecrets.ListNames(file))
        {
            var secret = new FileInfo(Path.Join(directory, name));
            if (!secret.Exists) continue;
            if (!IsTrusted(secret, draft)) foreign.Add(secret.FullName);
            else if (BundledSecrets.Read(secret.FullName) is { } bytes) secrets[name] = bytes;
        }

        return new DraftSecrets(secrets, foreign);
    }

    private static string? GetDirectory(string file) => Path.GetDirectoryName(Path.GetFullPath(file));

    /// <summary>Any user can create a file in a directory such as /tmp.</summary>
    private static bool IsTrusted(FileInfo secret, string draft) =>
        secret.LinkTarget is null && SecretFilePermissions.GetOwnerId(secret.FullName) is var owner
        && (owner == 0 || owner == UnixPeer.OwnUserId || owner == SecretFilePermissions.GetOwnerId(draft));
}
