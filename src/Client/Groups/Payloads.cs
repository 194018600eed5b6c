namespace Membership.Client;

/// <summary>Payloads on their way between a program and its session.</summary>
internal static class Payloads
{
    /// <summary>A copy. <c>ToArray</c> fills the memory with zeros first, which costs a large message as much as the copying.</summary>
    public static byte[] Copy(ReadOnlySpan<byte> payload)
    {
        byte[] copy = GC.AllocateUninitializedArray<byte>(payload.Length);
        payload.CopyTo(copy);
        return copy;
    }
}
