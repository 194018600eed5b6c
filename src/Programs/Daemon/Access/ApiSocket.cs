using System.Net.Sockets;
using Membership.Configuration;
using Membership.Grpc.Unix;

namespace Membership.Daemon.Access;

/// <summary>
/// Prepares the path of the API's Unix socket. Creates the directory with access for owner and group only, and never removes the socket of
/// a running server.
/// </summary>
internal static class ApiSocket
{
    /// <summary>All users may enter the directory, because a reload can grant them roles. The socket's mode keeps them out.</summary>
    private const UnixFileMode DirectoryMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
        | UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    private const UnixFileMode SocketMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead
        | UnixFileMode.GroupWrite;

    /// <summary>
    /// Returns the file mode of the socket. If users other than root and the daemon's user need it, everyone may connect and the roles
    /// restrict the calls.
    /// </summary>
    public static UnixFileMode GetSocketMode(bool allowsOtherUsers) =>
        allowsOtherUsers ? SocketMode | UnixFileMode.OtherRead | UnixFileMode.OtherWrite : SocketMode;

    /// <summary>Creates the socket directory and removes a stale socket left by a killed daemon.</summary>
    /// <exception cref="DaemonStartException">Exit code 74: the path cannot be used, or another process is listening on it.</exception>
    public static void PreparePath(string path)
    {
        if (System.Text.Encoding.UTF8.GetByteCount(path) > ConfigurationReader.SocketPathBytesMax)
            throw new DaemonStartException(
                ExitCode.Usage,
                $"{path}: the path is longer than {ConfigurationReader.SocketPathBytesMax} bytes, the system limit for a Unix socket. "
                + $"Choose a shorter path with --socket.");
        try
        {
            var directory = Path.GetDirectoryName(path)!;   // the path is absolute
            // The mode is set again, because the umask applies to the creation.
            if (!Directory.Exists(directory)) Directory.CreateDirectory(directory, DirectoryMode).UnixFileMode = DirectoryMode;
            RejectWorldWritable(directory);
            RemoveStaleSocket(path);
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"{path}: cannot use the socket directory: {failed.Message} Choose another path with --socket PATH, "
                + $"or create the directory for user {UnixPeer.OwnUserId}.");
        }
    }

    // In a world-writable directory without the sticky bit, any user could replace the daemon's socket with their own.
    private static void RejectWorldWritable(string directory)
    {
        var mode = File.GetUnixFileMode(directory);
        if ((mode & UnixFileMode.OtherWrite) != 0 && (mode & UnixFileMode.StickyBit) == 0)
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"{directory}: the socket directory is world-writable, so any user could replace the socket. Run: chmod o-w {directory}");
    }

    private static void RemoveStaleSocket(string path)
    {
        if (!Path.Exists(path)) return;
        using var probe = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            probe.Connect(new UnixDomainSocketEndPoint(path));
        }
        catch (SocketException refused) when (refused.SocketErrorCode == SocketError.ConnectionRefused)
        {
            if (new FileInfo(path).Length > 0 || File.ResolveLinkTarget(path, false) is not null)
                throw new DaemonStartException(
                    ExitCode.InputOutput,
                    $"{path}: this is a file, not a socket, so it was not removed. Choose another path with --socket PATH.");
            File.Delete(path);
            return;
        }
        catch (SocketException failed)
        {
            throw new DaemonStartException(
                ExitCode.InputOutput,
                $"{path}: cannot check whether another daemon is listening on this socket: "
                + $"{failed.Message} Choose another path with --socket PATH.");
        }
        throw new DaemonStartException(
            ExitCode.InputOutput,
            $"{path}: another daemon is already listening on this socket. Stop it, or choose another path with --socket PATH.");
    }
}
