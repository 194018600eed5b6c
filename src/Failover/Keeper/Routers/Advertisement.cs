using System.Buffers.Binary;
using System.Net;
using Membership.Keeper.Addresses;
using Membership.KeeperContract;

namespace Membership.Keeper.Routers;

/// <summary>Why a packet is not an advertisement.</summary>
internal enum AdvertisementError { Truncated, WrongTtl, WrongChecksum, UnknownType }

/// <summary>A well-formed advertisement of VRRP version 2 (RFC 3768), version 3 (RFC 9568) or CARP. It is not authenticated yet.</summary>
/// <param name="Priority">As in <see cref="VirtualRouterSpec"/>. 0 is a resignation.</param>
internal sealed record Advertisement(IPAddress Source, RouterProtocol Protocol, int Priority, int IntervalMs)
{
    public const byte Version2Type = 0x21, Version3Type = 0x31, CarpAuthenticationWords = 7;
    public const int HeaderBytes = 8, ChecksumOffset = 6, PasswordBytes = 8, CarpCounterBytes = 8;

    public bool IsMulticast { get; init; }

    public bool HasPseudoHeader { get; init; }

    /// <summary>Empty for CARP, whose HMAC covers the addresses instead.</summary>
    public IReadOnlyList<IPAddress> Addresses { get; init; } = [];

    /// <summary>The password of VRRP version 2 if there is one, or CARP's counter and HMAC.</summary>
    public byte[] Authentication { get; init; } = [];

    /// <summary>Parses an IP packet. Allocates nothing if the packet is malformed.</summary>
    /// <param name="peers">The routers whose unicast may have any TTL. keepalived sends IPv6 unicast with the system's default.</param>
    public static Advertisement? TryParse(ReadOnlySpan<byte> bytes, out AdvertisementError error, ReadOnlySpan<byte[]> peers = default)
    {
        error = AdvertisementError.Truncated;
        if (!RouterPacket.TryParse(bytes, out var packet) || packet.Body.Length < HeaderBytes) return null;
        var body = packet.Body;
        var hasPseudoHeader = (packet.IsIpv6 || body[0] == Version3Type)
            && InternetChecksum.Compute(body, packet.Source, packet.Destination, RouterPacket.Protocol) == 0;
        if (packet.HopLimit != RouterPacket.LinkLocalHopLimit && !packet.IsUnicastFrom(peers)) error = AdvertisementError.WrongTtl;
        else if (body[0] is not (Version2Type or Version3Type)) error = AdvertisementError.UnknownType;
        else if (!hasPseudoHeader && (packet.IsIpv6 || InternetChecksum.Compute(body) != 0)) error = AdvertisementError.WrongChecksum;
        else if ((IsCarp(body) ? ReadCarp(packet) : ReadVrrp(packet)) is { } advertisement)
            return advertisement with { IsMulticast = packet.IsMulticast, HasPseudoHeader = hasPseudoHeader };
        return null;
    }

    // CARP has the type of VRRP version 2, in which this header would announce seven addresses and a longer packet.
    private static bool IsCarp(ReadOnlySpan<byte> body) =>
        body is [Version2Type, _, _, CarpAuthenticationWords, ..] && body.Length == HeaderBytes + (4 * CarpAuthenticationWords);

    private static Advertisement ReadCarp(RouterPacket packet)
    {
        var (skew, seconds) = (packet.Body[2], packet.Body[5]);
        var (priority, intervalMs) = (VirtualRouterSpec.ToCarpPriority(seconds, skew), VirtualRouterSpec.ToCarpIntervalMs(seconds, skew));
        return new Advertisement(new IPAddress(packet.Source), RouterProtocol.Carp, priority, intervalMs)
        {
            Authentication = [.. packet.Body[HeaderBytes..]],
        };
    }

    private static Advertisement? ReadVrrp(RouterPacket packet)
    {
        var body = packet.Body;
        var (isVersion2, priority, count, size) = (body[0] == Version2Type, body[2], body[3], packet.Source.Length);
        var end = HeaderBytes + (count * size);
        if (body.Length < end + (isVersion2 ? PasswordBytes : 0)) return null;
        var addresses = new IPAddress[count];
        for (var index = 0; index < count; index++) addresses[index] = new IPAddress(body.Slice(HeaderBytes + (index * size), size));
        var intervalMs = isVersion2 ? 1000 * body[5] : 10 * (BinaryPrimitives.ReadUInt16BigEndian(body[4..]) & 0xFFF);
        return new Advertisement(new IPAddress(packet.Source),
            isVersion2 ? RouterProtocol.Vrrp2 : RouterProtocol.Vrrp3, priority, intervalMs)
        {
            Addresses = addresses,
            Authentication = isVersion2 && body[4] != 0 ? [.. body.Slice(end, PasswordBytes)] : [],
        };
    }
}
