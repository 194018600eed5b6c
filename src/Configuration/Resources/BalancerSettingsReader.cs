using System.Net;
using System.Text.Json.Nodes;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Parses the settings of one <c>balancer</c> resource. <see cref="BalancerAddressResolver"/> adds its address.</summary>
internal sealed class BalancerSettingsReader(ConfigurationErrorList errors, YamlMapBinder map, List<NodeConfiguration> nodes)
{
    private const int PortsMax = 16;
    private const int ServersMax = 64;
    private const string ServersExample = "Example: servers: [10.0.0.11, { address: 10.0.0.12, weight: 2 }].";

    private readonly List<long> _ports = [];
    private readonly HashSet<(IPAddress Address, long? Port)> _seenServers = [];
    private bool _isNat;

    public static string[] Keys { get; } =
        ["ports", "protocol", "method", "scheduler", "persistence", "idle_timeout", "servers", "fallback", "on_failure", "health"];

    public JsonObject Read()
    {
        map.Require("with", "Name the resource of type ip whose address is balanced, such as with: web-ip.");
        if (map.Find("copies") is not null) map.AddError("copies", "is not valid for a balancer, which follows its address. Delete it.");
        if (map.Find("exclusive") is YamlScalar { Text: "true" })
            map.AddError("exclusive", "is not valid for a balancer, which forwards only where its address is. Delete it.");
        ReadPorts();
        var (protocol, method) = (ReadWord(map, "protocol", "tcp", "udp"), ReadWord(map, "method", "direct", "nat"));
        _isNat = method == "nat";
        var settings = new JsonObject
        {
            ["ports"] = new JsonArray([.. _ports.Select(static port => JsonValue.Create(port))]),
            ["protocol"] = protocol,
            ["method"] = method,
            ["scheduler"] = ReadWord(map, "scheduler", "hash", "source", "round-robin"),
        };
        if (map.Find("persistence") is not null)
            settings["persistence_ms"] = ReadMilliseconds("persistence", TimeSpan.FromSeconds(1), TimeSpan.Zero);
        if (!_isNat)
            settings["idle_timeout_ms"] =
                ReadMilliseconds("idle_timeout", TimeSpan.FromMinutes(1), TimeSpan.FromMinutes(protocol == "tcp" ? 15 : 5));
        else if (map.Find("idle_timeout") is not null)
            map.AddError("idle_timeout", "is valid only with method direct. With nat, the kernel's conntrack timeouts apply. Delete it.");
        settings["server_check"] = new ServerCheckReader(errors).Read(map) ?? (protocol == "tcp" ? ServerCheckReader.CreateDefault() : []);
        settings["servers"] = ReadServers();
        if (map.Find("fallback") is { } node && Bind(node, map.PathOf("fallback"), "address", "port") is { } fallback
            && ReadEndpoint(fallback, mayBeLocal: true) is { } endpoint)
            settings["fallback"] = endpoint;
        return settings;
    }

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

    /// <summary>The first word is the default.</summary>
    private static string ReadWord(YamlMapBinder from, string key, params string[] words) =>
        from.ReadChoice(key, words[0], [.. words.Select(static word => (word, word))]);

    private long ReadMilliseconds(string key, TimeSpan min, TimeSpan fallback) =>
        (long)map.ReadDuration(key, min, TimeSpan.FromHours(24), fallback).TotalMilliseconds;

    private void ReadPorts()
    {
        const string Example = "Example: ports: [80, 443].";
        if (map.Require("ports", Example) is YamlList { Items.Count: 0 or > PortsMax })
            map.AddError("ports", $"must list 1 to {PortsMax} ports. {Example}");
        foreach (var (_, at, path) in map.ReadStringOrStrings("ports", "a port number", Example).Take(PortsMax))
        {
            var port = map.ReadNumber(at, path, 1, ushort.MaxValue, 0);
            if (_ports.Contains(port)) errors.Add(at, path, $"is {port}, which is already in the list. Delete the duplicate.");
            else if (port > 0) _ports.Add(port);
        }
    }

    private JsonArray ReadServers()
    {
        if (map.Require("servers", ServersExample) is YamlList { Items.Count: 0 or > ServersMax })
            map.AddError("servers", $"must list 1 to {ServersMax} servers. {ServersExample}");
        var drainsByDefault = ReadWord(map, "on_failure", "remove", "drain") == "drain";
        var servers = new JsonArray();
        foreach (var (index, item) in map.ReadList("servers", ServersExample).Take(ServersMax).Index())
        {
            if (Bind(item, $"{map.PathOf("servers")}[{index}]", "address", "port", "weight", "on_failure", "health") is not { } server
                || ReadEndpoint(server, mayBeLocal: false) is not { } settings)
                continue;
            settings["weight"] = server.ReadNumber("weight", 0, ushort.MaxValue, 1);
            if (server.ReadChoice("on_failure", drainsByDefault, ("remove", false), ("drain", true))) settings["drains_on_failure"] = true;
            if (new ServerCheckReader(errors).Read(server) is { } check) settings["check"] = check;
            servers.Add((JsonNode)settings);
        }

        return servers;
    }

    /// <summary>A single value stands for a map with only an address.</summary>
    private YamlMapBinder? Bind(YamlNode node, string path, params string[] keys) => map.ReadMap(
        node is YamlScalar value ? new YamlMap([new(value with { Text = "address" }, value)], node.Line, node.Column) : node,
        path, "Example: { address: 10.0.0.11 }.", keys);

    private JsonObject? ReadEndpoint(YamlMapBinder server, bool mayBeLocal)
    {
        server.Require("address", "Example: address: 10.0.0.11.");
        var port = ReadServerPort(server);
        if (ReadAddress(server) is not { } address) return null;
        if (nodes.Find(node => node.Links.Any(link => address.Equals(link.Address))) is { } owner && !IPAddress.IsLoopback(address))
            server.AddError("address", $"is {address}, which belongs to node {owner.Name}. Run the servers on hosts outside the cluster.");
        else if (IPAddress.IsLoopback(address) && !mayBeLocal)
            server.AddError("address", $"is {address}, but only the fallback may run on the director. Use the address of another host.");
        else if (!_seenServers.Add((address, port)))
            server.AddError("address", $"is {address}, which is already a server of this balancer. Delete the duplicate.");
        var settings = new JsonObject { ["address"] = address.ToString() };
        if (port is not null) settings["port"] = port;
        return settings;
    }

    /// <summary>Returns null if the server listens on the balancer's own ports.</summary>
    private long? ReadServerPort(YamlMapBinder server)
    {
        var port = server.ReadNumber("port", 1, ushort.MaxValue, 0);
        if (port == 0 || (_ports is [var only] && only == port)) return null;
        if (!_isNat) server.AddError("port", "needs method: nat, because direct routing does not change packets. Set that, or delete it.");
        else if (_ports.Count > 1) server.AddError("port", "needs a balancer with a single port. Define one balancer for each port.");
        return port;
    }
}
