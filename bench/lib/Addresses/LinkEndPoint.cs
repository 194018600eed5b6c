using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Membership.Bench.Addresses;

/// <summary>A link-layer socket address for sending raw Ethernet frames through a network interface. See packet(7).</summary>
internal sealed class LinkEndPoint(int interfaceIndex, ushort protocol) : EndPoint
{
    private const int Bytes = 20;

    public override AddressFamily AddressFamily => AddressFamily.Packet;

    /// <summary>Converts an EtherType to network byte order, as an <see cref="AddressFamily.Packet"/> socket expects it.</summary>
    public static ProtocolType Protocol(ushort protocol) => (ProtocolType)BinaryPrimitives.ReverseEndianness(protocol);

    public override SocketAddress Serialize()
    {
        var address = new SocketAddress(AddressFamily.Packet, Bytes);
        var fields = address.Buffer.Span;
        BinaryPrimitives.WriteUInt16BigEndian(fields[2..], protocol);
        BinaryPrimitives.WriteInt32LittleEndian(fields[4..], interfaceIndex);
        return address;
    }
}
