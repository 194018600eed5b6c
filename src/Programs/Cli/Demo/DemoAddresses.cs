using System.Net;
using System.Net.Sockets;

namespace Membership.Cli.Demo;

/// <summary>The addresses of the demo's nodes: from 127.0.0.11 for link A and from 127.0.1.11 for link B, all with the same port.</summary>
/// <param name="Port">The port used on every address: UDP for the ring, TCP for tripwires (idle connections that detect a crash).</param>
internal sealed record DemoAddresses(int Port)
{
    /// <summary>The number of links per node.</summary>
    public const int LinksPerNode = 2;

    // Stay below the kernel's ephemeral port range (from 32768 by default), so that no outgoing connection takes the port later.
    private const int PortMin = 20_000;
    private const int PortMax = 32_000;
    private const int AttemptsMax = 50;

    /// <summary>Returns the address of a node on a link (0 is link A).</summary>
    public IPEndPoint GetEndpoint(int node, int link) => new(new IPAddress([127, 0, (byte)link, (byte)(10 + node)]), Port);

    /// <summary>The address of the demo service. Like a virtual IP, it does not belong to any node.</summary>
    public IPEndPoint ServiceEndpoint => new(new IPAddress([127, 0, 0, 99]), Port);

    /// <summary>
    /// Finds a port that is free on all node and service addresses. Returns null if <see cref="AttemptsMax"/> random ports were all in use.
    /// </summary>
    public static DemoAddresses? FindWithFreePort(int nodes, Random random)
    {
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            var candidate = new DemoAddresses(random.Next(PortMin, PortMax));
            if (candidate.AreFree(nodes)) return candidate;
        }

        return null;
    }

    private bool AreFree(int nodes)
    {
        for (var node = 1; node <= nodes; node++)
        {
            for (var link = 0; link < LinksPerNode; link++)
            {
                if (!CanBind(GetEndpoint(node, link), SocketType.Dgram, ProtocolType.Udp)
                    || !CanBind(GetEndpoint(node, link), SocketType.Stream, ProtocolType.Tcp))
                    return false;
            }
        }

        return CanBind(ServiceEndpoint, SocketType.Stream, ProtocolType.Tcp);
    }

    private static bool CanBind(IPEndPoint address, SocketType type, ProtocolType protocol)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, type, protocol);
        try
        {
            socket.Bind(address);
            return true;
        }
        catch (SocketException)
        {
            return false; // The port is in use. The caller tries another one.
        }
    }
}
