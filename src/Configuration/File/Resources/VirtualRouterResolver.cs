using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using System.Text.Encodings.Web;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Replication;
using Membership.ResourceTypes;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Resolves the keys of virtual IPs that depend on other resources: <c>vrrp</c>, <c>carp</c> and <c>mac</c>.</summary>
internal sealed class VirtualRouterResolver
{
    private readonly List<(ResourceSpec Spec, YamlMapBinder Map)> _resources;
    private readonly List<AddressEntry> _addresses;
    private readonly Dictionary<string, string?> _leaders;

    private VirtualRouterResolver(List<(ResourceSpec Spec, YamlMapBinder Map)> resources)
    {
        _resources = resources;
        _addresses = [.. resources.Select(static (each, index) => AddressEntry.Create(index, each.Spec, each.Map)).OfType<AddressEntry>()];
        _leaders = resources.DistinctBy(static each => each.Spec.Name)
            .ToDictionary(static each => each.Spec.Name, static each => each.Spec.With);
    }

    /// <summary>Completes the resources in place, and reports errors through their maps.</summary>
    public static void Resolve(List<(ResourceSpec Spec, YamlMapBinder Map)> resources, string cluster, TimingConfiguration timing)
    {
        var resolver = new VirtualRouterResolver(resources);
        foreach (var entry in resolver._addresses) resolver.FindAdvertiser(entry);
        foreach (var entry in resolver._addresses.OrderBy(static entry => entry.Router is null)) entry.Mac = ReadMac(entry, cluster);
        foreach (var entry in resolver._addresses)
        {
            var spec = entry.Spec;
            if (entry.Mac is not null) spec = spec with { Settings = resolver.AddMac(entry) };
            if (entry.Router is { } router) spec = spec with { Router = resolver.Complete(entry, router, timing).ToJson() };
            resources[entry.Index] = (spec, entry.Map);
        }
    }

    private void FindAdvertiser(AddressEntry entry)
    {
        if (entry.Map.Find(entry.Key) is not YamlScalar { Text: var name }) return;
        var advertiser = _addresses.Find(other => other.Spec.Name == name && other.Router is not null && other.Key == entry.Key);
        if (advertiser is null)
            entry.Map.AddError(entry.Key,
                $"is {Printable.Quote(name)}, but must be a map such as {{ id: 51 }}, or name a virtual IP that has one.");
        else if (!ListLeaders(entry.Spec.Name).Contains(name))
            entry.Map.AddError(entry.Key, $"requires that this address runs with {name}. Set with: {name}.");
        else if (advertiser.Address.AddressFamily != entry.Address.AddressFamily)
            entry.Map.AddError(entry.Key, "mixes IPv4 and IPv6 in one advertisement. Give this address its own map.");
        else entry.Advertiser = advertiser;
    }

    private static string? ReadMac(AddressEntry entry, string cluster)
    {
        const string Form = "virtual or a unicast MAC address", Remedy = "Example: mac: virtual, or mac: \"00:00:5e:00:01:33\".";
        var text = entry.Map.ReadString("mac", Form, Remedy);
        if (text is null or "virtual" && entry.Advertiser is { Mac: { } shared } advertiser && advertiser.Interface == entry.Interface)
            return shared;
        if (text is null) return null;
        if (text == "virtual")
        {
            if ((entry.Advertiser ?? entry).Router is not { } router) return Format([2, .. Hash($"{cluster}/{entry.Spec.Name}")[..5]]);
            var isVrrpForIpv6 = router.Protocol != RouterProtocol.Carp && entry.Address.AddressFamily == AddressFamily.InterNetworkV6;
            return Format([0, 0, 0x5E, 0, (byte)(isVrrpForIpv6 ? 2 : 1), router.Id]);
        }

        if (PhysicalAddress.TryParse(text, out var mac) && mac.GetAddressBytes() is { Length: 6 } bytes && (bytes[0] & 1) == 0
            && bytes.AsSpan().ContainsAnyExcept((byte)0))
            return Format(bytes);
        entry.Map.AddError("mac", $"is {Printable.Quote(text)}, but must be {Form}. {Remedy}");
        return null;
    }

    /// <summary>Addresses with one MAC address share the device of the first of them in their group.</summary>
    private string AddMac(AddressEntry entry)
    {
        var owner = FindDeviceOwner(entry);
        if (_addresses.Find(other => other.Index < entry.Index && other.Mac == entry.Mac && other.SharesNetworkWith(entry)) is { } rival
            && FindDeviceOwner(rival) != owner)
            entry.Map.AddError("mac",
                $"is {entry.Mac}, which {rival.Spec.Name} already uses. Set with: {rival.Spec.Name}, or use another one.");
        var device = ConfigurationLimits.VirtualMacDevicePrefix + owner;
        if (device.Length > ConfigurationLimits.InterfaceNameLengthMax)
            device = $"{device[..8]}-{Convert.ToHexStringLower(Hash(owner)[..3])}";

        // These settings have always been written with more escapes, and other bytes would restart the address after an upgrade.
        return SettingsJson.Write(entry.Settings with { Mac = entry.Mac, MacDevice = device }, JavaScriptEncoder.Default);
    }

    private string FindDeviceOwner(AddressEntry entry)
    {
        var (leader, head) = (FindHighestWithMac(entry), ListLeaders(entry.Spec.Name)[^1]);
        var first = _addresses.Find(other => other.Mac == leader.Mac && other.Interface == leader.Interface
            && other.SharesNetworkWith(leader) && ListLeaders(other.Spec.Name)[^1] == head);
        return FindHighestWithMac(first ?? leader).Spec.Name;
    }

    /// <summary>Returns the last address in the entry's chain of <c>with</c> that has its MAC address, which may be the entry.</summary>
    private AddressEntry FindHighestWithMac(AddressEntry entry) => ListLeaders(entry.Spec.Name)
        .Select(name => _addresses.Find(other => other.Spec.Name == name && other.Mac == entry.Mac
            && (other == entry.Advertiser || other.SharesNetworkWith(entry)) && other.Interface == entry.Interface))
        .OfType<AddressEntry>().Last();

    private VirtualRouterSpec Complete(AddressEntry entry, VirtualRouterSpec router, TimingConfiguration timing)
    {
        var members = _addresses.Where(other => other.Advertiser == entry).Prepend(entry).ToList();
        if (members.Count > VirtualRouterSpec.AddressesMax)
            entry.Map.AddError(entry.Key, $"advertises {members.Count} addresses, above the maximum of {VirtualRouterSpec.AddressesMax}.");
        if (_addresses.Find(other => other.Index < entry.Index && other.Router?.Id == router.Id && other.SharesNetworkWith(entry)
            && other.Address.AddressFamily == entry.Address.AddressFamily) is { } rival)
            entry.Map.AddError(
                entry.Key, $"has the id {router.Id}, which {rival.Spec.Name} uses on the same network. "
                + $"Use another id, or set {rival.Key}: {rival.Spec.Name}.");
        var head = ListLeaders(entry.Spec.Name)[^1];
        if (_resources.Find(each => each.Spec.Exclusive && ListLeaders(each.Spec.Name)[^1] == head).Spec is { } exclusive)
            entry.Map.AddError(
                entry.Key, $"conflicts with the exclusive resource {exclusive.Name} in its group: the cluster cannot keep a router outside "
                + "it from serving at the same time. Delete one of the two settings.");
        var failover = 1.2 * ReplicationOptions.LeaseDurationFor(timing.LinkDownTimeout);
        if (failover.TotalMilliseconds > 2 * router.IntervalMs)
            entry.Map.AddWarning(
                WarningKind.RouterMismatch, entry.Key,
                $"has an interval of {router.IntervalMs}ms, but a failover between nodes takes about {failover.TotalMilliseconds:0}ms, "
                + "so a backup router may take over meanwhile. Use a longer interval on all routers, or a faster timing.");
        return router with
        {
            Addresses = [.. members.Select(static member => new RouterAddress(member.Spec.Name, member.Address.ToString()))],
            Interface = entry.Interface,
            Mac = entry.Mac,
        };
    }

    /// <summary>Returns the name, followed by its chain of <c>with</c>. A cycle has already been reported as an error.</summary>
    private List<string> ListLeaders(string name)
    {
        List<string> chain = [name];
        while (chain.Count <= _leaders.Count && _leaders.GetValueOrDefault(chain[^1]) is { } leader) chain.Add(leader);
        return chain;
    }

    private static byte[] Hash(string text) => SHA256.HashData(Encoding.UTF8.GetBytes(text));

    private static string Format(byte[] mac) => string.Join(':', mac.Select(static value => $"{value:x2}"));

    private sealed class AddressEntry(int index, ResourceSpec spec, YamlMapBinder map, IpSettings settings, IPAddress address)
    {
        public int Index => index;

        public ResourceSpec Spec => spec;

        public YamlMapBinder Map { get; } = map;

        public IpSettings Settings => settings;

        public IPAddress Address { get; } = address;

        public string? Interface => settings.Interface;

        public string Key => Map.Find("carp") is null ? "vrrp" : "carp";

        public VirtualRouterSpec? Router { get; } = RouterSettingsReader.Read(map, address.AddressFamily);

        /// <summary>The address in whose advertisement this one is included.</summary>
        public AddressEntry? Advertiser { get; set; }

        public string? Mac { get; set; }

        public static AddressEntry? Create(int index, ResourceSpec spec, YamlMapBinder map) =>
            spec.FindSettings<IpSettings>() is { } settings && IPAddress.TryParse(settings.Address.Split('/')[0], out var address)
                ? new AddressEntry(index, spec, map, settings, address)
                : null;

        /// <summary>Without interface names, only the subnets can show that two addresses are on different networks.</summary>
        public bool SharesNetworkWith(AddressEntry other) => Interface is not null && other.Interface is not null
            ? Interface == other.Interface
            : other == this || !IPNetwork.TryParse(settings.Address, out var subnet) || subnet.Contains(other.Address);
    }
}
