using Membership.Links;

namespace Membership.Totem;

/// <summary>
/// A pooled buffer for one frame. It stores its size class, because reading the array's length on return would cause a CPU cache miss.
/// </summary>
internal readonly record struct FrameBuffer(byte[] Bytes, int SizeClass);

/// <summary>A pool of frame buffers in several size classes. It grows on demand and never shrinks.</summary>
/// <remarks>The capacities of the message windows that rent from the pool bound its size.</remarks>
internal sealed class FramePool
{
    private static readonly int[] SizeClasses = [512, 2048, 9216, 65536];
    private readonly Stack<FrameBuffer>[] _free = [new(), new(), new(), new()];

    /// <summary>Rents a buffer of at least <paramref name="bytes"/> bytes. The caller must return it.</summary>
    public FrameBuffer Rent(int bytes)
    {
        for (var i = 0; i < SizeClasses.Length; i++)
        {
            if (bytes > SizeClasses[i]) continue;
            return _free[i].TryPop(out var buffer) ? buffer : new FrameBuffer(GC.AllocateUninitializedArray<byte>(SizeClasses[i]), i);
        }

        throw new ArgumentOutOfRangeException(nameof(bytes), bytes, $"a frame must be at most {SizeClasses[^1]} bytes long");
    }

    public void Return(FrameBuffer buffer) => _free[buffer.SizeClass].Push(buffer);
}

/// <summary>Stores one ring's frames by sequence number until they are delivered locally and known to be at every member.</summary>
/// <remarks>
/// The window covers the <c>capacity</c> sequence numbers above <see cref="ReleasedSeq"/>. Frames outside that range are rejected.
/// </remarks>
internal sealed class MessageWindow(int capacity, FramePool pool)
{
    private readonly Slot[] _slots = new Slot[capacity];
    private readonly ulong _mask = (ulong)capacity - 1;

    /// <summary>The sequence number up to which frames have been freed, because they are stable and locally delivered.</summary>
    public Seq ReleasedSeq { get; private set; }

    /// <summary>The "all received up to" sequence number: no frame up to it is missing.</summary>
    public Seq Aru { get; private set; }

    /// <summary>The highest sequence number stored so far.</summary>
    public Seq HighestSeq { get; private set; }

    /// <summary>The sequence number up to which frames have been delivered.</summary>
    public Seq DeliveredSeq { get; private set; }

    /// <summary>The sequence number up to which every member is known to have all frames.</summary>
    public Seq StableSeq { get; private set; }

    /// <summary>Returns true if the sequence number is inside the window.</summary>
    public bool IsInWindow(Seq seq) => seq > ReleasedSeq && seq.Value - ReleasedSeq.Value <= (ulong)capacity;

    public bool Contains(Seq seq) => seq > ReleasedSeq && seq <= HighestSeq && _slots[seq.Value & _mask].Bytes is not null;

    /// <summary>Returns true if the frame has been received, whether it is still stored or already released.</summary>
    public bool HasReceived(Seq seq) => seq <= Aru || Contains(seq);

    /// <summary>Gets the bytes of a stored frame.</summary>
    public ReadOnlySpan<byte> this[Seq seq]
    {
        get
        {
            Invariant.Holds(Contains(seq), "TOTEM-1", $"{seq}, released {ReleasedSeq}, high {HighestSeq}");
            ref var slot = ref _slots[seq.Value & _mask];
            return slot.Bytes.AsSpan(0, slot.Length);
        }
    }

    /// <summary>Stores a copy of a frame. Returns false if the frame is a duplicate or lies outside the window.</summary>
    public bool TryAdd(Seq seq, ReadOnlySpan<byte> frame)
    {
        if (!IsInWindow(seq) || HasReceived(seq)) return false;
        var buffer = pool.Rent(frame.Length);
        frame.CopyTo(buffer.Bytes);
        AddOwnedBuffer(seq, buffer, frame.Length);
        return true;
    }

    /// <summary>Stores a frame without copying it and takes ownership of its pooled buffer. Used for locally created frames.</summary>
    public void AddOwnedBuffer(Seq seq, FrameBuffer buffer, int length)
    {
        Invariant.Holds(IsInWindow(seq) && !HasReceived(seq), "TOTEM-2", $"{seq}, released {ReleasedSeq}, high {HighestSeq}");
        _slots[seq.Value & _mask] = new Slot(buffer.Bytes, buffer.SizeClass, length);
        if (seq > HighestSeq) HighestSeq = seq;
        var aru = Aru;
        while (aru < HighestSeq && _slots[(aru.Value + 1) & _mask].Bytes is not null) aru = aru.Next;
        Aru = aru;
    }

    public void MarkDelivered(Seq seq)
    {
        Invariant.Holds(seq > DeliveredSeq, "TOTEM-3", $"{seq} after {DeliveredSeq}");
        DeliveredSeq = seq;
    }

    /// <summary>
    /// Records that every member has the frames up to <paramref name="stable"/>, and frees those that have been delivered.
    /// </summary>
    public void ReleaseStableFrames(Seq stable)
    {
        if (stable > StableSeq) StableSeq = stable;
        var end = StableSeq < DeliveredSeq ? StableSeq : DeliveredSeq;
        while (ReleasedSeq < end)
        {
            ReleasedSeq = ReleasedSeq.Next;
            Free(ReleasedSeq);
        }
    }

    /// <summary>
    /// Finds the first run of missing frames after <paramref name="after"/> and up to <paramref name="last"/>. Returns false if none is
    /// missing.
    /// </summary>
    public bool TryFindMissing(Seq after, Seq last, out SeqRange missing)
    {
        missing = default;
        var seq = after < Aru ? Aru.Next : after.Next;
        while (seq <= last && Contains(seq)) seq = seq.Next;
        if (seq > last) return false;
        var first = seq;
        while (seq <= last && !Contains(seq) && seq.Value - first.Value < ushort.MaxValue) seq = seq.Next;
        missing = new SeqRange(first, (int)(seq.Value - first.Value));
        return true;
    }

    /// <summary>Frees all frames and resets the window for a new ring.</summary>
    public void Clear()
    {
        for (var seq = ReleasedSeq.Next; seq <= HighestSeq; seq = seq.Next) Free(seq);
        ReleasedSeq = Aru = HighestSeq = DeliveredSeq = StableSeq = Seq.None;
    }

    private void Free(Seq seq)
    {
        ref var slot = ref _slots[seq.Value & _mask];
        if (slot.Bytes is not null) pool.Return(new FrameBuffer(slot.Bytes, slot.SizeClass));
        slot = default;
    }

    private readonly record struct Slot(byte[]? Bytes, int SizeClass, int Length);
}
