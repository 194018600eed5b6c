using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Membership.Cpg;
using Membership.Daemon.Streams;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>Serializes group events directly into the wire format of a GroupResponse or WatchGroupResponse (group.proto).</summary>
/// <remarks>
/// Each stream needs its own encoder, because the encoder remembers which ring id it last sent to the client. Not thread-safe.
/// </remarks>
/// <param name="log">The log from which events are read.</param>
/// <param name="hashesOnly">
/// True for a watch without payloads. Each payload is then replaced by the first bytes of its SHA-256 hash.
/// </param>
internal sealed class GroupResponseEncoder(GroupEventLog log, bool hashesOnly) : ResponseEncoder(InitialBufferBytes)
{
    private const int InitialBufferBytes = 4096;     // Start small, because most sessions have little traffic.
    private const int HashBytes = 8;

    /// <summary>
    /// The maximum payload bytes in a run (consecutive messages that share one header). A client may store a run in one buffer, so
    /// retaining one message retains them all. Larger messages gain little from runs.
    /// </summary>
    private const int MessageRunBytesMax = 2048;

    /// <summary>The maximum size of the protobuf tag and length that precede each additional payload in a run.</summary>
    private const int RunItemOverheadBytes = 3;

    private readonly List<byte[]> _hashes = [];
    private int _ringContextNumber;
    private byte[] _ring = [];
    private (ushort Node, uint Pid, uint Session) _sender;
    private byte[] _senderBytes = [];

    /// <summary>
    /// The bytes of group events in the response, excluding receipts and replies. Only these count against the client's flow-control
    /// window.
    /// </summary>
    public int EventBytes { get; private set; }

    /// <summary>
    /// True if the client accepts runs (OpenSession.runs in group.proto), in which consecutive small messages share one header. Set it
    /// before the session joins a group or sends a message.
    /// </summary>
    public bool WritesMessageRuns { get; set; }

    /// <summary>Writes the daemon's incarnation id into a watch response. The field does not count as an event.</summary>
    public void WriteIncarnationId(ulong incarnationId) => WriteIncarnationId(Proto.WatchGroupResponse.BootFieldNumber, incarnationId);

    /// <inheritdoc/>
    public override void Clear()
    {
        base.Clear();
        EventBytes = 0;
        _hashes.Clear();
    }

    /// <summary>Completes the response of a watch without payloads by appending the payload hashes.</summary>
    public void AppendPayloadHashes()
    {
        foreach (var hash in _hashes)
        {
            EnsureCapacity(HeaderBytesMax);
            WriteBytes(Proto.WatchGroupResponse.Sha256FieldNumber, hash);
        }
    }

    /// <summary>
    /// Adds the event that the reader just returned. Returns false and leaves the event unconsumed if its record, payload or ring id has
    /// been overwritten.
    /// </summary>
    public bool TryAdd(GroupEventLogReader reader, in GroupLogRecordHeader record, long offset, GroupSubscription subscription)
    {
        var isAdded = log.TryGetPayload(offset, record.Prefix, out var payload)
            && (record.Kind is GroupRecordKind.Message or GroupRecordKind.TracedMessage
                ? TryAddMessage(reader, record, offset, subscription, payload)
                : TryAddChange(record, offset, subscription, payload));
        if (!isAdded) reader.MarkOverrun(offset);
        return isAdded;
    }

    /// <summary>Adds as many available receipts as fit into the response. Returns false if it added none.</summary>
    public bool AddReceipts(ReceiptWindow window)
    {
        (OpenMessageOffsets Event, OpenMessageOffsets Receipts)? opened = null;
        while (Length < FullResponseBytes && window.TryDequeue(out var outcome))
        {
            if (outcome.ReceiptOnFailureOnly && outcome.Failure is null) continue;
            if (opened is null)
            {
                EnsureCapacity(HeaderBytesMax);
                CountEvent();
                opened = (BeginMessage(Proto.GroupResponse.EventsFieldNumber, 0), BeginMessage(Proto.GroupEvent.ReceiptsFieldNumber, 0));
            }
            WriteReceipt(Proto.SendReceipts.ReceiptsFieldNumber, outcome, WritesMessageRuns ? window.DequeueRestOfFrame(outcome) : 0);
        }
        window.ReleaseDequeued();
        if (opened is not var (groupEvent, receipts)) return false;
        EndMessage(receipts);
        EndMessage(groupEvent);
        return true;
    }

    /// <summary>Adds an event that is not part of the total order, such as a reply, a rejection or the final disconnect event.</summary>
    public void Add(Proto.GroupEvent groupEvent)
    {
        var size = groupEvent.CalculateSize();
        EnsureCapacity(size + HeaderBytesMax);
        CountEvent();
        WriteMessage(Proto.GroupResponse.EventsFieldNumber, groupEvent, size);
    }

    private bool TryAddMessage(
        GroupEventLogReader reader, in GroupLogRecordHeader record, long offset, GroupSubscription subscription, ReadOnlySpan<byte> payload)
    {
        if (log.FindRingContext(record.RingContextNumber) is not { } ringContext) return false;
        var includeRingId = record.RingContextNumber != _ringContextNumber && !ringContext.RingText.AsSpan().SequenceEqual(_ring);
        var size = record.Prefix.Size - (record.Kind == GroupRecordKind.TracedMessage ? TraceParent.Bytes : 0);
        var traceParent = payload[size..];
        payload = payload[..size];
        var (startLength, minLength) = (Length, (hashesOnly ? 0 : size) + traceParent.Length);
        var groupEvent = BeginEvent(record, minLength);
        var message = BeginMessage(Proto.GroupEvent.MessageFieldNumber, minLength);
        WriteVarint(Proto.GroupMessage.HandleFieldNumber, subscription.Handle);
        WriteBytes(Proto.GroupMessage.SenderFieldNumber, SerializeSender(record));
        WriteVarint(Proto.GroupMessage.CounterFieldNumber, record.SenderCounter);
        WriteVarint(
            Proto.GroupMessage.LevelFieldNumber,
            (ulong)(record.DeliveryLevel == (byte)DeliveryLevel.Safe ? Proto.DeliveryLevel.Safe : Proto.DeliveryLevel.Agreed));
        var hash = hashesOnly ? SHA256.HashData(payload)[..HashBytes] : null;
        if (!hashesOnly && size > 0) WriteBytes(Proto.GroupMessage.PayloadFieldNumber, payload);
        if (!traceParent.IsEmpty) WriteBytes(Proto.GroupMessage.TraceparentFieldNumber, traceParent);
        if (!log.IsIntact(offset, record.Prefix)) return RollBack(startLength);
        if (hash is not null) _hashes.Add(hash);
        if (includeRingId) WriteBytes(Proto.GroupMessage.RingIdFieldNumber, ringContext.RingText);
        WriteVarint(Proto.GroupMessage.SeqFieldNumber, record.Seq);
        WriteVarint(Proto.GroupMessage.IndexFieldNumber, (uint)record.IndexInFrame);
        WriteVarint(Proto.GroupMessage.SizeFieldNumber, (uint)size);
        WriteVarint(Proto.GroupMessage.ViewNumberFieldNumber, ringContext.ViewNumber);
        if (WritesMessageRuns && traceParent.IsEmpty && size < MessageRunBytesMax / 2) AppendMessageRun(reader, record);
        EndMessage(message);
        EventBytes += EndMessage(groupEvent);
        (_ringContextNumber, _ring) = (record.RingContextNumber, ringContext.RingText);
        return true;
    }

    // Appends the following messages of the same run. Stops at an overwritten record, which the reader detects on its next read.
    private void AppendMessageRun(GroupEventLogReader reader, in GroupLogRecordHeader first)
    {
        var remainingBytes = MessageRunBytesMax - first.Prefix.Size;
        for (var count = 1; reader.TryPeekRunMessage(first, count, out var next, out var offset); count++)
        {
            remainingBytes -= RunItemOverheadBytes + next.Size;
            if (remainingBytes < 0 || !log.TryGetPayload(offset, next, out var payload)) return;
            EnsureCapacity(next.Size + HeaderBytesMax);
            var startLength = Length;
            WriteBytes(Proto.GroupMessage.FollowingFieldNumber, payload);
            if (!log.IsIntact(offset, next))
            {
                RollBackFields(startLength);
                return;
            }
            reader.Consume(next, offset);
        }
    }

    // The log record already holds the serialized fields of the GroupMembership or GroupView that come after handle and group.
    private bool TryAddChange(
        in GroupLogRecordHeader record, long offset, GroupSubscription subscription, ReadOnlySpan<byte> payload)
    {
        var name = subscription.IsGroupNameSent ? [] : Encoding.UTF8.GetBytes(subscription.GroupName);
        var (startLength, minLength) = (Length, payload.Length + name.Length);
        var groupEvent = BeginEvent(record, minLength);
        var (eventField, handleField) = record.Kind == GroupRecordKind.Membership
            ? (Proto.GroupEvent.MembershipFieldNumber, Proto.GroupMembership.HandleFieldNumber)
            : (Proto.GroupEvent.ViewFieldNumber, Proto.GroupView.HandleFieldNumber);
        var change = BeginMessage(eventField, minLength);
        WriteVarint(handleField, subscription.Handle);
        if (name.Length > 0) WriteBytes(Proto.GroupMembership.GroupFieldNumber, name);
        payload.CopyTo(AppendSpan(payload.Length));
        if (!log.IsIntact(offset, record.Prefix)) return RollBack(startLength);
        EndMessage(change);
        EventBytes += EndMessage(groupEvent);
        subscription.IsGroupNameSent = true;
        return true;
    }

    private OpenMessageOffsets BeginEvent(in GroupLogRecordHeader record, int minLength)
    {
        EnsureCapacity(minLength + HeaderBytesMax);
        CountEvent();
        var groupEvent = BeginMessage(Proto.GroupResponse.EventsFieldNumber, minLength);
        WriteVarint(Proto.GroupEvent.PositionFieldNumber, (ulong)record.Prefix.Position);
        WriteVarint(Proto.GroupEvent.TNsFieldNumber, (ulong)record.MonotonicTimeNs);
        return groupEvent;
    }

    private bool RollBack(int startLength)
    {
        RollBackEvent(startLength);
        return false;
    }

    // Caches the last serialized sender, because consecutive messages usually have the same sender.
    private byte[] SerializeSender(in GroupLogRecordHeader record)
    {
        var sender = (record.SenderNodeId, record.SenderPid, record.SenderSessionId);
        if (sender != _sender)
            (_sender, _senderBytes) =
                (sender,
                    new Proto.GroupMember { Node = record.SenderNodeId, Pid = record.SenderPid, Session = record.SenderSessionId }
                        .ToByteArray());
        return _senderBytes;
    }
}
