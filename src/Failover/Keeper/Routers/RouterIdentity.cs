using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Membership.Keeper.Addresses;
using Membership.KeeperContract;

namespace Membership.Keeper.Routers;

/// <summary>Builds the cluster's advertisements, and compares those of other routers with them.</summary>
internal sealed class RouterIdentity(VirtualRouterSpec spec, string? password)
{
    private readonly byte[] _key = Encoding.UTF8.GetBytes(password ?? "");

    // VRRP for IPv6 lists the link-local address first.
    private readonly IPAddress[] _addresses =
        [.. spec.Addresses.Select(static each => IPAddress.Parse(each.Address)).OrderBy(static address => !address.IsIPv6LinkLocal)];

    private byte[] PaddedPassword => [.. _key.Concat(new byte[Advertisement.PasswordBytes]).Take(Advertisement.PasswordBytes)];

    public byte[][] Peers { get; } = [.. spec.Peers.Select(static peer => IPAddress.Parse(peer).GetAddressBytes())];

    /// <summary>Builds a whole IP packet.</summary>
    /// <param name="usesPseudoHeader">The checksum variant of VRRP version 3 over IPv4.</param>
    public byte[] BuildPacket(int priority, IPAddress source, IPAddress destination, bool usesPseudoHeader)
    {
        var (from, to) = (source.GetAddressBytes(), destination.GetAddressBytes());
        var body = spec.Protocol == RouterProtocol.Carp ? BuildCarp(priority) : BuildVrrp((byte)priority);
        var checksum = from.Length > sizeof(uint) || (spec.Protocol == RouterProtocol.Vrrp3 && usesPseudoHeader)
            ? InternetChecksum.Compute(body, from, to, RouterPacket.Protocol)
            : InternetChecksum.Compute(body);
        BinaryPrimitives.WriteUInt16BigEndian(body.AsSpan(Advertisement.ChecksumOffset), checksum);
        return RouterPacket.Build(from, to, body);
    }

    /// <summary>Describes a difference for which routers discard each other's advertisements, or returns null.</summary>
    public string? FindMismatch(Advertisement other)
    {
        if (other.Protocol != spec.Protocol) return Compare(Describe(other.Protocol), Describe(spec.Protocol));
        if (other.IsMulticast != (spec.Peers.Count == 0))
            return other.IsMulticast ? Compare("multicast", "unicast (peers)") : Compare("unicast", "multicast (no peers)");
        if (!other.IsMulticast && !spec.Peers.Contains(other.Source.ToString()))
            return $"is not among the cluster's peers, which are {string.Join(", ", spec.Peers)}";
        if (spec.Protocol == RouterProtocol.Carp)
        {
            var expected = Sign(other.Authentication[..Advertisement.CarpCounterBytes]);
            return CryptographicOperations.FixedTimeEquals(expected, other.Authentication)
                ? null
                : $"uses another password than the cluster, or other addresses than {Describe(_addresses)}";
        }

        if (other.Authentication.Length == 0 != password is null)
            return password is null ? Compare("a password", "none") : Compare("no password", $"the one in {spec.SecretFile}");
        if (password is not null && !CryptographicOperations.FixedTimeEquals(other.Authentication, PaddedPassword))
            return $"uses another password than the one in {spec.SecretFile}";
        if (spec.Protocol == RouterProtocol.Vrrp2 && other.IntervalMs != spec.IntervalMs)
            return Compare($"the interval {other.IntervalMs / 1000}s", $"{spec.IntervalMs / 1000}s");

        // RFC 9568 only logs other addresses. Without any common one, the router is unrelated, and yielding to it would be an outage.
        return spec.Protocol == RouterProtocol.Vrrp3 && other.Addresses.Any(_addresses.Contains) ? null : CompareAddresses(other);
    }

    /// <summary>Describes a difference that the cluster accepts, but for which the other router may discard its advertisements.</summary>
    public string? FindToleratedMismatch(Advertisement other) => spec.PseudoHeader is { } own && own != other.HasPseudoHeader
        ? Compare($"the checksum {(own ? "plain" : "pseudo-header")}", own ? "pseudo-header" : "plain")
        : spec.Protocol == RouterProtocol.Vrrp3 ? CompareAddresses(other) : null;

    public static string DescribePriority(RouterProtocol protocol, int priority) => protocol == RouterProtocol.Carp
        ? $"base {(ushort.MaxValue - priority) >> 8} and skew {(ushort.MaxValue - priority) & 0xFF}"
        : $"priority {priority}";

    private string? CompareAddresses(Advertisement other) => _addresses.ToHashSet().SetEquals(other.Addresses)
        ? null
        : Compare($"the addresses {Describe(other.Addresses)}", Describe(_addresses));

    private static string Compare(string other, string own) => $"uses {other}, but the cluster uses {own}";

    private static string Describe(IReadOnlyList<IPAddress> addresses) =>
        $"[{string.Join(", ", addresses.Take(8))}{(addresses.Count > 8 ? $" and {addresses.Count - 8} more" : "")}]";

    private static string Describe(RouterProtocol protocol) =>
        protocol == RouterProtocol.Carp ? "CARP" : $"VRRP version {(protocol == RouterProtocol.Vrrp2 ? 2 : 3)}";

    private byte[] BuildVrrp(byte priority)
    {
        var (count, centiseconds) = ((byte)_addresses.Length, spec.IntervalMs / 10);
        var addresses = _addresses.SelectMany(static address => address.GetAddressBytes());
        if (spec.Protocol == RouterProtocol.Vrrp3)
            return [Advertisement.Version3Type, spec.Id, priority, count, (byte)(centiseconds >> 8), (byte)centiseconds, 0, 0,
                .. addresses];
        var (authentication, seconds) = ((byte)(password is null ? 0 : 1), (byte)(spec.IntervalMs / 1000));
        return [Advertisement.Version2Type, spec.Id, priority, count, authentication, seconds, 0, 0, .. addresses, .. PaddedPassword];
    }

    private byte[] BuildCarp(int priority)
    {
        var (seconds, skew) = Math.DivRem(ushort.MaxValue - priority, 256);
        var authentication = Sign(RandomNumberGenerator.GetBytes(Advertisement.CarpCounterBytes));
        return [Advertisement.Version2Type, spec.Id, (byte)skew, Advertisement.CarpAuthenticationWords, 0, (byte)seconds, 0, 0,
            .. authentication];
    }

    /// <summary>Returns the counter, followed by the HMAC of CARP's version, type, id, ascending addresses and that counter.</summary>
    [SuppressMessage("Security", "CA5350", Justification = "CARP prescribes HMAC-SHA1.")]
    private byte[] Sign(byte[] counter)
    {
        var addresses = _addresses.Select(static each => each.GetAddressBytes()).OrderBy(Convert.ToHexString, StringComparer.Ordinal);
        byte[] signed = [2, 1, spec.Id, .. addresses.SelectMany(static bytes => bytes), .. counter];
        return [.. counter, .. HMACSHA1.HashData(_key, signed)];
    }
}
