using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Membership.Keeper.Power;

/// <summary>A file with one secret of a fence device, such as its password.</summary>
internal static class SecretFile
{
    private const int BytesMax = 1024;
    private const uint Root = 0;
    private const UnixFileMode Others = ~(UnixFileMode.UserRead | UnixFileMode.UserWrite);

    /// <summary>What stands in it, without the end of its line.</summary>
    /// <exception cref="ResourceException">It cannot be read, others can read it too, or it is no password.</exception>
    public static string Read(string path)
    {
        // Without waiting, as a pipe of that name would have it do.
        using var file = new SafeFileHandle(Posix.Open(path, Posix.ReadOnly | Posix.Nonblocking | Posix.CloseOnExec, 0), ownsHandle: true);
        if (file.IsInvalid) throw new ResourceException($"its secret file {path} cannot be read: {Posix.Describe(Posix.Errno)}");
        if (Posix.OwnerAndMode((int)file.DangerousGetHandle()) is not var (owner, mode)) throw new ResourceException($"its secret file {path} is no ordinary file");
        if (owner != Root && owner != Posix.User()) throw new ResourceException($"its secret file {path} belongs to another user. Type: chown root {path}");
        if ((mode & Others) != 0) throw new ResourceException($"its secret file {path} is not for its owner alone. Type: chmod 600 {path}");

        var bytes = new byte[BytesMax + 1];
        var length = Read(file, bytes, path);
        var secret = Encoding.UTF8.GetString(bytes, 0, length).TrimEnd('\r', '\n');
        if (length > BytesMax || secret.Length == 0 || secret.Any(char.IsControl)) throw new ResourceException($"its secret file {path} has to hold one line of 1 to {BytesMax} bytes: the secret alone");
        return secret;
    }

    private static int Read(SafeFileHandle file, byte[] bytes, string path)
    {
        try
        {
            return RandomAccess.Read(file, bytes, 0);
        }
        catch (IOException e)
        {
            throw new ResourceException($"its secret file {path} cannot be read: {e.Message}");
        }
    }
}
