using System.Text;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Reads the secret files to which the URL and the headers of a webhook refer.</summary>
public static class AlertSecrets
{
    private const int BytesMax = 4096;

    /// <summary>Returns the text with the secrets to which it refers. Blocks while the disk does.</summary>
    /// <exception cref="IOException">A file is missing, open to other users, or not one line of text.</exception>
    /// <exception cref="UnauthorizedAccessException">Permission to read a file was denied.</exception>
    public static string Expand(string text) => SecretReferences.Expand(text, Read);

    private static string Read(string path)
    {
        var content = InstalledSecrets.FindContent(path) ?? ReadFile(path);
        var secret = content.Length <= BytesMax ? Encoding.UTF8.GetString(content).TrimStart('\uFEFF').TrimEnd('\r', '\n') : "";
        return secret.Length == 0 || secret.Any(char.IsControl)
            ? throw new IOException($"secret file {path} must contain only the secret, as one line of 1 to {BytesMax} bytes")
            : secret;
    }

    private static byte[] ReadFile(string path)
    {
        if (SecretFilePermissions.CheckPermissions(path, $"secret file {path}") is { } reason) throw new IOException(reason);

        // A named pipe, which would block, has the length 0.
        var file = File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;
        return new FileInfo(file).Length is > 0 and <= BytesMax ? File.ReadAllBytes(file) : [];
    }
}
