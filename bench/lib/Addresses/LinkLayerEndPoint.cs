using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;

namespace Membership.Bench.Addresses;

/// <summary>A link-layer socket address for sending raw Ethernet frames through a network interface. See packet(7).</summary>
internal sealed class LinkLayerEndPoint(int interfaceIndex, ushort protocol) : EndPoint
{
    private const int SocketAddressBytes = 20;

    public override AddressFamily AddressFamily => AddressFamily.Packet;

    /// <summary>Converts an EtherType to network byte order, as an <see cref="AddressFamily.Packet"/> socket expects it.</summary>
    public static ProtocolType ToProtocolType(ushort protocol) => (ProtocolType)BinaryPrimitives.ReverseEndianness(protocol);

    public override SocketAddress Serialize()
    {
        var address = new SocketAddress(AddressFamily.Packet, SocketAddressBytes);
        var fields = address.Buffer.Span;
        BinaryPrimitives.WriteUInt16BigEndian(fields[2..], protocol);
        BinaryPrimitives.WriteInt32LittleEndian(fields[4..], interfaceIndex);
        return address;
    }
}
