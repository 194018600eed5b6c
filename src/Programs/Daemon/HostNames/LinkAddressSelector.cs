using System.Net;
using System.Net.Sockets;
using Membership.Configuration;
using Membership.Daemon.Ring;
using Membership.Links;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Daemon.HostNames;

/// <summary>Selects, for the host names on one link, the address that this node binds and the addresses at which it seeks peers.</summary>
/// <param name="findLookup">Returns the latest result for a name, or null if there is none yet.</param>
/// <param name="lastKnown">The addresses that have worked, in this run or an earlier one. Updated by <see cref="Observe"/>.</param>
internal sealed class LinkAddressSelector(
    NodeId self, LinkId link, IHostNetwork network, Func<string, HostLookup?> findLookup, Dictionary<LinkAddress, IPAddress> lastKnown)
{
    /// <summary>The maximum number of addresses of one answer that are tried. The others are ignored.</summary>
    public const int AddressesPerNameMax = 8;

    private IReadOnlyList<NodeConfiguration> _nodes = [];
    private HashSet<NodeId> _upPeers = [];
    private bool _hasLocalAddressWorked;

    /// <summary>The address that this node binds, or null while there is none.</summary>
    public IPAddress? LocalAddress { get; private set; }

    /// <summary>The names of the nodes for which the link is not up.</summary>
    public IEnumerable<string> UnreachableNames => NamedNodes.Where(node => !IsUp(node)).Select(node => LinkOf(node).Host);

    private IEnumerable<NodeConfiguration> NamedNodes => _nodes.Where(node => LinkOf(node).Address is null);

    private IPAddress? FirstLiteral => _nodes.Select(node => LinkOf(node).Address).FirstOrDefault(static address => address is not null);

    private LinkAddress OwnLink => LinkOf(_nodes.First(node => node.Id == self));

    /// <summary>Records the configured nodes and the state of the link to each peer.</summary>
    public void Observe(IReadOnlyList<NodeConfiguration> nodes, IEnumerable<PeerLinkRoute> routes)
    {
        var routeByNode = routes.Where(route => route.Link == link).ToDictionary(static route => route.Node);
        (_nodes, _upPeers) = (nodes, [.. routeByNode.Values.Where(static route => route.IsUp).Select(static route => route.Node)]);
        _hasLocalAddressWorked |= _upPeers.Count > 0;
        foreach (var node in NamedNodes)
        {
            var address = node.Id == self && IsUp(node) ? LocalAddress : routeByNode.GetValueOrDefault(node.Id)?.Address;
            if (address is not null) lastKnown[LinkOf(node)] = address;
        }
    }

    /// <summary>Updates <see cref="LocalAddress"/>, and returns the addresses for each node that has a name.</summary>
    public List<LinkCandidates> SelectAddresses()
    {
        if ((OwnLink.Address ?? SelectLocalAddress()) is { } selected && !selected.Equals(LocalAddress))
            (LocalAddress, _hasLocalAddressWorked) = (selected, false);
        if (LocalAddress is null) return [];
        var local = new IPEndPoint(LocalAddress, OwnLink.Port);
        return
        [
            .. NamedNodes.Select(node => new LinkCandidates(
                node.Id, link,
                node.Id == self ? [local] : [.. GetPeerAddresses(LinkOf(node), local.AddressFamily).Where(peer => !peer.Equals(local))])),
        ];
    }

    /// <summary>Returns the names that do not lead to their nodes.</summary>
    public IEnumerable<HostNameFault> FindFaults() => NamedNodes.Select(FindFault).OfType<HostNameFault>();

    private IPAddress? SelectLocalAddress()
    {
        // No answer takes this node away from an address that has worked and that the host still has.
        if (LocalAddress is not null && _hasLocalAddressWorked && (_upPeers.Count > 0 || network.HasAddress(LocalAddress)))
            return LocalAddress;
        var (family, last) = (FirstLiteral?.AddressFamily, lastKnown.GetValueOrDefault(OwnLink));
        return GetAnswer(OwnLink, family).OrderBy(static address => address.AddressFamily).ThenBy(address => !address.Equals(last))
            .Append(last)
            .Concat(IsOwnNameLoopback() ? GetSourceAddresses(family) : [])
            .FirstOrDefault(address => address is not null && IsUsable(OwnLink, address, family) && network.HasAddress(address));
    }

    // Debian maps the host's own name to 127.0.1.1 in /etc/hosts, which hides the record that the peers see.
    private bool IsOwnNameLoopback() =>
        findLookup(OwnLink.Host)?.Addresses.Any(IPAddress.IsLoopback) is true && !GetAnswer(OwnLink, null).Any();

    private IEnumerable<IPAddress?> GetSourceAddresses(AddressFamily? family) =>
        _nodes.Where(node => node.Id != self).SelectMany(node => GetPeerAddresses(LinkOf(node), family)).Select(network.FindSourceAddress);

    private IEnumerable<IPEndPoint> GetPeerAddresses(LinkAddress peer, AddressFamily? family) =>
        GetAnswer(peer, family).Take(AddressesPerNameMax).Append(peer.Address ?? lastKnown.GetValueOrDefault(peer)).OfType<IPAddress>()
            .Where(address => IsUsable(peer, address, family)).Distinct().Select(address => new IPEndPoint(address, peer.Port));

    // Sorted, because name servers rotate their records. IPv4 comes first.
    private IEnumerable<IPAddress> GetAnswer(LinkAddress name, AddressFamily? family) =>
        Sort(findLookup(name.Host)?.Addresses ?? []).Where(address => IsUsable(name, address, family));

    private static IOrderedEnumerable<IPAddress> Sort(IEnumerable<IPAddress> addresses) =>
        addresses.OrderBy(static address => address.AddressFamily).ThenBy(static address => address, TcpListenAddress.AddressOrder);

    private static bool IsUsable(LinkAddress name, IPAddress address, AddressFamily? family) =>
        NodeAddress.CheckNodeAddress(address) is null && (family is null || family == address.AddressFamily)
        && (!IPAddress.IsLoopback(address) || name.Host.TrimEnd('.').Split('.')[^1] == "localhost");

    private HostNameFault? FindFault(NodeConfiguration node)
    {
        var name = LinkOf(node);
        if (findLookup(name.Host) is not { } lookup) return null;
        var used = node.Id == self ? LocalAddress : lastKnown.GetValueOrDefault(name);
        if (lookup.Error is { } error) return Unresolved($"does not resolve ({error})");
        if (used is not null && (lookup.Addresses.Contains(used) || (node.Id == self && IsOwnNameLoopback()))) return null;
        var answer = $"resolves to {string.Join(", ", Sort(lookup.Addresses).Take(AddressesPerNameMax))}";
        if (used is not null && IsUp(node))
            return new HostNameFault(name.Host, IsMismatch: true, $"{name.Host} {answer}, but {node.Name} uses {used} on link {link}");
        if (!GetAnswer(name, null).Any()) return Unresolved($"{answer}, which other hosts cannot reach");
        if (!GetAnswer(name, (FirstLiteral ?? LocalAddress)?.AddressFamily).Any())
            return Unresolved($"{answer}, but the link uses the other IP version");
        return node.Id == self && !lookup.Addresses.Any(network.HasAddress) ? Unresolved($"{answer}, which this host does not have") : null;

        HostNameFault Unresolved(string cause) => new(
            name.Host, IsMismatch: false,
            $"{name.Host} {cause}; link {link} of {node.Name} {(used is null ? "has no known address" : $"keeps the address {used}")}");
    }

    private bool IsUp(NodeConfiguration node) => node.Id == self ? _upPeers.Count > 0 : _upPeers.Contains(node.Id);

    private LinkAddress LinkOf(NodeConfiguration node) => node.Links[link.Index];
}
