using System.Buffers.Binary;

namespace Membership.Cli.Ring;

/// <summary>Generates deterministic payloads that can be reproduced from a seed and a message number.</summary>
/// <remarks>
/// Uses SplitMix64 (Steele, Lea, Flood: "Fast Splittable Pseudorandom Number Generators", 2014). Each step yields eight bytes,
/// little-endian.
/// </remarks>
internal static class PayloadGenerator
{
    private const ulong GoldenGamma = 0x9e3779b97f4a7c15;

    /// <summary>
    /// Fills <paramref name="payload"/> with the bytes of message <paramref name="number"/> in the sequence for <paramref name="seed"/>.
    /// </summary>
    public static void Fill(Span<byte> payload, ulong seed, ulong number)
    {
        var state = Mix(seed + GoldenGamma) ^ Mix(number * GoldenGamma);
        Span<byte> last = stackalloc byte[sizeof(ulong)];
        while (payload.Length >= sizeof(ulong))
        {
            BinaryPrimitives.WriteUInt64LittleEndian(payload, Mix(state += GoldenGamma));
            payload = payload[sizeof(ulong)..];
        }
        BinaryPrimitives.WriteUInt64LittleEndian(last, Mix(state + GoldenGamma));
        last[..payload.Length].CopyTo(payload);
    }

    private static ulong Mix(ulong value)
    {
        value = (value ^ (value >> 30)) * 0xbf58476d1ce4e5b9;
        value = (value ^ (value >> 27)) * 0x94d049bb133111eb;
        return value ^ (value >> 31);
    }
}
