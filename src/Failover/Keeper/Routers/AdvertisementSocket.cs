using System.Net;
using System.Net.Sockets;
using System.Text;
using Membership.Keeper.Addresses;
using Membership.Linux;

namespace Membership.Keeper.Routers;

/// <summary>Sends and receives the advertisements of one router id on one interface.</summary>
/// <remarks>Frames bypass the IP stack where possible: it cannot choose the source MAC, and a firewall could hide a master.</remarks>
internal sealed class AdvertisementSocket : IDisposable
{
    private const int EthernetHeaderBytes = 14, FrameBytesMax = 4200, DiscardPort = 9;
    private const int RawSocket = 3, BindToDevice = 25, JoinIpv4Group = 35, JoinIpv6Group = 20;

    // The kernel's values for a socket filter (SKF_AD_*). They exclude the frames of other VLANs.
    private const int PacketTypeOffset = -0x1000 + 4, InterfaceOffset = -0x1000 + 8;
    private const byte ForOtherHost = 3;

    private readonly AddressFamily _family;
    private readonly FrameSocket _frames;
    private readonly Socket _groupMembership;
    private readonly byte[] _frame = new byte[FrameBytesMax];

    /// <exception cref="SocketException">The interface no longer exists, or permission is denied.</exception>
    public AdvertisementSocket(HostInterface nic, AddressFamily family, byte id)
    {
        (Interface, _family) = (nic, family);
        var (protocolOffset, headerBytes) = IsIpv4 ? (9, RouterPacket.Ipv4HeaderBytes) : (6, RouterPacket.Ipv6HeaderBytes);
        _frames = new FrameSocket(
            nic.Index, EtherType, InterfaceOffset, new FrameField(EthernetHeaderBytes + protocolOffset, RouterPacket.Protocol),
            new FrameField(EthernetHeaderBytes + headerBytes + 1, id), new FrameField(PacketTypeOffset, ForOtherHost, IsExcluded: true));
        try
        {
            _frames.SetFilter([(uint)nic.Index]);
            _groupMembership = JoinGroup();
        }
        catch (SocketException)
        {
            _frames.Dispose();
            throw;
        }
    }

    public HostInterface Interface { get; }

    private bool IsIpv4 => _family == AddressFamily.InterNetwork;

    private ushort EtherType => IsIpv4 ? (ushort)0x0800 : NeighbourMessages.Ipv6EtherType;

    public Task WaitForPacketAsync() => _frames.WaitForFrameAsync();

    /// <summary>Returns the next IP packet, or an empty span if there is none.</summary>
    public ReadOnlySpan<byte> Receive() => _frames.TryReceive(_frame, out var length) ? _frame.AsSpan(EthernetHeaderBytes..length) : [];

    /// <inheritdoc cref="FrameSocket.TakeOverflowCount"/>
    public uint TakeOverflowCount() => _frames.TakeOverflowCount();

    /// <param name="build">Builds the IP packet from its source and destination addresses.</param>
    /// <exception cref="SocketException">The interface is down or has no address.</exception>
    public void SendMulticast(byte[] sourceMac, Func<IPAddress, IPAddress, byte[]> build)
    {
        var group = RouterPacket.GetGroup(_family);
        byte[] groupMac = IsIpv4 ? [1, 0, 0x5E, 0, 0, 0x12] : [0x33, 0x33, 0, 0, 0, 0x12];
        _frames.Send([.. groupMac, .. sourceMac, (byte)(EtherType >> 8), (byte)EtherType, .. build(FindSource(group), group)]);
    }

    /// <inheritdoc cref="SendMulticast"/>
    public void SendUnicast(IPAddress peer, Func<IPAddress, IPAddress, byte[]> build)
    {
        using var socket = new Socket(_family, SocketType.Raw, ProtocolType.Raw) { Blocking = false };
        BindToInterface(socket);
        socket.SendTo(build(FindSource(peer), peer), new IPEndPoint(peer, 0));
    }

    public void Dispose()
    {
        _frames.Dispose();
        _groupMembership.Dispose();
    }

    private IPAddress FindSource(IPAddress destination)
    {
        using var socket = new Socket(_family, SocketType.Dgram, ProtocolType.Udp);
        BindToInterface(socket);
        socket.Connect(destination, DiscardPort);   // Connecting a UDP socket only selects a route. Nothing is sent.
        return ((IPEndPoint)socket.LocalEndPoint!).Address;   // Connect has bound the socket.
    }

    private void BindToInterface(Socket socket) =>
        socket.SetRawSocketOption(Libc.SolSocket, BindToDevice, Encoding.UTF8.GetBytes($"{Interface.Name}\0"));

    // The socket is never read. It opens the interface's multicast filter, and keeps the kernel from answering "protocol unreachable".
    private Socket JoinGroup()
    {
        var descriptor = Libc.Socket(IsIpv4 ? Libc.AfInet : Libc.AfInet6, RawSocket | Libc.SockNonblockCloexec, RouterPacket.Protocol);
        if (descriptor < 0) throw new SocketException();
        var socket = new Socket(new SafeSocketHandle(descriptor, ownsHandle: true)) { ReceiveBufferSize = 0 };
        var (group, index) = (RouterPacket.GetGroup(_family).GetAddressBytes(), BitConverter.GetBytes(Interface.Index));
        if (IsIpv4) socket.SetRawSocketOption(Libc.SolIp, JoinIpv4Group, [.. group, 0, 0, 0, 0, .. index]);
        else socket.SetRawSocketOption(Libc.SolIpv6, JoinIpv6Group, [.. group, .. index]);
        return socket;
    }
}
