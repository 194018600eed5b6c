namespace Membership.KeeperContract;

/// <summary>Splits a stream into lines of at most <see cref="KeeperDirectory.LineBytesMax"/> bytes.</summary>
/// <remarks>Not thread-safe. The buffer grows to fit the longest line seen.</remarks>
public sealed class LineReader(Stream stream)
{
    /// <summary>Holds the messages about a few hundred resources, because those that are read together are handled together.</summary>
    private const int InitialBufferBytes = 64 * 1024;

    private byte[] _buffer = new byte[InitialBufferBytes];
    private int _start;
    private int _end;

    /// <summary>Whether a complete line has been received, so that <see cref="ReadAsync"/> returns without waiting.</summary>
    public bool HasLine => _buffer.AsSpan(_start, _end - _start).Contains((byte)'\n');

    /// <summary>Whether everything that was received has been returned. If not, the rest of the sender's write is on its way.</summary>
    public bool IsDrained => _start == _end;

    /// <summary>
    /// Returns the next line without its line feed, valid until the next call, or null at the end of the stream. Bytes after the last line
    /// feed are discarded.
    /// </summary>
    /// <exception cref="InvalidDataException">The line is too long. The reader cannot be used afterwards.</exception>
    public async ValueTask<ReadOnlyMemory<byte>?> ReadAsync(CancellationToken cancellationToken)
    {
        var searched = 0;
        while (true)
        {
            var found = _buffer.AsSpan(_start + searched, _end - _start - searched).IndexOf((byte)'\n');
            if (searched + found > KeeperDirectory.LineBytesMax) throw LineTooLongError();
            if (found >= 0)
            {
                var line = _buffer.AsMemory(_start, searched + found);
                _start += line.Length + 1;
                return line;
            }

            searched = _end - _start;
            if (searched > KeeperDirectory.LineBytesMax) throw LineTooLongError();
            EnsureBufferSpace();
            var read = await stream.ReadAsync(_buffer.AsMemory(_end), cancellationToken);
            if (read == 0) return null;
            _end += read;
        }
    }

    private static InvalidDataException LineTooLongError() => new($"a line is longer than {KeeperDirectory.LineBytesMax} bytes");

    private void EnsureBufferSpace()
    {
        if (_start == _end) (_start, _end) = (0, 0);
        if (_end < _buffer.Length) return;
        var target = _start > 0 ? _buffer : new byte[_buffer.Length * 2];
        _buffer.AsSpan(_start, _end - _start).CopyTo(target);
        (_buffer, _start, _end) = (target, 0, _end - _start);
    }
}
