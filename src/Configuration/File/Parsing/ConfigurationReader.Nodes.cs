using System.Net;
using System.Net.Sockets;
using Membership.Links;
using Membership.Settings;

namespace Membership.Configuration;

/// <content>Parses the <c>nodes</c> section.</content>
public sealed partial class ConfigurationReader
{
    /// <summary>Keeps the replicated configuration within the size that 64 nodes with 8 IPv6 links each can reach.</summary>
    private const int LinkTextLengthMax = 24 * 1024;

    // The line on which each node name, id and address first appears, for reporting duplicates.
    private readonly Dictionary<string, int> _seenNodeNames = new(StringComparer.Ordinal);
    private readonly Dictionary<ushort, int> _seenNodeIds = [];
    private readonly Dictionary<LinkAddress, int> _seenLinkAddresses = [];

    /// <summary>Returns the nodes in the order of the file.</summary>
    private List<NodeConfiguration> ReadNodes(YamlMapBinder file, string? self)
    {
        const string Remedy = "Use a list with one entry per node, such as - { name: n1, id: 1, links: [\"10.0.0.1:5405\"] }.";
        if (file.Require("nodes", Remedy) is not { } location) return [];
        var errorsBefore = _errors.Errors.Count;
        var items = file.ReadList("nodes", Remedy);
        if (_errors.Errors.Count > errorsBefore) return [];
        if (items.Count == 0) _errors.Add(location, "nodes", $"is an empty list, but must have 1 to {NodeTable.NodesMax} nodes. {Remedy}");
        if (items.Count > NodeTable.NodesMax)
            _errors.Add(location, "nodes", $"has {items.Count} entries, above the maximum of {NodeTable.NodesMax}. Remove some nodes.");

        List<NodeConfiguration> nodes = [];
        for (var i = 0; i < items.Count; i++)
        {
            if (file.ReadSection(items[i], $"nodes[{i}]", Remedy, NodeKeys.Node) is { } map) nodes.Add(ReadNode(map));
        }
        CheckNodesConsistent(file, nodes, self);
        return nodes;
    }

    private NodeConfiguration ReadNode(YamlMapBinder map)
    {
        var name = ReadName(map, "name", "Give the node a name, usually its host name.");
        if (name.Length > 0 && !_seenNodeNames.TryAdd(name, map.LocationOf("name").Line))
            map.AddError(
                "name",
                $"is {Printable.Quote(name)}, which the node on line {_seenNodeNames[name]} already uses. Give each node a unique name.");
        map.Require("id", "Number the nodes from 1, and never change a node's id.");
        var id = (ushort)map.ReadNumber("id");
        if (id != 0 && !_seenNodeIds.TryAdd(id, map.LocationOf("id").Line))
            map.AddError("id", $"is {id}, which the node on line {_seenNodeIds[id]} already uses. Give each node a unique id.");
        return new NodeConfiguration(name, new NodeId(id), ReadLinks(map), (ulong)map.ReadNumber("votes"))
        {
            FencingLevels = ReadFencingLevels(map),
            Watchdog = ReadWatchdog(map),
            Attributes = NodeAttributeReader.ReadAttributes(_errors, map),
        };
    }

    private List<LinkAddress> ReadLinks(YamlMapBinder map)
    {
        const string Remedy = "List one address per link, such as links: [\"10.0.0.1:5405\"].";
        if (map.Require("links", Remedy) is not { } location) return [];
        var errorsBefore = _errors.Errors.Count;
        var items = map.ReadList("links", Remedy);
        if (_errors.Errors.Count == errorsBefore && items.Count is 0 or > LinkId.LinksPerNodeMax)
            _errors.Add(
                location, map.PathOf("links"), $"has {items.Count} addresses, but must have 1 to {LinkId.LinksPerNodeMax}. {Remedy}");
        List<LinkAddress> links = [];
        for (var i = 0; i < items.Count; i++)
        {
            var address = ReadLink(map, items[i], $"{map.PathOf("links")}[{i}]");
            if (address is not null && !_seenLinkAddresses.TryAdd(address, items[i].Line))
                _errors.Add(
                    items[i], $"{map.PathOf("links")}[{i}]",
                    $"is {address}, which is already used on line {_seenLinkAddresses[address]}. "
                    + $"Each link of each node needs a unique address and port.");
            links.Add(address ?? new IPEndPoint(IPAddress.None, 0));
        }
        return links;
    }

    private LinkAddress? ReadLink(YamlMapBinder map, YamlNode item, string path)
    {
        const string Form = "an address and port";
        const string Remedy = "Use a quoted IP address or host name, such as \"10.0.0.1:5405\", \"[fd00::1]:5405\" or \"n1:5405\".";
        if (map.ReadScalar(item, path, Form, Remedy) is not { } text) return null;
        if (!LinkAddress.TryParse(text, out var address))
            _errors.Add(item, path, $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        else if (address.Port == 0)
            _errors.Add(item, path, $"is {text}, but port 0 is not valid. Use a port from 1 to 65535, usually 5405.");
        else if (address.Address is not null && NodeAddress.CheckNodeAddress(address.Address) is { } why)
            _errors.Add(item, path, $"is {text}, {why}. Use an address of this node that the other nodes can reach.");
        else return address;
        return null;
    }

    private void CheckNodesConsistent(YamlMapBinder file, List<NodeConfiguration> nodes, string? self)
    {
        if (nodes.Count == 0) return;
        var items = file.ReadList("nodes", "");
        for (var i = 1; i < nodes.Count && nodes.Count == items.Count; i++)
        {
            var location = items[i] is YamlMap map && map.Entries.FirstOrDefault(e => e.Key.Text == "links") is { } entry
                ? entry.Value
                : items[i];
            CheckLinksMatchEarlierNodes(nodes, location, i);
        }
        var links = nodes.SelectMany(static node => node.Links).ToList();
        if (links.Exists(static link => link.Address is null) && links.Sum(static link => link.ToString().Length) > LinkTextLengthMax)
            file.AddError("nodes", $"has links of more than {LinkTextLengthMax} characters in total. Use shorter host names.");
        if (nodes.All(n => n.Votes == 0))
            file.AddError(
                "nodes",
                "has no votes in total, so the cluster can never have quorum. Give at least one node votes: "
                + "1, or delete the votes lines (default 1).");
        if (self is not null && nodes.All(n => n.Name != self))
        {
            var names = nodes.Select(n => n.Name).ToList();
            var nearest = SpellingSuggester.FindClosest(self, names);
            file.AddError(
                "nodes",
                $"does not include this node, {Printable.Quote(self)}; it lists only {string.Join(", ", names)}. "
                + $"Add the node, or start with --node {nearest ?? names[0]}.");
        }
    }

    private void CheckLinksMatchEarlierNodes(List<NodeConfiguration> nodes, YamlNode location, int index)
    {
        var (first, node) = (nodes[0], nodes[index]);
        if (node.Links.Count == 0 || first.Links.Count == 0) return;
        if (node.Links.Count != first.Links.Count)
        {
            _errors.Add(
                location, $"nodes[{index}].links",
                $"has a link count of {node.Links.Count}, but {Printable.Quote(first.Name)} has {first.Links.Count}. "
                + $"Give every node the same number of links.");
            return;
        }
        for (var link = 0; link < node.Links.Count; link++)
        {
            first = nodes.Find(each => each.Links.ElementAtOrDefault(link)?.Address is not null) ?? node;
            var (address, firstNodeAddress) = (node.Links[link], first.Links[link]);
            if (address is not { Address: not null, Port: > 0 } || firstNodeAddress is not { Address: not null, Port: > 0 }) continue;
            var at = location is YamlList list ? list.Items[link] : location;
            if (IPAddress.IsLoopback(address.Address) != IPAddress.IsLoopback(firstNodeAddress.Address))
                _errors.AddWarning(
                    WarningKind.LinkAddresses, at, $"nodes[{index}].links[{link}]",
                    $"is {address}, but {Printable.Quote(first.Name)} uses {firstNodeAddress} on this link, "
                    + $"and only one of them is a loopback address. On separate hosts, these nodes cannot reach each other.");
            if (address.Address.AddressFamily == firstNodeAddress.Address.AddressFamily) continue;
            _errors.Add(
                at, $"nodes[{index}].links[{link}]",
                $"is {address}, but {Printable.Quote(first.Name)} uses {GetAddressFamilyName(firstNodeAddress.Address)} on this link. "
                + $"Use the same IP version for all addresses of a link.");
        }
    }

    private static string GetAddressFamilyName(IPAddress address) => address.AddressFamily == AddressFamily.InterNetwork ? "IPv4" : "IPv6";
}
