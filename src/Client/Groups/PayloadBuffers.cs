using System.Buffers;
using System.Runtime.InteropServices;

namespace Membership.Client;

/// <summary>Copies and pools the payload buffers that pass between the application and its session.</summary>
internal static class PayloadBuffers
{
    /// <summary>
    /// The size range for pooled buffers. Below it, allocating is cheaper than renting; above it, the pool would retain too much memory.
    /// </summary>
    private const int RentedBytesMin = 512, RentedBytesMax = 128 * 1024;

    /// <summary>
    /// Copies a payload into a new array. Avoids <c>ToArray</c>, which first zeroes the memory and so doubles the cost for a large message.
    /// </summary>
    public static byte[] Copy(ReadOnlySpan<byte> payload)
    {
        byte[] copy = GC.AllocateUninitializedArray<byte>(payload.Length);
        payload.CopyTo(copy);
        return copy;
    }

    /// <summary>
    /// Copies a payload into a pooled buffer that is needed only until it is written, so the next message finds the memory in the CPU
    /// cache.
    /// </summary>
    public static ReadOnlyMemory<byte> CopyToPooledBuffer(ReadOnlySpan<byte> payload)
    {
        if (!IsPooledSize(payload.Length)) return Copy(payload);
        byte[] copy = ArrayPool<byte>.Shared.Rent(payload.Length);
        payload.CopyTo(copy);
        return copy.AsMemory(0, payload.Length);
    }

    /// <summary>
    /// Returns a buffer from <see cref="CopyToPooledBuffer"/> to the pool once it is written and no longer referenced. Unwritten buffers
    /// are left to the garbage collector.
    /// </summary>
    public static void Return(ReadOnlyMemory<byte> copy)
    {
        if (IsPooledSize(copy.Length) && MemoryMarshal.TryGetArray(copy, out var rented) && rented.Array is { } array)
            ArrayPool<byte>.Shared.Return(array);
    }

    private static bool IsPooledSize(int length) => length is >= RentedBytesMin and <= RentedBytesMax;
}
