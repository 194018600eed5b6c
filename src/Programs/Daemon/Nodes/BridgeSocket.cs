using System.Net.Sockets;
using System.Text;
using Membership.Configuration;
using Membership.Daemon.Access;
using Membership.KeeperContract;

namespace Membership.Daemon.Nodes;

/// <summary>A bridge that has tied itself to this daemon.</summary>
/// <param name="Program">The path of its program.</param>
/// <param name="Lines">The rest of what it sends; see <see cref="BridgeTieProtocol"/>.</param>
internal sealed record TiedBridge(string Program, StreamReader Lines);

/// <summary>Listens for <c>membership-corosync</c>. It is a socket of its own, because the API exists only while the node runs.</summary>
internal sealed class BridgeSocket : IDisposable
{
    private static readonly TimeSpan GreetingTimeout = TimeSpan.FromSeconds(5);

    private readonly Socket _listener = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);

    private BridgeSocket()
    {
    }

    /// <summary>Returns null if the path would be too long for a socket. A bridge cannot work with such a path anyway.</summary>
    /// <exception cref="DaemonStartException">The socket cannot be created.</exception>
    public static BridgeSocket? Open(string apiSocket)
    {
        var path = BridgeTieProtocol.GetSocketPath(apiSocket);
        if (Encoding.UTF8.GetByteCount(path) > ConfigurationReader.SocketPathBytesMax) return null;
        ApiSocket.PreparePath(path);
        var opened = new BridgeSocket();
        try
        {
            opened._listener.Bind(new UnixDomainSocketEndPoint(path));
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            opened._listener.Listen();
            return opened;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or SocketException)
        {
            opened.Dispose();
            throw new DaemonStartException(
                ExitCode.InputOutput, $"{path}: cannot listen for membership-corosync: {error.Message} Choose another --socket PATH.");
        }
    }

    /// <summary>Waits for a bridge. A connection that does not greet, such as a test for a stale socket, is ignored.</summary>
    public async Task<TiedBridge> AcceptAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var lines = new StreamReader(new NetworkStream(await _listener.AcceptAsync(cancellationToken), ownsSocket: true));
            if (BridgeTieProtocol.ParseGreeting(await ReadGreetingAsync(lines, cancellationToken)) is { } program)
                return new TiedBridge(program, lines);
            lines.Dispose();
        }
    }

    /// <summary>Closes the socket and removes its file.</summary>
    public void Dispose() => _listener.Dispose();

    private static async Task<string?> ReadGreetingAsync(StreamReader lines, CancellationToken cancellationToken)
    {
        try
        {
            return await lines.ReadLineAsync(cancellationToken).AsTask().WaitAsync(GreetingTimeout, TimeProvider.System, cancellationToken);
        }
        catch (Exception error) when (error is IOException or TimeoutException)
        {
            return null;
        }
    }
}
