using System.Diagnostics;
using System.Globalization;
using Membership.Cpg;
using Membership.Totem;

namespace Membership.Daemon.Streams;

/// <summary>Maps each in-flight message of this node, by its counter, to the stream that awaits its receipt. Use only on the ring thread, except for <see cref="FailAll"/> after that thread has stopped.</summary>
internal sealed class ReceiptTable
{
    /// <summary>The failure text for a message that had no sequence number yet when its node left the cluster.</summary>
    public const string NeverOrdered = "not sent: this node left the cluster before the message was ordered, so no node received it";

    /// <summary>The failure text for a message that had a sequence number but was not delivered locally before its node left the cluster.</summary>
    public const string OrderedElsewhere =
        "outcome unknown: the message was ordered, but the daemon left the cluster before delivering it locally; other members may have delivered it";

    /// <summary>The failure text for accepted messages when the ring thread stops without a graceful leave.</summary>
    public const string Unknown =
        "outcome unknown: the daemon stopped before delivering the message locally; other members may have received it. Check whether another member delivered it before you resend it";

    /// <summary>The failure text for a message that did not reach the ring thread because the node is leaving the cluster.</summary>
    public const string NotSent = "not sent: this node is leaving the cluster";

    /// <summary>The failure text for a message to a group of which the sender is not, or no longer, a member.</summary>
    public const string NotJoined = "not sent: the session is not a member of the group, or is leaving it";

    /// <summary>The failure text for a message that was ordered after its sender's group membership had ended.</summary>
    public const string Dropped = "not delivered to any member: the sender's group membership ended before the message was ordered";

    private const int InitialEntries = 4096;

    private readonly Dictionary<ulong, (Delivery Delivery, long Time)> _early = [];
    private readonly HashSet<ReceiptWindow> _touched = [];
    private Entry[] _entries = new Entry[InitialEntries];
    private ReceiptWindow? _lastTouched;   // Cached, because consecutive messages usually belong to the same stream.
    private ulong _lastExpected;

    /// <param name="messageBytesMax">The maximum message size, which is quoted in the failure text for oversized messages.</param>
    public ReceiptTable(int messageBytesMax) =>
        TooLarge = string.Create(CultureInfo.InvariantCulture, $"not sent: the message exceeds the limit of {messageBytesMax} bytes (ring.message_max in the configuration)");

    /// <summary>The failure text for a message that exceeds the size limit.</summary>
    public string TooLarge { get; }

    /// <summary>Returns the failure text for a message that the node rejected with the given status.</summary>
    public string WhyNot(GroupStatus status) => status switch
    {
        GroupStatus.TooLarge => TooLarge,
        GroupStatus.NotJoined => NotJoined,
        GroupStatus.NotRunning => "not sent: this node is leaving the cluster or has not started yet",
        _ => throw new UnreachableException($"unexpected send status: {status}"),
    };

    /// <summary>The time of the input that the ring thread is processing, in CLOCK_MONOTONIC nanoseconds.</summary>
    public long Now { get; set; }

    /// <summary>Registers the stream that awaits the receipt of an accepted message.</summary>
    public void Expect(ulong counter, ReceiptWindow window, ulong tag)
    {
        _lastExpected = Math.Max(_lastExpected, counter);
        if (_early.Count > 0 && _early.Remove(counter, out var early))
        {
            window.Deliver(tag, early.Delivery, early.Time);
            Touch(window);
            return;
        }
        while (EntryOf(counter).Window is not null) Grow();
        EntryOf(counter) = new Entry(window, counter, tag);
    }

    /// <summary>Completes the receipt of a local message that has been delivered on this node.</summary>
    public void Delivered(in Delivery delivery, long time)
    {
        ref var entry = ref EntryOf(delivery.Counter);
        if (entry.Window is not null && entry.Counter == delivery.Counter)
        {
            entry.Window.Deliver(entry.Tag, delivery, time);
            Touch(entry.Window);
            entry = default;
        }
        else if (delivery.Counter > _lastExpected) _early[delivery.Counter] = (delivery, time);   // The message was delivered during its submit call, before it could be registered.
    }

    /// <summary>Fails the receipt of a local message that was never ordered and will not be delivered.</summary>
    public void Failed(ulong counter, long time) => Fail(counter, NeverOrdered, time);

    /// <summary>Fails the receipt of a local message that was ordered but is not delivered to any member.</summary>
    public void DroppedHere(ulong counter, long time) => Fail(counter, Dropped, time);

    private void Fail(ulong counter, string why, long time)
    {
        ref var entry = ref EntryOf(counter);
        if (entry.Window is null || entry.Counter != counter) return;
        entry.Window.Fail(entry.Tag, counter, why, time);
        Touch(entry.Window);
        entry = default;
    }

    /// <summary>Marks a stream as having new receipts, so that it is woken at the end of the batch.</summary>
    public void Touch(ReceiptWindow window)
    {
        if (window != _lastTouched) _touched.Add(_lastTouched = window);
    }

    /// <summary>Wakes the streams that have new receipts.</summary>
    /// <param name="wakes">Collects the wake-ups for this ring loop iteration. If null, this method wakes the streams itself.</param>
    public void BatchEnd(TurnWakes? wakes = null)
    {
        if (_touched.Count == 0) return;
        foreach (var window in _touched)
        {
            if (wakes is null) window.Filled.Raise();
            else wakes.Raise(window.Filled);
        }
        _touched.Clear();
        _lastTouched = null;
        _early.Clear();   // Every message submitted in this batch has been registered by now.
    }

    /// <summary>Fails the remaining receipts as in doubt after this node has left the cluster. Unordered messages have already been failed, so the remaining ones were ordered but will not be delivered here.</summary>
    public void Left(long time) => FailAll(OrderedElsewhere, time);

    /// <summary>Fails all pending receipts. Call it on the ring thread, or after that thread has stopped.</summary>
    public void FailAll(string why, long time)
    {
        foreach (ref var entry in _entries.AsSpan())
        {
            if (entry.Window is null) continue;
            entry.Window.Fail(entry.Tag, entry.Counter, why, time);
            Touch(entry.Window);
            entry = default;
        }
        BatchEnd();
    }

    // The mask works because the number of entries is a power of two.
    private ref Entry EntryOf(ulong counter) => ref _entries[counter & (ulong)(_entries.Length - 1)];

    private void Grow()
    {
        (var smaller, _entries) = (_entries, new Entry[_entries.Length * 2]);
        foreach (var entry in smaller)
        {
            if (entry.Window is not null) EntryOf(entry.Counter) = entry;
        }
    }

    private readonly record struct Entry(ReceiptWindow? Window, ulong Counter, ulong Tag);
}
