using Membership.V1;

namespace Membership.Client;

/// <summary>A message of a group where it lies, valid until the handler that gets it returns: see <see cref="ProcessGroup.ReadInPlaceAsync"/>. Its members mean what those of <see cref="GroupUpdate.Message"/> do.</summary>
/// <example>
/// <code>
/// void Apply(MessageInPlace message) => total += BinaryPrimitives.ReadInt64LittleEndian(message.Payload);
/// </code>
/// </example>
public readonly ref struct MessageInPlace
{
    private readonly ref readonly MessageHead _first;
    private readonly uint _behind;

    /// <param name="first">Of the first message of its event.</param>
    /// <param name="behind">How many places behind that it stands.</param>
    /// <param name="payload">Its own.</param>
    internal MessageInPlace(ref readonly MessageHead first, uint behind, ReadOnlySpan<byte> payload)
    {
        _first = ref first;
        _behind = behind;
        Payload = payload;
    }

    /// <summary>The bytes as they were sent. Copy what is to be kept.</summary>
    public ReadOnlySpan<byte> Payload { get; }

    /// <summary>A member of the group at this place of the order.</summary>
    public Member Sender => _first.Sender;

    /// <summary>Its place in the one order.</summary>
    public OrderPosition Position => _first.Position with { Index = _first.Position.Index + _behind };

    /// <summary>How it was delivered.</summary>
    public DeliveryLevel Level => _first.Level;

    /// <summary>The sending daemon's count of its messages.</summary>
    public ulong Counter => _first.Counter + _behind;

    /// <summary>The view it was delivered in.</summary>
    public ulong ViewNumber => _first.ViewNumber;

    /// <summary>The own daemon's monotonic clock at delivery, nanoseconds.</summary>
    public long DeliveredAtNs => _first.DeliveredAtNs;

    /// <summary>See <see cref="GroupUpdate.StreamPosition"/>.</summary>
    public ulong StreamPosition => _first.StreamPosition + _behind;

    /// <summary>A copy that may be kept.</summary>
    public GroupUpdate.Message ToMessage() =>
        new(Sender, Payloads.Copy(Payload), Position, Level, Counter, ViewNumber, DeliveredAtNs) { StreamPosition = StreamPosition, Size = (uint)Payload.Length };
}

/// <summary>All that is known of a message beside its payload.</summary>
internal readonly record struct MessageHead(Member Sender, OrderPosition Position, DeliveryLevel Level, ulong Counter, ulong ViewNumber, long DeliveredAtNs, ulong StreamPosition)
{
    public static MessageHead Of(GroupUpdate.Message message) =>
        new(message.Sender, message.Position, message.Level, message.Counter, message.ViewNumber, message.DeliveredAtNs, message.StreamPosition);
}
