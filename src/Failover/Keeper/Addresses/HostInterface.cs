using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Settings;

namespace Membership.Keeper.Addresses;

/// <summary>A network interface of this host.</summary>
/// <param name="Index">The kernel's interface index. It changes if the interface is removed and recreated.</param>
/// <param name="Mac">The MAC address, or empty if the interface has no six-byte hardware address.</param>
internal sealed record HostInterface(string Name, int Index, byte[] Mac)
{
    private const int ChangeLink = 19;
    private const int NewAddress = 20;
    private const int DeleteAddress = 21;
    private const int ReplaceFlag = 0x100;
    private const byte WithoutDuplicateDetection = 2;
    private const int LabelAttribute = 3;
    private const int LifetimesAttribute = 6;
    private const int PerFamilyAttribute = 26;
    private const int PromoteSecondaries = 20;
    private const int RouteMetricAttribute = 9;

    /// <summary>The metric of a virtual MAC device's subnet route. The host's own traffic must keep using the parent.</summary>
    private const int VirtualMacRouteMetric = 65535;

    /// <summary>For the device of a virtual MAC address, the index of its parent interface. Otherwise null.</summary>
    public int? VirtualMacParent { get; init; }

    /// <summary>Builds a netlink request that adds a new address to the interface.</summary>
    public byte[] BuildAddRequest(IPAddress address, int prefixLength, string? label) =>
        BuildAddressMessage(NewAddress, Netlink.CreateFlag | Netlink.ExclusiveFlag, address, prefixLength, label);

    /// <summary>Builds a netlink request that gives an existing address the settings that <see cref="BuildAddRequest"/> uses.</summary>
    public byte[] BuildUpdateRequest(IPAddress address, int prefixLength) =>
        BuildAddressMessage(NewAddress, ReplaceFlag, address, prefixLength);

    /// <summary>Builds a netlink request that removes an address from the interface.</summary>
    public byte[] BuildRemoveRequest(IPAddress address, int prefixLength) => BuildAddressMessage(DeleteAddress, 0, address, prefixLength);

    /// <summary>
    /// Builds a netlink request that enables promote_secondaries. Without it, removing a subnet's primary address also removes its other
    /// addresses, so moving one virtual IP would delete another.
    /// </summary>
    /// <remarks>
    /// This is equivalent to setting <c>net.ipv4.conf.NAME.promote_secondaries</c>, but also works when /proc/sys is read-only.
    /// </remarks>
    public byte[] BuildPromoteSecondariesRequest()
    {
        var header = new byte[16];
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(4), Index);
        byte[] on = [1, 0, 0, 0];
        return Netlink.BuildMessage(ChangeLink, Netlink.RequestFlag | Netlink.AcknowledgeFlag, header,
            Netlink.BuildAttribute(
                PerFamilyAttribute,
                Netlink.BuildAttribute(
                    (int)AddressFamily.InterNetwork, Netlink.BuildAttribute(1, Netlink.BuildAttribute(PromoteSecondaries, on)))));
    }

    private byte[] BuildAddressMessage(int type, int flags, IPAddress address, int prefixLength, string? label = null)
    {
        var isIpv4 = address.AddressFamily is AddressFamily.InterNetwork;
        var header = new byte[8];
        (header[0], header[1], header[2]) = ((byte)(isIpv4 ? 2 : 10), (byte)prefixLength, isIpv4 ? (byte)0 : WithoutDuplicateDetection);
        BinaryPrimitives.WriteInt32LittleEndian(header.AsSpan(4), Index);
        // The kernel prefers the newest IPv6 address as the source of outgoing connections, which would break on failover. So the preferred
        // lifetime is 0 and the valid lifetime is infinite.
        byte[] lifetimes = [0, 0, 0, 0, 0xFF, 0xFF, 0xFF, 0xFF, 0, 0, 0, 0, 0, 0, 0, 0];
        return Netlink.BuildMessage(type, Netlink.RequestFlag | Netlink.AcknowledgeFlag | flags, header,
            [
                Netlink.BuildAttribute(1, address.GetAddressBytes()), Netlink.BuildAttribute(2, address.GetAddressBytes()),
                Netlink.BuildAttribute(RouteMetricAttribute, BitConverter.GetBytes(VirtualMacParent is null ? 0 : VirtualMacRouteMetric)),
                .. isIpv4 ? Array.Empty<byte[]>() : [Netlink.BuildAttribute(LifetimesAttribute, lifetimes)],
                .. label is null
                    ? Array.Empty<byte[]>()
                    : [Netlink.BuildAttribute(LabelAttribute, Encoding.ASCII.GetBytes($"{AddressLabel.Expand(label, Name)}\0"))],
            ]);
    }
}
