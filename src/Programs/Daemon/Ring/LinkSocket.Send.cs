using System.Runtime.InteropServices;
using Membership.Links;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>The send path of a link socket. Sends many datagrams to many peers with as few system calls as possible.</summary>
internal sealed unsafe partial class LinkSocket
{
    /// <summary>
    /// The maximum number of datagrams in one segmented (GSO) message. Every kernel that has UDP_MAX_SEGMENTS allows this many.
    /// </summary>
    public const int SegmentsMax = 64;

    /// <summary>The maximum size of one segmented message. It stays below 65535 bytes minus the IPv4 or IPv6 headers.</summary>
    public const int SegmentedMessageBytesMax = 65_000;

    /// <summary>The maximum number of messages in one sendmmsg call.</summary>
    private const int MessagesPerSendCallMax = 128;

    private const int SegmentControlBytes = 24;

    private Libc.BatchHeader* _headers;
    private Libc.IoVector* _vectors;
    private byte* _segmentControl;
    private int _queuedMessageCount;

    /// <summary>
    /// Sends datagrams of <paramref name="segmentBytes"/> bytes each (the last may be shorter) to each target. Datagrams that the kernel
    /// rejects are dropped and counted.
    /// </summary>
    public void Transmit(NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        if (!IsOpen || datagrams.IsEmpty) return;
        var segments = HasSegmentationOffload ? Math.Clamp(SegmentedMessageBytesMax / segmentBytes, 1, SegmentsMax) : 1;
        var messageBytes = segments * segmentBytes;
        SetSegmentSize(segmentBytes);
        fixed (byte* start = datagrams)
        {
            // Send each chunk to all peers before the next chunk, so that no peer waits behind a long burst to another peer.
            for (var offset = 0; offset < datagrams.Length; offset += messageBytes)
            {
                var length = Math.Min(messageBytes, datagrams.Length - offset);
                foreach (var position in targets)
                {
                    if (position == _selfPosition) continue;
                    if (_queuedMessageCount == MessagesPerSendCallMax) Flush(segmentBytes);
                    QueueMessage(
                        _addressBook.GetNativeAddress(position), _addressBook[position].SockaddrBytes, start + offset, length,
                        segmentBytes);
                }
            }

            Flush(segmentBytes);
        }
    }

    /// <summary>Sends datagrams to an explicit address, which need not be in this link's address book.</summary>
    public void SendTo(in SocketEndpoint target, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
        if (!IsOpen || !target.IsKnown) return;
        var name = stackalloc byte[Libc.AddressBytes];
        target.Write(new Span<byte>(name, Libc.AddressBytes));
        fixed (byte* start = datagrams)
        {
            for (var offset = 0; offset < datagrams.Length; offset += segmentBytes)
            {
                if (_queuedMessageCount == MessagesPerSendCallMax) Flush(segmentBytes);
                QueueMessage(name, target.SockaddrBytes, start + offset, Math.Min(segmentBytes, datagrams.Length - offset), segmentBytes);
            }

            Flush(segmentBytes);
        }
    }

    private void PrepareSending()
    {
        _headers = (Libc.BatchHeader*)NativeMemory.AllocZeroed((nuint)(MessagesPerSendCallMax * sizeof(Libc.BatchHeader)));
        _vectors = (Libc.IoVector*)NativeMemory.AllocZeroed((nuint)(MessagesPerSendCallMax * sizeof(Libc.IoVector)));
        _segmentControl = (byte*)NativeMemory.AllocZeroed(SegmentControlBytes);
        *(Libc.ControlHeader*)_segmentControl = new Libc.ControlHeader
        {
            Length = Libc.ControlHeaderBytes + sizeof(ushort),
            Level = Libc.SolUdp,
            Type = Libc.UdpSegment,
        };
        for (var i = 0; i < MessagesPerSendCallMax; i++)
        {
            _headers[i].Header.Vectors = _vectors + i;
            _headers[i].Header.VectorCount = 1;
        }
    }

    private void SetSegmentSize(int segmentBytes) => *(ushort*)(_segmentControl + Libc.ControlHeaderBytes) = (ushort)segmentBytes;

    private void QueueMessage(void* name, int nameLength, byte* bytes, int length, int segmentBytes)
    {
        ref var header = ref _headers[_queuedMessageCount].Header;
        _vectors[_queuedMessageCount] = new Libc.IoVector { Base = bytes, Length = (nuint)length };
        header.Name = name;
        header.NameLength = (uint)nameLength;
        var isSegmented = length > segmentBytes;
        header.Control = isSegmented ? _segmentControl : null;
        header.ControlLength = isSegmented ? SegmentControlBytes : 0u;
        _queuedMessageCount++;
    }

    private void Flush(int segmentBytes)
    {
        var end = _queuedMessageCount;
        var head = 0;
        var isRetry = false;
        while (head < end)
        {
            var sent = Libc.SendBatch(_descriptor, _headers + head, (uint)(end - head), Libc.MsgDontWait | Libc.MsgNoSignal);
            if (sent > 0)
            {
                Counters.SendCalls++;
                for (; sent > 0; sent--, head++) CountSent(head, segmentBytes);
                isRetry = false;
                continue;
            }

            var errno = Libc.Errno;
            if (errno == Libc.Eintr) continue;
            if (!isRetry && errno is not (Libc.Eagain or Libc.Enobufs))
            {
                isRetry = true; // The error may belong to an earlier datagram to another peer. This call cleared it, so retry once.
                continue;
            }

            isRetry = false;
            if (errno is Libc.Eio or Libc.Einval or Libc.Emsgsize && _vectors[head].Length > (nuint)segmentBytes)
                SendIndividually(head, segmentBytes, errno);
            else CountSendFailure(errno, CountSegments(head, segmentBytes));
            head++;
        }

        _queuedMessageCount = 0;
    }

    /// <summary>
    /// Sends each datagram of a rejected segmented message individually. Some interfaces do not support segmentation, and one oversized
    /// datagram fails the whole message.
    /// </summary>
    private void SendIndividually(int message, int segmentBytes, int reason)
    {
        ref var header = ref _headers[message].Header;
        var vector = _vectors[message];
        header.Control = null;
        header.ControlLength = 0;
        var start = (byte*)vector.Base;
        var rest = (int)vector.Length;
        for (var offset = 0; rest > 0; offset += segmentBytes, rest -= segmentBytes)
        {
            _vectors[message] = new Libc.IoVector { Base = start + offset, Length = (nuint)Math.Min(rest, segmentBytes) };
            if (Libc.SendBatch(_descriptor, _headers + message, 1, Libc.MsgDontWait | Libc.MsgNoSignal) == 1)
            {
                Counters.SendCalls++;
                CountSent(message, segmentBytes);
                if (offset == 0 && HasSegmentationOffload) DisableSegmentation(reason);
            }
            else
            {
                CountSendFailure(Libc.Errno, 1);
            }
        }
    }

    /// <summary>
    /// Disables segmentation offload. Called when a full-size datagram succeeds alone but failed in a segmented message, which rules out
    /// its size as the cause.
    /// </summary>
    private void DisableSegmentation(int errno)
    {
        HasSegmentationOffload = false;
        SegmentationErrno = errno;
    }

    private int CountSegments(int message, int segmentBytes) => ((int)_vectors[message].Length + segmentBytes - 1) / segmentBytes;

    private void CountSent(int message, int segmentBytes)
    {
        Counters.DatagramsSent += CountSegments(message, segmentBytes);
        Counters.BytesSent += (long)_vectors[message].Length;
    }

    private void CountSendFailure(int errno, int datagrams)
    {
        Counters.LastSendErrno = errno;
        switch (errno)
        {
            case Libc.Eagain or Libc.Enobufs: Counters.SendBufferFullDrops += datagrams; break;
            case Libc.Emsgsize: Counters.SendTooLongDrops += datagrams; break;
            case Libc.Enetunreach or Libc.Ehostunreach or Libc.Ehostdown or Libc.Enetdown or Libc.Eaddrnotavail:
                Counters.SendUnreachableDrops += datagrams;
                break;
            default: Counters.SendOtherErrorDrops += datagrams; break;
        }
    }
}
