using System.Diagnostics;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// A zero-copy view of a group message, valid only until the handler passed to <c>ProcessGroup.ReadInPlaceAsync</c> returns. Its
/// properties match those of <see cref="GroupUpdate.Message"/>.
/// </summary>
/// <example>
/// <code>
/// void Apply(MessageInPlace message) => total += BinaryPrimitives.ReadInt64LittleEndian(message.Payload);
/// </code>
/// </example>
public readonly ref struct MessageInPlace
{
    private readonly ref readonly GroupMessageHeader _firstHeader;
    private readonly uint _offset;

    /// <param name="first">The header of the first message in the event.</param>
    /// <param name="offset">This message's offset from the first message.</param>
    /// <param name="payload">This message's payload.</param>
    internal MessageInPlace(ref readonly GroupMessageHeader first, uint offset, ReadOnlySpan<byte> payload)
    {
        _firstHeader = ref first;
        _offset = offset;
        Payload = payload;
    }

    /// <summary>The bytes as sent. Copy them if you need them after the handler returns.</summary>
    public ReadOnlySpan<byte> Payload { get; }

    /// <summary>The sender, which is a member of the group at this position in the total order.</summary>
    public Member Sender => _firstHeader.Sender;

    /// <summary>The message's position in the total order.</summary>
    public OrderPosition Position => _firstHeader.Position with { Index = _firstHeader.Position.Index + _offset };

    /// <summary>The delivery guarantee with which the message was delivered.</summary>
    public DeliveryLevel Level => _firstHeader.Level;

    /// <summary>The sending daemon's message counter.</summary>
    public ulong Counter => _firstHeader.Counter + _offset;

    /// <summary>The number of the view in which the message was delivered.</summary>
    public ulong ViewNumber => _firstHeader.ViewNumber;

    /// <summary>The connected daemon's monotonic clock at delivery, in nanoseconds.</summary>
    public long DeliveredAtNs => _firstHeader.DeliveredAtNs;

    /// <summary>The message's position in the connected daemon's event stream. See <see cref="GroupUpdate.StreamPosition"/>.</summary>
    public ulong StreamPosition => _firstHeader.StreamPosition + _offset;

    /// <inheritdoc cref="GroupUpdate.Message.TraceParent"/>
    public string? TraceParent => _firstHeader.TraceParent;

    /// <inheritdoc cref="GroupUpdate.Message.StartActivity"/>
    public Activity? StartActivity() => ClientTelemetry.StartProcessSpan(TraceParent);

    /// <summary>Copies the message so that it can be kept after the handler returns.</summary>
    public GroupUpdate.Message ToMessage() =>
        new(
            Sender, PayloadBuffers.Copy(Payload), Position, Level, Counter, ViewNumber,
            DeliveredAtNs)
        { StreamPosition = StreamPosition, Size = (uint)Payload.Length, TraceParent = TraceParent };
}

/// <summary>A message's metadata: everything except its payload.</summary>
internal readonly record struct GroupMessageHeader(
    Member Sender, OrderPosition Position, DeliveryLevel Level, ulong Counter, ulong ViewNumber, long DeliveredAtNs, ulong StreamPosition,
    string? TraceParent = null)
{
    public static GroupMessageHeader From(GroupUpdate.Message message) =>
        new(
            message.Sender, message.Position, message.Level, message.Counter, message.ViewNumber, message.DeliveredAtNs,
            message.StreamPosition, message.TraceParent);
}

/// <summary>Handles a message that is valid only during the call.</summary>
public delegate void MessageInPlaceHandler(MessageInPlace message);
