using System.Buffers.Binary;
using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Google.Protobuf;
using Membership.Grpc.Messages;
using Membership.Totem;
using Proto = Membership.V1;

namespace Membership.Daemon.Streams;

/// <summary>
/// Writes a response field by field in the protobuf wire format, because allocating a message object for each event would cost more than
/// processing the event.
/// </summary>
/// <remarks>Supports only field numbers below 16, so that every tag fits into one byte. Not thread-safe.</remarks>
internal abstract class ResponseEncoder
{
    /// <summary>The size in bytes at which a response is considered full. One large message may exceed it.</summary>
    public const int FullResponseBytes = 64 * 1024;

    /// <summary>The number of events at which a response is considered full.</summary>
    public const int FullResponseEvents = 512;

    /// <summary>An upper bound on the encoded size of an event, excluding its payload and names.</summary>
    protected const int HeaderBytesMax = 256;

    /// <summary>The length of an incarnation id in hexadecimal text form.</summary>
    protected const int IncarnationIdTextBytes = 16;

    /// <summary>The bytes reserved in front of each response for the length prefix that the local fast-path socket needs.</summary>
    private const int LengthPrefixBytes = 4;

    private const int SpareBytes = 4096;

    private byte[] _buffer;
    private int _eventCount;
    private RingId _ring = RingId.None;   // The ring of the last encoded receipt.
    private byte[] _ringText = [];

    /// <param name="bytes">The initial buffer size.</param>
    protected ResponseEncoder(int bytes = FullResponseBytes + SpareBytes) => (_buffer, Length) = (new byte[bytes], LengthPrefixBytes);

    /// <summary>True if the response must be sent before another event is added.</summary>
    public bool IsFull => Length >= FullResponseBytes || _eventCount >= FullResponseEvents;

    /// <summary>True if the response contains no events.</summary>
    public bool IsEmpty => _eventCount == 0;

    /// <summary>The bytes encoded so far. Valid until <see cref="Clear"/> is called.</summary>
    public ReadOnlyMemory<byte> Response => _buffer.AsMemory(LengthPrefixBytes, Length - LengthPrefixBytes);

    /// <summary>The encoded response with a length prefix, as <see cref="FastPath.FastPathConnection{T}"/> sends it.</summary>
    public ReadOnlyMemory<byte> LengthPrefixedResponse
    {
        get
        {
            BinaryPrimitives.WriteInt32LittleEndian(_buffer, Length - LengthPrefixBytes);
            return _buffer.AsMemory(0, Length);
        }
    }

    /// <summary>The buffer offset at which the next byte is written.</summary>
    protected int Length { get; private set; }

    /// <summary>Resets the encoder for the next response.</summary>
    public virtual void Clear()
    {
        (Length, _eventCount) = (LengthPrefixBytes, 0);
        // Do not keep an oversized buffer because of one large message.
        if (_buffer.Length > 4 * FullResponseBytes) _buffer = new byte[FullResponseBytes + SpareBytes];
    }

    /// <summary>Increments the number of events in the response.</summary>
    protected void CountEvent() => _eventCount++;

    /// <summary>Removes a partly written event by truncating the response to the given length and decrementing the event count.</summary>
    protected void RollBackEvent(int length)
    {
        Length = length;
        _eventCount--;
    }

    /// <summary>Removes the most recently written fields by truncating the response to the given length.</summary>
    protected void RollBackFields(int length) => Length = length;

    /// <summary>Grows the buffer, if necessary, so that the given number of additional bytes fits.</summary>
    protected void EnsureCapacity(int additionalBytes)
    {
        if (_buffer.Length - Length >= additionalBytes) return;
        Array.Resize(ref _buffer, Math.Max(Length + additionalBytes, Math.Min(2 * _buffer.Length, FullResponseBytes + SpareBytes)));
    }

    /// <summary>Appends the given number of bytes and returns them for the caller to fill.</summary>
    protected Span<byte> AppendSpan(int count)
    {
        var span = _buffer.AsSpan(Length, count);
        Length += count;
        return span;
    }

    /// <summary>Writes a protobuf message as an embedded field.</summary>
    protected void WriteMessage(int field, IMessage message, int size)
    {
        WriteLengthPrefix(field, size);
        message.WriteTo(AppendSpan(size));
    }

    /// <summary>Writes a receipt as an embedded field. The receipt also covers the given number of directly following messages.</summary>
    protected void WriteReceipt(int field, in SendOutcome outcome, int following = 0)
    {
        var isDelivered = outcome.Failure is null;
        if (isDelivered && outcome.Ring != _ring) (_ring, _ringText) = (outcome.Ring, Encoding.ASCII.GetBytes(outcome.Ring.ToString()));
        var failure = isDelivered ? [] : Encoding.UTF8.GetBytes(outcome.Failure!);   // An undelivered message always has a failure text.
        EnsureCapacity(failure.Length + HeaderBytesMax);
        var receipt = BeginMessage(field, failure.Length);
        WriteVarint(Proto.Receipt.CounterFieldNumber, outcome.Counter);
        if (isDelivered) WriteBytes(Proto.Receipt.RingIdFieldNumber, _ringText);
        WriteVarint(Proto.Receipt.SeqFieldNumber, outcome.Seq);
        WriteVarint(Proto.Receipt.IndexFieldNumber, (uint)outcome.Index);
        if (!isDelivered) WriteBytes(Proto.Receipt.FailureFieldNumber, failure);
        WriteVarint(Proto.Receipt.TNsFieldNumber, (ulong)outcome.Time);
        if (outcome.IsInDoubt) WriteVarint(Proto.Receipt.InDoubtFieldNumber, 1);
        WriteVarint(Proto.Receipt.FollowingFieldNumber, (uint)following);
        EndMessage(receipt);
    }

    /// <summary>Writes a varint field. Omits a zero value, as proto3 does.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    protected void WriteVarint(int field, ulong value)
    {
        if (value != 0) WriteTagAndValue(field << 3, value);
    }

    /// <summary>Writes a bytes or string field.</summary>
    protected void WriteBytes(int field, ReadOnlySpan<byte> bytes)
    {
        WriteLengthPrefix(field, bytes.Length);
        bytes.CopyTo(AppendSpan(bytes.Length));
    }

    /// <summary>Writes an incarnation id as a string field of 16 hexadecimal digits.</summary>
    protected void WriteIncarnationId(int field, ulong incarnationId)
    {
        WriteLengthPrefix(field, IncarnationIdTextBytes);
        incarnationId.TryFormat(AppendSpan(IncarnationIdTextBytes), out _, "x16", CultureInfo.InvariantCulture);
    }

    /// <summary>Starts an embedded message with the given minimum length. Finish it with <see cref="EndMessage"/>.</summary>
    protected OpenMessageOffsets BeginMessage(int field, int minLength)
    {
        var lengthAt = Length + 1;
        WriteLengthPrefix(field, minLength);
        return new OpenMessageOffsets(lengthAt, Length);
    }

    /// <summary>
    /// Finishes an embedded message, fills in its length prefix and returns the length. If the prefix needs more bytes than were reserved,
    /// which is rare, the body is moved. The encoding must match protobuf's exactly, because clients use those sizes for flow control.
    /// </summary>
    protected int EndMessage(OpenMessageOffsets message)
    {
        var (at, length) = (message.LengthOffset, Length - message.BodyOffset);
        var body = at + Varint.Length((ulong)length);
        if (body != message.BodyOffset)
        {
            _buffer.AsSpan(message.BodyOffset, length).CopyTo(_buffer.AsSpan(body));
            Length = body + length;
        }
        var rest = length;
        for (; at < body - 1; at++, rest >>= 7) _buffer[at] = (byte)(rest | 0x80);
        _buffer[at] = (byte)rest;
        return length;
    }

    private void WriteLengthPrefix(int field, int length) => WriteTagAndValue((field << 3) | 2, (ulong)length);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private void WriteTagAndValue(int tag, ulong value)
    {
        var destination = _buffer.AsSpan(Length);
        destination[0] = (byte)tag;
        destination[1] = (byte)value;
        Length += value < 0x80 ? 2 : 1 + Varint.Write(destination[1..], value);
    }

    /// <summary>The offsets of an embedded message that has been started but whose length is not known yet.</summary>
    protected readonly record struct OpenMessageOffsets(int LengthOffset, int BodyOffset);
}
