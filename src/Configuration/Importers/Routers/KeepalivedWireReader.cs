using System.Net.NetworkInformation;

namespace Membership.Import.Routers;

/// <summary>Reads what other hosts see of a <c>vrrp_instance</c>: its virtual MAC and its advertisements.</summary>
/// <param name="lines">The top-level statements, which contain the global defaults.</param>
internal sealed class KeepalivedWireReader(
    IReadOnlyList<KeepalivedLine> lines, KeepalivedLine instance, KeepalivedMacDevices macDevices, List<ImportNote> notes)
{
    private const int AdvertisedMax = 64;

    /// <summary>Returns the router with the virtual MAC on each address that keepalived puts on the macvlan.</summary>
    public VirtualRouter AddMac(VirtualRouter router, string interfaceName)
    {
        if (router.Addresses.Count == 0 || instance.FindLastChild("use_vmac")?.MarkUsed(3) is not { } line) return router;
        instance.ConsumeLastChild("virtual_router_id");
        var mac = line.Words.FirstOrDefault(static word => word.Contains(':', StringComparison.Ordinal))?.TrimEnd(':')
            ?? (router.Addresses[0].IsIpv6 ? "00:00:5e:00:02" : "00:00:5e:00:01");
        if (mac.Count(static letter => letter == ':') == 4 && router.WireId is { } id) mac += $":{id:x2}";
        if (!PhysicalAddress.TryParse(mac, out var parsed) || parsed.GetAddressBytes() is not { Length: 6 } bytes
            || (bytes[0] & 1) != 0 || !bytes.AsSpan().ContainsAnyExcept((byte)0))
        {
            Report(ImportNoteSeverity.Decision, line, "not imported; it needs a virtual_router_id from 1 to 255, or a unicast MAC address");
            return router;
        }
        Report(
            ImportNoteSeverity.Difference, line,
            "the MAC address stays, but its interface is now vm.RESOURCE; update the firewall rules and scripts that name it");
        return router with
        {
            Addresses =
            [
                .. router.Addresses.Select(address =>
                    address.Interface == interfaceName || macDevices.FindParent(address.Interface) == interfaceName
                        ? address with { Interface = interfaceName, Mac = mac.ToLowerInvariant() }
                        : address),
            ],
        };
    }

    /// <summary>Returns the router with the settings that keepalived demands of a peer. Any mismatch would leave two masters.</summary>
    public VirtualRouter AddAdvertisement(VirtualRouter router, string? interfaceName, double seconds)
    {
        instance.ConsumeLastChild("virtual_router_id");
        var advertised = router.Addresses.Where(static address => address.IsAdvertised).ToList();
        var isIpv6 = advertised.Exists(static address => address.IsIpv6);
        var configuredVersion = (instance.ConsumeLastChild("version") ?? FindGlobal("vrrp_version"))?.Value ?? "2";
        var version = isIpv6 ? "3" : configuredVersion;
        var isStrict = (instance.FindLastChild("strict_mode") ?? KeepalivedGlobals.Find(lines, "vrrp_strict")) is { IsEnabled: true };
        var authentication = version == "2" && !isStrict ? instance.FindLastChild("authentication")?.MarkUsed(1) : null;
        var (type, password) = (authentication?.ConsumeLastChild("auth_type")?.Value, authentication?.ConsumeLastChild("auth_pass")?.Value);
        var group = instance.ConsumeLastChild("mcast_dst_ip") ?? FindGlobal(isIpv6 ? "vrrp_mcast_group6" : "vrrp_mcast_group4");
        (bool IsUnmet, string Need)[] requirements =
        [
            (router.WireId is null, "a virtual_router_id from 1 to 255"),
            (advertised.Count is 0 or > AdvertisedMax, $"1 to {AdvertisedMax} addresses in virtual_ipaddress"),
            (advertised.Exists(address => address.IsIpv6 != isIpv6), "one IP version in virtual_ipaddress"),
            (advertised is [var first, ..] && first.Interface != interfaceName, "the first address on the instance's interface"),
            (version is not ("2" or "3"), "version 2 or 3"),
            (version == "2" && (seconds is < 1 or > 255 || !double.IsInteger(seconds)), "an advert_int of 1 to 255 whole seconds"),
            (version == "3" && seconds is < 0.1 or > 40, "an advert_int from 0.1 to 40"),
            ((authentication is not null && (type != "PASS" || string.IsNullOrEmpty(password)))
                || instance.ConsumeLastChild("auth_hmac") is not null, "no authentication, or auth_type PASS with an auth_pass"),
            (instance.Children.Exists(static line => line.Key == "use_vmac") && instance.ConsumeLastChild("vmac_xmit_base") is not null
                && router.PeerAddresses.Count == 0, "multicast without vmac_xmit_base, with which keepalived would not hear the cluster"),
            (instance.FindLastChild("old_unicast_checksum") is { Value: not "never" }, "no old_unicast_checksum"),
            (instance.FindLastChild("use_ipvlan") is not null, "no use_ipvlan, with which keepalived may not hear the cluster"),
            (group is { Value: not ("224.0.0.18" or "ff02::12") }, "the standard multicast group"),
        ];
        foreach (var (_, need) in requirements.Where(static each => each.IsUnmet))
            Report(ImportNoteSeverity.Mistake, instance, $"--coexist needs {need}");

        foreach (var line in instance.Children.Where(static line => line.Key is "unicast_ttl" or "check_unicast_src" or "vrf"))
            notes.Add(line.Skip(ImportNoteSeverity.Decision, "remove it from keepalived first, or it may discard the cluster's packets"));

        var interval = TimeSpan.FromMilliseconds(10 * Math.Round(Math.Min(seconds, 255) * 100));
        List<(string Key, string Value)> settings = [("version", version), ("interval", ImportRules.FormatSeconds(interval.TotalSeconds))];
        if (version == "3" && !isIpv6)
        {
            var plain = instance.ConsumeLastChild("v3_checksum_as_v2") ?? FindGlobal("v3_checksum_as_v2");
            settings.Add(("checksum", plain is { IsEnabled: true } ? "plain" : "pseudo-header"));
        }
        return router with { Advertisement = new ImportedAdvertisement(IsCarp: false, interval, settings, password) };
    }

    private KeepalivedLine? FindGlobal(string key) => KeepalivedGlobals.Consume(lines, key);

    private void Report(ImportNoteSeverity kind, KeepalivedLine line, string text) => notes.Add(line.CreateNote(kind, text));
}
