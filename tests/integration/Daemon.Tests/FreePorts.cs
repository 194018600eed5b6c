using System.Net;
using System.Net.Sockets;

namespace Membership.Daemon.Tests;

/// <summary>Allocates ports that stay free between a test's request and the daemon's bind.</summary>
/// <remarks>
/// The ports are below the kernel's ephemeral range (32768 to 60999, see ip(7)), and each is given to only one test of this process.
/// </remarks>
internal static class FreePorts
{
    private const int FirstPort = 20000;
    private const int PortCount = 12000;

    // A random start makes collisions between test processes rare; each also probes the port.
    private static int _lastOffset = Random.Shared.Next(PortCount);

    /// <summary>Returns an endpoint on the given address whose port is free for both UDP and TCP.</summary>
    public static IPEndPoint AllocateEndpoint(IPAddress address)
    {
        for (var tried = 0; tried < PortCount; tried++)
        {
            var candidate = new IPEndPoint(address, FirstPort + (int)((uint)Interlocked.Increment(ref _lastOffset) % PortCount));
            if (CanBind(candidate, SocketType.Dgram, ProtocolType.Udp) && CanBind(candidate, SocketType.Stream, ProtocolType.Tcp))
                return candidate;
        }
        throw new InvalidOperationException($"{address} has no free port from {FirstPort} to {FirstPort + PortCount - 1}");
    }

    private static bool CanBind(IPEndPoint endpoint, SocketType type, ProtocolType protocol)
    {
        using var probe = new Socket(endpoint.AddressFamily, type, protocol);
        try
        {
            probe.Bind(endpoint);
            return true;
        }
        catch (SocketException inUse) when (inUse.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
