using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Membership.Cli.Demo;

/// <summary>Identifies one delivered message by its position in the total order and its content.</summary>
/// <param name="Seq">The sequence number of the ring frame.</param>
/// <param name="Index">The index of the message within the frame.</param>
/// <param name="Sender">The node that sent the message.</param>
/// <param name="Counter">The sender's own message counter.</param>
/// <param name="Payload">The first 8 bytes of the payload's SHA-256 digest.</param>
internal readonly record struct DeliveredMessageKey(ulong Seq, uint Index, uint Sender, ulong Counter, ulong Payload)
    : IComparable<DeliveredMessageKey>
{
    /// <summary>Compares two messages by their position in the total order only.</summary>
    public int CompareTo(DeliveredMessageKey other) => (Seq, Index).CompareTo((other.Seq, other.Index));
}

/// <summary>The reference order of the messages in one view. Each entry comes from the first node that delivered the message.</summary>
/// <remarks>
/// Ordinals number the messages of the view from 0. Each hash covers all messages up to its ordinal, so equal hashes at the same ordinal
/// mean identical histories.
/// </remarks>
internal sealed class ViewDeliveryLog(string view)
{
    /// <summary>
    /// The number of entries retained for lagging nodes. A node that lags further must have its position determined again.
    /// </summary>
    public const int EntriesMax = 200_000;

    private readonly List<Entry> _entries = [];
    private readonly Dictionary<string, (long Count, ulong Hash)> _transitionsByNextView = [];
    private long _firstRetainedOrdinal;

    /// <summary>The id of the view that these messages belong to.</summary>
    public string View { get; } = view;

    /// <summary>True if entry 0 is known to be the first message of the view, rather than just the first one observed.</summary>
    public bool StartsAtViewStart { get; private set; }

    /// <summary>The ordinal that the next appended message will get.</summary>
    public long NextOrdinal => _firstRetainedOrdinal + _entries.Count;

    /// <summary>The number of messages that at least two nodes have delivered.</summary>
    public long ConfirmedMessageCount { get; private set; }

    /// <summary>Appends a message that no node has delivered in this view before.</summary>
    public void Append(in DeliveredMessageKey message, bool isFirstOfView)
    {
        if (NextOrdinal == 0) StartsAtViewStart = isFirstOfView;
        _entries.Add(new Entry(message, ChainHash(HashAt(NextOrdinal), message), 1));
        if (_entries.Count < 2 * EntriesMax) return;
        _entries.RemoveRange(0, EntriesMax);
        _firstRetainedOrdinal += EntriesMax;
    }

    /// <summary>
    /// Records that another node delivered this message at <paramref name="ordinal"/>. Returns false if the log has a different message
    /// there.
    /// </summary>
    public bool TryConfirmDelivery(long ordinal, in DeliveredMessageKey message)
    {
        var at = (int)(ordinal - _firstRetainedOrdinal);
        if (_entries[at].Message != message) return false;
        _entries[at] = _entries[at] with { DeliveryCount = _entries[at].DeliveryCount + 1 };
        if (_entries[at].DeliveryCount == 2) ConfirmedMessageCount++;
        return true;
    }

    /// <summary>Returns true if the entries from this ordinal onward are still retained.</summary>
    public bool IsRetained(long ordinal) => ordinal >= _firstRetainedOrdinal;

    /// <summary>Returns the message at an ordinal.</summary>
    public DeliveredMessageKey MessageAt(long ordinal) => _entries[(int)(ordinal - _firstRetainedOrdinal)].Message;

    /// <summary>Returns the hash over the first <paramref name="count"/> messages.</summary>
    public ulong HashAt(long count) => count <= _firstRetainedOrdinal ? 0 : _entries[(int)(count - _firstRetainedOrdinal - 1)].Hash;

    /// <summary>
    /// Looks up a message by its position in the total order. The message can be before the retained entries, at an ordinal, after the last
    /// entry, or missing between two entries.
    /// </summary>
    public (RelativePosition Standing, long Ordinal) Find(in DeliveredMessageKey message)
    {
        if (_entries.Count == 0 || message.CompareTo(_entries[^1].Message) > 0) return (RelativePosition.After, NextOrdinal);
        if (message.CompareTo(_entries[0].Message) < 0) return (RelativePosition.Before, _firstRetainedOrdinal);
        var low = 0;
        var high = _entries.Count - 1;
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_entries[middle].Message.CompareTo(message) < 0) low = middle + 1;
            else high = middle;
        }

        return _entries[low].Message.CompareTo(message) == 0
            ? (RelativePosition.Found, _firstRetainedOrdinal + low)
            : (RelativePosition.Missing, 0);
    }

    /// <summary>
    /// Records that a node moved to the view <paramref name="next"/> after <paramref name="count"/> messages. Returns false if another node
    /// made the same transition with a different set of messages.
    /// </summary>
    public bool RecordViewChange(string next, long count)
    {
        var exit = (count, HashAt(count));
        return _transitionsByNextView.TryAdd(next, exit) || _transitionsByNextView[next] == exit;
    }

    private static ulong ChainHash(ulong before, in DeliveredMessageKey message)
    {
        Span<byte> bytes = stackalloc byte[40];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, before);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[8..], message.Seq);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[16..], message.Index);
        BinaryPrimitives.WriteUInt32LittleEndian(bytes[20..], message.Sender);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[24..], message.Counter);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes[32..], message.Payload);
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(bytes, hash);
        return BinaryPrimitives.ReadUInt64BigEndian(hash);
    }

    private readonly record struct Entry(DeliveredMessageKey Message, ulong Hash, int DeliveryCount);
}

/// <summary>The position of a message relative to the entries of a view's delivery log.</summary>
internal enum RelativePosition
{
    /// <summary>The message precedes all retained entries.</summary>
    Before,

    /// <summary>The message is in the log at a known ordinal.</summary>
    Found,

    /// <summary>The message follows all entries.</summary>
    After,

    /// <summary>The message falls between two adjacent entries, so no other node delivered it.</summary>
    Missing,
}
