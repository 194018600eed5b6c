using System.Globalization;
using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>Parses the <c>ports</c> of a balancer.</summary>
internal static class BalancerPortReader
{
    public const int EntriesMax = 64;

    private const string Example = "Example: ports: [80, 443, 30000-30100].";

    public static List<PortRange> Read(YamlMapBinder map)
    {
        if (map.Require("ports", Example) is YamlList { Items.Count: 0 or > EntriesMax })
            map.AddError("ports", $"must list 1 to {EntriesMax} ports or ranges. {Example}");
        List<PortRange> ports = [];
        foreach (var (text, at, path) in map.ReadStringOrStrings("ports", "a port number", Example).Take(EntriesMax))
        {
            if (ReadEntry(map, text, at, path) is not { } entry) continue;
            if (ports.Exists(entry.Overlaps)) map.Errors.Add(at, path, $"is {entry}, which is already in the list. Delete the duplicate.");
            else ports.Add(entry);
        }

        return ports;
    }

    private static PortRange? ReadEntry(YamlMapBinder map, string text, YamlNode at, string path)
    {
        if (text.Split('-') is not [{ Length: > 0 } first, var last])
            return (int)map.ReadNumber(at, path, 1, ushort.MaxValue, 0) is > 0 and var port ? new(port, port) : null;
        if (new PortRange(ParsePort(first), ParsePort(last)) is { First: > 0 } range && range.First <= range.Last) return range;
        map.Errors.Add(at, path, $"is {Printable.Quote(text)}, but a range must be two ports from 1 to 65535, the lower first. {Example}");
        return null;
    }

    private static int ParsePort(string text) =>
        ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) ? port : 0;
}
