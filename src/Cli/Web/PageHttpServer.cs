using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Membership.Web;

namespace Membership.Cli.Web;

/// <summary>An HTTP or HTTPS server that handles one request per connection and enforces the <see cref="HttpRequestLimits"/>.</summary>
/// <remarks>
/// Anybody can connect, so input must be bounded. <see cref="HttpListener"/> does not limit the request line, and mbr does not include
/// Kestrel.
/// </remarks>
internal sealed class PageHttpServer : IDisposable
{
    private const int DiscardedBytesMax = 64 * 1024;

    private readonly TcpListener _listener;

    /// <summary>Starts listening. Port 0 selects a free port.</summary>
    /// <exception cref="SocketException">The port is in use or privileged, or the host lacks the address.</exception>
    public PageHttpServer(IPEndPoint endpoint)
    {
        _listener = new TcpListener(endpoint);
        _listener.Start();
        HostAndPort = ((IPEndPoint)_listener.LocalEndpoint).ToString();
    }

    /// <summary>Returns the certificate for a new connection. If this is null, the server speaks plain HTTP.</summary>
    public Func<SslStreamCertificateContext>? GetCertificate { get; init; }

    /// <summary>If set, only connections to an address in this network are served.</summary>
    public IPNetwork? Within { get; init; }

    /// <summary>The address and port in the form used by the <c>Host</c> header.</summary>
    public string HostAndPort { get; }

    /// <summary>Serves requests until cancelled. An exception from <paramref name="handler"/> stops the server and is rethrown.</summary>
    public async Task RunAsync(Func<WebPageRequest, WebPageResponse, CancellationToken, Task> handler, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<(IPAddress? Client, Task Serving)> connections = [];
        try
        {
            while (await AcceptAsync(stop.Token) is { } socket)
            {
                connections.RemoveAll(static connection => connection.Serving.IsCompletedSuccessfully);
                var client = (socket.RemoteEndPoint as IPEndPoint)?.Address;
                var limit = GetCertificate is null ? HttpRequestLimits.ConnectionsMax : HttpRequestLimits.ConnectionsPerAddressMax;
                if (connections.Count < HttpRequestLimits.ConnectionsMax && connections.Count(each => Equals(each.Client, client)) < limit
                    && (Within is not { } network || (socket.LocalEndPoint is IPEndPoint local && network.Contains(local.Address))))
                    connections.Add((client, ServeConnectionAsync(socket, handler, stop)));
                else socket.Dispose();
            }
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(connections.Select(static connection => connection.Serving));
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

    private async Task ServeConnectionAsync(
        Socket socket, Func<WebPageRequest, WebPageResponse, CancellationToken, Task> handler, CancellationTokenSource stop)
    {
        using var owned = socket;
        try
        {
            socket.NoDelay = true;
            await using Stream stream = GetCertificate is null ? new NetworkStream(socket) : new SslStream(new NetworkStream(socket));
            var response = new WebPageResponse(stream);
            using var deadline = CancellationTokenSource.CreateLinkedTokenSource(stop.Token);
            deadline.CancelAfter(HttpRequestLimits.HeadersTimeout);
            if (stream is SslStream secure)
                await secure.AuthenticateAsServerAsync(
                    new SslServerAuthenticationOptions { ServerCertificateContext = GetCertificate?.Invoke() }, deadline.Token);
            try
            {
                await handler(await WebPageRequest.ReadAsync(new BufferedStream(stream), deadline.Token), response, stop.Token);
            }
            catch (RefusedRequestException refused)
            {
                await response.SendAsync(refused.Status, refused.Message, stop.Token);
            }

            // Closing a socket with unread input resets the connection, and the client could lose the response.
            if (stream is SslStream closing) await closing.ShutdownAsync().WaitAsync(HttpRequestLimits.HeadersTimeout, stop.Token);
            socket.Shutdown(SocketShutdown.Send);
            await stream.ReadAtLeastAsync(new byte[DiscardedBytesMax], DiscardedBytesMax, throwOnEndOfStream: false, deadline.Token);
        }
        catch (Exception error) when (error is IOException or SocketException or OperationCanceledException or TimeoutException
            or AuthenticationException)
        {
            // The client disconnected, was too slow or rejected the certificate, or the command is ending.
        }
        catch
        {
            await stop.CancelAsync();
            throw;
        }
    }
}
