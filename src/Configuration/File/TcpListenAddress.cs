using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>
/// Resolves <c>api.tcp</c> to this node's listen address. The file is identical on all nodes, so it specifies a network in which each node
/// has its own address.
/// </summary>
public static class TcpListenAddress
{
    /// <summary>
    /// Returns true if the text has a form such as <c>10.0.0.0/24:7801</c>, <c>10.0.0.1:7801</c>, <c>[fd00::]/64:7801</c> or
    /// <c>[fd00::1]:7801</c>.
    /// </summary>
    public static bool IsValid(string text) => TryParse(text, out _, out _);

    /// <summary>
    /// Returns the address to listen on. If the host has no address in the network yet, returns the wildcard address and the network as
    /// <c>Awaited</c>. The listener then accepts only connections to that network, so an address added later works.
    /// </summary>
    /// <param name="text">The value of <c>api.tcp</c>.</param>
    /// <param name="linkAddresses">This node's link addresses from the configuration, which are preferred.</param>
    /// <param name="hostAddresses">
    /// The host's current addresses. If no link address is in the network, the lowest matching one is used.
    /// </param>
    public static (IPEndPoint At, IPNetwork? Awaited) Resolve(
        string text, IEnumerable<IPAddress> linkAddresses, IEnumerable<IPAddress> hostAddresses)
    {
        if (!TryParse(text, out var network, out var port)) throw new ArgumentException(text, nameof(text));
        if (network.PrefixLength == AddressBits(network.BaseAddress)) return (new IPEndPoint(network.BaseAddress, port), null);
        var chosen = linkAddresses.FirstOrDefault(network.Contains)
            ?? hostAddresses.Where(network.Contains).MinBy(address => address, AddressOrder);
        return chosen is not null
            ? (new IPEndPoint(chosen, port), null)
            : (new IPEndPoint(AddressBits(network.BaseAddress) == 128 ? IPAddress.IPv6Any : IPAddress.Any, port), network);
    }

    /// <summary>Returns the addresses of this host's network interfaces.</summary>
    public static IReadOnlyList<IPAddress> GetHostAddresses() =>
        [
            .. NetworkInterface.GetAllNetworkInterfaces()
                .SelectMany(each => each.GetIPProperties().UnicastAddresses)
                .Select(each => each.Address),
        ];

    /// <summary>Orders the addresses of one IP version numerically.</summary>
    public static readonly Comparer<IPAddress> AddressOrder = Comparer<IPAddress>.Create(
        static (a, b) => a.GetAddressBytes().AsSpan().SequenceCompareTo(b.GetAddressBytes()));

    private static bool TryParse(string text, out IPNetwork network, out int port)
    {
        (network, port) = (default, 0);
        if (text.IndexOf('/', StringComparison.Ordinal) < 0)
        {
            if (!NodeAddress.TryParseEndPoint(text, out var at) || at.Port == 0) return false;
            (network, port) = (new IPNetwork(at.Address, AddressBits(at.Address)), at.Port);
            return true;
        }
        var colon = text.LastIndexOf(':');
        if (colon < text.IndexOf('/', StringComparison.Ordinal)
            || !ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var number) || number == 0)
            return false;
        port = number;
        var cidr = text[..colon].Replace("[", "", StringComparison.Ordinal).Replace("]", "", StringComparison.Ordinal);
        return NodeAddress.TryParse(cidr.AsSpan(0, cidr.IndexOf('/', StringComparison.Ordinal)), out _)
            && IPNetwork.TryParse(cidr, out network);
    }

    private static int AddressBits(IPAddress address) => address.AddressFamily == AddressFamily.InterNetworkV6 ? 128 : 32;
}
