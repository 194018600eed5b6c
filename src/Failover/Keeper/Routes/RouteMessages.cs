using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Linux;

namespace Membership.Keeper.Routes;

/// <summary>Builds the netlink requests that add, remove and read a route.</summary>
internal sealed class RouteMessages(RouteSettings route)
{
    /// <summary>Marks the cluster's routes, so that a stop never deletes a route of the host.</summary>
    private const byte Protocol = 109;

    // rtnetlink(7)
    private const int NewRoute = 24, DeleteRoute = 25, GetRoute = 26, HeaderBytes = 12;
    private const int DestinationAttribute = 1, InterfaceAttribute = 4, GatewayAttribute = 5, MetricAttribute = 6, SourceAttribute = 7;
    private const int TableAttribute = 15;
    private const byte UniverseScope = 0, LinkScope = 253, Unicast = 1;

    public byte[] BuildAddRequest(HostInterface? nic, int flags) => Build(NewRoute, Netlink.CreateFlag | flags, nic);

    public byte[] BuildRemoveRequest(HostInterface? nic) => Build(DeleteRoute, 0, nic);

    public static byte[] BuildIpv6Dump() =>
        Netlink.BuildMessage(GetRoute, Netlink.RequestFlag | Netlink.DumpFlag, [Libc.AfInet6, .. new byte[HeaderBytes - 1]]);

    /// <summary>Returns true if an entry of a dump is this route, but without a source.</summary>
    public bool LacksSource(ReadOnlyMemory<byte> entry)
    {
        var to = IPNetwork.Parse(route.To);
        if (entry.Span is not [_, var prefixLength, _, _, _, Protocol, ..] || prefixLength != to.PrefixLength) return false;
        var attributes = entry[HeaderBytes..];
        return Netlink.FindAttribute(attributes, SourceAttribute).IsEmpty
            && (to.PrefixLength == 0 || Has(DestinationAttribute, to.BaseAddress.GetAddressBytes()))
            && Has(TableAttribute, BitConverter.GetBytes(route.Table))
            && (route.Metric == 0 || Has(MetricAttribute, BitConverter.GetBytes(route.Metric)));

        bool Has(int type, byte[] value) => Netlink.FindAttribute(attributes, type).Span.SequenceEqual(value);
    }

    private byte[] Build(int type, int flags, HostInterface? nic)
    {
        var to = IPNetwork.Parse(route.To);
        var family = (byte)(to.BaseAddress.AddressFamily == AddressFamily.InterNetwork ? Libc.AfInet : Libc.AfInet6);
        List<byte[]> attributes =
        [
            Netlink.BuildAttribute(DestinationAttribute, to.BaseAddress.GetAddressBytes()),
            Netlink.BuildAttribute(TableAttribute, BitConverter.GetBytes(route.Table)),
            Netlink.BuildAttribute(MetricAttribute, BitConverter.GetBytes(route.Metric)),
        ];
        if (route.Via is not null)
            attributes.Add(Netlink.BuildAttribute(GatewayAttribute, IPAddress.Parse(route.Via).GetAddressBytes()));
        if (route.Source is not null)
            attributes.Add(Netlink.BuildAttribute(SourceAttribute, IPAddress.Parse(route.Source).GetAddressBytes()));
        if (nic is not null) attributes.Add(Netlink.BuildAttribute(InterfaceAttribute, BitConverter.GetBytes(nic.Index)));
        var scope = route.Via is null ? LinkScope : UniverseScope;
        byte[] header = [family, (byte)to.PrefixLength, 0, 0, 0, Protocol, scope, Unicast, 0, 0, 0, 0];
        return Netlink.BuildMessage(type, Netlink.RequestFlag | Netlink.AcknowledgeFlag | flags, header, [.. attributes]);
    }
}
