using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>Translates an entry of <c>virtual_routes</c> to the settings of a resource of <c>type: route</c>.</summary>
internal static class KeepalivedRouteReader
{
    /// <summary>Returns the route. One with an unsupported option is reported and left out, because it would route differently.</summary>
    public static ImportedRoute? Read(KeepalivedLine line, KeepalivedMacDevices macDevices, List<ImportNote> notes)
    {
        var settings = new OrderedDictionary<string, string>(StringComparer.Ordinal);
        if ((ReadOptions(line.MarkAllUsed().Words, settings) ?? Validate(settings)) is not { } problem)
        {
            if (macDevices.FindParent(settings.GetValueOrDefault("interface")) is { } parent && ImportRules.IsValidInterfaceName(parent))
                notes.Add(line.CreateNote(ImportNoteSeverity.Difference, ReplaceMacDevice(settings, parent)));
            if (settings["to"] == "::/0" && settings.TryAdd("metric", "1023"))
                notes.Add(line.CreateNote(
                    ImportNoteSeverity.Difference, "it gets the metric 1023, and so goes in front of a host's default route with 1024"));
            return new ImportedRoute(line.Origin, [.. settings.Select(static each => (each.Key, Format(each.Key, each.Value)))]);
        }
        notes.Add(ImportNote.Omit(line.Origin, line.Origin.Text, problem, "a resource of type hook can run ip route"));
        return null;
    }

    // A gateway may be reachable only through the new macvlan device, so the kernel chooses the interface wherever it can.
    private static string ReplaceMacDevice(OrderedDictionary<string, string> settings, string parent)
    {
        var device = settings["interface"];
        if (settings.TryGetValue("via", out var via) && ImportedAddressParser.ParseUnscoped(via) is { IsIPv6LinkLocal: false })
        {
            settings.Remove("interface");
            return $"keepalived's device {device} no longer exists, so the route uses the interface that reaches {via}";
        }
        settings["interface"] = parent;
        return $"keepalived's device {device} no longer exists, so the route uses {parent}";
    }

    private static string? ReadOptions(IReadOnlyList<string> words, OrderedDictionary<string, string> settings)
    {
        for (var index = 0; index < words.Count; index++)
        {
            var word = words[index];
            var key = word switch
            {
                "via" or "gw" => "via",
                "dev" or "oif" => "interface",
                "src" => "source",
                "metric" or "priority" or "preference" => "metric",
                "to" or "table" => word,
                _ => null,
            };
            if (key is null && word is not ("default" or "default6") && ImportedAddressParser.Parse(word.Split('/')[0]) is null)
                return $"{word} has no equivalent";
            if (key is not null && ++index == words.Count) return $"{word} has no value";
            if (!settings.TryAdd(key ?? "to", words[index])) return $"{word} repeats an option";
        }
        return null;
    }

    // Also rewrites the destination as a prefix.
    private static string? Validate(OrderedDictionary<string, string> settings)
    {
        if (!settings.TryGetValue("to", out var to)) return "it has no destination";
        if (!settings.ContainsKey("via") && !settings.ContainsKey("interface")) return "it has neither a gateway nor an interface";
        var isIpv6 = to == "default6" || settings.Values.Any(static value => value.Contains(':', StringComparison.Ordinal));
        if (to is "default" or "default6") to = isIpv6 ? "::/0" : "0.0.0.0/0";
        else if (!to.Contains('/', StringComparison.Ordinal)) to += isIpv6 ? "/128" : "/32";
        if (!IPNetwork.TryParse(to, out var network) || !network.BaseAddress.Equals(ImportedAddressParser.ParseUnscoped(to.Split('/')[0])))
            return $"{to} is not a network";
        settings["to"] = network.ToString();
        if (settings.GetValueOrDefault("table") == "main") settings.Remove("table");
        return settings.Where(each => !IsValid(each.Key, each.Value, network.BaseAddress.AddressFamily, settings.ContainsKey("interface")))
            .Select(static each => $"{each.Value} cannot be used as {each.Key}").FirstOrDefault();
    }

    private static bool IsValid(string key, string value, AddressFamily family, bool hasInterface) => key switch
    {
        "via" or "source" => ImportedAddressParser.ParseUnscoped(value) is { } address && address.AddressFamily == family
            && (address.IsIPv6LinkLocal ? hasInterface && key == "via" : NodeAddress.CheckVirtualIp(address, 0) is null),
        "interface" => ImportRules.IsValidInterfaceName(value),
        "table" or "metric" => int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            && value == $"{number}" && (key == "metric" || number is not (0 or 255)),
        _ => true,
    };

    private static string Format(string key, string value) => key is "table" or "metric" ? value : ImportedConfiguration.Quote(value);
}
