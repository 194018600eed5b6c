using System.Buffers.Binary;

namespace Membership.Links;

/// <summary>The datagram class in the plaintext header, which selects the decryption key.</summary>
internal enum DatagramClass : byte
{
    /// <summary>A hello, challenge or response, encrypted with the fixed handshake key. The format is frozen across all versions.</summary>
    Handshake,

    /// <summary>Any other datagram, encrypted with the key for the sender's incarnation and link.</summary>
    Sealed,
}

/// <summary>The 24-byte plaintext header of each datagram. The whole header is authenticated as associated data.</summary>
/// <remarks>
/// Layout, little-endian: version u8, class u8, key id u8, link u8, sender u16, total length u16, counter u64, low half of the incarnation
/// id u64. The version is 1 in both wire versions. Key ids are 1 to 255, and links 0 to 7. The counter of a sealed datagram counts the
/// sender's datagrams on its link.
/// </remarks>
internal readonly record struct WireHeader(
    byte Version, DatagramClass Class, byte KeyId, LinkId Link, NodeId Sender, int Length, ulong Counter, ulong ShortIncarnation)
{
    /// <summary>The size of the header in bytes.</summary>
    public const int Bytes = 24;

    /// <summary>The combined size of the header and the authentication tag in bytes.</summary>
    public const int HeaderAndTagBytes = Bytes + ICipher.TagBytes;

    /// <summary>The header format version, stored in the first byte.</summary>
    public const byte HeaderFormatVersion = 1;

    /// <summary>The version of the datagram bodies, which the handshake negotiates.</summary>
    public const byte WireVersion = 2;

    /// <summary>The size of an AEAD nonce in bytes.</summary>
    public const int NonceBytes = 12;

    /// <summary>Reads a header; the caller has checked that <paramref name="datagram"/> has at least 40 bytes.</summary>
    public static WireHeader Read(ReadOnlySpan<byte> datagram) => new(
        datagram[0],
        (DatagramClass)datagram[1],
        datagram[2],
        new LinkId(datagram[3]),
        new NodeId(BinaryPrimitives.ReadUInt16LittleEndian(datagram[4..])),
        BinaryPrimitives.ReadUInt16LittleEndian(datagram[6..]),
        BinaryPrimitives.ReadUInt64LittleEndian(datagram[8..]),
        BinaryPrimitives.ReadUInt64LittleEndian(datagram[16..]));

    public void Write(Span<byte> datagram)
    {
        datagram[0] = Version;
        datagram[1] = (byte)Class;
        datagram[2] = KeyId;
        datagram[3] = Link.Index;
        BinaryPrimitives.WriteUInt16LittleEndian(datagram[4..], Sender.Value);
        BinaryPrimitives.WriteUInt16LittleEndian(datagram[6..], (ushort)Length);
        BinaryPrimitives.WriteUInt64LittleEndian(datagram[8..], Counter);
        BinaryPrimitives.WriteUInt64LittleEndian(datagram[16..], ShortIncarnation);
    }

    /// <summary>
    /// Writes the AEAD nonce. For regular traffic it is the link index and the counter. For a handshake it is the low 32 bits of the
    /// incarnation id and a counter with a random start.
    /// </summary>
    public void WriteNonce(Span<byte> nonce)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(nonce, Class == DatagramClass.Sealed ? Link.Index : (uint)ShortIncarnation);
        BinaryPrimitives.WriteUInt64LittleEndian(nonce[4..], Counter);
    }
}
