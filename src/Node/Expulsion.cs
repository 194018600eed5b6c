using System.Buffers.Binary;
using System.Text;
using Membership.Links;
using Membership.Totem;

namespace Membership.Node;

/// <summary>A request that one incarnation of a member's daemon exit.</summary>
/// <remarks>
/// An expulsion changes no replicated state: to the other nodes, its effect is a crash. It names the incarnation, so a request that is
/// delayed by a view change never stops a daemon that has restarted meanwhile.
/// </remarks>
public sealed record Expulsion(ViewMember Target, string Reason)
{
    /// <summary>The maximum length of the reason in characters. The message then fits into the smallest ring.message_max.</summary>
    public const int ReasonLengthMax = 200;

    private const int HeaderBytes = sizeof(ushort) + sizeof(ulong);

    /// <summary>Returns null if the message is truncated or names no node.</summary>
    public static Expulsion? TryParse(ReadOnlySpan<byte> message)
    {
        if (message.Length < HeaderBytes || BinaryPrimitives.ReadUInt16LittleEndian(message) is not (> 0 and var node)) return null;
        var target = new ViewMember(new NodeId(node), BinaryPrimitives.ReadUInt64LittleEndian(message[sizeof(ushort)..]));
        return new Expulsion(target, Encoding.UTF8.GetString(message[HeaderBytes..]));
    }

    public byte[] ToBytes()
    {
        var reason = Reason.AsSpan(0, Math.Min(Reason.Length, ReasonLengthMax));
        var message = new byte[HeaderBytes + Encoding.UTF8.GetByteCount(reason)];
        BinaryPrimitives.WriteUInt16LittleEndian(message, Target.Node.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(message.AsSpan(sizeof(ushort)), Target.Incarnation);
        Encoding.UTF8.GetBytes(reason, message.AsSpan(HeaderBytes));
        return message;
    }
}
