using System.Buffers;
using System.Text;
using Google.Protobuf;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Daemon.Streams;
using Membership.Grpc.Messages;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>
/// Holds the payloads of one SendToGroup request in a pooled buffer, which is returned after the ring thread has consumed the last payload.
/// </summary>
/// <remarks>A single task extracts the payloads. The ring thread reports a result for each payload that was submitted to it.</remarks>
internal sealed class SendBatch : ISubmitResultSink, IDisposable
{
    /// <summary>
    /// The largest buffer that is rented from the pool. Larger buffers are garbage-collected, because the pool would hold their memory
    /// permanently.
    /// </summary>
    public const int RentedBytesMax = 1024 * 1024;

    /// <summary>
    /// The maximum number of extra messages and bytes that share one entry of the ring thread's queue. The limits keep other clients from
    /// waiting long.
    /// </summary>
    private const int ExtraMessagesPerEntryMax = 31, ExtraBytesPerEntryMax = 4096;

    private const byte SendTag = (Proto.GroupRequest.SendFieldNumber << 3) | 2;   // Protobuf wire type 2 (length-delimited).

    private readonly byte[] _buffer;
    private readonly int _length;
    private ReceiptWindow? _receiptWindow;
    private int _offset;
    private int _referenceCount = 1;

    private SendBatch(byte[] buffer, int length) => (_buffer, _length) = (buffer, length);

    /// <summary>The client-chosen handle that identifies its group membership.</summary>
    public uint GroupHandle { get; private set; }

    /// <summary>The delivery guarantee for all messages in the batch.</summary>
    public DeliveryLevel Level { get; private set; } = DeliveryLevel.Agreed;

    /// <summary>True if the client wants receipts only for messages that fail.</summary>
    public bool WithoutReceipts { get; private set; }

    /// <summary>True if the members of the group will answer these messages at once.</summary>
    public bool ExpectsAnswers { get; private set; }

    /// <summary>The <see cref="TraceParent"/> of all messages in the batch, or null.</summary>
    public byte[]? TraceContext { get; private set; }

    /// <summary>
    /// Parses a request that contains exactly one send with only known fields. Returns null for any other request and for malformed bytes.
    /// </summary>
    public static SendBatch? TryParse(in ReadOnlySequence<byte> request)
    {
        if (request.IsEmpty || request.FirstSpan[0] != SendTag || request.Length > Array.MaxLength) return null;
        var length = (int)request.Length;
        var batch = new SendBatch(length <= RentedBytesMax ? ArrayPool<byte>.Shared.Rent(length) : new byte[length], length);
        request.CopyTo(batch._buffer);
        if (batch.TryReadFields()) return batch;
        batch.Dispose();
        return null;
    }

    /// <summary>Creates a batch from a fully parsed send. This slow path handles requests with fields from a newer API version.</summary>
    public static SendBatch From(Proto.SendToGroup send)
    {
        var known = new Proto.GroupRequest
        {
            Send = new Proto.SendToGroup
            {
                Handle = send.Handle,
                Level = send.Level,
                WithoutReceipts = send.WithoutReceipts,
                ExpectsAnswers = send.ExpectsAnswers,
                Traceparent = TraceParent.IsValid(Encoding.UTF8.GetBytes(send.Traceparent)) ? send.Traceparent : "",
                Payloads = { send.Payloads },
            },
        };
        return TryParse(new ReadOnlySequence<byte>(known.ToByteArray()))!;   // Not null: the request was just built from known fields only.
    }

    /// <summary>
    /// Returns the next payload. A submitted payload stays valid until the ring thread reports its result. Any other payload stays valid
    /// until <see cref="Dispose"/>.
    /// </summary>
    public bool TryReadNextPayload(out ReadOnlyMemory<byte> payload)
    {
        var fields = new WireReader(_buffer.AsSpan(_offset, _length - _offset));
        while (fields.Next())
        {
            if (fields.Field != Proto.SendToGroup.PayloadsFieldNumber) continue;
            _offset = _length - fields.Left;
            payload = _buffer.AsMemory(_offset - fields.Bytes.Length, fields.Bytes.Length);
            return true;
        }
        payload = default;
        return false;
    }

    /// <summary>
    /// Consumes up to <paramref name="max"/> of the next small payloads and returns them in the format of
    /// <see cref="Submission.FollowingPayloads"/>.
    /// </summary>
    public ReadOnlyMemory<byte> TakeFollowingPayloads(int max, out int count)
    {
        var start = _offset;
        var fields = new WireReader(_buffer.AsSpan(start, _length - start));
        for (count = 0; count < Math.Min(max, ExtraMessagesPerEntryMax) && fields.Next(); count++)
        {
            if (fields.Field != Proto.SendToGroup.PayloadsFieldNumber || _length - fields.Left - start > ExtraBytesPerEntryMax) break;
            _offset = _length - fields.Left;
        }
        return _buffer.AsMemory(start, _offset - start);
    }

    /// <summary>
    /// Adds a buffer reference for a submission that is about to be queued. Returns a sink that forwards the results to the given window.
    /// </summary>
    public ISubmitResultSink AddSubmissionReference(ReceiptWindow window)
    {
        _receiptWindow = window;
        Interlocked.Increment(ref _referenceCount);
        return this;
    }

    /// <summary>Drops the buffer reference of a submission that could not be queued and will therefore get no result.</summary>
    public void CancelSubmission() => ReleaseBufferReference();

    /// <inheritdoc/>
    public void OnSubmitResult(ulong tag, SendResult result, bool isLast)
    {
        _receiptWindow!.OnSubmitResult(tag, result, isLast);   // Not null: the window is set before the first submission is queued.
        if (isLast) ReleaseBufferReference();
    }

    /// <summary>Drops the extracting task's buffer reference. No further payload may be extracted.</summary>
    public void Dispose() => ReleaseBufferReference();

    private void ReleaseBufferReference()
    {
        if (Interlocked.Decrement(ref _referenceCount) == 0 && _length <= RentedBytesMax) ArrayPool<byte>.Shared.Return(_buffer);
    }

    private bool TryReadFields()
    {
        try
        {
            var request = new WireReader(_buffer.AsSpan(0, _length));
            if (!request.Next() || request.Left > 0) return false;
            _offset = _length - request.Bytes.Length;
            var fields = new WireReader(request.Bytes);
            while (fields.Next())
            {
                switch (fields.Field)
                {
                    case Proto.SendToGroup.HandleFieldNumber when fields.IsNumber: GroupHandle = (uint)fields.Number; break;
                    case Proto.SendToGroup.PayloadsFieldNumber when fields.IsBytes: break;
                    case Proto.SendToGroup.LevelFieldNumber when fields.IsNumber:
                        Level = (int)fields.Number == (int)Proto.DeliveryLevel.Safe ? DeliveryLevel.Safe : DeliveryLevel.Agreed;
                        break;
                    case Proto.SendToGroup.WithoutReceiptsFieldNumber when fields.IsNumber: WithoutReceipts = fields.Number != 0; break;
                    case Proto.SendToGroup.ExpectsAnswersFieldNumber when fields.IsNumber: ExpectsAnswers = fields.Number != 0; break;
                    case Proto.SendToGroup.TraceparentFieldNumber when fields.IsBytes && TraceParent.IsValid(fields.Bytes):
                        TraceContext = fields.Bytes.ToArray();
                        break;
                    default: return false;
                }
            }
            return true;
        }
        catch (InvalidDataException)
        {
            return false;   // The caller falls back to the protobuf parser, which reports the error.
        }
    }
}
