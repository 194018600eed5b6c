using System.ComponentModel;
using System.Globalization;
using System.Runtime.InteropServices;
using Membership.Grpc.Unix;
using Membership.Linux;

namespace Membership.Configuration;

/// <summary>Checks the owner and permissions of secret files, which must be accessible only to their owner or have mode 0440.</summary>
internal static class SecretFilePermissions
{
    private const UnixFileMode GroupAndOtherAccess = UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.GroupExecute
        | UnixFileMode.OtherRead | UnixFileMode.OtherWrite | UnixFileMode.OtherExecute;

    /// <summary>
    /// Checks that root or the current user owns the file and that its mode is safe. Returns null if so, or an error message with
    /// the command that fixes it.
    /// </summary>
    /// <param name="path">The path of the file.</param>
    /// <param name="description">The noun phrase for the file that begins the error message.</param>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    /// <exception cref="IOException">The file's status cannot be read.</exception>
    public static string? CheckPermissions(string path, string description = "the key file")
    {
        var mode = File.GetUnixFileMode(path);
        var owner = GetOwnerId(path);
        if (owner != 0 && owner != UnixPeer.OwnUserId)
            return string.Create(
                CultureInfo.InvariantCulture,
                $"{description} is owned by user {owner}, but must be owned by root or by the daemon's user {UnixPeer.OwnUserId}. "
                + $"Run: chown {UnixPeer.OwnUserId} {path}");
        if ((mode & GroupAndOtherAccess) != 0 && mode != FileCalls.MountedSecretMode)
            return $"{description} has mode {Convert.ToString((int)mode, 8).PadLeft(4, '0')}, which gives other users access to it. "
                + $"Run: chmod 0600 {path}";
        return null;
    }

    /// <summary>Returns the user id of a file's owner.</summary>
    public static uint GetOwnerId(string path)
    {
        Span<byte> buffer = stackalloc byte[256];   // struct statx has 256 bytes on every architecture
        if (FileCalls.Statx(AtCurrentDirectory, path, 0, StatxUid, buffer) == 0) return BitConverter.ToUInt32(buffer[StatxUidOffset..]);
        var errno = Marshal.GetLastPInvokeError();
        var why = new Win32Exception(errno).Message;
        throw errno == Libc.Enoent ? new FileNotFoundException($"{path}: {why}", path) : new IOException($"{path}: {why}");
    }

    private const int AtCurrentDirectory = -100;
    private const uint StatxUid = 0x8;
    private const int StatxUidOffset = 20;   // after stx_mask (4 bytes), stx_blksize (4), stx_attributes (8) and stx_nlink (4)
}
