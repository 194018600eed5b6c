using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Routes;

/// <summary>The settings of a <c>route</c> resource.</summary>
/// <param name="To">The destination with its prefix length.</param>
internal sealed record RouteSettings(
    string To, string? Via = null, string? Interface = null, string? Source = null, uint Table = RouteSettings.MainTable, uint Metric = 0)
{
    /// <summary>Marks the cluster's routes, so that a stop never deletes a route of the host.</summary>
    public const byte Protocol = 109;

    // rtnetlink(7)
    private const uint MainTable = 254;
    private const int NewRoute = 24, DeleteRoute = 25;
    private const int DestinationAttribute = 1, InterfaceAttribute = 4, GatewayAttribute = 5, MetricAttribute = 6, SourceAttribute = 7;
    private const int TableAttribute = 15;
    private const byte UniverseScope = 0, LinkScope = 253, Unicast = 1;

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public static RouteSettings Parse(string text)
    {
        var reader = new SettingsReader("route");
        var settings = reader.Read(text, SettingsJsonContext.Default.RouteSettings);
        reader.Require(IPNetwork.TryParse(settings.To, out _), "to must be a network");
        reader.Require(
            new[] { settings.Via, settings.Source }.All(static each => each is null || IPAddress.TryParse(each, out _)),
            "via and source must be IP addresses");
        return settings;
    }

    public byte[] BuildAddRequest(HostInterface? nic, int flags) => Build(NewRoute, Netlink.CreateFlag | flags, nic);

    public byte[] BuildRemoveRequest(HostInterface? nic) => Build(DeleteRoute, 0, nic);

    private byte[] Build(int type, int flags, HostInterface? nic)
    {
        var to = IPNetwork.Parse(To);
        var family = (byte)(to.BaseAddress.AddressFamily == AddressFamily.InterNetwork ? Libc.AfInet : Libc.AfInet6);
        List<byte[]> attributes =
        [
            Netlink.BuildAttribute(DestinationAttribute, to.BaseAddress.GetAddressBytes()),
            Netlink.BuildAttribute(TableAttribute, BitConverter.GetBytes(Table)),
            Netlink.BuildAttribute(MetricAttribute, BitConverter.GetBytes(Metric)),
        ];
        if (Via is not null) attributes.Add(Netlink.BuildAttribute(GatewayAttribute, IPAddress.Parse(Via).GetAddressBytes()));
        if (Source is not null) attributes.Add(Netlink.BuildAttribute(SourceAttribute, IPAddress.Parse(Source).GetAddressBytes()));
        if (nic is not null) attributes.Add(Netlink.BuildAttribute(InterfaceAttribute, BitConverter.GetBytes(nic.Index)));
        byte[] header = [family, (byte)to.PrefixLength, 0, 0, 0, Protocol, Via is null ? LinkScope : UniverseScope, Unicast, 0, 0, 0, 0];
        return Netlink.BuildMessage(type, Netlink.RequestFlag | Netlink.AcknowledgeFlag | flags, header, [.. attributes]);
    }
}
