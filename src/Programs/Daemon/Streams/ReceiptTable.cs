using System.Diagnostics;
using System.Globalization;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Totem;

namespace Membership.Daemon.Streams;

/// <summary>
/// Maps each in-flight message of this node, by its counter, to the stream that awaits its receipt. Use only on the ring thread, except for
/// <see cref="FailAllReceipts"/> after that thread has stopped.
/// </summary>
internal sealed class ReceiptTable
{
    /// <summary>The failure text for a message that had no sequence number yet when its node left the cluster.</summary>
    public const string NeverOrderedText = "not sent: this node left the cluster before the message was ordered, so no node received it";

    /// <summary>
    /// The failure text for a message that had a sequence number but was not delivered locally before its node left the cluster.
    /// </summary>
    public const string OrderedButUndeliveredText =
        "outcome unknown: the message was ordered, but the daemon left the cluster before delivering it locally; "
        + "other members may have delivered it";

    /// <summary>The failure text for accepted messages when the ring thread stops without a graceful leave.</summary>
    public const string OutcomeUnknownText =
        "outcome unknown: the daemon stopped before delivering the message locally; other members may have received it. "
        + "Check whether another member delivered it before you resend it";

    /// <summary>The failure text for a message that did not reach the ring thread because the node is leaving the cluster.</summary>
    public const string NotSentText = "not sent: this node is leaving the cluster";

    /// <summary>The failure text for a message to a group of which the sender is not, or no longer, a member.</summary>
    public const string NotJoinedText = "not sent: the session is not a member of the group, or is leaving it";

    /// <summary>The failure text for a message that was ordered after its sender's group membership had ended.</summary>
    public const string SenderLeftGroupText =
        "not delivered to any member: the sender's group membership ended before the message was ordered";

    private const int InitialEntries = 4096;

    private static readonly string LinkTooSlowText = string.Create(
        CultureInfo.InvariantCulture,
        $"not sent: only a serial link is up, which allows {SerialLinkBudget.MessageBytesMax} bytes per message and "
        + $"{SerialLinkBudget.BytesPerSecond} bytes per second (link_rates). Send less, or repair the network link");

    private readonly Dictionary<ulong, (Delivery Delivery, long Time)> _earlyDeliveries = [];
    private readonly HashSet<ReceiptWindow> _windowsToWake = [];
    private Entry[] _entries = new Entry[InitialEntries];
    private ReceiptWindow? _lastMarkedWindow;   // Cached, because consecutive messages usually belong to the same stream.
    private ulong _lastRegisteredCounter;

    /// <param name="messageBytesMax">The maximum message size, which is quoted in the failure text for oversized messages.</param>
    public ReceiptTable(int messageBytesMax) =>
        TooLargeText = string.Create(
            CultureInfo.InvariantCulture,
            $"not sent: the message exceeds the limit of {messageBytesMax} bytes (ring.message_max in the configuration)");

    /// <summary>The failure text for a message that exceeds the size limit.</summary>
    public string TooLargeText { get; }

    /// <summary>Returns the failure text for a message that the node rejected with the given status.</summary>
    public string GetFailureText(GroupRequestStatus status) => status switch
    {
        GroupRequestStatus.TooLarge => TooLargeText,
        GroupRequestStatus.NotJoined => NotJoinedText,
        GroupRequestStatus.LinkTooSlow => LinkTooSlowText,
        GroupRequestStatus.NotRunning => "not sent: this node is leaving the cluster or has not started yet",
        _ => throw new UnreachableException($"unexpected send status: {status}"),
    };

    /// <summary>The time of the input that the ring thread is processing, in CLOCK_MONOTONIC nanoseconds.</summary>
    public long Now { get; set; }

    /// <summary>Registers the stream that awaits the receipt of an accepted message.</summary>
    public void Register(ulong counter, ReceiptWindow window, ulong tag)
    {
        _lastRegisteredCounter = Math.Max(_lastRegisteredCounter, counter);
        if (_earlyDeliveries.Count > 0 && _earlyDeliveries.Remove(counter, out var early))
        {
            window.MarkDelivered(tag, early.Delivery, early.Time);
            MarkForWake(window);
            return;
        }
        while (GetEntry(counter).Window is not null) Grow();
        GetEntry(counter) = new Entry(window, counter, tag);
    }

    /// <summary>Completes the receipt of a local message that has been delivered on this node.</summary>
    public void OnDelivered(in Delivery delivery, long time)
    {
        ref var entry = ref GetEntry(delivery.Counter);
        if (entry.Window is not null && entry.Counter == delivery.Counter)
        {
            entry.Window.MarkDelivered(entry.Tag, delivery, time);
            MarkForWake(entry.Window);
            entry = default;
        }
        // The message was delivered during its submit call, before it could be registered.
        else if (delivery.Counter > _lastRegisteredCounter) _earlyDeliveries[delivery.Counter] = (delivery, time);
    }

    /// <summary>Fails the receipt of a local message that was never ordered and will not be delivered.</summary>
    public void OnNeverOrdered(ulong counter, long time) => FailReceipt(counter, NeverOrderedText, time);

    /// <summary>Fails the receipt of a local message that was ordered but is not delivered to any member.</summary>
    public void OnDropped(ulong counter, long time) => FailReceipt(counter, SenderLeftGroupText, time);

    private void FailReceipt(ulong counter, string failure, long time)
    {
        ref var entry = ref GetEntry(counter);
        if (entry.Window is null || entry.Counter != counter) return;
        entry.Window.MarkFailed(entry.Tag, counter, failure, time);
        MarkForWake(entry.Window);
        entry = default;
    }

    /// <summary>Marks a stream as having new receipts, so that it is woken at the end of the batch.</summary>
    public void MarkForWake(ReceiptWindow window)
    {
        if (window != _lastMarkedWindow) _windowsToWake.Add(_lastMarkedWindow = window);
    }

    /// <summary>Wakes the streams that have new receipts.</summary>
    /// <param name="wakes">Collects the wake-ups for this ring loop iteration. If null, this method wakes the streams itself.</param>
    public void OnBatchEnd(WakeupBatch? wakes = null)
    {
        if (_windowsToWake.Count == 0) return;
        foreach (var window in _windowsToWake)
        {
            if (wakes is null) window.ResultsAvailable.Raise();
            else wakes.RaiseOrDefer(window.ResultsAvailable);
        }
        _windowsToWake.Clear();
        _lastMarkedWindow = null;
        _earlyDeliveries.Clear();   // Every message submitted in this batch has been registered by now.
    }

    /// <summary>
    /// Fails the remaining receipts as in doubt after this node has left the cluster. Unordered messages have already been failed, so the
    /// remaining ones were ordered but will not be delivered here.
    /// </summary>
    public void OnNodeLeft(long time) => FailAllReceipts(OrderedButUndeliveredText, time);

    /// <summary>Fails all pending receipts. Call it on the ring thread, or after that thread has stopped.</summary>
    public void FailAllReceipts(string failure, long time)
    {
        foreach (ref var entry in _entries.AsSpan())
        {
            if (entry.Window is null) continue;
            entry.Window.MarkFailed(entry.Tag, entry.Counter, failure, time);
            MarkForWake(entry.Window);
            entry = default;
        }
        OnBatchEnd();
    }

    // The mask works because the number of entries is a power of two.
    private ref Entry GetEntry(ulong counter) => ref _entries[counter & (ulong)(_entries.Length - 1)];

    private void Grow()
    {
        (var smaller, _entries) = (_entries, new Entry[_entries.Length * 2]);
        foreach (var entry in smaller)
        {
            if (entry.Window is not null) GetEntry(entry.Counter) = entry;
        }
    }

    private readonly record struct Entry(ReceiptWindow? Window, ulong Counter, ulong Tag);
}
