using System.Buffers.Binary;

namespace Membership.Keeper.Addresses;

/// <summary>Builds the loopback frames that renew a guard table, and defines the timeouts that they can select.</summary>
/// <remarks>
/// A frame's source address encodes its ticket. Its destination address encodes a step: either <see cref="IssueTicketStep"/> or the number
/// of a timeout.
/// </remarks>
internal static class GuardRenewalFrames
{
    /// <summary>The lifetime of a ticket, which is also the longest delay after which a renewal frame still takes effect.</summary>
    public const int TicketLifetimeMs = 20;

    /// <summary>The step number that issues a ticket instead of selecting a timeout.</summary>
    public const int IssueTicketStep = 0;

    private const int TimeoutMinMs = 20;
    private const int TimeoutMaxMs = 120_000;
    private const int EthernetHeaderBytes = 14;
    private const byte ExperimentalIpProtocol = 253;   // An IP protocol number reserved for experiments (RFC 3692).

    /// <summary>
    /// The selectable timeouts in milliseconds, each 20% longer than the previous one. A timeout's step number is its index plus one.
    /// </summary>
    public static IReadOnlyList<int> SelectableTimeoutsMs { get; } = [.. GenerateTimeouts()];

    /// <summary>Returns the step with the longest timeout that does not exceed the limit, or null if all timeouts exceed it.</summary>
    public static int? FindStepWithin(long milliseconds) =>
        SelectableTimeoutsMs.Count(timeout => timeout <= milliseconds) is > 0 and var step ? step : null;

    /// <summary>
    /// Encodes a ticket or step number as an address that never leaves the host: in 127.0.0.0/8 or the discard prefix 100::/64.
    /// </summary>
    public static byte[] EncodeAddress(int bytes, int number)
    {
        var address = new byte[bytes];
        BinaryPrimitives.WriteInt32BigEndian(address.AsSpan(bytes - sizeof(int)), number & 0xFF_FFFF);
        address[0] = bytes == sizeof(int) ? (byte)127 : (byte)1;
        return address;
    }

    /// <summary>Builds a minimal loopback frame that is just valid enough to reach the first netfilter hook of its protocol.</summary>
    public static byte[] BuildFrame(ushort protocol, int ticket, int step)
    {
        byte[] packet = protocol switch
        {
            0x0800 => WithChecksum(
                [0x45, 0, 0, 20, 0, 0, 0, 0, 1, ExperimentalIpProtocol, 0, 0, .. EncodeAddress(4, ticket), .. EncodeAddress(4, step)]),
            0x0806 => [0, 1, 8, 0, 6, 4, 0, 0, .. new byte[6], .. EncodeAddress(4, ticket), .. new byte[6], .. EncodeAddress(4, step)],
            0x86DD => [0x60, 0, 0, 0, 0, 0, ExperimentalIpProtocol, 1, .. EncodeAddress(16, ticket), .. EncodeAddress(16, step)],
            _ => throw new ArgumentOutOfRangeException(nameof(protocol), protocol, "no guard table filters this protocol"),
        };
        return [.. new byte[EthernetHeaderBytes - sizeof(ushort)], (byte)(protocol >> 8), (byte)protocol, .. packet];
    }

    private static IEnumerable<int> GenerateTimeouts()
    {
        for (var timeout = TimeoutMinMs; timeout <= TimeoutMaxMs; timeout += timeout / 5) yield return timeout;
    }

    private static byte[] WithChecksum(byte[] header)
    {
        BinaryPrimitives.WriteUInt16BigEndian(header.AsSpan(10), InternetChecksum.Compute(header));
        return header;
    }
}
