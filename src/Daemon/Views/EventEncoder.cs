using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Membership.Daemon.Streams;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>Serializes events directly into the wire format of a SubscribeResponse (membership.proto), because allocating a message object for each delivery would cost more than the delivery itself.</summary>
/// <remarks>Each stream needs its own encoder, because the encoder remembers which ring id and sender incarnations it has sent to the client. Not thread-safe.</remarks>
internal sealed class EventEncoder(bool headersOnly) : ResponseEncoder
{
    private const int HashBytes = 8;

    private readonly HashSet<ushort> _knownSenders = [];
    private RingId _ring = RingId.None;
    private byte[] _ringText = [];

    /// <summary>Writes the daemon's incarnation id into the response. The field does not count as an event.</summary>
    public void Boot(ulong boot) => Boot(Proto.SubscribeResponse.BootFieldNumber, boot);

    /// <summary>Adds a delivered message to the response.</summary>
    public void Message(in DeliveryRecord record, ReadOnlySpan<byte> payload)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        if (headersOnly) SHA256.HashData(payload, hash);
        var tellRing = record.Ring != _ring;
        if (tellRing)
        {
            _ring = record.Ring;
            _ringText = Encoding.ASCII.GetBytes(_ring.ToString());
            _knownSenders.Clear();
        }
        var tellBoot = _knownSenders.Add(record.Sender);

        var atLeast = headersOnly ? 0 : payload.Length;
        var happened = Begin(record.Position, record.Time, atLeast);
        var message = Open(Proto.RingEvent.MessageFieldNumber, atLeast);
        if (tellRing) Bytes(Proto.RingMessage.RingIdFieldNumber, _ringText);
        Number(Proto.RingMessage.SeqFieldNumber, record.Seq);
        Number(Proto.RingMessage.IndexFieldNumber, (uint)record.Index);
        Number(Proto.RingMessage.SenderFieldNumber, record.Sender);
        if (tellBoot) Boot(Proto.RingMessage.BootFieldNumber, record.SenderBoot);
        Number(Proto.RingMessage.CounterFieldNumber, record.Counter);
        Number(Proto.RingMessage.LevelFieldNumber, (ulong)(record.Level == (byte)DeliveryLevel.Safe ? Proto.DeliveryLevel.Safe : Proto.DeliveryLevel.Agreed));
        if (!headersOnly && payload.Length > 0) Bytes(Proto.RingMessage.PayloadFieldNumber, payload);
        Number(Proto.RingMessage.SizeFieldNumber, (uint)record.Size);
        if (headersOnly) Bytes(Proto.RingMessage.Sha256FieldNumber, hash[..HashBytes]);
        Number(Proto.RingMessage.ServiceFieldNumber, record.Service);
        Close(message);
        Close(happened);
    }

    /// <summary>Adds a view to the response. The following messages repeat the ring id and the sender incarnations.</summary>
    public void View(long position, long time, Proto.View view)
    {
        _ring = RingId.None;
        AddMessage(position, time, view, Proto.RingEvent.ViewFieldNumber);
    }

    /// <summary>Adds the final event for a client that is being disconnected for reading too slowly.</summary>
    public void Cut(long position, long time, Proto.Cut cut) => AddMessage(position, time, cut, Proto.RingEvent.CutFieldNumber);

    private void AddMessage(long position, long time, IMessage message, int field)
    {
        var size = message.CalculateSize();
        var happened = Begin(position, time, size);
        Message(field, message, size);
        Close(happened);
    }

    private Opened Begin(long position, long time, int atLeast)
    {
        Ensure(atLeast + HeaderBytesMax);
        CountEvent();
        var happened = Open(Proto.SubscribeResponse.EventsFieldNumber, atLeast);
        Number(Proto.RingEvent.PositionFieldNumber, (ulong)position);
        Number(Proto.RingEvent.TNsFieldNumber, (ulong)time);
        return happened;
    }
}
