using System.Net;
using System.Net.Sockets;
using Membership.Grpc.Tls;

namespace Membership.Grpc;

/// <summary>Opens TCP connections without waiting for the kernel, which retries a silent host for minutes at growing intervals.</summary>
public static class TcpConnector
{
    /// <summary>The timeout for each address of a host. It allows for one lost SYN.</summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Connects to the first of the host's addresses that accepts.</summary>
    /// <exception cref="SocketException">The name cannot be resolved, or no address has accepted in time.</exception>
    public static async Task<NetworkStream> ConnectAsync(Uri address, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(address);
        var hosts = IPAddress.TryParse(address.DnsSafeHost, out var literal)
            ? [literal]
            : await Dns.GetHostAddressesAsync(address.DnsSafeHost, cancellationToken).ConfigureAwait(false);
        SocketException? failure = null;
        foreach (var host in hosts)
        {
            try
            {
                return await ConnectAsync(new IPEndPoint(host, address.Port), cancellationToken).ConfigureAwait(false);
            }
            catch (SocketException refused)
            {
                failure = refused;
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                failure = new SocketException((int)SocketError.TimedOut);
            }
        }

        throw failure ?? new SocketException((int)SocketError.HostNotFound);
    }

    private static async Task<NetworkStream> ConnectAsync(IPEndPoint server, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(ConnectTimeout);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            if (server.AddressFamily == AddressFamily.InterNetworkV6 && !Socket.OSSupportsIPv6)
                throw new SocketException((int)SocketError.AddressFamilyNotSupported);
            await socket.ConnectAsync(server, limit.Token).ConfigureAwait(false);
            HalfOpenConnections.Cut(socket);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
