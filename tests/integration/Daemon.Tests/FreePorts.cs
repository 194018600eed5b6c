using System.Net;
using System.Net.Sockets;

namespace Membership.Daemon.Tests;

/// <summary>Allocates ports that stay free between a test's request and the daemon's bind.</summary>
/// <remarks>The ports are below the kernel's ephemeral range (32768 to 60999, see ip(7)), and each is given to only one test of this process.</remarks>
internal static class FreePorts
{
    private const int First = 20000;
    private const int Count = 12000;

    private static int _drawn = Random.Shared.Next(Count);   // a random start makes collisions between test processes rare; each also probes the port

    /// <summary>Returns an endpoint on the given address whose port is free for both UDP and TCP.</summary>
    public static IPEndPoint Next(IPAddress address)
    {
        for (var tried = 0; tried < Count; tried++)
        {
            var free = new IPEndPoint(address, First + (int)((uint)Interlocked.Increment(ref _drawn) % Count));
            if (CanBind(free, SocketType.Dgram, ProtocolType.Udp) && CanBind(free, SocketType.Stream, ProtocolType.Tcp)) return free;
        }
        throw new InvalidOperationException($"{address} has no free port from {First} to {First + Count - 1}");
    }

    private static bool CanBind(IPEndPoint place, SocketType type, ProtocolType protocol)
    {
        using var probe = new Socket(place.AddressFamily, type, protocol);
        try
        {
            probe.Bind(place);
            return true;
        }
        catch (SocketException inUse) when (inUse.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }
}
