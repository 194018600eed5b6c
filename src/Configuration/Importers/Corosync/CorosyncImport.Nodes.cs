using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.Settings;

namespace Membership.Import.Corosync;

/// <content>Imports the nodes of a corosync.conf, with their links and addresses.</content>
internal sealed partial class CorosyncImport
{
    private const string NodePath = "nodelist.node";
    private const int NodesMax = NodeListRules.NodesMax;
    private const int LinksMax = NodeListRules.LinksMax;
    private const int IdMax = ushort.MaxValue;
    private const int PortDefault = 5405;
    private const long VotesMax = 1_000_000;

    private sealed record NodeDraft(CorosyncSection Section, Dictionary<int, CorosyncEntry> Addresses);

    private Dictionary<int, CorosyncSection> ReadInterfaces()
    {
        var interfaces = new Dictionary<int, CorosyncSection>();
        foreach (var section in _root.DescendantsAndSelf().Where(static section => section.Path == "totem.interface"))
        {
            var entry = ConsumeEntry(section, "linknumber") ?? ConsumeEntry(section, "ringnumber");
            var number = (int)ParseNumber(entry, "totem.interface.linknumber", 0, LinksMax - 1, interfaces.Count);
            if (!interfaces.TryAdd(number, section))
                ReportError(section.Line, $"totem.interface: link {number} already has a section in line {interfaces[number].Line}");
        }
        return interfaces;
    }

    private List<ImportedNode> ReadNodes(Dictionary<int, CorosyncSection> interfaces, out IReadOnlyList<int> links)
    {
        var ports = interfaces.Values.ToDictionary(static section => section, section => ConsumeEntry(section, "mcastport"));
        int Port(int link) => interfaces.TryGetValue(link, out var section) && ports[section] is { } entry
            ? (int)ParseNumber(entry, "totem.interface.mcastport", 1, ushort.MaxValue, PortDefault + link)
            : PortDefault + link;

        var drafts = _root.DescendantsAndSelf().Where(static section => section.Path == NodePath).Select(ReadNodeDraft).ToList();
        if (drafts.Count == 0)
            return _options.Nodes.Count == 0 && ReadMemberAddresses() is { Count: > 0 } members
                ? CreateNodesFromMembers(members, Port, out links)
                : CreateNodesFromCommandLine(out links);
        if (_options.Nodes.Count > 0)
            ReportError(drafts[0].Section.Line, "the file has a nodelist; omit --nodes");
        if (drafts.Count > NodesMax)
            ReportError(drafts[NodesMax].Section.Line, $"nodelist has {drafts.Count} nodes, but the maximum is {NodesMax}");
        var common = FindCommonLinks(drafts);
        links = common;
        var ids = AssignNodeIds(drafts);
        var nodes = new List<ImportedNode>();
        for (var index = 0; index < drafts.Count; index++)
            nodes.Add(ReadNode(drafts[index], ids[index], common, Port));
        ReportNodeConflicts(drafts, nodes);

        // The order is kept, because fence_scsi derives its keys from it.
        return nodes;
    }

    // Reads the corosync 1 format for networks without multicast, in which each interface section lists the addresses of all nodes.
    private List<List<CorosyncEntry>> ReadMemberAddresses()
    {
        var links = new List<List<CorosyncEntry>>();
        foreach (var section in _root.DescendantsAndSelf())
        {
            if (section.Path == "totem.interface") links.Add([]);
            else if (section.Path == "totem.interface.member" && links.Count > 0 && ConsumeEntry(section, "memberaddr") is { } entry)
                links[^1].Add(entry);
        }
        links.RemoveAll(static link => link.Count == 0);
        return links;
    }

    private List<ImportedNode> CreateNodesFromMembers(List<List<CorosyncEntry>> members, Func<int, int> port, out IReadOnlyList<int> links)
    {
        links = [.. Enumerable.Range(0, members.Count)];
        if (members.Find(link => link.Count != members[0].Count) is { } other)
            ReportError(
                other[0].Line,
                $"totem.interface.member: this link has {other.Count} addresses, but the first link has {members[0].Count}; "
                + $"specify the nodes with --nodes");
        if (members.SelectMany(static link => link).GroupBy(static entry => entry.Value).FirstOrDefault(static same => same.Count() > 1)
            is { } duplicate)
            ReportError(duplicate.Last().Line, $"totem.interface.member.memberaddr: {duplicate.Key} is listed twice");
        if (members[0].Count > NodesMax)
            ReportError(members[0][NodesMax].Line, $"totem.interface.member: {members[0].Count} nodes, but the maximum is {NodesMax}");
        var votes = (ulong)ParseNumber(ConsumeEntry("quorum", "votes"), "quorum.votes", 0, VotesMax, 1);
        ReportActionNeeded(
            members[0][0].Line,
            $"totem.interface.member: the nodes have no names, so they are named n1 to n{members[0].Count} in the order listed");
        return
        [
            .. members[0].Select((_, index) =>
                new ImportedNode(
                    index + 1, $"n{index + 1}",
                    [
                        .. members.Where(link => link.Count > index)
                            .SelectMany((link, at) =>
                                ReadAddress(link[index]) is { } address ? [new IPEndPoint(address, port(at))] : Array.Empty<IPEndPoint>()),
                    ],
                    votes) { HasGeneratedName = true }),
        ];
    }

    // In the legacy format, nodes discover each other by multicast and the file does not list them, so they must come from --nodes.
    private List<ImportedNode> CreateNodesFromCommandLine(out IReadOnlyList<int> links)
    {
        links = [.. Enumerable.Range(0, _options.Nodes.Count == 0 ? 0 : _options.Nodes[0].Links.Count)];
        if (_options.Nodes.Count == 0)
            ReportError(0, "the file has no nodelist; specify the nodes with --nodes n1=10.0.0.1,n2=10.0.0.2");
        var votes = (ulong)ParseNumber(ConsumeEntry("quorum", "votes"), "quorum.votes", 0, VotesMax, 1);
        var nodes = new List<ImportedNode>();
        foreach (var node in _options.Nodes)
            nodes.Add(new ImportedNode(nodes.Count + 1, node.Name, [.. node.Links.Select(IPEndPoint.Parse)], votes));
        if (votes != 1)
            ReportActionNeeded(
                0, $"quorum.votes: every node gets {votes} votes; check whether the files on the other nodes have different values");
        return nodes;
    }

    private NodeDraft ReadNodeDraft(CorosyncSection section)
    {
        var addresses = new Dictionary<int, CorosyncEntry>();
        foreach (var key in section.Entries.Select(static entry => entry.Key).Distinct().ToList())
            if (ParseLinkNumber(key) is { } link && ConsumeEntry(section, key) is { } entry)
                addresses[link] = entry;
        return new NodeDraft(section, addresses);
    }

    private static int? ParseLinkNumber(string key) =>
        key is ['r', 'i', 'n', 'g', >= '0' and <= '7' and var digit, '_', 'a', 'd', 'd', 'r'] ? digit - '0' : null;

    // A link is imported only if every node has an address on it.
    private List<int> FindCommonLinks(List<NodeDraft> drafts)
    {
        var common = Enumerable.Range(0, LinksMax).Where(link => drafts.TrueForAll(draft => draft.Addresses.ContainsKey(link))).ToList();
        foreach (var draft in drafts)
            foreach (var (link, entry) in draft.Addresses.Where(address => !common.Contains(address.Key)))
                ReportActionNeeded(
                    entry.Line, $"nodelist.node.{entry.Key}: not imported, because not every node has an address on link {link}");
        if (common.Count == 0)
            ReportError(drafts[0].Section.Line, "no link has an address for every node (ring0_addr)");
        for (var index = 0; index < common.Count; index++)
            if (common[index] != index)
                ReportInformation(
                    drafts[0].Addresses[common[index]].Line,
                    $"nodelist.node.ring{common[index]}_addr: becomes link {(char)('A' + index)}, because links are named consecutively");
        return common;
    }

    private List<int> AssignNodeIds(List<NodeDraft> drafts)
    {
        var entries = drafts.ConvertAll(draft => ConsumeEntry(draft.Section, "nodeid"));
        var ids = entries.ConvertAll(static entry =>
            entry is not null && long.TryParse(entry.Value, NumberStyles.None, CultureInfo.InvariantCulture, out var id)
                && id is >= 1 and <= IdMax
                ? (int)id
                : 0);
        var taken = new HashSet<int>();
        for (var index = 0; index < ids.Count; index++)
            if (ids[index] != 0 && !taken.Add(ids[index]))
                // A nonzero id always comes from an entry.
                ReportError(entries[index]!.Line, $"nodelist.node.nodeid: {ids[index]} is already the id of another node");
        var next = 1;
        for (var index = 0; index < ids.Count; index++)
        {
            if (ids[index] != 0)
                continue;
            while (!taken.Add(next))
                next++;
            ids[index] = next;
            ReportInformation(
                entries[index]?.Line ?? drafts[index].Section.Line,
                $"nodelist.node.nodeid: {(entries[index] is null ? "missing" : $"{QuoteValue(entries[index]!)} is not a number from 1 to {IdMax}")}; the node gets id {next}");
        }
        return ids;
    }

    private ImportedNode ReadNode(NodeDraft draft, int id, List<int> links, Func<int, int> port)
    {
        var votes = (ulong)ParseNumber(ConsumeEntry(draft.Section, "quorum_votes"), "nodelist.node.quorum_votes", 0, VotesMax, 1);
        var addresses = new List<IPEndPoint>();
        foreach (var link in links)
            if (ReadAddress(draft.Addresses[link]) is { } address)
                addresses.Add(new IPEndPoint(address, port(link)));
        var name = ReadNodeName(draft, id);
        return new ImportedNode(id, name, addresses, votes)
        {
            HasGeneratedName = !draft.Section.Entries.Exists(entry => entry.Value == name),
            OriginalId = draft.Section.Entries.FindLast(static entry => entry.Key == "nodeid")?.Value,
        };
    }

    private string ReadNodeName(NodeDraft draft, int id)
    {
        var name = ConsumeEntry(draft.Section, "name");
        if (name is not null && IsValidName(name.Value))
            return name.Value;
        var first = draft.Addresses.OrderBy(static address => address.Key).Select(static address => address.Value.Value).FirstOrDefault();
        var fallbackName = first is not null && ImportedAddressParser.Parse(first) is null && IsValidName(first) ? first : $"n{id}";
        ReportFallback(
            name, name?.Line ?? draft.Section.Line,
            $"nodelist.node.name: {(name is null ? "missing" : $"{QuoteValue(name)} is not a valid name (1 to 63 letters, digits, . _ -)")}; the node is named {fallbackName}");
        return fallbackName;
    }

    private IPAddress? ReadAddress(CorosyncEntry entry)
    {
        var path = entry.Key == "memberaddr" ? $"totem.interface.member.{entry.Key}" : $"nodelist.node.{entry.Key}";
        var address = ImportedAddressParser.Parse(entry.Value) ?? SelectResolvedAddress(entry, path);
        if (address is null)
            return null;
        if (NodeAddress.CheckNodeAddress(address) is { } why)
        {
            ReportError(entry.Line, $"{path} is {address}, {why}");
            return null;
        }
        return address;
    }

    private IPAddress? SelectResolvedAddress(CorosyncEntry entry, string path)
    {
        if (!_options.Addresses.TryGetValue(entry.Value, out var found) || found.Count == 0)
        {
            ReportError(
                entry.Line,
                $"{path} is {QuoteValue(entry)}, which is neither an IP address nor a host name that resolves on this host; "
                + $"specify it with --address NAME=ADDRESS");
            return null;
        }
        var usable = found.Where(static each => !IPAddress.IsLoopback(each) && NodeAddress.CheckNodeAddress(each) is null)
            .OrderBy(each => each.AddressFamily == PreferredFamily ? 0 : 1)
            .ToList();
        var address = usable.Count > 0 ? usable[0] : found[0];
        if (IPAddress.IsLoopback(address))
        {
            ReportError(
                entry.Line,
                $"{path} is {entry.Value}, which resolves to the loopback address {address} on this host, so other nodes cannot use it; "
                + $"specify the address with --address {entry.Value}=ADDRESS");
            return null;
        }
        var others = usable.Count > 1
            ? $" and also to {string.Join(", ", usable.Skip(1))} (choose with --address {entry.Value}=ADDRESS)"
            : "";
        ReportInformation(
            entry.Line, $"{path}: {entry.Value} currently resolves to {address}{others}; the name is not resolved again later");
        return address;
    }

    // As documented for ip_version in corosync.conf(5), a name with both address families uses IPv6 by default, unless the transport is
    // udp.
    private AddressFamily PreferredFamily
    {
        get
        {
            _ipVersion ??= ConsumeEntry("totem", "ip_version")?.Value
                ?? (_root.DescendantsAndSelf()
                    .Any(static section =>
                        section.Path == "totem" && section.Entries.Exists(static entry => entry is { Key: "transport", Value: "udp" }))
                    ? "ipv4"
                    : "ipv6-4");
            return _ipVersion.StartsWith("ipv6", StringComparison.Ordinal) ? AddressFamily.InterNetworkV6 : AddressFamily.InterNetwork;
        }
    }

    private void ReportNodeConflicts(List<NodeDraft> drafts, List<ImportedNode> nodes)
    {
        for (var index = 1; index < nodes.Count; index++)
        {
            var (node, line) = (nodes[index], drafts[index].Section.Line);
            if (nodes.FindIndex(other => other.Name == node.Name) is var name && name < index)
                ReportError(line, $"nodelist.node: the node in line {drafts[name].Section.Line} is also named {node.Name}");
            if (node.Links.FirstOrDefault(link => nodes.Take(index).Any(other => other.Links.Contains(link))) is { } duplicate)
                ReportError(line, $"nodelist.node: {duplicate} is already the address of another node");
            for (var link = 0; link < Math.Min(node.Links.Count, nodes[0].Links.Count); link++)
                if (node.Links[link].AddressFamily != nodes[0].Links[link].AddressFamily)
                    ReportError(
                        line,
                        $"nodelist.node: {node.Links[link].Address} and {nodes[0].Links[link].Address} are on the same link, "
                        + $"but one is IPv4 and the other IPv6");
                else if (IPAddress.IsLoopback(node.Links[link].Address) != IPAddress.IsLoopback(nodes[0].Links[link].Address))
                    ReportError(
                        line,
                        $"nodelist.node: {node.Links[link].Address} and {nodes[0].Links[link].Address} are on the same link, "
                        + $"but one is a loopback address, which other hosts cannot reach");
        }
        foreach (var (node, draft) in nodes.Zip(drafts))
            if (node.Links.Distinct().Count() != node.Links.Count)
                ReportError(draft.Section.Line, "nodelist.node: two links have the same address and port");
        if (nodes.TrueForAll(static node => node.Votes == 0))
            ReportError(drafts[0].Section.Line, "nodelist: no node has a vote");
    }
}
