using System.Text.Json;
using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>The protocol in which a virtual router advertises.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<RouterProtocol>))]
public enum RouterProtocol
{
    [JsonStringEnumMemberName("vrrp2")]
    Vrrp2,

    [JsonStringEnumMemberName("vrrp3")]
    Vrrp3,

    [JsonStringEnumMemberName("carp")]
    Carp,
}

/// <summary>A virtual IP of a router, with the name of its resource. The address has no prefix length.</summary>
public sealed record RouterAddress(string Resource, string Address);

/// <summary>The <c>vrrp</c> or <c>carp</c> settings of a virtual IP. Towards other routers, the whole cluster is this one router.</summary>
/// <param name="Priority">VRRP's priority. For CARP, see <see cref="ToCarpPriority"/>. The higher value wins.</param>
/// <param name="Addresses">The advertised addresses. The holder of the first one's resource advertises.</param>
/// <param name="Peers">The routers to which advertisements are sent by unicast. Empty for multicast.</param>
/// <param name="PseudoHeader">Whether the VRRPv3 checksum over IPv4 covers a pseudo-header. Null follows the other routers.</param>
/// <param name="Mac">The virtual MAC address from which advertisements are sent, or null for the interface's own.</param>
public sealed record VirtualRouterSpec(
    RouterProtocol Protocol,
    byte Id,
    int Priority,
    int IntervalMs,
    IReadOnlyList<RouterAddress> Addresses,
    IReadOnlyList<string> Peers,
    bool Preempt = true,
    bool? PseudoHeader = null,
    string? SecretFile = null,
    string? Interface = null,
    string? Mac = null)
{
    /// <summary>The most addresses that fit into an IPv6 advertisement on every link.</summary>
    public const int AddressesMax = 64;

    /// <summary>The name of the resource whose holder advertises.</summary>
    [JsonIgnore]
    public string Name => Addresses[0].Resource;

    /// <summary>In CARP the shortest interval wins. The longest possible interval maps to 0, which is a resignation as in VRRP.</summary>
    public static int ToCarpPriority(int advertisementBase, int skew) => ushort.MaxValue - ((advertisementBase << 8) | skew);

    public static int ToCarpIntervalMs(int advertisementBase, int skew) => (1000 * advertisementBase) + (1000 * skew / 256);

    /// <exception cref="JsonException">The text was not written by <see cref="ToJson"/>.</exception>
    public static VirtualRouterSpec Parse(string json) =>
        JsonSerializer.Deserialize(json, KeeperJsonContext.Default.VirtualRouterSpec) ?? throw new JsonException("expected an object");

    public string ToJson() => JsonSerializer.Serialize(this, KeeperJsonContext.Default.VirtualRouterSpec);
}
