using System.Net;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Balancing;

/// <summary>Answers what a balancer needs to know about this node. Thread-safe.</summary>
internal sealed class BalancerHost(InterfaceMonitor interfaces)
{
    private const int NetworksMax = 16;

    /// <summary>Returns the servers that have one of this node's addresses, other than a loopback address.</summary>
    public List<ServerSettings> ListLocalServers(BalancerSettings settings) =>
    [
        .. from server in settings.ListServersAndFallback()
           let address = IPAddress.Parse(server.Address)
           where !IPAddress.IsLoopback(address) && interfaces.FindInterfaceWithAddress(address) is not null
           select server,
    ];

    /// <summary>Returns the name of a sysctl that is off and keeps NAT from forwarding, or null.</summary>
    public string? FindDisabledForwarding(BalancerSettings settings)
    {
        if (!settings.IsNat) return null;
        if (settings.IsIpv6) return FindIfOff("net/ipv6/conf/all/forwarding");
        // The kernel looks at the interface on which a packet arrives. One server stands for its network of 256 addresses.
        var addresses = settings.ListServersAndFallback().Select(static each => each.Address)
            .DistinctBy(static each => each[..(each.LastIndexOf('.') + 1)]);
        return FindIfOff("net/ipv4/ip_forward")
            ?? addresses.Take(NetworksMax).Prepend(settings.Address).Select(FindInterface).OfType<string>().Distinct()
                .Select(static name => FindIfOff($"net/ipv4/conf/{name}/forwarding")).FirstOrDefault(static each => each is not null);
    }

    /// <summary>Returns null if there is no route, which the server's health check reports.</summary>
    private string? FindInterface(string text)
    {
        var address = IPAddress.Parse(text);
        return IPAddress.IsLoopback(address)
            ? null : (interfaces.FindInterfaceWithAddress(address) ?? interfaces.FindByRoute(address))?.Name;
    }

    private static string? FindIfOff(string sysctl)
    {
        try
        {
            return File.ReadAllText($"/proc/sys/{sysctl}") is ['0', ..] ? sysctl.Replace('/', '.') : null;
        }
        catch (IOException)
        {
            return null;   // The interface is gone, which the virtual IP reports.
        }
    }
}
