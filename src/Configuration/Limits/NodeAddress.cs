using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Membership.Settings;

/// <summary>Parses IP address literals and checks whether they are usable as a node address or a virtual IP.</summary>
public static class NodeAddress
{
    /// <summary>
    /// Parses an IP address literal. Rejects the non-standard forms that the C library accepts, such as <c>10.1</c> or <c>0x7f000001</c>.
    /// </summary>
    public static bool TryParse(ReadOnlySpan<char> text, out IPAddress address)
    {
        address = IPAddress.None;
        if (!IPAddress.TryParse(text, out var parsed)) return false;
        address = parsed;
        return parsed.AddressFamily != AddressFamily.InterNetwork || text.SequenceEqual(parsed.ToString());
    }

    /// <summary>
    /// Parses an endpoint such as <c>10.0.0.1:5405</c> or <c>[fd00::1]:5405</c>. The port is required, and host names are not accepted.
    /// </summary>
    public static bool TryParseEndPoint(string text, out IPEndPoint endPoint)
    {
        endPoint = new IPEndPoint(IPAddress.None, 0);
        var colon = text.LastIndexOf(':');
        if (colon <= 0) return false;
        var host = text.AsSpan(0, colon);
        var bracketed = host is ['[', .., ']'];
        if (bracketed) host = host[1..^1];
        if (!ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port)) return false;
        if (!TryParse(host, out var address)) return false;
        if (bracketed != (address.AddressFamily == AddressFamily.InterNetworkV6)) return false;
        endPoint = new IPEndPoint(address, port);
        return true;
    }

    /// <summary>Returns a noun phrase that explains why the address cannot be a node's address, or null if it can.</summary>
    public static string? CheckNodeAddress(IPAddress address)
    {
        if (address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any)) return "the wildcard address";
        if (address.Equals(IPAddress.Broadcast)) return "the broadcast address";
        if (address.IsIPv6Multicast
            || (address.AddressFamily == AddressFamily.InterNetwork && address.GetAddressBytes()[0] is >= 224 and < 240))
            return "a multicast address";
        if (address.IsIPv6LinkLocal) return "a link-local address, which is ambiguous across interfaces";
        return address.IsIPv4MappedToIPv6 ? "an IPv4-mapped IPv6 address" : null;
    }

    /// <summary>Returns a noun phrase that explains why the address cannot be a virtual IP, or null if it can.</summary>
    /// <param name="address">The address that clients would connect to.</param>
    /// <param name="prefix">The prefix length, or 0 if it is not specified.</param>
    public static string? CheckVirtualIp(IPAddress address, int prefix)
    {
        if (CheckNodeAddress(address) is { } why) return why;
        if (IPAddress.IsLoopback(address)) return "a loopback address, which other hosts cannot reach";
        var bits = address.GetAddressBytes().Length * 8;
        if (prefix == 0 || bits - prefix < 2) return null;   // a subnet of one or two addresses has no network or broadcast address
        if (HostBits(address, prefix).All(static bit => !bit)) return "the network address of its subnet";
        return bits == 32 && HostBits(address, prefix).All(static bit => bit) ? "the broadcast address of its subnet" : null;
    }

    private static IEnumerable<bool> HostBits(IPAddress address, int prefix)
    {
        var bytes = address.GetAddressBytes();
        return Enumerable.Range(prefix, (bytes.Length * 8) - prefix).Select(bit => (bytes[bit / 8] & (0x80 >> (bit % 8))) != 0);
    }
}
