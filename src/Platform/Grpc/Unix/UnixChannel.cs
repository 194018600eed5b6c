using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Security;
using Grpc.Core;
using Grpc.Net.Client;

namespace Membership.Grpc.Unix;

/// <summary>Creates gRPC channels to a local server over its Unix socket.</summary>
public static class UnixChannel
{
    /// <summary>The placeholder host name that is sent with each request. It is never resolved.</summary>
    private const string HostName = "http://localhost";

    /// <summary>
    /// Creates a channel that connects on its first call, and verifies the user of the server process before sending anything.
    /// </summary>
    /// <param name="socketPath">The path of the server's socket.</param>
    /// <param name="trustedUsers">The user ids that the server may run as, in addition to root and the current user.</param>
    /// <param name="maxReceiveBytes">The maximum size of a received message, in bytes.</param>
    public static GrpcChannel Open(
        string socketPath, IReadOnlyCollection<uint>? trustedUsers = null, int maxReceiveBytes = DefaultMaxReceiveBytes)
    {
        ArgumentException.ThrowIfNullOrEmpty(socketPath);
        return ClientChannel.Open(
            HostName, cancellationToken => ConnectAsync(socketPath, trustedUsers ?? [], cancellationToken), maxReceiveBytes);
    }

    /// <summary>The default maximum size of a received message: 4 MiB, as is standard in gRPC.</summary>
    public const int DefaultMaxReceiveBytes = 4 * 1024 * 1024;

    /// <summary>
    /// The delay before retrying once after "permission denied". A server sets its socket's mode just after creating it, so a client that
    /// connects in between is denied only briefly.
    /// </summary>
    private static readonly TimeSpan AccessDeniedRetryDelay = TimeSpan.FromMilliseconds(100);

    /// <summary>Connects to the socket, verifies the user of the server process, and returns a stream for HTTP/2.</summary>
    /// <exception cref="RpcException">No server is listening, or the current user may not connect.</exception>
    /// <exception cref="SecurityException">The server runs as an untrusted user.</exception>
    public static async Task<Stream> ConnectAsync(
        string socketPath, IReadOnlyCollection<uint> trustedUsers, CancellationToken cancellationToken) =>
        new DedicatedThreadSocketStream(await ConnectSocketAsync(socketPath, trustedUsers, cancellationToken).ConfigureAwait(false));

    /// <summary>
    /// Connects to the socket, verifies the user of the server process, and returns the raw socket for protocols other than HTTP/2.
    /// </summary>
    /// <exception cref="RpcException">No server is listening, or the current user may not connect.</exception>
    /// <exception cref="SecurityException">The server runs as an untrusted user.</exception>
    public static async Task<Socket> ConnectSocketAsync(
        string socketPath, IReadOnlyCollection<uint> trustedUsers, CancellationToken cancellationToken)
    {
        if (!OperatingSystem.IsLinux())
            throw new RpcException(new Status(
                StatusCode.Unavailable,
                $"Cannot use the socket {socketPath}: the daemon runs only on Linux. Set the endpoint or MBR_SOCKET to https://HOST:PORT, "
                + "or to http://HOST:PORT for membershipd --dev --listen."));
        for (bool isRetry = false; ; isRetry = true)
        {
            var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            try
            {
                await socket.ConnectAsync(new UnixDomainSocketEndPoint(socketPath), cancellationToken).ConfigureAwait(false);
                VerifyServerUser(socketPath, UnixPeer.Of(socket), trustedUsers);
                return socket;
            }
            catch (SocketException failure)
            {
                socket.Dispose();
                if (isRetry || failure.SocketErrorCode != SocketError.AccessDenied)
                    throw new RpcException(DescribeConnectFailure(failure, socketPath));
            }
            catch
            {
                socket.Dispose();
                throw;
            }
            await Task.Delay(AccessDeniedRetryDelay, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Explains a connection failure to a user who may not know the daemon. The system's own error texts refer only to addresses.
    /// </summary>
    [UnsupportedOSPlatform("windows")]
    [UnsupportedOSPlatform("macos")]
    internal static Status DescribeConnectFailure(SocketException failure, string socketPath) => failure.SocketErrorCode switch
    {
        SocketError.AccessDenied =>
            new Status(
                StatusCode.PermissionDenied,
                $"Permission denied: user {UnixPeer.OwnUserId} may not open the socket {socketPath}. "
                + $"Grant this user a role in api.roles in the daemon's configuration.",
                failure),
        SocketError.ConnectionRefused =>
            new Status(
                StatusCode.Unavailable, $"Connection refused at {socketPath}: the daemon has stopped or is still starting.", failure),
        // .NET reports ENOENT as AddressNotAvailable. A starting daemon may have created the socket since then.
        var code when code == SocketError.AddressNotAvailable || !File.Exists(socketPath) =>
            new Status(
                StatusCode.Unavailable,
                $"There is no socket at {socketPath}: the daemon is not running on this host, or it uses another socket.", failure),
        _ => new Status(StatusCode.Unavailable, $"Cannot connect to {socketPath}: {failure.Message}.", failure),
    };

    /// <summary>
    /// Verifies that the server runs as a trusted user, because anyone with write access to the directory could replace the socket (SR-23).
    /// </summary>
    [UnsupportedOSPlatform("windows")]
    [UnsupportedOSPlatform("macos")]
    internal static void VerifyServerUser(string socketPath, UnixPeer? server, IReadOnlyCollection<uint> trustedUsers)
    {
        if (server is not { } peer)
        {
            throw new SecurityException($"Cannot determine which user is listening on {socketPath}. Nothing was sent.");
        }
        if (peer.UserId == 0 || peer.UserId == UnixPeer.OwnUserId || trustedUsers.Contains(peer.UserId)) return;
        throw new SecurityException(
            $"The server on {socketPath} runs as user {peer.UserId} (process {peer.ProcessId}), which is neither root nor the current user "
            + $"{UnixPeer.OwnUserId}. " +
            "Nothing was sent. If the server is meant to run as that user, add it to the trusted users.");
    }
}
