using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Membership.Daemon.Streams;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>
/// Serializes events directly into the wire format of a SubscribeResponse (membership.proto), because allocating a message object for each
/// delivery would cost more than the delivery itself.
/// </summary>
/// <remarks>
/// Each stream needs its own encoder, because the encoder remembers which ring id and sender incarnations it has sent to the client. Not
/// thread-safe.
/// </remarks>
internal sealed class EventEncoder(bool headersOnly) : ResponseEncoder
{
    private const int HashBytes = 8;

    private readonly HashSet<ushort> _knownSenders = [];
    private RingId _ring = RingId.None;
    private byte[] _ringText = [];

    /// <summary>Writes the daemon's incarnation id into the response. The field does not count as an event.</summary>
    public void WriteIncarnationId(ulong incarnationId) => WriteIncarnationId(Proto.SubscribeResponse.BootFieldNumber, incarnationId);

    /// <summary>Adds a delivered message to the response.</summary>
    public void AddDelivery(in DeliveryRecord record, ReadOnlySpan<byte> payload)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        if (headersOnly) SHA256.HashData(payload, hash);
        var includeRingId = record.Ring != _ring;
        if (includeRingId)
        {
            _ring = record.Ring;
            _ringText = Encoding.ASCII.GetBytes(_ring.ToString());
            _knownSenders.Clear();
        }
        var includeIncarnation = _knownSenders.Add(record.Sender);

        var minLength = headersOnly ? 0 : payload.Length;
        var ringEvent = BeginEvent(record.Position, record.Time, minLength);
        var message = BeginMessage(Proto.RingEvent.MessageFieldNumber, minLength);
        if (includeRingId) WriteBytes(Proto.RingMessage.RingIdFieldNumber, _ringText);
        WriteVarint(Proto.RingMessage.SeqFieldNumber, record.Seq);
        WriteVarint(Proto.RingMessage.IndexFieldNumber, (uint)record.IndexInFrame);
        WriteVarint(Proto.RingMessage.SenderFieldNumber, record.Sender);
        if (includeIncarnation) WriteIncarnationId(Proto.RingMessage.BootFieldNumber, record.SenderIncarnation);
        WriteVarint(Proto.RingMessage.CounterFieldNumber, record.CounterOrViewRevision);
        WriteVarint(
            Proto.RingMessage.LevelFieldNumber,
            (ulong)(record.Level == (byte)DeliveryLevel.Safe ? Proto.DeliveryLevel.Safe : Proto.DeliveryLevel.Agreed));
        if (!headersOnly && payload.Length > 0) WriteBytes(Proto.RingMessage.PayloadFieldNumber, payload);
        WriteVarint(Proto.RingMessage.SizeFieldNumber, (uint)record.PayloadBytes);
        if (headersOnly) WriteBytes(Proto.RingMessage.Sha256FieldNumber, hash[..HashBytes]);
        WriteVarint(Proto.RingMessage.ServiceFieldNumber, record.Service);
        EndMessage(message);
        EndMessage(ringEvent);
    }

    /// <summary>Adds a view to the response. The following messages repeat the ring id and the sender incarnations.</summary>
    public void AddView(long position, long time, Proto.View view)
    {
        _ring = RingId.None;
        AddEvent(position, time, view, Proto.RingEvent.ViewFieldNumber);
    }

    /// <summary>Adds the final event for a client that is being disconnected for reading too slowly.</summary>
    public void AddDisconnect(long position, long time, Proto.Cut cut) => AddEvent(position, time, cut, Proto.RingEvent.CutFieldNumber);

    private void AddEvent(long position, long time, IMessage message, int field)
    {
        var size = message.CalculateSize();
        var ringEvent = BeginEvent(position, time, size);
        WriteMessage(field, message, size);
        EndMessage(ringEvent);
    }

    private OpenMessageOffsets BeginEvent(long position, long time, int minLength)
    {
        EnsureCapacity(minLength + HeaderBytesMax);
        CountEvent();
        var ringEvent = BeginMessage(Proto.SubscribeResponse.EventsFieldNumber, minLength);
        WriteVarint(Proto.RingEvent.PositionFieldNumber, (ulong)position);
        WriteVarint(Proto.RingEvent.TNsFieldNumber, (ulong)time);
        return ringEvent;
    }
}
