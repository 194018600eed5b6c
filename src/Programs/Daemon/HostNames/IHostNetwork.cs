using System.Net;
using System.Net.Sockets;
using Membership.Configuration;
using Membership.Linux;

namespace Membership.Daemon.HostNames;

/// <summary>The host's resolver, addresses and routing table. Tests replace them.</summary>
internal interface IHostNetwork
{
    /// <summary>Resolves a name without blocking the caller.</summary>
    Task<HostLookup> ResolveAsync(string name);

    /// <summary>Returns true if the address is assigned to this host.</summary>
    bool HasAddress(IPAddress address);

    /// <summary>Returns the source address of the route to a peer, or null if there is no route. Sends nothing.</summary>
    IPAddress? FindSourceAddress(IPEndPoint peer);
}

/// <summary>The real network configuration of this host.</summary>
internal sealed class SystemHostNetwork : IHostNetwork
{
    public Task<HostLookup> ResolveAsync(string name) => HostLookup.ResolveAsync(name);

    // A successful bind would prove nothing on a host with ip_nonlocal_bind.
    public bool HasAddress(IPAddress address) => IPAddress.IsLoopback(address) || TcpListenAddress.GetHostAddresses().Contains(address);

    public IPAddress? FindSourceAddress(IPEndPoint peer)
    {
        try
        {
            using var socket = new Socket(peer.AddressFamily, SocketType.Dgram, ProtocolType.Udp);
            socket.Connect(peer);
            return (socket.LocalEndPoint as IPEndPoint)?.Address;
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
