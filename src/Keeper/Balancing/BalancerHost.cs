using System.Net;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Balancing;

/// <summary>Answers what a balancer needs to know about this node. Thread-safe.</summary>
internal sealed class BalancerHost(InterfaceMonitor interfaces)
{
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
        return FindIfOff("net/ipv4/ip_forward")
            ?? (interfaces.FindInterfaceWithAddress(IPAddress.Parse(settings.Address)) is { } nic
                ? FindIfOff($"net/ipv4/conf/{nic.Name}/forwarding")
                : null);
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
