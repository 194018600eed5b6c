using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Parses the settings of <c>type: route</c>.</summary>
internal static class RouteSettingsReader
{
    public static readonly string[] Keys = ["to", "via", "interface", "source", "table", "metric"];

    private const int LocalTable = 255;

    public static JsonObject Read(YamlMapBinder map, string? interfaceName)
    {
        var (via, source) = (ReadAddress(map, "via"), ReadAddress(map, "source"));
        if (ReadDestination(map, (via ?? source)?.AddressFamily) is not { } destination) return [];
        var settings = new JsonObject { ["to"] = destination.ToString() };
        foreach (var (key, address) in new[] { ("via", via), ("source", source) })
        {
            if (address is null) continue;
            settings[key] = address.ToString();
            if (address.AddressFamily != destination.BaseAddress.AddressFamily)
                map.AddError(key, $"is {address}, but the route leads to {destination}. Use only IPv4 or only IPv6 in one route.");
        }

        if (interfaceName is not null) settings["interface"] = interfaceName;
        else if (via is { IsIPv6LinkLocal: true })
            map.AddError("via", "is link-local, which is ambiguous across interfaces. Set interface.");
        else map.Require("via", "Name the next hop, such as via: 192.0.2.1, or set interface for a network that is directly attached.");
        var table = map.ReadNumber("table", 1, uint.MaxValue, 0);
        if (table == LocalTable) map.AddError("table", $"is {LocalTable}, the kernel's table of local addresses. Use another number.");
        if (table > 0) settings["table"] = table;
        if (map.ReadNumber("metric", 0, uint.MaxValue, 0) is > 0 and var metric) settings["metric"] = metric;
        return settings;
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
