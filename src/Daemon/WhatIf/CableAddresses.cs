using System.Globalization;
using System.Net;
using System.Text.Json;
using Membership.Failover;
using Membership.Settings;

namespace Membership.Daemon.WhatIf;

/// <summary>Finds the virtual IPs that use the same cable as one of a node's links.</summary>
/// <remarks>
/// This host knows only its own interfaces, so it assumes that all nodes name and address the interface of a link alike.
/// </remarks>
internal static class CableAddresses
{
    /// <summary>Returns the names of the <c>ip</c> resources that would lose their carrier with a link.</summary>
    /// <param name="resources">The active resources.</param>
    /// <param name="linkAddress">The node's address on the link.</param>
    /// <param name="ownLinkAddress">This host's address on the same link.</param>
    /// <param name="localAddresses">The addresses of this host's interfaces.</param>
    public static List<string> Find(
        IEnumerable<ResourceSpec> resources, IPAddress linkAddress, IPAddress ownLinkAddress, IReadOnlyList<LocalAddress> localAddresses)
    {
        var nic = localAddresses.FirstOrDefault(local => local.Address.Equals(ownLinkAddress)).Interface;
        var subnets = localAddresses.Where(local => local.Interface == nic && local.PrefixLength > 0).ToList();
        return [.. resources.Where(spec => spec.Type == "ip" && UsesCable(Parse(spec.Settings))).Select(static spec => spec.Name)];

        bool UsesCable(LocalAddress address) => address.Interface.Length > 0 && nic is not null
            ? address.Interface == nic || address.Interface.StartsWith($"{nic}.", StringComparison.Ordinal)   // a VLAN, such as eth0.10
            : (address.PrefixLength > 0 && address.IsInSameSubnet(linkAddress))
              || subnets.Exists(subnet => subnet.IsInSameSubnet(address.Address));
    }

    /// <summary>Reads the settings of an <c>ip</c> resource, which the configuration reader has validated.</summary>
    private static LocalAddress Parse(string settings)
    {
        var json = JsonElement.Parse(settings);
        var parts = json.GetProperty("address").ToString().Split('/');
        return new LocalAddress(
            json.TryGetProperty("interface", out var name) ? name.ToString() : "", IPAddress.Parse(parts[0]),
            parts is [_, var length] ? int.Parse(length, CultureInfo.InvariantCulture) : 0);
    }
}
