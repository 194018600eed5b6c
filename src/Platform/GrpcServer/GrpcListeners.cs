using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.Grpc.Server.Connections;
using Membership.Grpc.Unix;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;

namespace Membership.Grpc.Server;

/// <summary>Configures Kestrel's listeners and limits for gRPC.</summary>
public static class GrpcListeners
{
    // ip(7), ipv6(7) and the kernel's in6.h.
    private const int IpLevel = 0;
    private const int IpFreeBind = 15;
    private const int IpV6Level = 41;
    private const int IpV6FreeBind = 78;

    private const int StreamWindowBytes = 1 << 20;
    private const int ConnectionWindowBytes = 4 << 20;

    /// <summary>The maximum number of concurrent calls per connection. Further calls wait at the client.</summary>
    private const int MaxCallsPerConnection = 1000;

    /// <summary>
    /// Kestrel's limit for the headers of one request. It is far above <see cref="GrpcServerOptions.MaxHeaderBytes"/>, so that an oversized
    /// call normally gets a gRPC status instead of being rejected by Kestrel.
    /// </summary>
    private const int HeaderBytesMax = 1 << 20;
    private const int HeaderCountMax = 4096;

    /// <summary>The timeout for receiving a request's headers. The connection is closed when it expires.</summary>
    private static readonly TimeSpan RequestHeadersTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Sets Kestrel's limits for gRPC, where idle and unbounded streams are normal.</summary>
    public static void ConfigureForGrpc(this KestrelServerOptions kestrel)
    {
        ArgumentNullException.ThrowIfNull(kestrel);
        kestrel.AddServerHeader = false;
        kestrel.AllowAlternateSchemes = true;   // One channel of a client may list both Unix sockets and TLS endpoints.
        kestrel.ConfigureEndpointDefaults(static listen => listen.Use(next => connection => ShutdownHeartbeat.RunAsync(connection, next)));
        kestrel.Limits.MinRequestBodyDataRate = null;
        kestrel.Limits.MinResponseDataRate = null;
        kestrel.Limits.MaxRequestBodySize = null;
        kestrel.Limits.MaxRequestHeadersTotalSize = HeaderBytesMax;
        kestrel.Limits.MaxRequestHeaderCount = HeaderCountMax;
        // A larger field closes the connection, with all other calls on it.
        kestrel.Limits.Http2.MaxRequestHeaderFieldSize = HeaderBytesMax;
        kestrel.Limits.RequestHeadersTimeout = RequestHeadersTimeout;
        kestrel.Limits.Http2.InitialStreamWindowSize = StreamWindowBytes;
        kestrel.Limits.Http2.InitialConnectionWindowSize = ConnectionWindowBytes;
        kestrel.Limits.Http2.MaxStreamsPerConnection = MaxCallsPerConnection;
    }

    /// <summary>
    /// Listens for HTTP/2 on a Unix socket and records the peer credentials of each connection. The socket's file mode is set before any
    /// client can connect.
    /// </summary>
    public static void ListenGrpcUnix(
        this KestrelServerOptions kestrel, string path, ConnectionLimits limits, Action<string, string>? refused)
    {
        var gate = new ConnectionLimiter(limits);
        kestrel.ListenUnixSocket(path, listen =>
        {
            listen.Protocols = HttpProtocols.Http2;
            listen.Use(next => async connection =>
            {
                var source = "unknown";
                if (connection.Features.Get<IConnectionSocketFeature>()?.Socket is { } socket && UnixPeer.Of(socket) is { } peer)
                {
                    connection.Features.Set(new UnixPeerFeature(peer, UnixPeer.GroupsOf(socket)));
                    source = string.Create(CultureInfo.InvariantCulture, $"user {peer.UserId}");
                }
                using var slot = gate.TryAcquireSlot(source, out var why);
                if (slot is null) refused?.Invoke(source, why);
                else await next(connection).ConfigureAwait(false);
            });
        });
    }

    /// <summary>Listens for HTTP/2 without TLS on a TCP address.</summary>
    public static void ListenGrpcTcp(this KestrelServerOptions kestrel, IPEndPoint address) =>
        kestrel.Listen(address, listen => listen.Protocols = HttpProtocols.Http2);

    /// <summary>
    /// Customizes the binding of Unix sockets: removes a stale socket file, and sets the file mode before the first connection is possible.
    /// </summary>
    public static void ConfigureUnixSockets(this SocketTransportOptions transport, UnixFileMode mode)
    {
        ArgumentNullException.ThrowIfNull(transport);
        transport.CreateBoundListenSocket = endPoint => endPoint is UnixDomainSocketEndPoint unix
            ? BindUnix(unix, mode)
            : BindTcp(endPoint);
    }

    /// <summary>
    /// Binds a TCP socket, even to an address that this host does not have yet (IP_FREEBIND). Clients can connect as soon as the address is
    /// assigned.
    /// </summary>
    public static Socket BindTcp(EndPoint endPoint)
    {
        if (endPoint is not IPEndPoint { Address: var address } || address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any))
            return SocketTransportOptions.CreateDefaultBoundListenSocket(endPoint);
        var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            var (level, freeBind) = address.AddressFamily == AddressFamily.InterNetworkV6
                ? (IpV6Level, IpV6FreeBind)
                : (IpLevel, IpFreeBind);
            if (OperatingSystem.IsLinux()) socket.SetRawSocketOption(level, freeBind, BitConverter.GetBytes(1));
            socket.Bind(endPoint);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static Socket BindUnix(UnixDomainSocketEndPoint endPoint, UnixFileMode mode)
    {
        string path = endPoint.ToString();
        RemoveStaleSocketFile(endPoint, path);
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Bind(endPoint);
            if (!OperatingSystem.IsWindows()) File.SetUnixFileMode(path, mode);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private static void RemoveStaleSocketFile(UnixDomainSocketEndPoint endPoint, string path)
    {
        if (!File.Exists(path)) return;
        using var probe = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            probe.Connect(endPoint);
        }
        catch (SocketException refused) when (refused.SocketErrorCode == SocketError.ConnectionRefused)
        {
            File.Delete(path);
            return;
        }
        throw new IOException($"Another server is already listening on {path}. Stop it, or choose another socket.");
    }
}
