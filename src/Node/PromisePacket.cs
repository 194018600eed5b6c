using System.Buffers.Binary;
using Membership.Links;

namespace Membership.Node;

/// <summary>A request for a promise, or the promise that answers it (docs/internals/protocol/leases.md).</summary>
/// <param name="IsRequest">True for a request, and false for a promise.</param>
/// <param name="Incarnation">The short incarnation id of the daemon that asks.</param>
/// <param name="Stamp">The time of the request, on that daemon's clock.</param>
/// <param name="VotingNumber">In a promise, the voting configuration that the requester must have committed for it to count.</param>
public readonly record struct PromisePacket(bool IsRequest, ulong Incarnation, Instant Stamp, ulong VotingNumber)
{
    public const int Bytes = 1 + (3 * sizeof(ulong));

    // The ring's packet kinds are lower.
    private const byte RequestKind = 32;
    private const byte PromiseKind = 33;

    /// <summary>Returns false if the frame is anything else, such as a packet of the ring.</summary>
    public static bool TryRead(ReadOnlySpan<byte> frame, out PromisePacket packet)
    {
        packet = default;
        if (frame.Length != Bytes || frame[0] is not (RequestKind or PromiseKind)) return false;
        packet = new PromisePacket(
            frame[0] == RequestKind, BinaryPrimitives.ReadUInt64LittleEndian(frame[1..]),
            new Instant(BinaryPrimitives.ReadInt64LittleEndian(frame[9..])), BinaryPrimitives.ReadUInt64LittleEndian(frame[17..]));
        return true;
    }

    public void Write(Span<byte> frame)
    {
        frame[0] = IsRequest ? RequestKind : PromiseKind;
        BinaryPrimitives.WriteUInt64LittleEndian(frame[1..], Incarnation);
        BinaryPrimitives.WriteInt64LittleEndian(frame[9..], Stamp.Nanoseconds);
        BinaryPrimitives.WriteUInt64LittleEndian(frame[17..], VotingNumber);
    }
}
