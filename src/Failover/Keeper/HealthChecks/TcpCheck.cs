using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.HealthChecks;

/// <summary>Passes if a TCP connection can be established.</summary>
internal sealed class TcpCheck(Uri url) : IHealthCheck
{
    public string Target => $"tcp {url.Host}:{url.Port}";

    public async Task<string?> RunAsync(CancellationToken cancellationToken)
    {
        try
        {
            using var socket = await ConnectAsync(url, cancellationToken);
            return null;
        }
        catch (SocketException e)
        {
            return Describe(e);
        }
    }

    /// <summary>Connects to the first address of the URL's host that accepts the connection.</summary>
    /// <exception cref="SocketException">The name cannot be resolved, or no address accepts the connection.</exception>
    public static async Task<Socket> ConnectAsync(Uri url, CancellationToken cancellationToken)
    {
        // A name lookup in progress ignores the token.
        var addresses = IPAddress.TryParse(url.IdnHost, out var literal)
            ? [literal]
            : await Dns.GetHostAddressesAsync(url.IdnHost, cancellationToken).WaitAsync(cancellationToken);
        var failure = new SocketException((int)SocketError.HostNotFound);
        foreach (var address in addresses)
        {
            try
            {
                return await ConnectAsync(new IPEndPoint(address, url.Port), cancellationToken);
            }
            catch (SocketException e)
            {
                failure = e;
            }
        }

        throw failure;
    }

    /// <summary>Formats a socket error as the result of a check, such as <c>connection refused</c>.</summary>
    public static string Describe(SocketException error) =>
        error.Message is [var first, .. var rest] ? char.ToLowerInvariant(first) + rest : error.SocketErrorCode.ToString();

    private static async Task<Socket> ConnectAsync(IPEndPoint endpoint, CancellationToken cancellationToken)
    {
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(endpoint, cancellationToken);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
