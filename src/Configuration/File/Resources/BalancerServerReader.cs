using System.Net;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Parses the servers and the fallback of one <c>balancer</c> resource.</summary>
/// <param name="ports">The balancer's own ports.</param>
internal sealed class BalancerServerReader(
    YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes, List<PortRange> ports, bool isNat, bool hasSourceNat)
{
    private const int ServersMax = BalancerReader.ServersMax;
    private const string ServersExample = "Example: servers: [10.0.0.11, { address: 10.0.0.12, weight: 2 }].";

    private readonly HashSet<(IPAddress Address, int? Port)> _seenServers = [];

    /// <summary>Whether one of the servers that were read has the address of a node's link.</summary>
    public bool HasServerOnNode { get; private set; }

    public List<ServerSettings> ReadServers()
    {
        if (map.Require("servers", ServersExample) is YamlList { Items.Count: 0 or > ServersMax })
            map.AddError("servers", $"must list 1 to {ServersMax} servers. {ServersExample}");
        var onFailure = map.ReadWord("on_failure");
        List<ServerSettings> servers = [];
        foreach (var (index, item) in map.ReadList("servers", ServersExample).Take(ServersMax).Index())
        {
            if (Bind(item, $"{map.PathOf("servers")}[{index}]", BalancerReader.Server) is not { } server
                || ReadEndpoint(server, mayBeLocal: false) is not { } endpoint)
                continue;
            servers.Add(endpoint with
            {
                ConfiguredWeight = (int)server.ReadNumber("weight"),
                DrainsOnFailure = server.ReadWord("on_failure", onFailure) == "drain",
                Check = ServerCheckReader.Read(server),
                Notify = BalancerNotifyReader.Read(server, isServer: true),
            });
        }

        return servers;
    }

    public ServerSettings? ReadFallback() =>
        map.Find("fallback") is { } node && Bind(node, map.PathOf("fallback"), BalancerReader.Fallback) is { } fallback
            ? ReadEndpoint(fallback, mayBeLocal: true)
            : null;

    /// <summary>A single value stands for a map with only an address.</summary>
    private YamlMapBinder? Bind(YamlNode node, string path, KeySection keys) => map.ReadSection(
        node is YamlScalar value ? new YamlMap([new(value with { Text = "address" }, value)], node.Line, node.Column) : node,
        path, "Example: { address: 10.0.0.11 }.", keys);

    private ServerSettings? ReadEndpoint(YamlMapBinder server, bool mayBeLocal)
    {
        server.Require("address", "Example: address: 10.0.0.11.");
        var port = ReadServerPort(server);
        if (BalancerReader.ReadAddress(server) is not { } address) return null;
        var owner = IPAddress.IsLoopback(address)
            ? null : nodes.FirstOrDefault(node => node.Links.Any(link => address.Equals(link.Address)));
        HasServerOnNode |= owner is not null;
        if (owner is not null && isNat && !hasSourceNat)
            server.AddError(
                "address",
                $"is {address}, which belongs to node {owner.Name}, so its replies would bypass the director. "
                + "Use method: direct, or set source_nat: true.");
        else if (IPAddress.IsLoopback(address) && !mayBeLocal)
            server.AddError("address", $"is {address}, but only the fallback may be a loopback address. Use the node's own address.");
        else if (!_seenServers.Add((address, port)))
            server.AddError("address", $"is {address}, which is already a server of this balancer. Delete the duplicate.");
        return new ServerSettings(address.ToString(), port);
    }

    /// <summary>Returns null if the server listens on the balancer's own ports.</summary>
    private int? ReadServerPort(YamlMapBinder server)
    {
        var port = (int)server.ReadNumber("port");
        if (port == 0 || (ports is [var only] && only == new PortRange(port, port))) return null;
        if (!isNat) server.AddError("port", "needs method: nat, because direct routing does not change packets. Set that, or delete it.");
        else if (ports.Sum(static each => each.Last - each.First + 1) > 1)
            server.AddError("port", "needs a balancer with a single port. Define one balancer for each port.");
        return port;
    }
}
