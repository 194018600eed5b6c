using System.Threading.Channels;
using Grpc.Core;

namespace Membership.Grpc;

/// <summary>
/// Writes gRPC streams efficiently: messages that are ready together are batched, and the batch is flushed as soon as no more are ready.
/// </summary>
public static class StreamWriterExtensions
{
    private static readonly WriteOptions MoreFollows = new(WriteFlags.BufferHint);

    /// <summary>Writes all messages from a channel to the stream until the channel is completed.</summary>
    /// <remarks>Messages are flushed when the channel is empty, and at least every 32 kB. Cancellation ends the call.</remarks>
    public static async Task WriteAllAsync<T>(
        this IAsyncStreamWriter<T> writer, ChannelReader<T> source, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(writer);
        ArgumentNullException.ThrowIfNull(source);
        while (await source.WaitToReadAsync(cancellationToken).ConfigureAwait(false))
        {
            if (!source.TryRead(out var message)) continue;
            while (source.TryRead(out var next))
            {
                writer.WriteOptions = MoreFollows;
                await writer.WriteAsync(message, cancellationToken).ConfigureAwait(false);
                message = next;
            }
            writer.WriteOptions = WriteOptions.Default;
            await writer.WriteAsync(message, cancellationToken).ConfigureAwait(false);
        }
    }
}
