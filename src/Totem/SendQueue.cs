using System.Buffers.Binary;

namespace Membership.Totem;

/// <summary>Queues local messages until the token arrives, and packs them into frames.</summary>
/// <remarks>
/// The queue holds at most <c>bytesMax</c> bytes, except that an empty queue accepts any single message. Payloads are copied into reusable
/// chunks.
/// </remarks>
internal sealed class SendQueue(int bytesMax)
{
    private const int WholeMessageHeaderBytes = 4;
    private const int ChunkBytes = 256 * 1024;
    private const int SpareChunksMax = 8;

    private readonly int _chunkBytes = Math.Min(ChunkBytes, bytesMax);
    private readonly Stack<Chunk> _spareChunks = new();
    private Chunk _currentChunk = new(Math.Min(ChunkBytes, bytesMax));
    private Message[] _messages = new Message[64];
    private int _head;
    private int _count;

    /// <summary>The number of payload bytes not yet packed into a frame.</summary>
    public int QueuedBytes { get; private set; }

    public bool IsEmpty => _count == 0;

    public int Count => _count;

    /// <summary>The counter of the first queued message, or 0 if the queue is empty.</summary>
    public ulong FirstMessageCounter => _count == 0 ? 0 : _messages[_head].Counter;

    /// <summary>Appends a copy of a message. Returns false if the queue is full.</summary>
    public bool TryAdd(ulong counter, DeliveryLevel level, byte service, ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
    {
        var length = header.Length + payload.Length;
        if (_count > 0 && QueuedBytes + length > bytesMax) return false;
        if (_count == _messages.Length) Grow();
        var chunk = GetChunkFor(length);
        header.CopyTo(chunk.Bytes.AsSpan(chunk.UsedBytes));
        payload.CopyTo(chunk.Bytes.AsSpan(chunk.UsedBytes + header.Length));
        _messages[(_head + _count) & (_messages.Length - 1)] = new Message(counter, level, service, chunk, chunk.UsedBytes, length);
        chunk.UsedBytes += length;
        chunk.MessageCount++;
        _count++;
        QueuedBytes += length;
        return true;
    }

    /// <summary>
    /// Packs queued messages into a frame body and returns its length. If more data is queued, pads the body so that the frames of a burst
    /// have equal size. Also outputs the first piece's counter and whether the frame completes a safe message.
    /// </summary>
    public int PackIntoFrame(Span<byte> body, out ulong firstCounter, out bool isSafe)
    {
        firstCounter = FirstMessageCounter;
        isSafe = false;
        var length = 0;
        while (_count > 0)
        {
            ref var message = ref _messages[_head];
            var rest = message.Length - message.SentBytes;
            var space = body.Length - length;
            var isWhole = message.SentBytes == 0 && rest + WholeMessageHeaderBytes <= space;
            if (!isWhole && space < Math.Max(body.Length / 8, DataFrame.PieceHeaderBytesMax + 1)) break;
            length += isWhole ? WriteWholeMessage(ref message, body[length..]) : WriteFragment(ref message, body[length..], rest);
            if (message.SentBytes < message.Length) break;
            isSafe |= message.Level == DeliveryLevel.Safe;
            Pop();
        }

        if (_count == 0 || length == body.Length) return length;
        body[length..].Clear();
        body[length] = MessagePiece.PaddingFlag;
        return body.Length;
    }

    /// <summary>
    /// Restarts the first message from its beginning, because the ring that ordered its earlier fragments ended before the last one was
    /// sent.
    /// </summary>
    public void RestartFirstMessage()
    {
        if (_count == 0) return;
        ref var message = ref _messages[_head];
        QueuedBytes += message.SentBytes;
        message.SentBytes = 0;
        message.NextFragmentIndex = 0;
    }

    private int WriteWholeMessage(ref Message message, Span<byte> space)
    {
        space[0] = (byte)(MessagePiece.FirstFlag | MessagePiece.LastFlag | LevelFlag(message.Level));
        space[1] = message.Service;
        BinaryPrimitives.WriteUInt16LittleEndian(space[2..], (ushort)message.Length);
        message.Payload.CopyTo(space[WholeMessageHeaderBytes..]);
        message.SentBytes = message.Length;
        QueuedBytes -= message.Length;
        return WholeMessageHeaderBytes + message.Length;
    }

    private int WriteFragment(ref Message message, Span<byte> space, int rest)
    {
        var isFirst = message.SentBytes == 0;
        var header = isFirst ? 10 : 6;
        var size = Math.Min(Math.Min(rest, space.Length - header), ushort.MaxValue);

        // A message is also fragmented if it merely exceeds the space left in this frame. Its last fragment is never empty.
        var isLast = size == rest;
        space[0] = (byte)((isFirst ? MessagePiece.FirstFlag : 0) | (isLast ? MessagePiece.LastFlag : 0) | LevelFlag(message.Level));
        space[1] = message.Service;
        BinaryPrimitives.WriteUInt16LittleEndian(space[2..], (ushort)size);
        BinaryPrimitives.WriteUInt16LittleEndian(space[4..], message.NextFragmentIndex++);
        if (isFirst) BinaryPrimitives.WriteUInt32LittleEndian(space[6..], (uint)message.Length);
        message.Payload.Slice(message.SentBytes, size).CopyTo(space[header..]);
        message.SentBytes += size;
        QueuedBytes -= size;
        return header + size;
    }

    private static int LevelFlag(DeliveryLevel level) => level == DeliveryLevel.Safe ? MessagePiece.SafeFlag : 0;

    private void Pop()
    {
        ref var message = ref _messages[_head];
        if (--message.Chunk.MessageCount == 0) RecycleChunk(message.Chunk);
        message = default;
        _head = (_head + 1) & (_messages.Length - 1);
        _count--;
    }

    /// <summary>Returns a chunk with space for a payload. A payload larger than the chunk size gets a dedicated chunk.</summary>
    private Chunk GetChunkFor(int bytes)
    {
        if (_currentChunk.UsedBytes + bytes <= _currentChunk.Bytes.Length) return _currentChunk;
        if (bytes > _chunkBytes) return new Chunk(bytes);
        return _currentChunk = _spareChunks.TryPop(out var spare) ? spare : new Chunk(_chunkBytes);
    }

    private void RecycleChunk(Chunk chunk)
    {
        chunk.UsedBytes = 0;
        if (chunk != _currentChunk && chunk.Bytes.Length == _chunkBytes && _spareChunks.Count < SpareChunksMax) _spareChunks.Push(chunk);
    }

    private void Grow()
    {
        var larger = new Message[_messages.Length * 2];
        for (var i = 0; i < _count; i++) larger[i] = _messages[(_head + i) & (_messages.Length - 1)];
        _messages = larger;
        _head = 0;
    }

    private sealed class Chunk(int bytes)
    {
        public readonly byte[] Bytes = GC.AllocateUninitializedArray<byte>(bytes);
        public int UsedBytes;
        public int MessageCount;
    }

    private struct Message(ulong counter, DeliveryLevel level, byte service, Chunk chunk, int offset, int length)
    {
        public readonly ulong Counter = counter;
        public readonly DeliveryLevel Level = level;
        public readonly byte Service = service;
        public readonly Chunk Chunk = chunk;
        public readonly int Length = length;
        public int SentBytes;
        public ushort NextFragmentIndex;

        public readonly ReadOnlySpan<byte> Payload => Chunk.Bytes.AsSpan(offset, Length);
    }
}
