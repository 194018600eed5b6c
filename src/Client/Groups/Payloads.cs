using System.Buffers;
using System.Runtime.InteropServices;

namespace Membership.Client;

/// <summary>Payloads on their way between a program and its session.</summary>
internal static class Payloads
{
    /// <summary>Below it new memory costs less than renting; above it the pool would keep too much.</summary>
    private const int RentedBytesMin = 512, RentedBytesMax = 128 * 1024;

    /// <summary>A copy. <c>ToArray</c> fills the memory with zeros first, which costs a large message as much as the copying.</summary>
    public static byte[] Copy(ReadOnlySpan<byte> payload)
    {
        byte[] copy = GC.AllocateUninitializedArray<byte>(payload.Length);
        payload.CopyTo(copy);
        return copy;
    }

    /// <summary>A copy that is needed only until it is written: its memory is then still in the processor's cache for the next one.</summary>
    public static ReadOnlyMemory<byte> Rent(ReadOnlySpan<byte> payload)
    {
        if (!IsRented(payload.Length)) return Copy(payload);
        byte[] copy = ArrayPool<byte>.Shared.Rent(payload.Length);
        payload.CopyTo(copy);
        return copy.AsMemory(0, payload.Length);
    }

    /// <summary>What <see cref="Rent"/> gave is written, and nobody looks at it any more. What is never written is left to the garbage collector.</summary>
    public static void Return(ReadOnlyMemory<byte> copy)
    {
        if (IsRented(copy.Length) && MemoryMarshal.TryGetArray(copy, out var rented) && rented.Array is { } array) ArrayPool<byte>.Shared.Return(array);
    }

    private static bool IsRented(int length) => length is >= RentedBytesMin and <= RentedBytesMax;
}
