using System.Net.Sockets;

namespace Membership.Grpc.Tls;

/// <summary>
/// Makes the kernel close a half-open TCP connection, whose peer has vanished because of a power failure, a broken link or a firewall.
/// </summary>
public static class HalfOpenConnections
{
    /// <summary>
    /// The time without any response from the peer's kernel after which the connection is closed. A suspended peer process does not trigger
    /// this, because its kernel still responds.
    /// </summary>
    public static readonly TimeSpan CutAfter = TimeSpan.FromSeconds(5);

    // tcp(7)
    private const int IpProtoTcp = 6;
    private const int TcpUserTimeout = 18;
    private const int KeepAliveIdleSeconds = 2;
    private const int KeepAliveIntervalSeconds = 1;
    private const int KeepAliveProbeCount = 3;

    /// <summary>
    /// Enables keep-alive probes after 2 s of idle time, and sets TCP_USER_TIMEOUT, which limits how long probes and data may stay
    /// unacknowledged.
    /// </summary>
    public static void Cut(Socket socket)
    {
        ArgumentNullException.ThrowIfNull(socket);
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, KeepAliveIdleSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, KeepAliveIntervalSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, KeepAliveProbeCount);
        if (OperatingSystem.IsLinux())
            socket.SetRawSocketOption(IpProtoTcp, TcpUserTimeout, BitConverter.GetBytes((int)CutAfter.TotalMilliseconds));
    }
}
