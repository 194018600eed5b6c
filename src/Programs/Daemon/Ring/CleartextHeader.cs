using System.Buffers.Binary;
using Membership.Links;

namespace Membership.Daemon.Ring;

/// <summary>
/// The unencrypted header of a datagram (src/Links/WireHeader.cs). Its fields are untrusted until the link layer has authenticated
/// the datagram.
/// </summary>
/// <param name="Sender">The node that claims to have sent the datagram.</param>
/// <param name="Link">The link id according to the sender's configuration.</param>
/// <param name="IsHandshake">True for a handshake datagram, false for traffic from an already known incarnation of the peer.</param>
internal readonly record struct CleartextHeader(NodeId Sender, LinkId Link, bool IsHandshake)
{
    private const int SizeBytes = 24;
    private const int KeyOffset = 2;
    private const int LinkOffset = 3;

    /// <summary>Returns true if the datagram's header names the given link.</summary>
    public static bool IsForLink(ReadOnlySpan<byte> datagram, LinkId link) =>
        datagram.Length > LinkOffset && datagram[LinkOffset] == link.Index;

    /// <summary>Returns the id of the key with which the datagram claims to be encrypted, or 0 if the datagram is too short.</summary>
    public static byte ReadKeyId(ReadOnlySpan<byte> datagram) => datagram.Length > KeyOffset ? datagram[KeyOffset] : (byte)0;

    /// <summary>Parses the header. Returns false if the datagram has no valid header.</summary>
    public static bool TryRead(ReadOnlySpan<byte> datagram, out CleartextHeader header)
    {
        header = default;
        if (datagram.Length <= SizeBytes || datagram[0] != 1 || datagram[LinkOffset] >= LinkId.LinksPerNodeMax) return false;
        header = new CleartextHeader(
            new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(datagram[4..])), new LinkId(datagram[LinkOffset]), datagram[1] == 0);
        return true;
    }
}
