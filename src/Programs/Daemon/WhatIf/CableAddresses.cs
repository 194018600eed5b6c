using System.Net;
using System.Net.Sockets;
using Membership.Failover;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Daemon.WhatIf;

/// <summary>Finds the virtual IPs and the routes that use the same cable as one of a node's links.</summary>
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
        return [.. from spec in resources where FindAddress(spec) is { } address && UsesCable(address) select spec.Name];

        bool UsesCable(LocalAddress address) => address.Interface.Length > 0 && nic is not null
            ? IsSameOrVlan(address.Interface, nic)
            : (address.PrefixLength > 0 && address.IsInSameSubnet(linkAddress))
              || subnets.Exists(subnet => subnet.IsInSameSubnet(address.Address));
    }

    /// <summary>Returns true unless this host has a route to a server that avoids the link's cable. May block on DNS.</summary>
    public static bool IsOnRouteTo(string host, int port, IPAddress ownLinkAddress, IReadOnlyList<LocalAddress> localAddresses)
    {
        try
        {
            // Connecting a datagram socket selects the route and sends nothing.
            using var client = new UdpClient(host, port);
            return FindInterface((client.Client.LocalEndPoint as IPEndPoint)?.Address) is not { } outgoing
                || FindInterface(ownLinkAddress) is not { } nic || IsSameOrVlan(outgoing, nic);
        }
        catch (SocketException)
        {
            return true;   // there is no route at all
        }

        string? FindInterface(IPAddress? address) => localAddresses.FirstOrDefault(local => local.Address.Equals(address)).Interface;
    }

    private static bool IsSameOrVlan(string name, string nic) => name == nic || name.StartsWith($"{nic}.", StringComparison.Ordinal);

    /// <summary>Returns null unless the resource is a virtual IP.</summary>
    private static LocalAddress? FindAddress(ResourceSpec spec) =>
        spec.FindSettings<IpSettings>() is { } settings && settings.GetAddress() is var (address, prefixLength)
            ? new LocalAddress(settings.Interface ?? "", address, prefixLength)
            : null;
}
