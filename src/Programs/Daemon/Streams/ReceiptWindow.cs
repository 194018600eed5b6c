using System.Diagnostics.CodeAnalysis;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Requests;
using Membership.Totem;

namespace Membership.Daemon.Streams;

/// <summary>The result of sending one message, from which its receipt is built.</summary>
/// <param name="Counter">The message's number in this daemon's message counter, or 0 if it never reached the ring.</param>
/// <param name="Failure">The reason for the failure, or null if the message was delivered.</param>
/// <param name="Ring">
/// The ring that ordered the message. With <paramref name="Seq"/> and <paramref name="Index"/>, it gives the position in the total order.
/// Set only for delivered messages.
/// </param>
/// <param name="Seq">The sequence number of the frame that carried the message.</param>
/// <param name="Index">The index of the message within its frame.</param>
/// <param name="Time">The time of the delivery or failure, in CLOCK_MONOTONIC nanoseconds.</param>
/// <param name="ReceiptOnFailureOnly">True if the sender wants a receipt only on failure.</param>
internal readonly record struct SendOutcome(
    ulong Counter, string? Failure, RingId Ring, ulong Seq, int Index, long Time, bool ReceiptOnFailureOnly)
{
    /// <summary>True if the message was not delivered on this node but other nodes may have delivered it.</summary>
    public bool IsInDoubt => Failure is ReceiptTable.OrderedButUndeliveredText or ReceiptTable.OutcomeUnknownText;
}

/// <summary>A sliding window of one stream's messages that are awaiting a receipt, in submission order.</summary>
/// <remarks>
/// Three parties use the window. The request reader task reserves slots and submits messages, the ring thread fills in the results, and the
/// response writer task drains the slots in order. A full window blocks the request reader and therefore the client. Slots are allocated in
/// blocks that exist only while in use, so an idle stream needs almost no memory.
/// </remarks>
internal sealed class ReceiptWindow(ReceiptTable table, BatchSignal resultsAvailable) : ISubmitResultSink
{
    /// <summary>The maximum number of messages per stream that can await a receipt. Beyond that, the client is blocked.</summary>
    public const int Capacity = 8192;

    /// <summary>The maximum payload bytes that one stream may have queued for the ring thread. A single message may exceed it.</summary>
    public const int QueuedBytesMax = 8 * 1024 * 1024;

    private const int SlotsPerBlock = 512;

    // One spare block ensures that the block being drained is never the one being filled after a wraparound.
    private const int BlockCount = Capacity / SlotsPerBlock + 1;

    private const int Waiting = 0;
    private const int Delivered = 1;
    private const int Failed = 2;

    private readonly Slot[]?[] _blocks = new Slot[]?[BlockCount];
    private readonly BatchSignal _slotsFreed = new();
    private readonly BatchSignal _submitsProcessed = new();
    private Slot[]? _spareBlock;
    private long _reservedCount;
    private long _queuedBytes;   // Request reader: bytes submitted since it last saw that all its messages had been processed.
    private long _processedCount;
    private long _unpublishedProcessedCount;   // Ring thread: results of the current submission, published together with its last result.
    private long _releasedCount;
    private long _dequeuedCount;   // Response writer: the slots drained so far, including those not yet published as free.
    private bool _isComplete;

    /// <summary>The signal that is raised when <see cref="TryDequeue"/> may have a new result.</summary>
    public BatchSignal ResultsAvailable => resultsAvailable;

    /// <summary>True while <see cref="ReserveAsync"/> would have to wait. For the request reader task only.</summary>
    public bool IsFull => FreeSlotCount <= 0;

    /// <summary>The number of slots that can be reserved without waiting. For the request reader task only.</summary>
    public int FreeSlotCount => Capacity - (int)(_reservedCount - Volatile.Read(ref _releasedCount));

    /// <summary>True once all slots have been drained and no more will be reserved.</summary>
    public bool HasEnded => Volatile.Read(ref _isComplete) && Volatile.Read(ref _releasedCount) == Volatile.Read(ref _reservedCount);

    /// <summary>Reserves the next slot and returns its tag, waiting while the window is full. For the request reader task only.</summary>
    /// <param name="receiptOnFailureOnly">True if the sender wants a receipt only on failure.</param>
    /// <param name="cancellationToken">Cancels the wait, in which case no slot is reserved.</param>
    public async ValueTask<ulong> ReserveAsync(CancellationToken cancellationToken, bool receiptOnFailureOnly = false)
    {
        while (IsFull)
        {
            var armed = _slotsFreed.WaitForNextRaise();
            if (!IsFull) break;
            await armed.WaitAsync(cancellationToken);
        }
        Reserve(1, bytes: 0, receiptOnFailureOnly);
        return (ulong)_reservedCount - 1;
    }

    /// <summary>
    /// Reserves slots for small messages that are submitted together with the previous message. The count must not exceed
    /// <see cref="FreeSlotCount"/>. For the request reader task only.
    /// </summary>
    public void Reserve(int count, int bytes, bool receiptOnFailureOnly)
    {
        for (var slot = (ulong)_reservedCount; slot < (ulong)(_reservedCount + count); slot++)
        {
            ref var block = ref _blocks[GetBlockIndex(slot)];
            if (block is null) Volatile.Write(ref block, Interlocked.Exchange(ref _spareBlock, null) ?? new Slot[SlotsPerBlock]);
            if (receiptOnFailureOnly) block[slot % SlotsPerBlock].ReceiptOnFailureOnly = true;
        }
        _queuedBytes += bytes;
        Volatile.Write(ref _reservedCount, _reservedCount + count);
    }

    /// <summary>Signals that no more slots will be reserved. For the request reader task only.</summary>
    public void Complete()
    {
        Volatile.Write(ref _isComplete, true);
        resultsAvailable.Raise();
    }

    /// <summary>
    /// Waits until the ring thread has accepted or rejected every submitted message, so that a later request is ordered after them. For the
    /// request reader task only.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <param name="unsubmittedCount">The number of most recently reserved slots whose messages have not been submitted yet.</param>
    public async ValueTask WaitUntilSubmitsProcessedAsync(CancellationToken cancellationToken, int unsubmittedCount = 0)
    {
        while (Volatile.Read(ref _processedCount) < _reservedCount - unsubmittedCount)
        {
            var armed = _submitsProcessed.WaitForNextRaise();
            if (Volatile.Read(ref _processedCount) >= _reservedCount - unsubmittedCount) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    /// <summary>
    /// Waits until the stream's byte limit allows the message in the most recently reserved slot to be submitted. For the request reader
    /// task only.
    /// </summary>
    /// <remarks>
    /// The queue is limited in bytes as well as in messages, because a few thousand large messages could exhaust the host's memory.
    /// </remarks>
    /// <param name="host">The ring host, which is woken to process the queued messages before this method waits for them.</param>
    /// <param name="tag">The message's slot. It is failed if the wait is cancelled.</param>
    /// <param name="bytes">The payload size of the message.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask WaitForByteBudgetAsync(RingHost host, ulong tag, int bytes, CancellationToken cancellationToken)
    {
        if (_queuedBytes > 0 && _queuedBytes + bytes > QueuedBytesMax)
        {
            host.WakeForSubmits();
            try
            {
                // This message has a slot but has not been submitted yet.
                await WaitUntilSubmitsProcessedAsync(cancellationToken, unsubmittedCount: 1);
            }
            catch (OperationCanceledException)
            {
                // A slot without a result would keep the stream open forever.
                MarkRejected(tag, ReceiptTable.NotSentText, host.Clock.ToMonotonicNanoseconds(host.Clock.Now));
                throw;
            }
            _queuedBytes = 0;
        }
        _queuedBytes += bytes;
    }

    /// <summary>Fails a message that never reached the ring thread. For the request reader task only.</summary>
    public void MarkRejected(ulong tag, string failure, long time)
    {
        MarkFailed(tag, 0, failure, time);
        Interlocked.Increment(ref _processedCount);
        resultsAvailable.Raise();
    }

    /// <inheritdoc/>
    public void OnSubmitResult(ulong tag, SendResult result, bool isLast = true)
    {
        _unpublishedProcessedCount++;
        if (isLast)
        {
            Interlocked.Add(ref _processedCount, _unpublishedProcessedCount);
            _unpublishedProcessedCount = 0;
            _submitsProcessed.Raise();
        }
        if (result.Status == GroupRequestStatus.Accepted)
        {
            table.Register(result.Counter, this, tag);
            return;
        }
        MarkFailed(tag, 0, table.GetFailureText(result.Status), table.Now);
        table.MarkForWake(this);
    }

    /// <summary>Records that a message was delivered, with its position in the total order. Call only on the ring thread.</summary>
    public void MarkDelivered(ulong tag, in Delivery delivery, long time)
    {
        ref var slot = ref GetSlot(tag);
        slot.Counter = delivery.Counter;
        slot.Ring = delivery.Ring;
        slot.Seq = delivery.Seq.Value;
        slot.Index = delivery.Index;
        slot.Time = time;
        Volatile.Write(ref slot.State, Delivered);
    }

    /// <summary>
    /// Records that a message will not be delivered on this node. Call it on the ring thread, or on any thread after the ring thread has
    /// stopped.
    /// </summary>
    public void MarkFailed(ulong tag, ulong counter, string failure, long time)
    {
        ref var slot = ref GetSlot(tag);
        slot.Counter = counter;
        slot.Failure = failure;
        slot.Time = time;
        Volatile.Write(ref slot.State, Failed);
    }

    /// <summary>
    /// Dequeues the result of the oldest message, if it is available. Call <see cref="ReleaseDequeued"/> after a series of calls. For the
    /// response writer task only.
    /// </summary>
    public bool TryDequeue(out SendOutcome outcome)
    {
        outcome = default;
        if (_dequeuedCount >= Volatile.Read(ref _reservedCount)) return false;
        ref var slot = ref GetSlot((ulong)_dequeuedCount);
        var state = Volatile.Read(ref slot.State);
        if (state == Waiting) return false;
        outcome = state == Delivered
            ? new SendOutcome(slot.Counter, null, slot.Ring, slot.Seq, slot.Index, slot.Time, slot.ReceiptOnFailureOnly)
            : new SendOutcome(slot.Counter, slot.Failure, RingId.None, 0, 0, slot.Time, slot.ReceiptOnFailureOnly);
        ClearSlot(ref slot);
        return true;
    }

    /// <summary>
    /// Dequeues the messages that were delivered directly after the given one in the same frame, and returns their count. For the response
    /// writer task only.
    /// </summary>
    public int DequeueRestOfFrame(in SendOutcome first)
    {
        var count = 0;
        for (var reserved = Volatile.Read(ref _reservedCount); _dequeuedCount < reserved && first.Failure is null; count++)
        {
            ref var slot = ref GetSlot((ulong)_dequeuedCount);
            // Counter and time need no comparison: the messages of a frame have consecutive counters and one delivery time.
            var follows = Volatile.Read(ref slot.State) == Delivered && !slot.ReceiptOnFailureOnly && slot.Index == first.Index + count + 1
                && slot.Seq == first.Seq && slot.Ring == first.Ring;
            if (!follows) break;
            ClearSlot(ref slot);
        }
        return count;
    }

    /// <summary>Frees the drained slots for new messages. For the response writer task only.</summary>
    public void ReleaseDequeued()
    {
        if (_dequeuedCount == _releasedCount) return;
        Volatile.Write(ref _releasedCount, _dequeuedCount);
        _slotsFreed.Raise();
    }

    /// <summary>
    /// Waits until <see cref="TryDequeue"/> has a result. Returns false once all slots have been drained and no more will be reserved. For
    /// the response writer task only.
    /// </summary>
    public async ValueTask<bool> WaitForResultAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var armed = resultsAvailable.WaitForNextRaise();
            if (HasNext) return true;
            if (HasEnded) return false;
            await armed.WaitAsync(cancellationToken);
        }
    }

    private bool HasNext =>
        _dequeuedCount < Volatile.Read(ref _reservedCount) && Volatile.Read(ref GetSlot((ulong)_dequeuedCount).State) != Waiting;

    private static int GetBlockIndex(ulong tag) => (int)(tag / SlotsPerBlock % BlockCount);

    // A reserved slot always has an allocated block.
    private ref Slot GetSlot(ulong tag) => ref Volatile.Read(ref _blocks[GetBlockIndex(tag)])![tag % SlotsPerBlock];

    private void ClearSlot(ref Slot slot)
    {
        slot = default;
        if (++_dequeuedCount % SlotsPerBlock != 0) return;
        var block = Interlocked.Exchange(ref _blocks[GetBlockIndex((ulong)_dequeuedCount - 1)], null);
        Volatile.Write(ref _spareBlock, block);
    }

    [SuppressMessage("Performance", "CA1815", Justification = "Values of this type are never compared.")]
    private struct Slot
    {
        public int State;
        public int Index;
        public ulong Counter;
        public RingId Ring;
        public ulong Seq;
        public long Time;
        public string? Failure;
        public bool ReceiptOnFailureOnly;
    }
}
