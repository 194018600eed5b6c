using System.Net;
using System.Net.Sockets;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>An HTTP server on 127.0.0.1 that handles one request per connection and enforces the <see cref="HttpRequestLimits"/>.</summary>
/// <remarks>
/// Any local user can connect, so input must be bounded. <see cref="HttpListener"/> does not limit the request line, and mbr does not
/// include Kestrel.
/// </remarks>
internal sealed class LoopbackHttpServer : IDisposable
{
    private const int DiscardedBytesMax = 64 * 1024;

    private readonly TcpListener _listener;

    /// <summary>Starts listening. Port 0 selects a free port.</summary>
    /// <exception cref="SocketException">The port is in use or privileged.</exception>
    public LoopbackHttpServer(int port)
    {
        _listener = new TcpListener(IPAddress.Loopback, port);
        _listener.Start();
        HostAndPort = ((IPEndPoint)_listener.LocalEndpoint).ToString();
    }

    /// <summary>The address and port in the form used by the <c>Host</c> header.</summary>
    public string HostAndPort { get; }

    /// <summary>Serves requests until cancelled. An exception from <paramref name="handler"/> stops the server and is rethrown.</summary>
    public async Task RunAsync(Func<WebPageRequest, WebPageResponse, CancellationToken, Task> handler, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task> connections = [];
        try
        {
            while (await AcceptAsync(stop.Token) is { } socket)
            {
                connections.RemoveAll(static connection => connection.IsCompletedSuccessfully);
                if (connections.Count < HttpRequestLimits.ConnectionsMax) connections.Add(ServeConnectionAsync(socket, handler, stop));
                else socket.Dispose();
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(connections);
        }
    }

    public void Dispose() => _listener.Dispose();

    private async Task<Socket?> AcceptAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await _listener.AcceptSocketAsync(cancellationToken);
            }
            catch (SocketException failed) when (failed.SocketErrorCode is SocketError.ConnectionAborted or SocketError.ConnectionReset)
            {
                // The client disconnected while it was in the accept queue.
            }
            catch (OperationCanceledException)
            {
                return null;
            }
        }
    }

    private static async Task ServeConnectionAsync(
        Socket socket, Func<WebPageRequest, WebPageResponse, CancellationToken, Task> handler, CancellationTokenSource stop)
    {
        using var owned = socket;
        try
        {
            socket.NoDelay = true;
            await using var stream = new NetworkStream(socket);
            var response = new WebPageResponse(stream);
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop.Token);
            deadline.CancelAfter(HttpRequestLimits.HeadersTimeout);
            try
            {
                await handler(await WebPageRequest.ReadAsync(new BufferedStream(stream), deadline.Token), response, stop.Token);
            }
            catch (RefusedRequestException refused)
            {
                await response.SendAsync(refused.Status, refused.Message, deadline.Token);
                // Closing a socket with unread input resets the connection, and the client could lose the response.
                socket.Shutdown(SocketShutdown.Send);
                await stream.ReadAtLeastAsync(new byte[DiscardedBytesMax], DiscardedBytesMax, throwOnEndOfStream: false, deadline.Token);
            }
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException)
        {
            // The client disconnected or was too slow, or the command is ending.
        }
        catch
        {
            await stop.CancelAsync();
            throw;
        }
    }
}
