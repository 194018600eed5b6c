using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Google.Protobuf;
using Membership.Grpc.Messages;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Streams;

/// <summary>A response written field by field as protobuf would, because a message object per event would cost more than the event.</summary>
/// <remarks>Field numbers below 16 only: every tag is one byte. Not thread-safe.</remarks>
internal abstract class ResponseEncoder
{
    /// <summary>A response is sent once it has this many bytes; one large message may exceed it.</summary>
    public const int ResponseBytes = 64 * 1024;

    /// <summary>A response is sent once it has this many events.</summary>
    public const int ResponseEvents = 512;

    /// <summary>Every field of an event but its payload and names, at its longest.</summary>
    protected const int HeaderBytesMax = 256;

    /// <summary>Of a boot id as text.</summary>
    protected const int BootBytes = 16;

    /// <summary>Before each response there is room for its length, which a lane needs.</summary>
    private const int FrameBytes = 4;

    private const int Spare = 4096;

    private byte[] _bytes;
    private int _events;
    private RingId _ring = RingId.None;   // of the last receipt
    private byte[] _ringText = [];

    /// <param name="bytes">What is set aside at first.</param>
    protected ResponseEncoder(int bytes = ResponseBytes + Spare) => (_bytes, Length) = (new byte[bytes], FrameBytes);

    /// <summary>True when the response has to be sent before the next event.</summary>
    public bool IsFull => Length >= ResponseBytes || _events >= ResponseEvents;

    /// <summary>True when there is nothing to send.</summary>
    public bool IsEmpty => _events == 0;

    /// <summary>The response as it stands; valid until <see cref="Clear"/>.</summary>
    public ReadOnlyMemory<byte> Response => _bytes.AsMemory(FrameBytes, Length - FrameBytes);

    /// <summary>The same with its length before it, see <see cref="Lanes.SessionLane{T}"/>.</summary>
    public ReadOnlyMemory<byte> Framed
    {
        get
        {
            BinaryPrimitives.WriteInt32LittleEndian(_bytes, Length - FrameBytes);
            return _bytes.AsMemory(0, Length);
        }
    }

    /// <summary>Where the next byte goes.</summary>
    protected int Length { get; private set; }

    /// <summary>Begins the next response.</summary>
    public virtual void Clear()
    {
        (Length, _events) = (FrameBytes, 0);
        if (_bytes.Length > 4 * ResponseBytes) _bytes = new byte[ResponseBytes + Spare];   // one large message does not stay for ever
    }

    /// <summary>Counts one event more.</summary>
    protected void CountEvent() => _events++;

    /// <summary>Takes back what was written, and the event counted, since the response had this length.</summary>
    protected void TakeBackEvent(int length)
    {
        Length = length;
        _events--;
    }

    /// <summary>Takes back what was written since the response had this length.</summary>
    protected void TakeBackFields(int length) => Length = length;

    /// <summary>Room for so many bytes more.</summary>
    protected void Ensure(int more)
    {
        if (_bytes.Length - Length >= more) return;
        Array.Resize(ref _bytes, Math.Max(Length + more, Math.Min(2 * _bytes.Length, ResponseBytes + Spare)));
    }

    /// <summary>So many bytes, to be filled by the caller.</summary>
    protected Span<byte> Take(int count)
    {
        var span = _bytes.AsSpan(Length, count);
        Length += count;
        return span;
    }

    /// <summary>A message as a field of its own.</summary>
    protected void Message(int field, IMessage message, int size)
    {
        Prefix(field, size);
        message.WriteTo(Take(size));
    }

    /// <summary>What became of a message and of so many that follow it, as a field of its own.</summary>
    protected void Receipt(int field, in Outcome outcome, int following = 0)
    {
        var isDelivered = outcome.Failure is null;
        if (isDelivered && outcome.Ring != _ring) (_ring, _ringText) = (outcome.Ring, Encoding.ASCII.GetBytes(outcome.Ring.ToString()));
        var failure = isDelivered ? [] : Encoding.UTF8.GetBytes(outcome.Failure!);   // not null: it was not delivered
        Ensure(failure.Length + HeaderBytesMax);
        var receipt = Open(field, failure.Length);
        Number(Proto.Receipt.CounterFieldNumber, outcome.Counter);
        if (isDelivered) Bytes(Proto.Receipt.RingIdFieldNumber, _ringText);
        Number(Proto.Receipt.SeqFieldNumber, outcome.Seq);
        Number(Proto.Receipt.IndexFieldNumber, (uint)outcome.Index);
        if (!isDelivered) Bytes(Proto.Receipt.FailureFieldNumber, failure);
        Number(Proto.Receipt.TNsFieldNumber, (ulong)outcome.Time);
        if (outcome.IsInDoubt) Number(Proto.Receipt.InDoubtFieldNumber, 1);
        Number(Proto.Receipt.FollowingFieldNumber, (uint)following);
        Close(receipt);
    }

    /// <summary>A number; proto3 does not write one that is zero.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    protected void Number(int field, ulong value)
    {
        if (value != 0) Field(field << 3, value);
    }

    /// <summary>Bytes or text.</summary>
    protected void Bytes(int field, ReadOnlySpan<byte> bytes)
    {
        Prefix(field, bytes.Length);
        bytes.CopyTo(Take(bytes.Length));
    }

    /// <summary>A boot id as 16 hex digits.</summary>
    protected void Boot(int field, ulong boot)
    {
        Prefix(field, BootBytes);
        boot.TryFormat(Take(BootBytes), out _, "x16", CultureInfo.InvariantCulture);
    }

    /// <summary>Begins a message of at least so many bytes; <see cref="Close"/> ends it.</summary>
    protected Opened Open(int field, int atLeast)
    {
        var lengthAt = Length + 1;
        Prefix(field, atLeast);
        return new Opened(lengthAt, Length);
    }

    /// <summary>Ends a message, and returns its length: only now that is known. In the rare case that it takes more bytes than were left for it, the message moves: clients count what they have read by the lengths that protobuf would write.</summary>
    protected int Close(Opened message)
    {
        var (at, length) = (message.LengthAt, Length - message.BodyAt);
        var body = at + Varint.Length((ulong)length);
        if (body != message.BodyAt)
        {
            _bytes.AsSpan(message.BodyAt, length).CopyTo(_bytes.AsSpan(body));
            Length = body + length;
        }
        var rest = length;
        for (; at < body - 1; at++, rest >>= 7) _bytes[at] = (byte)(rest | 0x80);
        _bytes[at] = (byte)rest;
        return length;
    }

    private void Prefix(int field, int length) => Field((field << 3) | 2, (ulong)length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void Field(int tag, ulong value)
    {
        var room = _bytes.AsSpan(Length);
        room[0] = (byte)tag;
        room[1] = (byte)value;
        Length += value < 0x80 ? 2 : 1 + Varint.Write(room[1..], value);
    }

    /// <summary>A message whose length is not known yet.</summary>
    protected readonly record struct Opened(int LengthAt, int BodyAt);
}
