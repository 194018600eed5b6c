using System.Net;
using Membership.Settings;
using Membership.Text;

namespace Membership.Import.Heartbeat;

/// <content>
/// Creates one link per heartbeat medium, with each node's address in that network. The operator must supply any address that cannot be
/// determined, so that two redundant networks are never merged into one link.
/// </content>
internal sealed partial class HeartbeatImport
{
    private Dictionary<string, List<IPEndPoint>> LinksFromCommandLine(
        List<(string Name, ImportSourceLine Origin)> names, List<Medium> media)
    {
        foreach (var (name, origin) in names.Where(each => !_options.Nodes.Any(node => node.Name == each.Name)))
            ReportError(origin, $"--nodes does not include {name}");
        if (_options.Nodes[0].Links.Count < media.Count)
            ReportActionNeeded(
                media[^1].Origin,
                $"--nodes has {Plural.Format(_options.Nodes[0].Links.Count, "address")} for each node, "
                + $"but heartbeat used {string.Join(" and ", media.Select(static medium => medium.Interface))}; "
                + $"if the remaining links fail, both nodes become active (split brain). Append additional links with +");
        return _options.Nodes.ToDictionary(
            static node => node.Name, static node => node.Links.Select(IPEndPoint.Parse).ToList(), StringComparer.Ordinal);
    }

    private Dictionary<string, List<IPEndPoint>> DiscoverLinks(List<(string Name, ImportSourceLine Origin)> names, List<Medium> media)
    {
        var found = new List<Dictionary<string, IPAddress>>();
        foreach (var medium in media.Count == 0
            ? [new Medium("", names.Count > 0 ? names[0].Origin : new ImportSourceLine("", 0, ""), [])]
            : media.Take(NodeListRules.LinksMax))
            found.Add(FindAddressesOn(medium, names, [.. found.SelectMany(static each => each.Values)]));
        if (names.Exists(each => found.Exists(link => !link.ContainsKey(each.Name))))
            ReportMissingAddresses(names, media, found);
        foreach (var (name, origin) in names)
            foreach (var address in found.Select(link => link.GetValueOrDefault(name)).OfType<IPAddress>())
                if (NodeAddress.CheckNodeAddress(address) is { } why)
                    ReportError(origin, $"{name} has the address {address}, {why}");
        return names.ToDictionary(
            static each => each.Name,
            each => found.Select(link => link.GetValueOrDefault(each.Name))
                .OfType<IPAddress>()
                .Select(static address => new IPEndPoint(address, NodeListRules.DefaultPort))
                .ToList(),
            StringComparer.Ordinal);
    }

    /// <summary>
    /// Finds the nodes' addresses in a medium's network, where possible, from the local interfaces, the <c>ucast</c> lines and the resolved
    /// host names.
    /// </summary>
    private Dictionary<string, IPAddress> FindAddressesOn(
        Medium medium, List<(string Name, ImportSourceLine Origin)> names, IReadOnlyCollection<IPAddress> taken)
    {
        var found = new Dictionary<string, IPAddress>(StringComparer.Ordinal);
        var localNode = names.Find(each => IsSameHost(each.Name, _options.Machine.HostName)).Name;
        var localAddress = localNode is null
            ? null
            : FindLocalAddress(medium, names.Where(each => each.Name != localNode).SelectMany(each => ResolvedAddresses(each.Name)));
        if (localAddress is { } local)
            found[localNode!] = local.Address;   // "own" is non-null only if "here" is.
        foreach (var (name, _) in names.Where(each => !found.ContainsKey(each.Name)))
            if (ResolvedAddresses(name).FirstOrDefault(medium.Peers.Contains) is { } named)
                found[name] = named;
        var unresolved = names.Where(each => !found.ContainsKey(each.Name)).Select(static each => each.Name).ToList();
        if (unresolved.Count == 1 && medium.Peers.Where(peer => !found.ContainsValue(peer)).Distinct().ToList() is [var peer])
            found[unresolved[0]] = peer;
        else
            foreach (var name in unresolved)
                if (ResolvedAddresses(name).FirstOrDefault(address =>
                    !taken.Contains(address) && !found.ContainsValue(address) && localAddress?.IsInSameSubnet(address) is not false)
                        is { } lookedUp)
                    found[name] = lookedUp;
        return found;
    }

    /// <summary>
    /// Finds the local address on a medium's interface, preferring one that reaches the other nodes. Virtual IPs currently held by
    /// heartbeat are excluded.
    /// </summary>
    private LocalAddress? FindLocalAddress(Medium medium, IEnumerable<IPAddress> others)
    {
        List<IPAddress> known = [.. medium.Peers, .. others];
        return _options.Machine.Addresses.Where(each => each.Interface == medium.Interface && !VirtualIps.Contains(each.Address))
            .OrderByDescending(each => medium.Peers.Contains(each.Address))
            .ThenByDescending(each => known.Exists(other => each.IsInSameSubnet(other)))
            .Select(static each => (LocalAddress?)each)
            .FirstOrDefault();
    }

    private HashSet<IPAddress> VirtualIps =>
        [
            .. (_host.Groups ?? [])
                .SelectMany(static group => group.Arguments)
                .SelectMany(static word => word.Split("::", 2))
                .Select(static word => ImportedAddressParser.Parse(word.Split('/')[0]))
                .OfType<IPAddress>(),
        ];

    // The suggested --nodes value includes the known addresses, so the operator only has to fill in the missing ones.
    private void ReportMissingAddresses(
        List<(string Name, ImportSourceLine Origin)> names, List<Medium> media, List<Dictionary<string, IPAddress>> found)
    {
        if (media.Count > 1)
        {
            var incompleteMedia = media.Zip(found)
                .Where(each => each.Second.Count < names.Count)
                .Select(static each => each.First)
                .ToList();
            var nodesOption = string.Join(
                ',',
                names.Select(each =>
                    $"{each.Name}={string.Join('+', found.Select(link => link.GetValueOrDefault(each.Name)?.ToString() ?? "ADDRESS"))}"));
            ReportError(
                incompleteMedia[0].Origin,
                $"each network becomes a separate link, "
                + $"but some node addresses on {string.Join(" and ", incompleteMedia.Select(static medium => medium.Interface))} are "
                + $"unknown; replace ADDRESS in this option and add it: --nodes {nodesOption}");
            return;
        }
        foreach (var (name, origin) in names.Where(each => !found[0].ContainsKey(each.Name)))
            ReportError(origin, ResolvedAddresses(name).FirstOrDefault() is { } resolved && media is [var medium]
                ? $"{name} resolves to {resolved}, which is not its address in the network of {medium.Interface}; "
                  + $"specify that address with --address {name}=ADDRESS"
                : $"the address of {name} is not in the imported files and its name does not resolve; "
                  + $"specify it with --address {name}=ADDRESS");
    }
}
