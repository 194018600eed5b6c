using System.Diagnostics.CodeAnalysis;
using Membership.Cpg;
using Membership.Daemon.Ring;
using Membership.Totem;

namespace Membership.Daemon.Streams;

/// <summary>What became of one message.</summary>
/// <param name="Counter">Of this daemon's messages; 0 where it never reached the ring.</param>
/// <param name="Failure">Null when it was delivered.</param>
/// <param name="Ring">Of its place, with <paramref name="Seq"/> and <paramref name="Index"/>; only when delivered.</param>
/// <param name="Seq">Its frame.</param>
/// <param name="Index">Its place in the frame.</param>
/// <param name="Time">CLOCK_MONOTONIC, nanoseconds.</param>
/// <param name="IsSilent">Its sender wants to hear of failures only.</param>
internal readonly record struct Outcome(ulong Counter, string? Failure, RingId Ring, ulong Seq, int Index, long Time, bool IsSilent)
{
    /// <summary>It failed here, and others may have delivered it.</summary>
    public bool IsInDoubt => Failure is ReceiptTable.OrderedElsewhere or ReceiptTable.Unknown;
}

/// <summary>The messages of one stream that have no receipt yet, in order of submission.</summary>
/// <remarks>
/// Three parties, each with its own end: the reading task takes places and submits, the ring thread fills places, the writing task empties them in order.
/// A full window stops the reading task, and thereby the client. Places come in blocks that exist only while they are in use, so that an idle stream costs next to nothing.
/// </remarks>
internal sealed class ReceiptWindow(ReceiptTable table, BatchSignal filled) : ISubmitSink
{
    /// <summary>Messages of one stream without receipt; the client waits beyond it.</summary>
    public const int Capacity = 8192;

    /// <summary>Payload bytes of one stream that may wait for the ring thread; one message may exceed it.</summary>
    public const int QueuedBytesMax = 8 * 1024 * 1024;

    private const int BlockPlaces = 512;

    // One more than the capacity needs: the block being emptied is never the one being filled a round later.
    private const int Blocks = Capacity / BlockPlaces + 1;

    private const int Waiting = 0;
    private const int Delivered = 1;
    private const int Refused = 2;

    private readonly Place[]?[] _blocks = new Place[]?[Blocks];
    private readonly BatchSignal _emptied = new();
    private readonly BatchSignal _answered = new();
    private Place[]? _spare;
    private long _taken;
    private long _queuedBytes;   // reading task: handed over since it last knew that nothing waits
    private long _answers;
    private long _answering;   // ring thread: answers of the submission at hand, counted with its last one
    private long _drained;
    private long _taking;   // writing task: what it has taken out, published by Release
    private bool _complete;

    /// <summary>Raised when <see cref="TryTake"/> may find something.</summary>
    public BatchSignal Filled => filled;

    /// <summary>True while <see cref="TakeAsync"/> would wait. Reading task only.</summary>
    public bool IsFull => Room <= 0;

    /// <summary>Places that can be taken without waiting. Reading task only.</summary>
    public int Room => Capacity - (int)(_taken - Volatile.Read(ref _drained));

    /// <summary>True once every place has been emptied and none will follow.</summary>
    public bool HasEnded => Volatile.Read(ref _complete) && Volatile.Read(ref _drained) == Volatile.Read(ref _taken);

    /// <summary>Takes the next place, waiting for one. Reading task only.</summary>
    /// <param name="isSilent">Only a failure is worth a receipt.</param>
    /// <param name="cancellationToken">Stops the waiting; no place was taken then.</param>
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

    /// <summary>Takes places that there is <see cref="Room"/> for, for small messages that are handed over with the one before. Reading task only.</summary>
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

    /// <summary>No further place will be taken. Reading task only.</summary>
    public void Complete()
    {
        Volatile.Write(ref _complete, true);
        filled.Raise();
    }

    /// <summary>Waits until the ring thread has answered every message handed to it, so that what follows comes after them. Reading task only.</summary>
    /// <param name="cancellationToken">Stops the waiting.</param>
    /// <param name="except">Places taken last whose messages have not been handed over yet.</param>
    public async ValueTask AllAnsweredAsync(CancellationToken cancellationToken, int except = 0)
    {
        while (Volatile.Read(ref _answers) < _taken - except)
        {
            var armed = _answered.Arm();
            if (Volatile.Read(ref _answers) >= _taken - except) return;
            await armed.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Waits until the message of the place taken last may be handed over. Reading task only.</summary>
    /// <remarks>What waits for the ring thread is limited in bytes too: a few thousand large messages would be the memory of the machine.</remarks>
    /// <param name="host">Takes the messages; told of those laid down for it before they are waited for.</param>
    /// <param name="tag">That place; refused when the waiting is cancelled.</param>
    /// <param name="bytes">Of the message.</param>
    /// <param name="cancellationToken">Stops the waiting.</param>
    public async ValueTask WaitForRoomAsync(RingHost host, ulong tag, int bytes, CancellationToken cancellationToken)
    {
        if (_queuedBytes > 0 && _queuedBytes + bytes > QueuedBytesMax)
        {
            host.WakeForSubmits();
            try
            {
                await AllAnsweredAsync(cancellationToken, except: 1);   // the place of this message is taken already
            }
            catch (OperationCanceledException)
            {
                Refuse(tag, ReceiptTable.NotSent, host.Clock.Absolute(host.Clock.Now));   // a place without an answer would keep the stream open for ever
                throw;
            }
            _queuedBytes = 0;
        }
        _queuedBytes += bytes;
    }

    /// <summary>A message that never reached the ring. Reading task only.</summary>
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

    /// <summary>Its place in the order is known. Ring thread only.</summary>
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

    /// <summary>It will never be delivered. Ring thread, or any thread once that has ended.</summary>
    public void Fail(ulong tag, ulong counter, string why, long time)
    {
        ref var place = ref PlaceOf(tag);
        place.Counter = counter;
        place.Failure = why;
        place.Time = time;
        Volatile.Write(ref place.State, Refused);
    }

    /// <summary>Takes out what became of the next message in order, if that is known. <see cref="Release"/> must follow a series of them. Writing task only.</summary>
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

    /// <summary>Takes out the messages that were delivered directly behind the one just taken, in the same frame, and returns how many they are. Writing task only.</summary>
    public int TakeFollowing(in Outcome first)
    {
        var count = 0;
        for (var taken = Volatile.Read(ref _taken); _taking < taken && first.Failure is null; count++)
        {
            ref var place = ref PlaceOf((ulong)_taking);
            // Counters rise with the pieces of a frame, and a frame is delivered at one time.
            var follows = Volatile.Read(ref place.State) == Delivered && !place.IsSilent && place.Index == first.Index + count + 1 && place.Seq == first.Seq && place.Ring == first.Ring;
            if (!follows) break;
            Empty(ref place);
        }
        return count;
    }

    /// <summary>What was taken out makes room for new messages. Writing task only.</summary>
    public void Release()
    {
        if (_taking == _drained) return;
        Volatile.Write(ref _drained, _taking);
        _emptied.Raise();
    }

    /// <summary>Waits until <see cref="TryTake"/> finds something; false once every place has been emptied and none will follow. Writing task only.</summary>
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

    private ref Place PlaceOf(ulong tag) => ref Volatile.Read(ref _blocks[BlockOf(tag)])![tag % BlockPlaces];   // taken, so its block is there

    private void Empty(ref Place place)
    {
        place = default;
        if (++_taking % BlockPlaces != 0) return;
        var block = Interlocked.Exchange(ref _blocks[BlockOf((ulong)_taking - 1)], null);
        Volatile.Write(ref _spare, block);
    }

    [SuppressMessage("Performance", "CA1815", Justification = "Never compared.")]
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
