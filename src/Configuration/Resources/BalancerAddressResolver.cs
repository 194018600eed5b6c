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
        Dictionary<(string Address, string Protocol, int Port), string> owners = [];
        var serverCount = 0;
        for (var i = 0; i < resources.Count; i++)
        {
            var (spec, map) = resources[i];
            if (spec.With is not { } with || spec.FindSettings<BalancerSettings>() is not { } settings) continue;
            if (FindAddress(resources.Find(each => each.Spec.Name == with).Spec, map) is not { } address) continue;
            settings = settings with { Address = address.ToString() };
            resources[i] = (spec with { Settings = SettingsJson.Write(settings) }, map);
            CheckServers(settings, address, map);
            foreach (var service in settings.Ports.Select(port => (settings.Address, settings.Protocol, Port: port)))
            {
                if (!owners.TryAdd(service, spec.Name))
                    map.AddError("ports", $"lists {service.Port}, which {owners[service]} already balances on {address}. Remove one.");
            }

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
