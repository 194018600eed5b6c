using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Builds probes and announcements for an address, using ARP (RFC 826, 5227) or IPv6 neighbour discovery (RFC 4861, 4862).
/// </summary>
/// <param name="mac">The MAC address of the sending interface.</param>
/// <param name="address">The IP address to probe for or announce.</param>
internal sealed class NeighbourMessages(byte[] mac, IPAddress address)
{
    /// <summary>The EtherType of ARP.</summary>
    public const ushort ArpEtherType = 0x0806;

    /// <summary>The EtherType of IPv6.</summary>
    public const ushort Ipv6EtherType = 0x86DD;

    /// <summary>The IP protocol number of ICMPv6, which carries neighbour discovery.</summary>
    public const byte Icmpv6Protocol = 58;

    /// <summary>The ICMPv6 type of a neighbour advertisement.</summary>
    public const byte AdvertisementType = 136;

    /// <summary>The hop limit of every valid neighbour discovery message.</summary>
    public const byte LinkLocalHopLimit = 255;   // A router would have decremented it.

    private const byte SolicitationType = 135;
    private const byte OverrideFlag = 0x20;
    private const byte RouterFlag = 0x80;
    private const int MacBytes = 6;

    private static readonly byte[] BroadcastMac = [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF];
    private static readonly byte[] ArpReplyHeader = [0, 1, 8, 0, MacBytes, 4, 0, 2];

    /// <summary>The IPv6 all-nodes multicast address.</summary>
    public static IPAddress AllNodesMulticast { get; } = IPAddress.Parse("ff02::1");

    private static readonly byte[] SolicitedNodePrefix = IPAddress.Parse("ff02::1:ff00:0").GetAddressBytes();

    private readonly byte[] _address = address.GetAddressBytes();

    private bool IsIpv4 => address.AddressFamily is AddressFamily.InterNetwork;

    /// <summary>
    /// Builds a frame that asks which host has the address. It does not update neighbour caches for that address, and the reply is unicast
    /// to this host.
    /// </summary>
    /// <param name="targetMac">The MAC address of the only host to query, or null to query all hosts.</param>
    public byte[] BuildProbe(byte[]? targetMac = null)
    {
        if (IsIpv4) return BuildArpRequest(targetMac ?? BroadcastMac, IPAddress.Any.GetAddressBytes());
        byte[] group = [.. SolicitedNodePrefix[..13], .. _address[13..]];
        // Use a real source address, unlike duplicate address detection. A DAD reply is multicast, and clients would switch to the replying
        // host.
        var packet = BuildIpv6Packet(
            LinkLocalAddress, targetMac is null ? group : _address, [SolicitationType, 0, 0, 0, 0, 0, 0, 0, .. _address, 1, 1, .. mac]);
        return [.. targetMac ?? [0x33, 0x33, .. group[12..]], .. mac, Ipv6EtherType >> 8, Ipv6EtherType & 0xFF, .. packet];
    }

    /// <summary>Builds a gratuitous ARP frame that announces the IPv4 address.</summary>
    public byte[] BuildGratuitousArp() => BuildArpRequest(BroadcastMac, _address);

    /// <summary>
    /// Builds the frame that announces an address on a virtual MAC address. For IPv4 it is an ARP reply: a previous master with the same
    /// MAC address would answer a request, and switches would move that address back to it.
    /// </summary>
    public byte[] BuildVirtualMacAnnouncement(bool isRouter) => IsIpv4
        ? [.. BroadcastMac, .. mac, ArpEtherType >> 8, ArpEtherType & 0xFF, .. ArpReplyHeader, .. mac, .. _address, .. mac, .. _address]
        : [0x33, 0x33, 0, 0, 0, 1, .. mac, Ipv6EtherType >> 8, Ipv6EtherType & 0xFF, .. BuildAdvertisement(isRouter)];

    /// <summary>Builds an unsolicited neighbour advertisement that announces the IPv6 address.</summary>
    /// <param name="isRouter">
    /// Whether this host forwards packets. If the flag is clear, neighbours remove the host from their router lists.
    /// </param>
    public byte[] BuildAdvertisement(bool isRouter) =>
        BuildIpv6Packet(
            _address, AllNodesMulticast.GetAddressBytes(),
            [AdvertisementType, 0, 0, 0, (byte)(OverrideFlag | (isRouter ? RouterFlag : 0)), 0, 0, 0, .. _address, 2, 1, .. mac]);

    /// <summary>
    /// The link-local address derived from the interface's MAC address. It need not be configured, because the reply is sent to the MAC
    /// address.
    /// </summary>
    private byte[] LinkLocalAddress => [0xFE, 0x80, 0, 0, 0, 0, 0, 0, (byte)(mac[0] ^ 2), .. mac[1..3], 0xFF, 0xFE, .. mac[3..]];

    private byte[] BuildArpRequest(byte[] to, byte[] sender)
    {
        byte[] request = [0, 1, 8, 0, MacBytes, 4, 0, 1];   // ARP header: Ethernet, IPv4, both address lengths, operation "request".
        return [.. to, .. mac, ArpEtherType >> 8, ArpEtherType & 0xFF, .. request, .. mac, .. sender, .. new byte[MacBytes], .. _address];
    }

    private static byte[] BuildIpv6Packet(byte[] sender, byte[] receiver, byte[] message)
    {
        BinaryPrimitives.WriteUInt16BigEndian(message.AsSpan(2), InternetChecksum.Compute(message, sender, receiver, Icmpv6Protocol));
        return [0x60, 0, 0, 0, 0, (byte)message.Length, Icmpv6Protocol, LinkLocalHopLimit, .. sender, .. receiver, .. message];
    }
}
