using System.Diagnostics.CodeAnalysis;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Totem;

namespace Membership.Daemon.Streams;

/// <summary>The result of sending one message, from which its receipt is built.</summary>
/// <param name="Counter">The message's number in this daemon's message counter, or 0 if it never reached the ring.</param>
/// <param name="Failure">The reason for the failure, or null if the message was delivered.</param>
/// <param name="Ring">The ring that ordered the message. With <paramref name="Seq"/> and <paramref name="Index"/>, it gives the position in the total order. Set only for delivered messages.</param>
/// <param name="Seq">The sequence number of the frame that carried the message.</param>
/// <param name="Index">The index of the message within its frame.</param>
/// <param name="Time">The time of the delivery or failure, in CLOCK_MONOTONIC nanoseconds.</param>
/// <param name="IsSilent">True if the sender wants a receipt only on failure.</param>
internal readonly record struct Outcome(ulong Counter, string? Failure, RingId Ring, ulong Seq, int Index, long Time, bool IsSilent)
{
    /// <summary>True if the message was not delivered on this node but other nodes may have delivered it.</summary>
    public bool IsInDoubt => Failure is ReceiptTable.OrderedElsewhere or ReceiptTable.Unknown;
}

/// <summary>A sliding window of one stream's messages that are awaiting a receipt, in submission order.</summary>
/// <remarks>
/// Three parties use the window. The request reader task reserves slots and submits messages, the ring thread fills in the results, and the response writer task drains the slots in order.
/// A full window blocks the request reader and therefore the client. Slots are allocated in blocks that exist only while in use, so an idle stream needs almost no memory.
/// </remarks>
internal sealed class ReceiptWindow(ReceiptTable table, BatchSignal filled) : ISubmitSink
{
    /// <summary>The maximum number of messages per stream that can await a receipt. Beyond that, the client is blocked.</summary>
    public const int Capacity = 8192;

    /// <summary>The maximum payload bytes that one stream may have queued for the ring thread. A single message may exceed it.</summary>
    public const int QueuedBytesMax = 8 * 1024 * 1024;

    private const int BlockPlaces = 512;

    // One spare block ensures that the block being drained is never the one being filled after a wraparound.
    private const int Blocks = Capacity / BlockPlaces + 1;

    private const int Waiting = 0;
    private const int Delivered = 1;
    private const int Refused = 2;

    private readonly Place[]?[] _blocks = new Place[]?[Blocks];
    private readonly BatchSignal _emptied = new();
    private readonly BatchSignal _answered = new();
    private Place[]? _spare;
    private long _taken;
    private long _queuedBytes;   // Request reader: bytes submitted since it last saw that all its messages had been processed.
    private long _answers;
    private long _answering;   // Ring thread: results of the current submission, published together with its last result.
    private long _drained;
    private long _taking;   // Response writer: the slots drained so far, including those not yet published as free.
    private bool _complete;

    /// <summary>The signal that is raised when <see cref="TryTake"/> may have a new result.</summary>
    public BatchSignal Filled => filled;

    /// <summary>True while <see cref="TakeAsync"/> would have to wait. For the request reader task only.</summary>
    public bool IsFull => Room <= 0;

    /// <summary>The number of slots that can be reserved without waiting. For the request reader task only.</summary>
    public int Room => Capacity - (int)(_taken - Volatile.Read(ref _drained));

    /// <summary>True once all slots have been drained and no more will be reserved.</summary>
    public bool HasEnded => Volatile.Read(ref _complete) && Volatile.Read(ref _drained) == Volatile.Read(ref _taken);

    /// <summary>Reserves the next slot and returns its tag, waiting while the window is full. For the request reader task only.</summary>
    /// <param name="isSilent">True if the sender wants a receipt only on failure.</param>
    /// <param name="cancellationToken">Cancels the wait, in which case no slot is reserved.</param>
    public async ValueTask<ulong> TakeAsync(CancellationToken cancellationToken, bool isSilent = false)
    {
        while (IsFull)
        {
            var armed = _emptied.Arm();
            if (!IsFull) break;
            await armed.WaitAsync(cancellationToken);
        }
        Take(1, bytes: 0, isSilent);
        return (ulong)_taken - 1;
    }

    /// <summary>Reserves slots for small messages that are submitted together with the previous message. The count must not exceed <see cref="Room"/>. For the request reader task only.</summary>
    public void Take(int places, int bytes, bool isSilent)
    {
        for (var place = (ulong)_taken; place < (ulong)(_taken + places); place++)
        {
            ref var block = ref _blocks[BlockOf(place)];
            if (block is null) Volatile.Write(ref block, Interlocked.Exchange(ref _spare, null) ?? new Place[BlockPlaces]);
            if (isSilent) block[place % BlockPlaces].IsSilent = true;
        }
        _queuedBytes += bytes;
        Volatile.Write(ref _taken, _taken + places);
    }

    /// <summary>Signals that no more slots will be reserved. For the request reader task only.</summary>
    public void Complete()
    {
        Volatile.Write(ref _complete, true);
        filled.Raise();
    }

    /// <summary>Waits until the ring thread has accepted or rejected every submitted message, so that a later request is ordered after them. For the request reader task only.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <param name="except">The number of most recently reserved slots whose messages have not been submitted yet.</param>
    public async ValueTask AllAnsweredAsync(CancellationToken cancellationToken, int except = 0)
    {
        while (Volatile.Read(ref _answers) < _taken - except)
        {
            var armed = _answered.Arm();
            if (Volatile.Read(ref _answers) >= _taken - except) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Waits until the stream's byte limit allows the message in the most recently reserved slot to be submitted. For the request reader task only.</summary>
    /// <remarks>The queue is limited in bytes as well as in messages, because a few thousand large messages could exhaust the host's memory.</remarks>
    /// <param name="host">The ring host, which is woken to process the queued messages before this method waits for them.</param>
    /// <param name="tag">The message's slot. It is failed if the wait is cancelled.</param>
    /// <param name="bytes">The payload size of the message.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    public async ValueTask WaitForRoomAsync(RingHost host, ulong tag, int bytes, CancellationToken cancellationToken)
    {
        if (_queuedBytes > 0 && _queuedBytes + bytes > QueuedBytesMax)
        {
            host.WakeForSubmits();
            try
            {
                await AllAnsweredAsync(cancellationToken, except: 1);   // This message has a slot but has not been submitted yet.
            }
            catch (OperationCanceledException)
            {
                Refuse(tag, ReceiptTable.NotSent, host.Clock.Absolute(host.Clock.Now));   // A slot without a result would keep the stream open forever.
                throw;
            }
            _queuedBytes = 0;
        }
        _queuedBytes += bytes;
    }

    /// <summary>Fails a message that never reached the ring thread. For the request reader task only.</summary>
    public void Refuse(ulong tag, string why, long time)
    {
        Fail(tag, 0, why, time);
        Interlocked.Increment(ref _answers);
        filled.Raise();
    }

    /// <inheritdoc/>
    public void Submitted(ulong tag, SendResult result, bool isLast = true)
    {
        _answering++;
        if (isLast)
        {
            Interlocked.Add(ref _answers, _answering);
            _answering = 0;
            _answered.Raise();
        }
        if (result.Status == GroupStatus.Accepted)
        {
            table.Expect(result.Counter, this, tag);
            return;
        }
        Fail(tag, 0, table.WhyNot(result.Status), table.Now);
        table.Touch(this);
    }

    /// <summary>Records that a message was delivered, with its position in the total order. Call only on the ring thread.</summary>
    public void Deliver(ulong tag, in Delivery delivery, long time)
    {
        ref var place = ref PlaceOf(tag);
        place.Counter = delivery.Counter;
        place.Ring = delivery.Ring;
        place.Seq = delivery.Seq.Value;
        place.Index = delivery.Index;
        place.Time = time;
        Volatile.Write(ref place.State, Delivered);
    }

    /// <summary>Records that a message will not be delivered on this node. Call it on the ring thread, or on any thread after the ring thread has stopped.</summary>
    public void Fail(ulong tag, ulong counter, string why, long time)
    {
        ref var place = ref PlaceOf(tag);
        place.Counter = counter;
        place.Failure = why;
        place.Time = time;
        Volatile.Write(ref place.State, Refused);
    }

    /// <summary>Dequeues the result of the oldest message, if it is available. Call <see cref="Release"/> after a series of calls. For the response writer task only.</summary>
    public bool TryTake(out Outcome outcome)
    {
        outcome = default;
        if (_taking >= Volatile.Read(ref _taken)) return false;
        ref var place = ref PlaceOf((ulong)_taking);
        var state = Volatile.Read(ref place.State);
        if (state == Waiting) return false;
        outcome = state == Delivered
            ? new Outcome(place.Counter, null, place.Ring, place.Seq, place.Index, place.Time, place.IsSilent)
            : new Outcome(place.Counter, place.Failure, RingId.None, 0, 0, place.Time, place.IsSilent);
        Empty(ref place);
        return true;
    }

    /// <summary>Dequeues the messages that were delivered directly after the given one in the same frame, and returns their count. For the response writer task only.</summary>
    public int TakeFollowing(in Outcome first)
    {
        var count = 0;
        for (var taken = Volatile.Read(ref _taken); _taking < taken && first.Failure is null; count++)
        {
            ref var place = ref PlaceOf((ulong)_taking);
            // Counter and time need no comparison: the messages of a frame have consecutive counters and one delivery time.
            var follows = Volatile.Read(ref place.State) == Delivered && !place.IsSilent && place.Index == first.Index + count + 1 && place.Seq == first.Seq && place.Ring == first.Ring;
            if (!follows) break;
            Empty(ref place);
        }
        return count;
    }

    /// <summary>Frees the drained slots for new messages. For the response writer task only.</summary>
    public void Release()
    {
        if (_taking == _drained) return;
        Volatile.Write(ref _drained, _taking);
        _emptied.Raise();
    }

    /// <summary>Waits until <see cref="TryTake"/> has a result. Returns false once all slots have been drained and no more will be reserved. For the response writer task only.</summary>
    public async ValueTask<bool> WaitAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            var armed = filled.Arm();
            if (HasNext) return true;
            if (HasEnded) return false;
            await armed.WaitAsync(cancellationToken);
        }
    }

    private bool HasNext => _taking < Volatile.Read(ref _taken) && Volatile.Read(ref PlaceOf((ulong)_taking).State) != Waiting;

    private static int BlockOf(ulong tag) => (int)(tag / BlockPlaces % Blocks);

    private ref Place PlaceOf(ulong tag) => ref Volatile.Read(ref _blocks[BlockOf(tag)])![tag % BlockPlaces];   // A reserved slot always has an allocated block.

    private void Empty(ref Place place)
    {
        place = default;
        if (++_taking % BlockPlaces != 0) return;
        var block = Interlocked.Exchange(ref _blocks[BlockOf((ulong)_taking - 1)], null);
        Volatile.Write(ref _spare, block);
    }

    [SuppressMessage("Performance", "CA1815", Justification = "Values of this type are never compared.")]
    private struct Place
    {
        public int State;
        public int Index;
        public ulong Counter;
        public RingId Ring;
        public ulong Seq;
        public long Time;
        public string? Failure;
        public bool IsSilent;
    }
}
