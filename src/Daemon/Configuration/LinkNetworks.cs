using System.Net;
using System.Net.NetworkInformation;

namespace Membership.Daemon.Configuration;

/// <summary>An IP address that is assigned to this host.</summary>
/// <param name="Interface">The network interface that has the address.</param>
/// <param name="PrefixLength">The prefix length of the address's subnet, or 0 if it is unknown.</param>
internal readonly record struct OwnAddress(string Interface, IPAddress Address, int PrefixLength = 0)
{
    /// <summary>Returns true if another address is in the same subnet. If the prefix length is unknown, any address of the same family matches.</summary>
    public bool Reaches(IPAddress other) =>
        other.AddressFamily == Address.AddressFamily && (PrefixLength == 0 || other.Equals(Address) || NetworkOf(Address, PrefixLength).SequenceEqual(NetworkOf(other, PrefixLength)));

    private static byte[] NetworkOf(IPAddress address, int length) =>
        [.. address.GetAddressBytes().Select((part, index) => (byte)(part & (0xff00 >> Math.Clamp(length - (index * 8), 0, 8))))];
}

/// <summary>Checks whether all addresses of a link are in one network, as seen from this host. Also compiled into mbr, which generates configurations.</summary>
/// <remarks>A link that spans two networks depends on both: if either one fails, the nodes lose contact.</remarks>
internal static class LinkNetworks
{
    /// <summary>Returns this host's interface addresses, excluding loopback and IPv6 link-local addresses, which do not identify a host uniquely.</summary>
    public static IReadOnlyList<OwnAddress> OfThisMachine() =>
    [
        .. NetworkInterface.GetAllNetworkInterfaces().Where(static card => card.NetworkInterfaceType != NetworkInterfaceType.Loopback)
            .SelectMany(static card => card.GetIPProperties().UnicastAddresses.Where(static each => !each.Address.IsIPv6LinkLocal).Select(each => new OwnAddress(card.Name, each.Address, each.PrefixLength))),
    ];

    /// <summary>Returns a warning for each link whose addresses this host reaches through different interfaces.</summary>
    public static IEnumerable<string> Mixed(IReadOnlyList<(string Name, IReadOnlyList<IPEndPoint> Links)> nodes, IReadOnlyList<OwnAddress> own)
    {
        for (var link = 0; nodes.Count > 0 && link < nodes.Min(static node => node.Links.Count); link++)
        {
            var places = nodes.Select(node => (node.Name, node.Links[link].Address, Interfaces: InterfacesTo(node.Links[link].Address, own))).Where(static place => place.Interfaces.Count > 0).ToList();
            foreach (var other in places.Where(place => !place.Interfaces.Intersect(places[0].Interfaces).Any()).Take(1))
                yield return $"link {(char)('A' + link)} spans two networks: this host reaches {places[0].Address} ({places[0].Name}) through {places[0].Interfaces[0]}, but {other.Address} ({other.Name}) through {other.Interfaces[0]}. " +
                    "If either network fails, the nodes lose contact. Use addresses from one network for this link, and add the other network as a separate link";
        }
    }

    /// <summary>Returns the interface that has the address, or else the interfaces with the most specific subnet that contains it. The list is empty if the address is behind a router.</summary>
    private static List<string> InterfacesTo(IPAddress address, IReadOnlyList<OwnAddress> own)
    {
        var near = own.Where(each => each.Address.Equals(address)).ToList();
        if (near.Count == 0) near = [.. own.Where(each => each.PrefixLength > 0 && each.Reaches(address))];
        var length = near.Select(static each => each.PrefixLength).DefaultIfEmpty().Max();
        return [.. near.Where(each => each.PrefixLength == length).Select(static each => each.Interface).Distinct()];
    }
}
