using System.Buffers;
using System.Buffers.Binary;
using System.Net.Sockets;
using Google.Protobuf;

namespace Membership.Corosync.Cpg;

/// <summary>The client side of the daemon's fast-path socket (SessionOpened.lane in group.proto). Never blocks.</summary>
/// <remarks>Only synchronous calls are used. An asynchronous one would make a runtime thread wake up for every message.</remarks>
internal sealed class FramedSocket : IDisposable
{
    private const int LengthBytes = 4, InputBytes = 128 * 1024;

    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { Blocking = false };
    private ArrayBufferWriter<byte> _queued = new();
    private ArrayBufferWriter<byte> _sending = new();
    private int _sentBytes;
    private byte[] _input = new byte[InputBytes];
    private int _inputLength;
    private bool _isAccepted;

    public int Descriptor => (int)_socket.Handle;

    public int UnsentBytes => _queued.WrittenCount + _sending.WrittenCount - _sentBytes;

    public bool WantsToWrite => _isAccepted && UnsentBytes > 0;

    /// <exception cref="SocketException">The daemon is not listening.</exception>
    public void Connect(string path, ReadOnlySpan<byte> ticket)
    {
        _socket.Connect(new UnixDomainSocketEndPoint(path));
        _socket.Send(ticket);
    }

    public void Enqueue(IMessage request)
    {
        var size = request.CalculateSize();
        var frame = _queued.GetSpan(LengthBytes + size);
        BinaryPrimitives.WriteInt32LittleEndian(frame, size);
        request.WriteTo(frame.Slice(LengthBytes, size));
        _queued.Advance(LengthBytes + size);
    }

    /// <summary>Writes as much as the socket takes. Returns false if the connection is broken.</summary>
    public bool TryFlush()
    {
        while (WantsToWrite)
        {
            if (_sentBytes == _sending.WrittenCount)
            {
                _sending.ResetWrittenCount();
                (_sending, _queued, _sentBytes) = (_queued, _sending, 0);
            }

            _sentBytes += _socket.Send(_sending.WrittenSpan[_sentBytes..], SocketFlags.None, out var error);
            if (error != SocketError.Success) return error == SocketError.WouldBlock;
        }

        return true;
    }

    /// <summary>Reads once, and passes on each complete frame. Returns false if the connection has ended.</summary>
    public bool TryReceive(Action<ReadOnlySpan<byte>> onFrame)
    {
        if (_inputLength == _input.Length) Array.Resize(ref _input, 2 * _input.Length);
        var count = _socket.Receive(_input.AsSpan(_inputLength), SocketFlags.None, out var error);
        if (count == 0) return error == SocketError.WouldBlock;
        var rest = _input.AsSpan(0, _inputLength + count)[(_isAccepted ? 0 : 1)..];   // The first byte acknowledges the ticket.
        _isAccepted = true;
        while (BinaryPrimitives.TryReadInt32LittleEndian(rest, out var size) && rest.Length - LengthBytes >= size)
        {
            onFrame(rest.Slice(LengthBytes, size));
            rest = rest[(LengthBytes + size)..];
        }

        rest.CopyTo(_input);
        _inputLength = rest.Length;
        return true;
    }

    public void Dispose() => _socket.Dispose();
}
