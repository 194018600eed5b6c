using System.Buffers.Binary;
using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// The reply to a handshake from a node that is not in the configuration. The two may share no key, so the reply is not authenticated, and
/// serves only to explain the silence to an operator. It is shorter than any handshake.
/// </summary>
internal static class UnknownNodeNotice
{
    private static ReadOnlySpan<byte> Prefix => [0, (byte)'U', (byte)'N', byte.MaxValue];

    public static byte[] Create(NodeId unknown) => [.. Prefix, (byte)unknown.Value, (byte)(unknown.Value >> 8)];

    /// <summary>Returns the node that the sender does not know, or null if the datagram is no such notice.</summary>
    public static NodeId? Read(ReadOnlySpan<byte> datagram) =>
        datagram.Length == Prefix.Length + sizeof(ushort) && datagram.StartsWith(Prefix)
            ? new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(datagram[Prefix.Length..]))
            : null;
}
