using System.Net;
using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Gives each balancer the address of the virtual IP that it runs with, and checks what depends on that address.</summary>
internal static class BalancerAddressResolver
{
    /// <summary>The state of all servers must fit into one message to the keeper.</summary>
    private const int ServersInClusterMax = 1024;

    /// <summary>Replaces the balancers in the list.</summary>
    public static void Resolve(List<(ResourceSpec Spec, YamlMapBinder Map)> resources)
    {
        List<(string Name, BalancerSettings Settings)> earlier = [];
        var serverCount = 0;
        for (var i = 0; i < resources.Count; i++)
        {
            var (spec, map) = resources[i];
            if (spec is not { With: { } with, IsIndependent: false } || spec.FindSettings<BalancerSettings>() is not { } settings) continue;
            if (FindAddress(resources.Find(each => each.Spec.Name == with).Spec, map) is not { } address) continue;
            settings = settings with { Address = address.ToString() };
            resources[i] = (spec with { Settings = SettingsJson.Write(settings) }, map);
            CheckServers(settings, address, map);
            CheckPorts(settings, earlier, map);
            earlier.Add((spec.Name, settings));
            foreach (var network in settings.SourceNat?.Where(each => each.Contains(':', StringComparison.Ordinal) != settings.IsIpv6)
                ?? [])
                map.AddError("source_nat", $"has {network}, but the virtual IP is {address}. Use networks of the same IP version.");
            serverCount += settings.Servers.Count;
            if (serverCount > ServersInClusterMax)
                map.AddError("servers", $"exceeds the maximum of {ServersInClusterMax} servers in all balancers. Remove some.");
        }
    }

    private static IPAddress? FindAddress(ResourceSpec leader, YamlMapBinder map)
    {
        if (leader.FindSettings<IpSettings>() is not { } virtualIp)
        {
            map.AddError("with", $"is {leader.Name}, but must be a resource of type ip. Name the virtual IP whose address is balanced.");
            return null;
        }

        // An invalid address has already been reported for the virtual IP.
        if (!IPAddress.TryParse(virtualIp.Address.Split('/')[0], out var address)) return null;
        if (address.IsIPv6LinkLocal) map.AddError("with", $"is {leader.Name}, whose address is link-local. Balance a routable address.");
        return address;
    }

    private static void CheckPorts(BalancerSettings settings, List<(string Name, BalancerSettings Settings)> earlier, YamlMapBinder map)
    {
        var neighbours =
            earlier.FindAll(other => (other.Settings.Address, other.Settings.Protocol) == (settings.Address, settings.Protocol));
        foreach (var ports in settings.ListPorts())
        {
            if (neighbours.Find(other => other.Settings.ListPorts().Any(ports.Overlaps)).Name is { } owner)
                map.AddError("ports", $"lists {ports}, which {owner} already balances on {settings.Address}. Remove one.");
        }
    }

    private static void CheckServers(BalancerSettings settings, IPAddress virtualIp, YamlMapBinder map)
    {
        foreach (var server in settings.ListServersAndFallback())
        {
            var (address, key) = (IPAddress.Parse(server.Address), ReferenceEquals(server, settings.Fallback) ? "fallback" : "servers");
            if (address.Equals(virtualIp)) map.AddError(key, $"has {address}, which is the virtual IP. Use the server's own address.");
            else if (address.AddressFamily != virtualIp.AddressFamily && !IPAddress.IsLoopback(address))
                map.AddError(key, $"has {address}, but the virtual IP is {virtualIp}. Use addresses of the same IP version.");
        }
    }
}
