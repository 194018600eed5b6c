using System.Net;
using System.Net.Sockets;
using Membership.ResourceTypes;
using Membership.Settings;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: route</c>.</summary>
internal sealed class RouteReader() : ResourceReader(Table)
{
    private const int LocalTable = 255;

    private static readonly KeySection Table = new(NameOf<RouteSettings>(),
    [
        new("to", AnyText)
        {
            Meaning = "A network, an address, or `default`.",
            IsRequired = true,
        },
        new("via", AnyText)
        {
            Meaning = "The next hop. A route needs `via`, `interface` or both.",
        },
        new("interface", AnyText)
        {
            Meaning = "The outgoing interface. Required if `via` is link-local.",
            DefaultText = "chosen by the kernel",
        },
        new("source", AnyText)
        {
            Meaning = "The preferred source address. It must be active, so run the route `with` its virtual IP.",
        },
        new("table", Number(1, uint.MaxValue))
        {
            Meaning = "The number of the routing table.",
            DefaultText = "the main table",
        },
        new("metric", Number(0, uint.MaxValue))
        {
            Meaning = "The metric. If the host has its own route to the destination with the same metric, an IPv4 route goes in front of "
                + "it, and an IPv6 route fails to start.",
        },
    ])
    {
        Summary = "a [route](../recipes/gateways.md) that moves with other resources",
        Example = """{ "to": "default", "via": "10.0.0.254" }""",
    };

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var name = ReadInterface(map);
        var (via, source) = (ReadAddress(map, "via"), ReadAddress(map, "source"));
        if (ReadDestination(map, (via ?? source)?.AddressFamily) is not { } destination) return SettingsJson.Write(new RouteSettings(""));
        foreach (var (key, address) in new[] { ("via", via), ("source", source) })
        {
            if (address is not null && address.AddressFamily != destination.BaseAddress.AddressFamily)
                map.AddError(key, $"is {address}, but the route leads to {destination}. Use only IPv4 or only IPv6 in one route.");
        }

        if (name is null && via is { IsIPv6LinkLocal: true })
            map.AddError("via", "is link-local, which is ambiguous across interfaces. Set interface.");
        else if (name is null)
            map.Require("via", "Name the next hop, such as via: 192.0.2.1, or set interface for a network that is directly attached.");
        var table = (uint)map.ReadNumber("table");
        if (table == LocalTable) map.AddError("table", $"is {LocalTable}, the kernel's table of local addresses. Use another number.");
        return SettingsJson.Write(new RouteSettings(
            destination.ToString(), via?.ToString(), source?.ToString(), name, table > 0 ? table : null, (uint)map.ReadNumber("metric")));
    }

    private static IPNetwork? ReadDestination(YamlMapBinder map, AddressFamily? family)
    {
        const string Form = "default, an address, or a network without host bits", Remedy = "Example: to: 192.0.2.0/24.";
        map.Require("to", Remedy);
        if (map.ReadString("to", Form, Remedy) is not { } text) return null;
        if (text == "default") return new IPNetwork(family == AddressFamily.InterNetworkV6 ? IPAddress.IPv6Any : IPAddress.Any, 0);
        if (!text.Contains('%') && NodeAddress.TryParse(text.Split('/')[0], out var address))
        {
            if (!text.Contains('/')) return new IPNetwork(address, 8 * address.GetAddressBytes().Length);
            if (IPNetwork.TryParse(text, out var network) && network.BaseAddress.Equals(address)) return network;
        }

        map.AddError("to", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        return null;
    }

    private static IPAddress? ReadAddress(YamlMapBinder map, string key)
    {
        var remedy = $"Example: {key}: 192.0.2.1.";
        if (map.ReadString(key, "an IP address", remedy) is not { } text) return null;
        if (!text.Contains('%') && NodeAddress.TryParse(text, out var address)) return address;
        map.AddError(key, $"is {Printable.Quote(text)}, but must be an IP address. {remedy}");
        return null;
    }
}
