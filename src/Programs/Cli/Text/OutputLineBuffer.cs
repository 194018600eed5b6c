using System.Buffers;
using System.Text;
using System.Text.Json;
using Membership.Text;

namespace Membership.Cli.Text;

/// <summary>
/// Buffers lines of text or JSON and writes them in large batches. Designed for hundreds of thousands of lines per second.
/// </summary>
/// <remarks>The caller must flush whenever its input is idle, so that no line is delayed.</remarks>
internal sealed class OutputLineBuffer : IDisposable
{
    /// <summary>The buffer size in bytes at which the caller should flush, even if more input is ready.</summary>
    public const int FlushThresholdBytes = 64 * 1024;

    private readonly Stream _output;
    private readonly ArrayBufferWriter<byte> _bytes = new(FlushThresholdBytes + 4096);
    private readonly Utf8JsonWriter _json;

    /// <summary>Creates a buffer that writes to <paramref name="output"/>.</summary>
    public OutputLineBuffer(Stream output)
    {
        _output = output;
        _json = new Utf8JsonWriter(_bytes, JsonText.Options);
    }

    /// <summary>True if the buffer has reached <see cref="FlushThresholdBytes"/> and should be flushed.</summary>
    public bool IsFull => _bytes.WrittenCount >= FlushThresholdBytes;

    /// <summary>Adds a line of JSON.</summary>
    public void AddJsonLine(IJsonDocument document)
    {
        JsonSerializer.Serialize(_json, document, document.TypeInfo);
        _json.Reset();
        _bytes.Write("\n"u8);
    }

    /// <summary>Adds a line of text, escaped for the terminal.</summary>
    public void AddTextLine(string line) => _bytes.Write(Encoding.UTF8.GetBytes(Escape.ForTerminal(line) + "\n"));

    /// <summary>Writes the buffered lines to the output.</summary>
    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        if (_bytes.WrittenCount == 0)
            return;
        var collected = _bytes.WrittenMemory;
        _bytes.ResetWrittenCount(); // Safe because no lines are added until the write completes.
        await _output.WriteAsync(collected, cancellationToken);
        await _output.FlushAsync(cancellationToken);
    }

    public void Dispose() => _json.Dispose();
}
