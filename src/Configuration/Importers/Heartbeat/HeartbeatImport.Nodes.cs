using System.Net;
using System.Net.Sockets;

namespace Membership.Import.Heartbeat;

/// <content>
/// Imports the nodes and communication media. ha.cf lists node names and interfaces but few addresses, so the rest come from name
/// resolution or the local interfaces.
/// </content>
internal sealed partial class HeartbeatImport
{
    /// <summary>A heartbeat communication medium: a network over which the nodes exchange heartbeats.</summary>
    /// <param name="Interface">The name of the network interface, which is the same on both nodes.</param>
    /// <param name="Peers">The peer addresses given by <c>ucast</c> lines for the interface.</param>
    private sealed record Medium(string Interface, ImportSourceLine Origin, List<IPAddress> Peers);

    private List<ImportedNode> ReadNodes(IReadOnlyList<HeartbeatNodeFiles> otherHosts)
    {
        var names = new List<(string Name, ImportSourceLine Origin)>();
        foreach (var line in _directives.Where(static line => line.Keyword == "node"))
            foreach (var name in line.Arguments)
                if (!NodeListRules.IsValidName(name))
                    ReportError(
                        line.Origin,
                        $"{name} is not a valid node name (1 to 63 letters, digits, . "
                        + $"_ -); use the node's uname -n output, and start comments with #");
                else if (names.Count <= NodesMax && !names.Exists(known => IsSameHost(known.Name, name)))
                    names.Add((IsSameHost(name, _options.Machine.HostName) ? _options.Machine.HostName : name, line.Origin));
        if (names.Count == 0)
            ReportError(
                new ImportSourceLine(_host.PathOf(HeartbeatNodeFiles.MainFile), 0, ""),
                "ha.cf lists no nodes; add a line for each node with its uname -n output, for example: node n1");
        if (names.Count > NodesMax)
            ReportError(names[NodesMax].Origin, $"there are more than {NodesMax} nodes");
        if (_host.Folder.TrimEnd('/') == "/etc/ha.d" && names.Count > 0
            && !names.Exists(each => IsSameHost(each.Name, _options.Machine.HostName)))
            ReportError(
                names[0].Origin,
                $"this host, {_options.Machine.HostName}, is not among the nodes; "
                + $"correct the name, or import a copy of the directory on another host");

        var media = ReadMedia(otherHosts);
        var links = _options.Nodes.Count > 0 ? LinksFromCommandLine(names, media) : DiscoverLinks(names, media);
        return
        [
            .. names.Select((each, index) => new ImportedNode(index + 1, each.Name, links.GetValueOrDefault(each.Name) ?? [], 1)
            {
                SourceLines = index == 0 ? [.. media.Select(static medium => medium.Origin), each.Origin] : [each.Origin],
            }),
        ];
    }

    private static bool IsSameHost(string left, string right) => string.Equals(left, right, StringComparison.OrdinalIgnoreCase);

    private List<Medium> ReadMedia(IReadOnlyList<HeartbeatNodeFiles> otherHosts)
    {
        var media = new List<Medium>();
        Medium GetOrAddMedium(string name, ImportSourceLine origin)
        {
            if (media.Find(medium => medium.Interface == name) is { } known)
                return known;
            media.Add(new Medium(name, origin, []));
            return media[^1];
        }
        foreach (var line in _directives)
            switch (line.Keyword)
            {
                case "bcast" or "udp":
                    foreach (var name in line.Arguments)
                        GetOrAddMedium(name, line.Origin);
                    break;
                case "mcast" or "mcast6" when line.Arguments.Count > 0:
                    GetOrAddMedium(line.Arguments[0], line.Origin);
                    ReportInformation(line.Origin, $"{line.Origin.Text}: only the interface is imported; links use unicast");
                    break;
                case "ucast" or "ucast6" when line.Arguments.Count > 1:
                    GetOrAddMedium(line.Arguments[0], line.Origin).Peers.AddRange(ParseOrResolve(line.Arguments[1]));
                    break;
                case "ucast" or "ucast6" or "mcast" or "mcast6":
                    ReportError(
                        line.Origin, $"{line.Origin.Text}: the interface or address is missing; use for example: ucast eth0 10.0.0.2");
                    break;
                case "serial":
                    ReportActionNeeded(
                        line.Origin,
                        $"{line.Origin.Text}: not imported, so a network failure makes both nodes active (split brain); "
                        + $"add a second network to each node's links, or run PPP on the cable: docs/recipes/serial-link.md");
                    break;
            }
        foreach (var line in otherHosts.SelectMany(static host => host.Directives)
            .Where(static line => line.Keyword is "ucast" or "ucast6" && line.Arguments.Count > 1))
            media.Find(medium => medium.Interface == line.Arguments[0])?.Peers.AddRange(ParseOrResolve(line.Arguments[1]));
        return media;
    }

    private IEnumerable<IPAddress> ParseOrResolve(string text) =>
        ImportedAddressParser.Parse(text) is { } address ? [address] : ResolvedAddresses(text).Take(1);

    /// <summary>Returns the resolved addresses of a host name, IPv4 first, excluding loopback addresses.</summary>
    private IEnumerable<IPAddress> ResolvedAddresses(string name) =>
        _options.Addresses.GetValueOrDefault(name, [])
            .Where(static each => !IPAddress.IsLoopback(each))
            .OrderBy(static each => each.AddressFamily == AddressFamily.InterNetwork ? 0 : 1);
}
