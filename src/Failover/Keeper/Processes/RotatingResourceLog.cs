using System.Buffers;
using System.Globalization;
using System.Text;

namespace Membership.Keeper.Processes;

/// <summary>Writes one resource's output to a log file with a timestamp on each line, rotating between two files.</summary>
/// <remarks>
/// Not thread-safe. If a write fails, lines are lost and the resource is not blocked. When a resource floods the log, only the first and
/// last lines are kept, because logging output costs more than reading it.
/// </remarks>
internal sealed class RotatingResourceLog(string path, TimeProvider time) : IDisposable
{
    /// <summary>The maximum size of each of the two log files in bytes.</summary>
    public const int FileBytesMax = 1 << 20;

    /// <summary>The maximum line length in bytes. Longer lines are split.</summary>
    public const int LineBytesMax = 4096;

    /// <summary>The number of bytes logged per <see cref="RateLimitWindow"/>. Beyond that, only the tail of the output is kept.</summary>
    public const int RateLimitBytes = FileBytesMax / 2;

    private static readonly TimeSpan RateLimitWindow = TimeSpan.FromSeconds(10);

    private readonly byte[] _line = new byte[LineBytesMax];
    private readonly byte[] _lastLine = new byte[LineBytesMax];
    private readonly byte[] _suppressedTail = new byte[LineBytesMax];   // The tail of the suppressed output.
    private int _tailLength;
    private long _suppressedBytes;
    private long _bytesInWindow;       // Bytes written since the rate-limit window began.
    private long _windowStart = time.GetTimestamp();
    private int _lastLineLength;
    private readonly ArrayBufferWriter<byte> _pending = new();
    private int _lineLength;
    private bool _isLineCut;   // The current line continues one that was too long.
    private FileStream? _file;

    /// <summary>
    /// Rewrites each line before it is logged. With a filter, lines that are too long or incomplete are omitted, because the filter could
    /// not recognize a secret that is cut in two.
    /// </summary>
    public Func<string, string>? LineFilter { get; set; }

    /// <summary>The last non-blank line of output, or an empty string if there was none.</summary>
    public string LastLine
    {
        get
        {
            WriteSuppressedTail();
            return ProgramOutput.Sanitize(Encoding.UTF8.GetString(_lastLine.AsSpan(0, _lastLineLength)).Trim());
        }
    }

    /// <summary>
    /// Whether output was suppressed and its tail is not yet written. <see cref="WriteSuppressedTail"/> writes it when the resource pauses.
    /// </summary>
    public bool HasSuppressedOutput => _suppressedBytes > 0;

    public void ForgetLastLine() => _lastLineLength = 0;

    /// <summary>Appends a chunk of output of any size.</summary>
    public void AppendOutput(ReadOnlySpan<byte> printed)
    {
        if (time.GetElapsedTime(_windowStart) >= RateLimitWindow) (_windowStart, _bytesInWindow) = (time.GetTimestamp(), 0);
        if (_bytesInWindow >= RateLimitBytes)
        {
            Suppress(printed);
            return;
        }

        WriteSuppressedTail();
        AppendLines(printed);
    }

    /// <summary>Logs how many bytes were suppressed, followed by the last lines of the suppressed output.</summary>
    public void WriteSuppressedTail()
    {
        if (!HasSuppressedOutput) return;
        var end = _suppressedTail.AsSpan(0, _tailLength);
        var isComplete = _suppressedBytes == _tailLength;
        var first = isComplete ? 0 : end.IndexOf((byte)'\n') + 1;   // Skip the first line, which is incomplete.
        var suppressed = _suppressedBytes - _tailLength + first;
        (_suppressedBytes, _tailLength) = (0, 0);
        if (suppressed > 0)
        {
            if (LineFilter is not null) (_lineLength, _isLineCut) = (0, false);
            if (_lineLength > 0) AppendLines("\n"u8);
            AppendLines(Encoding.ASCII.GetBytes(
                $"membership-keeper: {suppressed} bytes of output were suppressed because the resource printed more than {RateLimitBytes} "
                + $"bytes within {RateLimitWindow.TotalSeconds} s\n"));
        }

        AppendLines(end[first..]);
    }

    private void Suppress(ReadOnlySpan<byte> printed)
    {
        _suppressedBytes += printed.Length;
        var kept = Math.Min(_tailLength, LineBytesMax - Math.Min(printed.Length, LineBytesMax));
        _suppressedTail.AsSpan(_tailLength - kept, kept).CopyTo(_suppressedTail);
        var added = printed[^Math.Min(printed.Length, LineBytesMax)..];
        added.CopyTo(_suppressedTail.AsSpan(kept));
        _tailLength = kept + added.Length;
    }

    private void AppendLines(ReadOnlySpan<byte> printed)
    {
        var stamp = Encoding.ASCII.GetBytes(time.GetUtcNow().ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z '", CultureInfo.InvariantCulture));
        while (!printed.IsEmpty)
        {
            var chunk = printed[..Math.Min(printed.Length, LineBytesMax - _lineLength)];
            var end = chunk.IndexOf((byte)'\n');
            var part = end < 0 ? chunk : chunk[..end];
            part.CopyTo(_line.AsSpan(_lineLength));
            _lineLength += part.Length;
            printed = printed[(end < 0 ? part.Length : end + 1)..];
            if (end >= 0 || _lineLength == LineBytesMax) EndLine(stamp);
        }

        WritePending();
    }

    /// <summary>Writes any pending output, terminating an unfinished line.</summary>
    public void Flush()
    {
        WriteSuppressedTail();
        if (_lineLength > 0) AppendLines("\n"u8);
        _isLineCut = false;
    }

    public void Dispose() => _file?.Dispose();

    private void EndLine(ReadOnlySpan<byte> stamp)
    {
        var line = _line.AsSpan(0, _lineLength);
        (var wasCut, _isLineCut, _lineLength) = (_isLineCut, line.Length == LineBytesMax, 0);
        if (LineFilter is not null)
        {
            if (wasCut) return;
            line = Encoding.UTF8.GetBytes(
                _isLineCut
                    ? $"membership-keeper: a line of {LineBytesMax} bytes or more was omitted"
                    : LineFilter(Encoding.UTF8.GetString(line)));
            line = line[..Math.Min(line.Length, LineBytesMax)];
        }

        if (line.ContainsAnyExcept(" \t\r"u8))
        {
            line.CopyTo(_lastLine);
            _lastLineLength = line.Length;
        }

        _pending.Write(stamp);
        _pending.Write(line);
        _pending.Write("\n"u8);
    }

    private void WritePending()
    {
        if (_pending.WrittenCount == 0) return;
        _bytesInWindow += _pending.WrittenCount;
        try
        {
            _file ??= Open();
            if (_file.Length + _pending.WrittenCount > FileBytesMax) Rotate();
            _file.Write(_pending.WrittenSpan);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            _file?.Dispose();
            _file = null;
        }

        _pending.ResetWrittenCount();
    }

    private void Rotate()
    {
        _file?.Dispose();
        _file = null;
        File.Move(path, path + ".1", overwrite: true);
        _file = Open();
    }

    private FileStream Open() => new(path, new FileStreamOptions
    {
        Mode = FileMode.Append,
        Access = FileAccess.Write,
        Share = FileShare.ReadWrite | FileShare.Delete,
        BufferSize = 0,
        UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
    });
}
