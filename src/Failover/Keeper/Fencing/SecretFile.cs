using System.Text;
using Membership.Linux;
using Membership.Settings;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Fencing;

/// <summary>Reads a file that contains one secret, such as a password.</summary>
internal static class SecretFile
{
    private const int BytesMax = 1024;
    private const uint RootUserId = 0;
    private const UnixFileMode ForbiddenModeBits = ~(UnixFileMode.UserRead | UnixFileMode.UserWrite);

    /// <summary>Returns the secret without the trailing newline. For a distributed file, that is its committed content.</summary>
    /// <exception cref="ResourceException">
    /// The file is unreadable, is accessible to other users, or does not contain a valid secret.
    /// </exception>
    public static string Read(string path)
    {
        var bytes = FindCommitted(path) ?? ReadFile(path);
        var secret = Encoding.UTF8.GetString(bytes).TrimEnd('\r', '\n');
        if (bytes.Length > BytesMax || secret.Length == 0 || secret.Any(char.IsControl))
            throw new ResourceException($"secret file {path} must contain only the secret, as one line of 1 to {BytesMax} bytes");
        return secret;
    }

    private static byte[]? FindCommitted(string path)
    {
        try
        {
            return InstalledSecrets.FindContent(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new ResourceException($"cannot read secret file {path}: {e.Message}");
        }
    }

    private static byte[] ReadFile(string path)
    {
        // Open without blocking, in case the path is a named pipe.
        using var file = new SafeFileHandle(
            FileCalls.Open(path, FileCalls.ReadOnly | FileCalls.Nonblocking | FileCalls.CloseOnExec, 0), ownsHandle: true);
        if (file.IsInvalid) throw new ResourceException($"cannot read secret file {path}: {Libc.Describe(Libc.Errno)}");
        if (FileCalls.GetOwnerAndMode((int)file.DangerousGetHandle()) is not var (owner, mode))
            throw new ResourceException($"secret file {path} is not a regular file");
        if (owner != RootUserId && owner != ProcessCalls.GetEffectiveUserId())
            throw new ResourceException($"secret file {path} is owned by another user. Run: chown root {path}");
        if ((mode & ForbiddenModeBits) != 0 && mode != FileCalls.MountedSecretMode)
            throw new ResourceException($"secret file {path} has permissions that are too open. Run: chmod 600 {path}");

        var bytes = new byte[BytesMax + 1];
        return bytes[..Read(file, bytes, path)];
    }

    /// <summary>Returns the text with the secrets to which it refers.</summary>
    /// <exception cref="ResourceException">A file cannot be used.</exception>
    public static string Expand(string text) => SecretReferences.Expand(text, Read);

    /// <summary>Returns the secrets in those files that can be used.</summary>
    public static List<string> ReadUsable(IEnumerable<string> files)
    {
        List<string> secrets = [];
        foreach (var file in files)
        {
            try
            {
                secrets.Add(Read(file));
            }
            catch (ResourceException)
            {
                // No program has received that secret, and a message may be about this very file.
            }
        }

        return secrets;
    }

    private static int Read(SafeFileHandle file, byte[] bytes, string path)
    {
        try
        {
            return RandomAccess.Read(file, bytes, 0);
        }
        catch (IOException e)
        {
            throw new ResourceException($"cannot read secret file {path}: {e.Message}");
        }
    }
}
