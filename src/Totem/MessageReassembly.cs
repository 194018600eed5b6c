using System.Buffers;

namespace Membership.Totem;

/// <summary>Reassembles the fragmented messages of one sender. Only complete messages are returned.</summary>
/// <remarks>The buffer grows with the bytes received, not with the announced length, and a message is limited to <c>bytesMax</c>.</remarks>
internal sealed class MessageReassembly(int bytesMax)
{
    /// <summary>
    /// The largest buffer that is retained for the next message. Regrowing the buffer for each message would copy the message twice.
    /// </summary>
    private const int RetainedBufferBytesMax = 128 * 1024;

    private byte[] _buffer = [];
    private int _length;
    private uint _totalMessageBytes;
    private ulong _messageCounter;
    private ushort _nextFragmentIndex;

    /// <summary>The message that <see cref="AddFragment"/> completed; valid until the next call.</summary>
    public ReadOnlySpan<byte> CompletedMessage => _buffer.AsSpan(0, _length);

    /// <summary>
    /// Adds a fragment and returns true if it completes its message. An out-of-sequence fragment is dropped together with the partial
    /// message.
    /// </summary>
    public bool AddFragment(ulong counter, in MessagePiece piece)
    {
        if (piece.IsFirst)
        {
            Reset();
            if (piece.TotalMessageBytes > bytesMax) return false;
            (_messageCounter, _totalMessageBytes) = (counter, piece.TotalMessageBytes);
        }
        else if (_totalMessageBytes == 0 || counter != _messageCounter || piece.FragmentIndex != _nextFragmentIndex)
        {
            Reset();
            return false;
        }

        if (_length + piece.Payload.Length > _totalMessageBytes)
        {
            Reset();
            return false;
        }

        EnsureCapacity(_length + piece.Payload.Length);
        piece.Payload.CopyTo(_buffer.AsSpan(_length));
        _length += piece.Payload.Length;
        _nextFragmentIndex++;
        if (!piece.IsLast) return false;
        var isComplete = _length == _totalMessageBytes;
        if (!isComplete) Reset();
        _totalMessageBytes = 0;
        return isComplete;
    }

    /// <summary>Discards the current message and returns an oversized buffer to the pool.</summary>
    public void Reset()
    {
        if (_buffer.Length > RetainedBufferBytesMax)
        {
            ArrayPool<byte>.Shared.Return(_buffer);
            _buffer = [];
        }

        _length = 0;
        _totalMessageBytes = 0;
        _nextFragmentIndex = 0;
    }

    private void EnsureCapacity(int length)
    {
        if (length <= _buffer.Length) return;
        var larger = ArrayPool<byte>.Shared.Rent(
            (int)Math.Min(Math.Max(length, _buffer.Length * 2L), Math.Max(_totalMessageBytes, (uint)length)));
        _buffer.AsSpan(0, _length).CopyTo(larger);
        if (_buffer.Length > 0) ArrayPool<byte>.Shared.Return(_buffer);
        _buffer = larger;
    }
}
