using System.Net;
using System.Net.Sockets;

namespace Membership.Keeper.Addresses;

/// <summary>The address of a packet socket (<c>struct sockaddr_ll</c>).</summary>
/// <param name="protocol">The EtherType that the socket receives, or 0 to receive nothing.</param>
/// <param name="interfaceIndex">The index of the interface.</param>
internal sealed class PacketSocketEndPoint(ushort protocol, int interfaceIndex) : EndPoint
{
    private const int AddressBytes = 20;

    public override AddressFamily AddressFamily => AddressFamily.Packet;

    public override SocketAddress Serialize()
    {
        var address = new SocketAddress(AddressFamily.Packet, AddressBytes);
        (address[2], address[3]) = ((byte)(protocol >> 8), (byte)protocol);
        for (var i = 0; i < sizeof(int); i++) address[4 + i] = (byte)(interfaceIndex >> (8 * i));
        return address;
    }
}
