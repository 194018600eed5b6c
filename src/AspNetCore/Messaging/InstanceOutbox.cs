using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Membership.Client;

namespace Membership.AspNetCore.Messaging;

/// <summary>Packs the messages of concurrent senders into one group message, and keeps their order. Thread-safe.</summary>
/// <remarks>A batch is sent from the end of the thread pool's queue, so it includes those of all senders that were ready to run.</remarks>
/// <param name="stream">Knows the largest message that the daemon accepts.</param>
/// <param name="send">Copies and sends a group message for the given deliveries. Must not throw.</param>
internal sealed class InstanceOutbox(GroupStream stream, Action<ReadOnlyMemory<byte>, ReadOnlySpan<PendingDelivery>> send)
    : IThreadPoolWorkItem
{
    private const int BatchBytesMax = 32 << 10;

    private static readonly byte[] BatchHeader = [.. new byte[sizeof(long)], InstanceMessageReader.BatchKind];

    private readonly Lock _gate = new();
    private readonly ArrayBufferWriter<byte> _batch = new();
    private readonly List<PendingDelivery> _batched = [];

    /// <summary>Adds the messages in a group message to an inbox. The rest of a malformed batch becomes an empty message.</summary>
    public static void Unpack(Member sender, ReadOnlySpan<byte> payload, InstanceInbox inbox)
    {
        if (!payload.StartsWith(BatchHeader))
        {
            inbox.Add(new InboxItem(sender, payload.ToArray()));
            return;
        }
        for (var rest = payload[BatchHeader.Length..]; !rest.IsEmpty;)
        {
            bool isWhole = BinaryPrimitives.TryReadUInt32LittleEndian(rest, out uint length) && length <= rest.Length - sizeof(uint);
            inbox.Add(new InboxItem(sender, isWhole ? rest.Slice(sizeof(uint), (int)length).ToArray() : []));
            rest = isWhole ? rest[(sizeof(uint) + (int)length)..] : [];
        }
    }

    /// <param name="expectsMore">False sends the message at once, unless a batch has begun.</param>
    public void Add(PendingDelivery delivery, ReadOnlyMemory<byte> message, bool expectsMore)
    {
        lock (_gate)
        {
            long room = Math.Min(BatchBytesMax, stream.MessageBytesMax) - BatchHeader.Length - sizeof(int);
            if (message.Length > room - _batch.WrittenCount) Flush();
            if (_batched.Count == 0 && (!expectsMore || message.Length > room))
            {
                send(message, [delivery]);
                return;
            }
            if (_batched.Count == 0) _batch.Write(BatchHeader);
            BinaryPrimitives.WriteInt32LittleEndian(_batch.GetSpan(sizeof(int)), message.Length);
            _batch.Advance(sizeof(int));
            _batch.Write(message.Span);
            _batched.Add(delivery);
            if (_batched.Count > 1) return;
        }
        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);
    }

    public void Flush()
    {
        lock (_gate)
        {
            if (_batched.Count == 0) return;
            send(_batch.WrittenMemory, CollectionsMarshal.AsSpan(_batched));
            _batch.ResetWrittenCount();
            _batched.Clear();
        }
    }

    void IThreadPoolWorkItem.Execute() => Flush();
}
