using System.Diagnostics;
using System.Globalization;
using Membership.Cpg;
using Membership.Totem;

namespace Membership.Daemon.Streams;

/// <summary>Which stream waits for which message of this node: the counter finds it. Ring thread only, but for <see cref="FailAll"/> after its end.</summary>
internal sealed class ReceiptTable
{
    /// <summary>What the sender of a message without a number is told when its node leaves.</summary>
    public const string NeverOrdered = "never ordered: this node left the cluster first, and no node has the message";

    /// <summary>What the sender of a numbered message is told when its node has left without delivering it.</summary>
    public const string OrderedElsewhere =
        "outcome unknown: the message was ordered, and the daemon left before it was delivered here; other members may have delivered it";

    /// <summary>What the senders of accepted messages are told when the ring thread ended in any other way than by leaving.</summary>
    public const string Unknown =
        "outcome unknown: the daemon stopped before the message was delivered here; other members may have it. Look for it in the order of another member before it is sent again";

    /// <summary>What the sender of a message that was not handed to the ring thread any more is told when its node leaves.</summary>
    public const string NotSent = "never ordered: this node is leaving the cluster, and the message was not sent";

    /// <summary>What the sender of a message to a group it is no longer in is told.</summary>
    public const string NotJoined = "the session is not in the group, or is leaving it; the message was not sent";

    /// <summary>What the sender of a message that was overtaken by the end of its own membership is told.</summary>
    public const string Dropped = "nobody gets it: the sender's membership had ended where the message was ordered";

    private const int InitialEntries = 4096;

    private readonly Dictionary<ulong, (Delivery Delivery, long Time)> _early = [];
    private readonly HashSet<ReceiptWindow> _touched = [];
    private Entry[] _entries = new Entry[InitialEntries];
    private ReceiptWindow? _lastTouched;   // messages of one stream mostly follow each other
    private ulong _lastExpected;

    /// <param name="messageBytesMax">For the answer to a message that is too large.</param>
    public ReceiptTable(int messageBytesMax) =>
        TooLarge = string.Create(CultureInfo.InvariantCulture, $"the message is longer than {messageBytesMax} bytes, the limit (ring.message_max of the configuration); it was not sent");

    /// <summary>What a message that is too large is answered.</summary>
    public string TooLarge { get; }

    /// <summary>Why the ring thread did not take a message.</summary>
    public string WhyNot(GroupStatus status) => status switch
    {
        GroupStatus.TooLarge => TooLarge,
        GroupStatus.NotJoined => NotJoined,
        GroupStatus.NotRunning => "never ordered: this node is leaving the cluster or has not started, and the message was not sent",
        _ => throw new UnreachableException($"a send was answered {status}"),
    };

    /// <summary>Time of the input being worked on: CLOCK_MONOTONIC, nanoseconds.</summary>
    public long Now { get; set; }

    /// <summary>A stream waits for a message.</summary>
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

    /// <summary>A message of this node was delivered here.</summary>
    public void Delivered(in Delivery delivery, long time)
    {
        ref var entry = ref EntryOf(delivery.Counter);
        if (entry.Window is not null && entry.Counter == delivery.Counter)
        {
            entry.Window.Deliver(entry.Tag, delivery, time);
            Touch(entry.Window);
            entry = default;
        }
        else if (delivery.Counter > _lastExpected) _early[delivery.Counter] = (delivery, time);   // delivered inside its own submit
    }

    /// <summary>A message of this node will not be delivered.</summary>
    public void Failed(ulong counter, long time) => Fail(counter, NeverOrdered, time);

    /// <summary>A message of this node was ordered, but nobody gets it.</summary>
    public void DroppedHere(ulong counter, long time) => Fail(counter, Dropped, time);

    private void Fail(ulong counter, string why, long time)
    {
        ref var entry = ref EntryOf(counter);
        if (entry.Window is null || entry.Counter != counter) return;
        entry.Window.Fail(entry.Tag, counter, why, time);
        Touch(entry.Window);
        entry = default;
    }

    /// <summary>A stream has something to read.</summary>
    public void Touch(ReceiptWindow window)
    {
        if (window != _lastTouched) _touched.Add(_lastTouched = window);
    }

    /// <summary>Wakes the streams that have something to read.</summary>
    /// <param name="wakes">Who wakes them; null: this call.</param>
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
        _early.Clear();   // whoever submitted has been told by now
    }

    /// <summary>This node has left. What it never ordered has been reported as failed; what still waits has a place in the order that it will not see.</summary>
    public void Left(long time) => FailAll(OrderedElsewhere, time);

    /// <summary>Fails whatever still waits. Ring thread, or after the ring thread has ended.</summary>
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

    // Their number is a power of two.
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
