using System.Buffers;
using System.Globalization;

namespace Membership.Keeper.HealthChecks;

/// <summary>Reads the status code of an HTTP/1.x response with a buffer of fixed size, whatever the server sends.</summary>
internal static class HttpResponseReader
{
    /// <summary>The limit for all headers together, and separately for the part of the body that is read.</summary>
    public const int BytesMax = 64 * 1024;

    /// <summary>The length of <c>HTTP/1.1 200</c>.</summary>
    private const int StatusEnd = 12;

    private const int SwitchingProtocols = 101;

    private static readonly TimeSpan BodyWait = TimeSpan.FromMilliseconds(100);

    /// <summary>Returns the status code of the final response, and whether its body has the expected text, if any.</summary>
    /// <exception cref="IOException">The connection failed, or the response is not HTTP or has oversized headers.</exception>
    public static async Task<(int Status, bool HasText)> ReadAsync(
        Stream stream, byte[] expected, TimeProvider time, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(BytesMax);
        try
        {
            var (status, bodyLength) = await ReadHeadersAsync(stream, buffer.AsMemory(0, BytesMax), cancellationToken);
            var hasText = await FindAsync(stream, buffer.AsMemory(0, BytesMax), bodyLength, expected, cancellationToken);
            await DiscardBodyAsync(stream, buffer.AsMemory(0, BytesMax), time, cancellationToken);
            return (status, hasText);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    private static async Task<bool> FindAsync(
        Stream stream, Memory<byte> buffer, int length, byte[] expected, CancellationToken cancellationToken)
    {
        while (buffer.Span[..length].IndexOf(expected) < 0)
        {
            var read = length < buffer.Length ? await stream.ReadAsync(buffer[length..], cancellationToken) : 0;
            if (read == 0) return false;
            length += read;
        }

        return true;
    }

    /// <summary>Leaves the part of the body that has already arrived at the start of the buffer.</summary>
    private static async Task<(int Status, int BodyLength)> ReadHeadersAsync(
        Stream stream, Memory<byte> buffer, CancellationToken cancellationToken)
    {
        var (responseStart, lineStart, length) = (0, 0, 0);
        while (length < buffer.Length)
        {
            var read = await stream.ReadAsync(buffer[length..], cancellationToken);
            if (read == 0) throw new IOException($"the server closed the connection {(length == 0 ? "without a" : "during its")} response");
            for (var end = length + read; length < end; length++)
            {
                if (buffer.Span[length] != '\n') continue;
                var status = ParseStatusLine(buffer.Span[responseStart..length]);
                var isEndOfHeaders = buffer.Span[lineStart..length] is [] or [(byte)'\r'];
                lineStart = length + 1;
                if (!isEndOfHeaders) continue;
                if (status is >= 200 or SwitchingProtocols)
                {
                    buffer[lineStart..end].CopyTo(buffer);
                    return (status, end - lineStart);
                }

                responseStart = lineStart;   // An interim response, such as 103 Early Hints.
            }
        }

        throw new IOException($"the response headers exceed {BytesMax / 1024} KiB");
    }

    private static int ParseStatusLine(ReadOnlySpan<byte> response) =>
        response.Length >= StatusEnd && response.StartsWith("HTTP/1."u8) && response[StatusEnd - 4] == ' '
        && response[StatusEnd..] is [] or [(byte)' ' or (byte)'\r' or (byte)'\n', ..]
        && int.TryParse(response[(StatusEnd - 3)..StatusEnd], NumberStyles.None, CultureInfo.InvariantCulture, out var status)
        && status >= 100
            ? status
            : throw new IOException("the response is not HTTP/1.x");

    /// <summary>Lets the server finish a short body. It would otherwise log a broken connection for every check.</summary>
    private static async Task DiscardBodyAsync(Stream stream, Memory<byte> buffer, TimeProvider time, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(BodyWait, time);
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            _ = await stream.ReadAtLeastAsync(buffer, buffer.Length, throwOnEndOfStream: false, wait.Token);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The status code alone decides the result.
        }
    }
}
