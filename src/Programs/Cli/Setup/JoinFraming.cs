using System.Buffers.Binary;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.Setup;

/// <summary>Sends and receives one JSON message, preceded by its length as a little-endian 32-bit integer.</summary>
internal static class JoinFraming
{
    public const int RequestBytesMax = 64 * 1024;

    /// <summary>Enough for the largest bundle and key file in base64.</summary>
    public const int ReplyBytesMax = 4 * 1024 * 1024;

    public static async Task WriteAsync<T>(Stream stream, T message, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        byte[] frame = [0, 0, 0, 0, .. JsonSerializer.SerializeToUtf8Bytes(message, type)];
        BinaryPrimitives.WriteInt32LittleEndian(frame, frame.Length - sizeof(int));
        await stream.WriteAsync(frame, cancellationToken);
    }

    /// <exception cref="IOException">The stream has ended, or the message is too large or malformed.</exception>
    public static async Task<T> ReadAsync<T>(Stream stream, int bytesMax, JsonTypeInfo<T> type, CancellationToken cancellationToken)
    {
        try
        {
            var header = new byte[sizeof(int)];
            await stream.ReadExactlyAsync(header, cancellationToken);
            var length = BinaryPrimitives.ReadUInt32LittleEndian(header);
            if (length > bytesMax) throw new IOException($"the message is larger than {bytesMax} bytes");
            var body = new byte[length];
            await stream.ReadExactlyAsync(body, cancellationToken);
            return JsonSerializer.Deserialize(body, type) ?? throw new IOException("the message is empty");
        }
        catch (EndOfStreamException error)
        {
            throw new IOException("the connection was closed", error);
        }
        catch (JsonException)
        {
            // The parser's own message could quote a secret.
            throw new IOException("the message is malformed");
        }
    }
}
