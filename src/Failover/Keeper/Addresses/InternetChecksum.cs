using System.Buffers.Binary;

namespace Membership.Keeper.Addresses;

/// <summary>The Internet checksum (RFC 1071). Over data that includes a correct checksum, it is 0.</summary>
internal static class InternetChecksum
{
    public static ushort Compute(ReadOnlySpan<byte> data) => Fold(Sum(data));

    /// <summary>Computes the checksum with the pseudo-header of IPv4 or IPv6.</summary>
    public static ushort Compute(ReadOnlySpan<byte> data, ReadOnlySpan<byte> source, ReadOnlySpan<byte> destination, byte protocol) =>
        Fold(Sum(data) + Sum(source) + Sum(destination) + protocol + data.Length);

    private static long Sum(ReadOnlySpan<byte> data)
    {
        long sum = data.Length % 2 == 0 ? 0 : data[^1] << 8;
        for (var at = 0; at + 1 < data.Length; at += 2) sum += BinaryPrimitives.ReadUInt16BigEndian(data[at..]);
        return sum;
    }

    private static ushort Fold(long sum)
    {
        while (sum > ushort.MaxValue) sum = (sum & ushort.MaxValue) + (sum >> 16);
        return (ushort)~sum;
    }
}
