using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Daemon.Ring;

/// <summary>
/// Native memory for one batch of received datagrams. All links of a node share it, because only one link is read at a time.
/// </summary>
internal sealed unsafe class ReceiveBuffers : IDisposable
{
    /// <summary>
    /// The maximum number of messages per recvmmsg call. Each message can hold up to 64 KiB of datagrams that the kernel coalesced.
    /// </summary>
    public const int Capacity = 16;

    /// <summary>The buffer size for one message, which exceeds the largest possible UDP payload.</summary>
    public const int MessageBytes = 64 * 1024;

    private const int ControlBytes = 64;
    private const int SourceAddressBytes = 32;

    private readonly byte* _memory;
    private readonly byte* _sourceAddresses;
    private readonly byte* _controls;
    private readonly Libc.IoVector* _vectors;
    private readonly Libc.BatchHeader* _headers;

    public ReceiveBuffers()
    {
        _memory = (byte*)NativeMemory.AlignedAlloc(Capacity * MessageBytes, 4096);
        _sourceAddresses = (byte*)NativeMemory.AllocZeroed(Capacity * SourceAddressBytes);
        _controls = (byte*)NativeMemory.AllocZeroed(Capacity * ControlBytes);
        _vectors = (Libc.IoVector*)NativeMemory.AllocZeroed((nuint)(Capacity * sizeof(Libc.IoVector)));
        _headers = (Libc.BatchHeader*)NativeMemory.AllocZeroed((nuint)(Capacity * sizeof(Libc.BatchHeader)));
        for (var i = 0; i < Capacity; i++)
        {
            _vectors[i] = new Libc.IoVector { Base = _memory + (i * MessageBytes), Length = MessageBytes };
            _headers[i].Header.Vectors = _vectors + i;
            _headers[i].Header.VectorCount = 1;
            _headers[i].Header.Name = _sourceAddresses + (i * SourceAddressBytes);
            _headers[i].Header.Control = _controls + (i * ControlBytes);
        }
    }

    /// <summary>
    /// Receives the queued messages without blocking and returns their count. A negative result means that nothing was received, with the
    /// reason in errno.
    /// </summary>
    public int Receive(int descriptor)
    {
        for (var i = 0; i < Capacity; i++)
        {
            _headers[i].Header.NameLength = SourceAddressBytes;
            _headers[i].Header.ControlLength = ControlBytes;
            _headers[i].Header.Flags = 0;
        }

        return Libc.ReceiveBatch(descriptor, _headers, Capacity, Libc.MsgDontWait, null);
    }

    /// <summary>
    /// Returns the bytes of one received message, which is a single datagram or several datagrams of <see cref="GetSegmentSize"/> bytes
    /// each.
    /// </summary>
    public ReadOnlySpan<byte> GetMessageBytes(int message) => new(_memory + (message * MessageBytes), (int)_headers[message].Length);

    /// <summary>Returns true if the message did not fit into its buffer and is therefore unusable.</summary>
    public bool IsTruncated(int message) => (_headers[message].Header.Flags & Libc.MsgTrunc) != 0;

    /// <summary>Reads the source address of a message. Returns false if it is not an IPv4 or IPv6 address.</summary>
    public bool TryGetSource(int message, out SocketEndpoint source) =>
        SocketEndpoint.TryRead(
            new ReadOnlySpan<byte>(
                _sourceAddresses + (message * SourceAddressBytes), (int)Math.Min(_headers[message].Header.NameLength, SourceAddressBytes)),
            out source);

    /// <summary>
    /// Returns the size of each datagram in a message (the last may be shorter). This is the size that UDP_GRO reported, or else the size
    /// of the whole message.
    /// </summary>
    public int GetSegmentSize(int message)
    {
        ref var header = ref _headers[message].Header;
        var messageBytes = Math.Max((int)_headers[message].Length, 1);
        var at = (byte*)header.Control;
        var end = at + header.ControlLength;
        while (at + Libc.ControlHeaderBytes <= end)
        {
            var control = (Libc.ControlHeader*)at;
            if (control->Length < Libc.ControlHeaderBytes || at + control->Length > end) break;
            if (control->Level == Libc.SolUdp && control->Type == Libc.UdpGro && control->Length >= Libc.ControlHeaderBytes + sizeof(int))
            {
                var size = *(int*)(at + Libc.ControlHeaderBytes);
                return size > 0 && size < messageBytes ? size : messageBytes;
            }

            at += (control->Length + 7) & ~(nuint)7;
        }

        return messageBytes;
    }

    public void Dispose()
    {
        NativeMemory.AlignedFree(_memory);
        NativeMemory.Free(_sourceAddresses);
        NativeMemory.Free(_controls);
        NativeMemory.Free(_vectors);
        NativeMemory.Free(_headers);
    }
}
