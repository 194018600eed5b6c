namespace Membership.Client.Replicas;

/// <summary>A stream that cannot seek, and whose disposal does nothing.</summary>
internal abstract class SnapshotStream : Stream
{
    public override bool CanSeek => false;

    public override bool CanWrite => !CanRead;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => throw new NotSupportedException(); set => throw new NotSupportedException(); }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    // A part of a snapshot is of no use to its reader, so only full chunks are sent.
    public override void Flush()
    {
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected static IOException CreateInterruption() => new("The transfer of the replicated state was interrupted.");
}

/// <summary>Cuts the output of <c>Save</c> into chunks. A write waits while the receiver has no room.</summary>
internal abstract class SnapshotWriteStream : SnapshotStream
{
    private byte[] _chunk = GC.AllocateUninitializedArray<byte>(ReplicaLimits.ChunkBytes);
    private int _length;

    public override bool CanRead => false;

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void WriteByte(byte value) => Write(new ReadOnlySpan<byte>(in value));

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!(buffer = buffer[Fill(buffer)..]).IsEmpty)
        {
            WaitForRoomAsync(CancellationToken.None).GetAwaiter().GetResult();
            SendChunk();
        }
    }

    public override Task WriteAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        WriteAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override async ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        while (!(buffer = buffer[Fill(buffer.Span)..]).IsEmpty)
        {
            await WaitForRoomAsync(cancellationToken).ConfigureAwait(false);
            SendChunk();
        }
    }

    /// <summary>Sends the rest, and then the empty chunk that ends the snapshot.</summary>
    public async Task CompleteAsync()
    {
        for (int left = _length > 0 ? 2 : 1; left > 0; left--)
        {
            await WaitForRoomAsync(CancellationToken.None).ConfigureAwait(false);
            SendChunk();
        }
    }

    protected abstract Task WaitForRoomAsync(CancellationToken cancellationToken);

    /// <summary>Takes a chunk, which never changes.</summary>
    protected abstract void Send(ReadOnlyMemory<byte> chunk);

    private int Fill(ReadOnlySpan<byte> source)
    {
        int count = Math.Min(source.Length, _chunk.Length - _length);
        source[..count].CopyTo(_chunk.AsSpan(_length));
        _length += count;
        return count;
    }

    private void SendChunk()
    {
        Send(_chunk.AsMemory(0, _length));
        (_chunk, _length) = (GC.AllocateUninitializedArray<byte>(ReplicaLimits.ChunkBytes), 0);
    }
}

/// <summary>Passes the chunks of a snapshot to <c>LoadAsync</c> as they arrive.</summary>
internal abstract class SnapshotReadStream : SnapshotStream
{
    private ReadOnlyMemory<byte> _chunk;
    private bool _hasEnded;

    public override bool CanRead => true;

    private bool NeedsChunk => _chunk.IsEmpty && !_hasEnded;

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override int ReadByte()
    {
        byte value = 0;
        return Read(new Span<byte>(ref value)) == 0 ? -1 : value;
    }

    public override int Read(Span<byte> buffer)
    {
        if (NeedsChunk)
        {
            WaitForChunkAsync(CancellationToken.None).GetAwaiter().GetResult();
            _chunk = TakeChunk();
            _hasEnded = _chunk.IsEmpty;
        }
        int count = Math.Min(buffer.Length, _chunk.Length);
        _chunk.Span[..count].CopyTo(buffer);
        _chunk = _chunk[count..];
        return count;
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (NeedsChunk) await WaitForChunkAsync(cancellationToken).ConfigureAwait(false);
        return Read(buffer.Span);
    }

    /// <summary>Completes once <see cref="TakeChunk"/> needs no wait. May be called again before that.</summary>
    protected abstract Task WaitForChunkAsync(CancellationToken cancellationToken);

    /// <summary>Returns the next chunk. An empty one is the last.</summary>
    protected abstract ReadOnlyMemory<byte> TakeChunk();
}
