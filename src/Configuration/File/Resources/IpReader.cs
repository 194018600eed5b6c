using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Membership.ResourceTypes;
using Membership.Settings;
using static Membership.Configuration.SharedResourceKeys;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys of <c>type: ip</c>.</summary>
internal sealed class IpReader() : ResourceReader(Table)
{
    private static readonly KeySection Table = new(NameOf<IpSettings>(),
    [
        new("address", AnyText)
        {
            Meaning = "The virtual IP, such as `10.0.0.100/24`. Without a prefix length, the prefix length of the interface is used.",
            IsRequired = true,
            RangeText = "IPv4 or IPv6; unique; not a link address of a node",
        },
        new("interface", AnyText)
        {
            Meaning = "The network interface. An IPv6 link-local address requires it.",
            DefaultText = "selected by the route to the address",
            RangeText = "1 to 15 characters",
        },
        new("label", AnyName)
        {
            Meaning = "The label of an IPv4 address, such as `eth0:1`, under which `ifconfig` lists it. A value without a colon is "
                + "appended to the name of the interface, and the result is cut to 15 characters.",
            RangeText = "1 to 15 characters",
        },
        new("mac", AnyText)
        {
            Meaning = "A MAC address that moves with the virtual IP, or `virtual` to derive one.",
        },
        new("vrrp", OneOf(Map(RouterKeys.Vrrp), AnyName))
        {
            Meaning = "Shares the address with other routers by VRRP: the settings, or the name of the resource that has them.",
        },
        new("carp", OneOf(Map(RouterKeys.Carp), AnyName))
        {
            Meaning = "Shares the address with other routers by CARP: the settings, or the name of the resource that has them.",
        },
        new("conflict_check", Flag)
        {
            Meaning = "`false` takes the address even if another host answers for it, and reports no conflict. Use it only on a network "
                + "that [answers for every address](../recipes/cloud-addresses.md).",
            Default = true,
        },
        SharedKeys.Health,
        SharedKeys.StartTimeout,
    ])
    {
        Summary = "a virtual IP",
        Example = """{ "address": "10.0.0.100/24", "health": { "tcp": "127.0.0.1:80" } }""",
    };

    // The line on which each address first appears, for reporting duplicates.
    private readonly Dictionary<(IPAddress Address, string? LinkLocalInterface), int> _seenAddresses = [];

    public override string ReadSettings(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        var (address, name) = (ReadAddress(map, nodes), ReadInterface(map));
        var startTimeout = CheckSettingsReader.ReadStartTimeoutOfHealthCheck(map);
        return SettingsJson.Write(new IpSettings(
            address, name, startTimeout, CheckSettingsReader.ReadHealth(map, startTimeout),
            SkipsConflictCheck: !map.ReadFlag("conflict_check"), Label: ReadLabel(map, address)));
    }

    public override string? AdviseOn(string foreignKey) =>
        foreignKey is "check" or "check_command" or "check_timeout" ? "Use health instead." : null;

    public override void Complete(ResourceList resources) =>
        VirtualRouterResolver.Resolve(resources.Items, resources.Cluster, resources.Timing);

    private string ReadAddress(YamlMapBinder map, IReadOnlyList<NodeConfiguration> nodes)
    {
        const string Form = "an IP address";
        const string Remedy = "Example: 10.0.0.100/24 or fd00::100/64. Without a prefix length, that of the interface is used.";
        map.Require("address", Remedy);
        if (map.ReadString("address", Form, Remedy) is not { } text) return "";
        var isAddress = TryParseAddressWithPrefix(text, out var address, out var prefix);
        var scope = address.IsIPv6LinkLocal ? (map.Find("interface") as YamlScalar)?.Text : null;
        if (!isAddress)
            map.AddError("address", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        else if (address.IsIPv6LinkLocal && scope is null)
            map.AddError("address", $"is {text}, a link-local address, which is ambiguous across interfaces. Set interface.");
        else if (!address.IsIPv6LinkLocal && NodeAddress.CheckVirtualIp(address, prefix) is { } why)
            map.AddError("address", $"is {text}, {why}. Use an address that clients can reach and that no host already uses.");
        else if (nodes.FirstOrDefault(node => node.Links.Any(link => address.Equals(link.Address))) is { } owner)
            map.AddError(
                "address", $"is {text}, which is the link address of node {owner.Name}. Use an address that no host already uses.");
        else if (!_seenAddresses.TryAdd((address, scope), map.LocationOf("address").Line))
            map.AddError(
                "address",
                $"is {text}, which is already used on line {_seenAddresses[(address, scope)]}. "
                + "Give each resource a unique address.");
        return prefix == 0 ? address.ToString() : string.Create(CultureInfo.InvariantCulture, $"{address}/{prefix}");
    }

    private static string? ReadLabel(YamlMapBinder map, string address)
    {
        const string Form = "a label of up to 15 characters", Remedy = "Example: label: \"eth0:1\".";
        if (map.ReadString("label", Form, Remedy) is not { } label) return null;
        if (address.Contains(':', StringComparison.Ordinal)) map.AddError("label", "is valid only for an IPv4 address. Delete it.");
        else if (!AddressLabel.IsValid(label)) map.AddError("label", $"is {Printable.Quote(label)}, but must be {Form}. {Remedy}");
        return label;
    }

    /// <param name="prefix">The prefix length, or 0 if the text has none.</param>
    private static bool TryParseAddressWithPrefix(string text, out IPAddress address, out int prefix)
    {
        (address, prefix) = (IPAddress.None, 0);
        var slash = text.IndexOf('/', StringComparison.Ordinal);
        if (text.AsSpan().ContainsAny('[', '%')) return false;
        if (slash < 0) return NodeAddress.TryParse(text, out address);
        if (!int.TryParse(text.AsSpan(slash + 1), NumberStyles.None, CultureInfo.InvariantCulture, out prefix)) return false;
        return NodeAddress.TryParse(text.AsSpan(0, slash), out address) && prefix >= 1
            && prefix <= (address.AddressFamily == AddressFamily.InterNetwork ? 32 : 128);
    }
}
