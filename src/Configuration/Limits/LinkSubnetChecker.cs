using System.Net;
using System.Net.NetworkInformation;

namespace Membership.Settings;

/// <summary>An IP address that is assigned to this host.</summary>
/// <param name="Interface">The network interface that has the address.</param>
/// <param name="PrefixLength">The prefix length of the address's subnet, or 0 if it is unknown.</param>
public readonly record struct LocalAddress(string Interface, IPAddress Address, int PrefixLength = 0)
{
    /// <summary>
    /// Returns true if another address is in the same subnet. If the prefix length is unknown, any address of the same family matches.
    /// </summary>
    public bool IsInSameSubnet(IPAddress other) =>
        other.AddressFamily == Address.AddressFamily
        && (PrefixLength == 0 || other.Equals(Address)
            || GetNetworkAddress(Address, PrefixLength).SequenceEqual(GetNetworkAddress(other, PrefixLength)));

    private static byte[] GetNetworkAddress(IPAddress address, int length) =>
        [.. address.GetAddressBytes().Select((part, index) => (byte)(part & (0xff00 >> Math.Clamp(length - (index * 8), 0, 8))))];
}

/// <summary>Checks whether all addresses of a link are in one network, as seen from this host.</summary>
/// <remarks>A link that spans two networks depends on both: if either one fails, the nodes lose contact.</remarks>
public static class LinkSubnetChecker
{
    /// <summary>
    /// Returns this host's interface addresses, excluding loopback and IPv6 link-local addresses, which do not identify a host uniquely.
    /// </summary>
    public static IReadOnlyList<LocalAddress> GetLocalAddresses() =>
    [
        .. NetworkInterface.GetAllNetworkInterfaces().Where(static nic => nic.NetworkInterfaceType != NetworkInterfaceType.Loopback)
            .SelectMany(static nic =>
                nic.GetIPProperties().UnicastAddresses
                    .Where(static each => !each.Address.IsIPv6LinkLocal)
                    .Select(each => new LocalAddress(nic.Name, each.Address, each.PrefixLength))),
    ];

    /// <summary>Returns a warning for each link whose addresses this host reaches through different interfaces.</summary>
    public static IEnumerable<string> FindLinksSpanningNetworks(
        IReadOnlyList<(string Name, IReadOnlyList<LinkAddress> Links)> nodes, IReadOnlyList<LocalAddress> localAddresses)
    {
        for (var link = 0; nodes.Count > 0 && link < nodes.Min(static node => node.Links.Count); link++)
        {
            var endpoints = nodes
                .Select(node => (node.Name, node.Links[link].Address, Interfaces: FindInterfaces(node.Links[link].Address, localAddresses)))
                .Where(static endpoint => endpoint.Interfaces.Count > 0)
                .ToList();
            foreach (var other in endpoints.Where(endpoint => !endpoint.Interfaces.Intersect(endpoints[0].Interfaces).Any()).Take(1))
                yield return $"link {(char)('A' + link)} spans two networks: "
                    + $"this host reaches {endpoints[0].Address} ({endpoints[0].Name}) through {endpoints[0].Interfaces[0]}, "
                    + $"but {other.Address} ({other.Name}) through {other.Interfaces[0]}. " +
                    "If either network fails, the nodes lose contact. Use addresses from one network for this link, "
                    + "and add the other network as a separate link";
        }
    }

    /// <summary>
    /// Returns the interface that has the address, or else the interfaces with the most specific subnet that contains it. The list is empty
    /// if the address is behind a router, or is null because the link has a host name.
    /// </summary>
    private static List<string> FindInterfaces(IPAddress? address, IReadOnlyList<LocalAddress> localAddresses)
    {
        if (address is null) return [];
        var candidates = localAddresses.Where(each => each.Address.Equals(address)).ToList();
        if (candidates.Count == 0) candidates = [.. localAddresses.Where(each => each.PrefixLength > 0 && each.IsInSameSubnet(address))];
        var length = candidates.Select(static each => each.PrefixLength).DefaultIfEmpty().Max();
        return [.. candidates.Where(each => each.PrefixLength == length).Select(static each => each.Interface).Distinct()];
    }
}
