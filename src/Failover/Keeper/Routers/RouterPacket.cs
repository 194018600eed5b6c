using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Membership.Keeper.Addresses;

namespace Membership.Keeper.Routers;

/// <summary>The IPv4 or IPv6 packet around an advertisement. VRRP and CARP share its protocol number and multicast groups.</summary>
internal readonly ref struct RouterPacket(ReadOnlySpan<byte> addresses, byte hopLimit, ReadOnlySpan<byte> body)
{
    public const byte Protocol = 112, LinkLocalHopLimit = 255;
    public const int Ipv4HeaderBytes = 20, Ipv6HeaderBytes = 40;

    private const byte NetworkControlClass = 0xC0, DoNotFragment = 0x40;

    public ReadOnlySpan<byte> Source { get; } = addresses[..(addresses.Length / 2)];

    public ReadOnlySpan<byte> Destination { get; } = addresses[(addresses.Length / 2)..];

    public byte HopLimit { get; } = hopLimit;

    public ReadOnlySpan<byte> Body { get; } = body;

    public bool IsIpv6 => Source.Length > sizeof(uint);

    public bool IsMulticast => Destination[0] == (IsIpv6 ? 0xFF : 224);

    public bool IsUnicastFrom(ReadOnlySpan<byte[]> senders)
    {
        foreach (var sender in senders)
        {
            if (Source.SequenceEqual(sender)) return !IsMulticast;
        }

        return false;
    }

    public static IPAddress GetGroup(AddressFamily family) =>
        IPAddress.Parse(family == AddressFamily.InterNetwork ? "224.0.0.18" : "ff02::12");

    /// <summary>Returns false for a truncated or fragmented packet, one with IP options, and one of another protocol.</summary>
    public static bool TryParse(ReadOnlySpan<byte> bytes, out RouterPacket packet)
    {
        packet = default;
        if (bytes is [0x45, _, _, _, _, _, 0 or DoNotFragment, 0, _, Protocol, ..])
        {
            var length = BinaryPrimitives.ReadUInt16BigEndian(bytes[2..]);
            if (length < Ipv4HeaderBytes || length > bytes.Length) return false;
            packet = new RouterPacket(bytes[12..Ipv4HeaderBytes], bytes[8], bytes[Ipv4HeaderBytes..length]);
            return true;
        }

        if (bytes is not [>= 0x60 and <= 0x6F, _, _, _, _, _, Protocol, ..]) return false;
        var end = Ipv6HeaderBytes + BinaryPrimitives.ReadUInt16BigEndian(bytes[4..]);
        if (end > bytes.Length) return false;
        packet = new RouterPacket(bytes[8..Ipv6HeaderBytes], bytes[7], bytes[Ipv6HeaderBytes..end]);
        return true;
    }

    public static byte[] Build(byte[] source, byte[] destination, byte[] body)
    {
        if (source.Length > sizeof(uint))
            return
            [
                0x60 | (NetworkControlClass >> 4), 0, 0, 0, (byte)(body.Length >> 8), (byte)body.Length, Protocol, LinkLocalHopLimit,
                .. source, .. destination, .. body,
            ];
        byte[] header =
            [0x45, NetworkControlClass, 0, 0, 0, 0, DoNotFragment, 0, LinkLocalHopLimit, Protocol, 0, 0, .. source, .. destination];
        BinaryPrimitives.WriteUInt16BigEndian(header.AsSpan(2), (ushort)(header.Length + body.Length));
        BinaryPrimitives.WriteUInt16BigEndian(header.AsSpan(10), InternetChecksum.Compute(header));
        return [.. header, .. body];
    }
}
