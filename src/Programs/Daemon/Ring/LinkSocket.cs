using System.Runtime.InteropServices;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>The UDP socket of one link. It binds only to this node's configured address.</summary>
/// <remarks>Use only on the ring thread. Once the socket is open, no method blocks or allocates.</remarks>
internal sealed unsafe partial class LinkSocket : IDisposable
{
    /// <summary>
    /// The requested size of the send and receive buffers, in bytes. It holds about 20 ms of traffic on a 10 Gbit/s link.
    /// </summary>
    public const int BufferBytes = 8 * 1024 * 1024;

    /// <summary>
    /// The SO_PRIORITY value for the queueing discipline. 6 (interactive) is the highest that an unprivileged process may set.
    /// </summary>
    private const int Priority = 6;

    /// <summary>The code point is the upper six bits of the type of service.</summary>
    private const int DscpShift = 2;

    /// <summary>The maximum number of entries read from the socket's error queue in one loop iteration.</summary>
    private const int ErrorsPerIteration = 64;

    private readonly PeerAddressBook _addressBook;
    private int _selfPosition;
    private readonly byte* _errorControl = (byte*)NativeMemory.AllocZeroed(ErrorControlBytes);
    private const int ErrorControlBytes = 256;
    private int _descriptor = -1;

    public LinkSocket(LinkId link, PeerAddressBook book, int self)
    {
        _addressBook = book;
        _selfPosition = self;
        Counters = new LinkCounters(link);
        PrepareSending();
    }

    /// <summary>The differentiated services code point of the datagrams that are sent.</summary>
    public int Dscp { get; init; }

    /// <summary>The traffic and error counters of this socket.</summary>
    public LinkCounters Counters { get; }

    /// <summary>The file descriptor to poll. Negative while the socket is not bound.</summary>
    public int Descriptor => _descriptor;

    /// <summary>True while the socket is bound.</summary>
    public bool IsOpen => _descriptor >= 0;

    /// <summary>True if UDP segmentation offload is available, so that one message can carry many datagrams.</summary>
    public bool HasSegmentationOffload { get; private set; }

    /// <summary>The errno of the failed send that caused segmentation offload to be disabled, or 0 if that has not happened.</summary>
    public int SegmentationErrno { get; private set; }

    /// <summary>The receive buffer size that the kernel actually granted, in bytes.</summary>
    public int GrantedReceiveBufferBytes { get; private set; }

    /// <summary>Updates the local node's position after the node table in the address book has changed.</summary>
    public void Reconfigure(int self) => _selfPosition = self;

    /// <summary>Opens and binds the socket. Returns 0 on success. On failure, returns the errno and leaves the socket closed.</summary>
    public int Open()
    {
        var localAddress = _addressBook[_selfPosition];
        var descriptor = Libc.Socket(localAddress.Family, Libc.SockDgram | Libc.SockNonblockCloexec, 0);
        if (descriptor < 0) return Libc.Errno;
        SetSocketOptions(descriptor, localAddress.IsV6);
        if (Libc.Bind(descriptor, _addressBook.GetNativeAddress(_selfPosition), (uint)localAddress.SockaddrBytes) != 0)
        {
            var errno = Libc.Errno;
            _ = Libc.Close(descriptor);
            return errno;
        }

        _descriptor = descriptor;
        Counters.IsBound = true;
        return 0;
    }

    /// <summary>
    /// Receives one batch and returns the number of messages, or 0 if none is queued. Skips a pending socket error caused by an earlier
    /// datagram.
    /// </summary>
    public int Receive(ReceiveBuffers buffers)
    {
        for (var attempt = 0; ; attempt++)
        {
            var received = buffers.Receive(_descriptor);
            if (received >= 0)
            {
                Counters.ReceiveCalls++;
                return received;
            }

            if (Libc.Errno == Libc.Eagain || attempt == 1) return 0;
        }
    }

    /// <summary>Discards the queued datagrams unread, without modifying the shared receive buffers.</summary>
    public void DiscardQueuedDatagrams()
    {
        const int DiscardedMax = 1 << 20;
        const int FailuresMax = 16;
        var empty = default(Libc.MessageHeader);
        var failures = 0;
        for (var read = 0; read < DiscardedMax && failures < FailuresMax; read++)
        {
            if (Libc.Receive(_descriptor, &empty, Libc.MsgDontWait | Libc.MsgTrunc) >= 0) Counters.DiscardedAfterStall++;
            else if (Libc.Errno == Libc.Eagain) return;
            else failures++;
        }
    }

    /// <summary>
    /// Reads the ICMP errors and returns the nodes whose port is unreachable. This suggests, but does not prove, that their daemon has
    /// exited.
    /// </summary>
    public NodeSet ReadPortUnreachableNodes()
    {
        var unreachable = NodeSet.Empty;
        var name = stackalloc byte[Libc.AddressBytes];
        for (var read = 0; read < ErrorsPerIteration; read++)
        {
            var header = new Libc.MessageHeader
            {
                Name = name,
                NameLength = Libc.AddressBytes,
                Control = _errorControl,
                ControlLength = ErrorControlBytes,
            };
            if (Libc.Receive(_descriptor, &header, Libc.MsgErrQueue | Libc.MsgDontWait) < 0) break;
            if (ReadExtendedErrno(header) != Libc.Econnrefused) continue;
            Counters.PortUnreachableErrors++;
            if (!SocketEndpoint.TryRead(new ReadOnlySpan<byte>(name, (int)Math.Min(header.NameLength, Libc.AddressBytes)), out var target))
                continue;
            var position = _addressBook.FindPeer(target);
            if (position != PeerAddressBook.NoPeer && position != _selfPosition) unreachable = unreachable.With(position);
        }

        // If the error queue was full, only SO_ERROR is set. Read it to clear it, or every poll would return immediately.
        _ = Libc.GetSocketOption(_descriptor, Libc.SolSocket, Libc.SoError);
        return unreachable;
    }

    /// <summary>Closes the socket. <see cref="Open"/> may be called again.</summary>
    public void Close()
    {
        if (_descriptor >= 0) _ = Libc.Close(_descriptor);
        _descriptor = -1;
        Counters.IsBound = false;
    }

    public void Dispose()
    {
        Close();
        NativeMemory.Free(_errorControl);
        NativeMemory.Free(_headers);
        NativeMemory.Free(_vectors);
        NativeMemory.Free(_segmentControl);
    }

    /// <summary>Returns the errno in a <c>sock_extended_err</c> control message (its first field), or 0 if there is none.</summary>
    private static int ReadExtendedErrno(in Libc.MessageHeader header)
    {
        var at = (byte*)header.Control;
        var end = at + header.ControlLength;
        while (at + Libc.ControlHeaderBytes + sizeof(int) <= end)
        {
            var control = (Libc.ControlHeader*)at;
            if (control->Length < Libc.ControlHeaderBytes) return 0;
            var isExtendedError = (control->Level == Libc.SolIp && control->Type == Libc.IpRecvErr)
                || (control->Level == Libc.SolIpv6 && control->Type == Libc.Ipv6RecvErr);
            if (isExtendedError) return *(int*)(at + Libc.ControlHeaderBytes);
            at += (control->Length + 7) & ~(nuint)7;
        }

        return 0;
    }

    /// <summary>Sets the socket options on a best-effort basis. The socket still works if the kernel rejects any of them.</summary>
    private void SetSocketOptions(int descriptor, bool isV6)
    {
        if (!Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoRcvBufForce, BufferBytes))
            Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoRcvBuf, BufferBytes);
        if (!Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoSndBufForce, BufferBytes))
            Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoSndBuf, BufferBytes);
        // The kernel reports twice the requested size.
        GrantedReceiveBufferBytes = Libc.GetSocketOption(descriptor, Libc.SolSocket, Libc.SoRcvBuf) / 2;
        if (isV6)
        {
            Libc.TrySetSocketOption(descriptor, Libc.SolIpv6, Libc.Ipv6V6Only, 1);
            Libc.TrySetSocketOption(descriptor, Libc.SolIpv6, Libc.Ipv6MtuDiscover, Libc.PmtuDiscProbe);
            Libc.TrySetSocketOption(descriptor, Libc.SolIpv6, Libc.Ipv6RecvErr, 1);
            Libc.TrySetSocketOption(descriptor, Libc.SolIpv6, Libc.Ipv6TrafficClass, Dscp << DscpShift);
        }
        else
        {
            Libc.TrySetSocketOption(descriptor, Libc.SolIp, Libc.IpMtuDiscover, Libc.PmtuDiscProbe);
            Libc.TrySetSocketOption(descriptor, Libc.SolIp, Libc.IpRecvErr, 1);
            Libc.TrySetSocketOption(descriptor, Libc.SolIp, Libc.IpTos, Dscp << DscpShift);
        }

        // Must follow the type of service, which also sets the priority.
        Libc.TrySetSocketOption(descriptor, Libc.SolSocket, Libc.SoPriority, Priority);
        Libc.TrySetSocketOption(descriptor, Libc.SolUdp, Libc.UdpGro, 1);
        HasSegmentationOffload = Libc.TrySetSocketOption(descriptor, Libc.SolUdp, Libc.UdpSegment, 0);
        SegmentationErrno = 0;
    }
}
