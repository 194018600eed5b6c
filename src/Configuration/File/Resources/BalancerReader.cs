using System.Net;
using Membership.ResourceTypes;
using Membership.Settings;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: balancer</c>.</summary>
internal sealed class BalancerReader() : ResourceReader(Table)
{
    public const int ServersMax = 1024;

    private static readonly ValueShape PortOrRange = OneOf(Port, TextLike("^[0-9]+-[0-9]+$"));

    public static readonly KeySection Server = new("server",
    [
        new("address", AnyText)
        {
            Meaning = "The IP address of the server.",
            IsRequired = true,
        },
        new("port", Port)
        {
            Meaning = "The server's port, if it differs from the balancer's. Requires `method: nat`.",
        },
        new("weight", Number(0, ushort.MaxValue))
        {
            Meaning = "The server's relative share of new connections.",
            Default = 1,
        },
        new("on_failure", Choice("remove", "drain"))
        {
            Meaning = "Overrides the balancer's `on_failure`.",
        },
        new("health", OneOf(Constant("none"), Map(HealthKeys.Server)))
        {
            Meaning = "Overrides the balancer's `health`.",
        },
        new("notify", Map(BalancerNotifyReader.ServerKeys))
        {
            Meaning = "Overrides the balancer's commands for this server.",
        },
    ])
    {
        Example = """{ "address": "10.0.0.12" }""",
    };

    public static readonly KeySection Fallback = new("fallback",
    [
        new("address", AnyText)
        {
            Meaning = "The IP address of the server.",
            IsRequired = true,
        },
        new("port", Port)
        {
            Meaning = "The server's port, if it differs from the balancer's. Requires `method: nat`.",
        },
    ])
    {
        Example = """{ "address": "127.0.0.1" }""",
    };

    private static readonly KeySection Table = new(NameOf<BalancerSettings>(),
    [
        new("ports", OneOf(PortOrRange, ListOf(PortOrRange, min: 1, max: BalancerPortReader.EntriesMax)))
        {
            Meaning = "The ports of the virtual IP that are balanced as one service. A range is written as `30000-30100`.",
            IsRequired = true,
        },
        new("protocol", Choice("tcp", "udp"))
        {
            Meaning = "The transport protocol.",
            Default = "tcp",
        },
        new("method", Choice("direct", "nat"))
        {
            Meaning = "The forwarding method: direct routing or NAT.",
            Default = "direct",
        },
        new("source_nat", OneOf(Flag, ListOf(AnyText, min: 1)))
        {
            Meaning = "With `nat`, replaces the address of all clients (`true`), or of those in the listed networks, with the director's.",
            DefaultText = "`false`",
        },
        new("local_clients", Flag)
        {
            Meaning = "With `direct`, also balances the connections that programs on the director open. `nat` always does.",
            DefaultText = "`true` if a server is a node",
        },
        new("scheduler", Choice("hash", "source", "round-robin"))
        {
            Meaning = "`hash` (of the client's address and port), `source` (a hash of its address) or `round-robin`. All follow the "
                + "weights; the hashes do so approximately, in 1,024 slots.",
            Default = "hash",
        },
        new("persistence", Duration(FromSeconds(1), FromHours(24)))
        {
            Meaning = "A client address stays with its server for this long after its last packet (`direct`) or last new connection "
                + "(`nat`). With it, `hash` acts like `source`.",
        },
        new("idle_timeout", Duration(FromMinutes(1), FromHours(24)))
        {
            Meaning = "How long `direct` remembers a silent connection. After that, the hash decides.",
            DefaultText = "15m; 5m for `udp`",
        },
        new("servers", ListOf(OneOf(AnyText, Map(Server)), min: 1, max: ServersMax))
        {
            Meaning = "The servers, each as an IP address or a map.",
            IsRequired = true,
        },
        new("min_servers", Number(1, ServersMax))
        {
            Meaning = "While fewer servers take new connections, the fallback gets them all, or they are refused.",
            Default = 1,
        },
        new("fallback", OneOf(AnyText, Map(Fallback)))
        {
            Meaning = "An address, or `address` and `port`. It is not checked, and is used while no server takes new connections. "
                + "`127.0.0.1` or `::1` means a program on the director that listens on the virtual IP or on all addresses.",
            DefaultText = "connections are refused",
        },
        new("on_failure", Choice("remove", "drain"))
        {
            Meaning = "`remove` breaks the connections of a server that fails its check. `drain` keeps them. Persistent clients move in "
                + "both cases.",
            Default = "remove",
        },
        new("health", OneOf(Constant("none"), Map(HealthKeys.Server)))
        {
            Meaning = "The check of each server, or `none`.",
            DefaultText = "`{ tcp: true }`; `none` for `udp`",
        },
        new("notify", Map(BalancerNotifyReader.Keys))
        {
            Meaning = "Commands that the director runs when a server or the service changes its state.",
        },
    ])
    {
        Summary = "a [load balancer](../recipes/load-balancing.md) on a virtual IP",
        AlsoRequires = ["with"],
        Example = """{ "with": "web-ip", "ports": [80], "servers": ["10.0.0.11"] }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        map.Require("with", "Name the resource of type ip whose address is balanced, such as with: web-ip.");
        if (map.Find("copies") is not null) map.AddError("copies", "is not valid for a balancer, which follows its address. Delete it.");
        if (map.Find("exclusive") is YamlScalar { Flag: true })
            map.AddError("exclusive", "is not valid for a balancer, which forwards only where its address is. Delete it.");
        var (ports, protocol, method) = (BalancerPortReader.Read(map), map.ReadWord("protocol"), map.ReadWord("method"));
        var (isTcp, isNat) = (protocol == "tcp", method == "nat");
        if (isNat && map.Find("idle_timeout") is not null)
            map.AddError("idle_timeout", "is valid only with method direct. With nat, the kernel's conntrack timeouts apply. Delete it.");
        var sourceNat = ReadSourceNat(map, isNat);
        var reader = new BalancerServerReader(map, nodes, ports, isNat, hasSourceNat: sourceNat is not null);
        var (servers, fallback) = (reader.ReadServers(), reader.ReadFallback());
        var ranges = ports.FindAll(static each => each.First < each.Last);

        // Complete adds the address.
        return SettingsJson.Write(new BalancerSettings(
            "", [.. ports.Except(ranges).Select(static each => each.First)], protocol, method, map.ReadWord("scheduler"), servers)
        {
            PersistenceMs = map.ReadMillisecondsIfSet("persistence"),
            ConfiguredIdleTimeoutMs = isNat ? null : map.ReadMilliseconds("idle_timeout", FromMinutes(isTcp ? 15 : 5)),
            ServerCheck = ServerCheckReader.Read(map) ?? (isTcp ? ServerCheckReader.CreateDefault() : new()),
            Fallback = fallback,
            PortRanges = ranges.Count > 0 ? ranges : null,
            SourceNat = sourceNat,
            LocalClients = map.ReadBool("local_clients", fallback: reader.HasServerOnNode) && !isNat,
            MinServers = ReadMinServers(map, servers.Count),
            Notify = BalancerNotifyReader.Read(map, isServer: false),
        });
    }

    public override void Complete(ResourceList resources) => BalancerAddressResolver.Resolve(resources.Items);

    /// <summary>Reads the key <c>address</c> as the unicast address of a host. Returns null if it is absent or invalid.</summary>
    public static IPAddress? ReadAddress(YamlMapBinder host)
    {
        const string Form = "an IP address without a port or a prefix length";
        const string Example = "Example: { address: 10.0.0.11, port: 8080 }.";
        if (host.ReadString("address", Form, Example) is not { } text) return null;
        if (text.AsSpan().ContainsAny('[', '%') || !NodeAddress.TryParse(text, out var address))
            host.AddError("address", $"is {Printable.Quote(text)}, but must be {Form}. {Example}");
        else if (NodeAddress.CheckNodeAddress(address) is { } why) host.AddError("address", $"is {text}, {why}. Use the server's address.");
        else return address;
        return null;
    }

    private static List<string>? ReadSourceNat(YamlMapBinder map, bool isNat)
    {
        const string Example = "Examples: source_nat: true or source_nat: [10.0.1.0/24].";
        if (map.Find("source_nat") is not { } value || (value is YamlScalar && !map.ReadBool("source_nat", fallback: false))) return null;
        if (!isNat)
            map.AddError("source_nat", "needs method: nat, because direct routing does not change packets. Set that, or delete it.");
        if (value is YamlScalar) return [];
        if (value is YamlList { Items.Count: 0 }) map.AddError("source_nat", $"is an empty list. {Example}");
        List<string> networks = [];
        foreach (var (text, at, path) in map.ReadStringOrStrings("source_nat", "a network", Example))
        {
            if (!text.Contains('%', StringComparison.Ordinal) && IPNetwork.TryParse(text, out var network)) networks.Add($"{network}");
            else map.Errors.Add(at, path, $"is {Printable.Quote(text)}, but must be a network with its prefix length. {Example}");
        }

        return networks;
    }

    private static int? ReadMinServers(YamlMapBinder map, int serverCount)
    {
        var minimum = (int)map.ReadNumber("min_servers");
        if (minimum > Math.Max(1, serverCount))
            map.AddError("min_servers", $"is {minimum}, but the balancer has only {serverCount}. Lower it, or add servers.");
        return minimum > 1 ? minimum : null;
    }
}
