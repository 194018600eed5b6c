using System.Net.Sockets;
using Membership.KeeperContract;
using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Parses the <c>vrrp</c> and <c>carp</c> maps of a virtual IP. <see cref="VirtualRouterResolver"/> adds the addresses.</summary>
internal static class RouterSettingsReader
{
    private const int CarpIntervalMinMs = 100;

    /// <summary>Returns null if the resource has no router of its own.</summary>
    public static VirtualRouterSpec? Read(YamlMapBinder resource, AddressFamily family)
    {
        if (resource.Find("vrrp") is not null && resource.Find("carp") is not null)
            resource.AddError("carp", "conflicts with vrrp: an address is advertised in one protocol. Delete one of them.");
        if (ReadMap(resource, "vrrp") is { } vrrp) return ReadVrrp(vrrp, family);
        return ReadMap(resource, "carp") is { } carp ? ReadCarp(carp, family) : null;
    }

    private static YamlMapBinder? ReadMap(YamlMapBinder resource, string key) =>
        resource.Find(key) is YamlScalar ? null : resource.ReadSection(key, $"Example: {key}: {{ id: 51 }}.");

    private static VirtualRouterSpec ReadVrrp(YamlMapBinder map, AddressFamily family)
    {
        var isIpv6 = family == AddressFamily.InterNetworkV6;
        var isVersion2 = map.ReadNumber("version", isIpv6 ? 3 : 2) == 2;
        if (isVersion2 && isIpv6) map.AddError("version", "is 2, which supports only IPv4. Set version: 3.");
        if (!isVersion2 && map.Find("secret_file") is not null)
            map.AddError("secret_file", "requires version 2, because version 3 has no password. Delete it.");
        if ((isVersion2 || isIpv6) && map.Find("checksum") is not null)
            map.AddError("checksum", "applies only to version 3 over IPv4. Delete it.");
        var isOwner = map.Find("priority") is YamlScalar { Text: "255" };
        var priority = isOwner ? byte.MaxValue : (int)map.ReadNumber("priority");
        if (isOwner)
            map.AddError("priority", "is 255, which is reserved for the host that owns the address permanently. Use 1 to 254.");
        var (unit, unitsMax) = isVersion2 ? (TimeSpan.FromSeconds(1), 255) : (TimeSpan.FromMilliseconds(10), 4095);
        var interval = map.ReadDuration("interval", unit, unit * unitsMax, TimeSpan.FromSeconds(1));
        if (interval.Ticks % unit.Ticks != 0)
            map.AddError("interval", $"must be a multiple of {Units.Format(unit)} in this version of VRRP. Round it.");
        var protocol = isVersion2 ? RouterProtocol.Vrrp2 : RouterProtocol.Vrrp3;
        return ReadSharedKeys(map, family, protocol, priority, (int)interval.TotalMilliseconds) with
        {
            PseudoHeader = map.ReadWord("checksum") is not "auto" and var word ? word == "pseudo-header" : null,
        };
    }

    private static VirtualRouterSpec ReadCarp(YamlMapBinder map, AddressFamily family)
    {
        var (seconds, skew) = ((int)map.ReadNumber("base"), (int)map.ReadNumber("skew"));
        var intervalMs = VirtualRouterSpec.ToCarpIntervalMs(seconds, skew);
        if (intervalMs < CarpIntervalMinMs)
            map.AddError("skew", $"gives an interval below {CarpIntervalMinMs}ms, which is base + skew / 256 seconds. Raise skew or base.");
        return ReadSharedKeys(map, family, RouterProtocol.Carp, VirtualRouterSpec.ToCarpPriority(seconds, skew), intervalMs);
    }

    private static VirtualRouterSpec ReadSharedKeys(
        YamlMapBinder map, AddressFamily family, RouterProtocol protocol, int priority, int intervalMs)
    {
        const string PeersRemedy = "List the other routers, such as peers: [10.0.0.9].",
            SecretRemedy = "Example: secret_file: router.secret.";
        map.Require("id", "Use the id of the other routers, such as id: 51.");
        List<string> peers = [];
        foreach (var (text, _, _) in map.ReadStrings("peers", PeersRemedy, "an IP address", PeersRemedy))
        {
            if (NodeAddress.TryParse(text, out var peer) && peer.AddressFamily == family && !text.Contains('%')
                && (peer.IsIPv6LinkLocal || NodeAddress.CheckNodeAddress(peer) is null))
                peers.Add(peer.ToString());
            else map.AddError("peers", $"has {Printable.Quote(text)}, but needs host addresses of the virtual IP's family. {PeersRemedy}");
        }

        var secretFile = map.ReadString("secret_file", "the name of a file", SecretRemedy);
        if (secretFile is not null && (secretFile.Length == 0 || secretFile.Any(char.IsControl)))
            map.AddError("secret_file", $"must be the name of a file. {SecretRemedy}");
        return new VirtualRouterSpec(
            protocol, (byte)map.ReadNumber("id", 1), priority, intervalMs, [], [.. peers.Distinct()], map.ReadFlag("preempt"),
            SecretFile: secretFile);
    }
}
