namespace Membership.Client.Replicas;

/// <summary>Decides whether the local copy of a cache has every acknowledged write to a key (F1, F2, F4).</summary>
/// <remarks>
/// <see cref="IsFresh"/> is thread-safe, and the other members need the replica's lock. Times are timestamps of one monotonic clock.
/// </remarks>
internal sealed class FreshReads(KeyOfCommand keyOf) : ILogObserver
{
    private volatile View _view = new();

    public void OnFollowing(LogTail tail, bool isInDoubt, bool keepsLease)
    {
        var view = new View { Applied = tail.Committed, IsInDoubt = isInDoubt, LeaseEnd = keepsLease ? _view.LeaseEnd : long.MinValue };
        long count = tail.Committed;
        foreach (var batch in tail.Batches) Mark(view, batch, ++count);
        _view = view;
    }

    public void OnAppended(WriteBatch batch, long count) => Mark(_view, batch, count);

    public void OnApplied(long count, bool isInDoubt)
    {
        _view.IsInDoubt = isInDoubt;
        Volatile.Write(ref _view.Applied, count);
    }

    public void OnLease(long end) => Volatile.Write(ref _view.LeaseEnd, Math.Max(end, _view.LeaseEnd));

    public void OnEnded() => _view = new View();

    /// <summary>Whether a read that began no later than now needs no wait.</summary>
    public bool IsFresh(int key, long now)
    {
        var view = _view;
        return now < Volatile.Read(ref view.LeaseEnd) && view.HasApplied(Volatile.Read(ref view.GetMark(key)));
    }

    /// <summary>Begins a read, and returns the test of whether it may complete at a given time.</summary>
    /// <remarks>The read waits only for the writes that it finds under a lease, so later writes to its key cannot starve it.</remarks>
    public Func<long, bool> BeginRead(int key)
    {
        var (leased, mark) = ((View?)null, 0L);
        return now =>
        {
            if (leased != _view && now < _view.LeaseEnd) (leased, mark) = (_view, _view.GetMark(key));
            return leased == _view && leased.HasApplied(mark);
        };
    }

    private void Mark(View view, WriteBatch batch, long count)
    {
        for (var commands = new ReplicaDecoder(batch.Commands); !commands.IsAtEnd;)
        {
            if (commands.Bytes() is { IsEmpty: false } command && keyOf(command) is { } key) Volatile.Write(ref view.GetMark(key), count);
        }
    }

    /// <summary>The marks of one tail. A reader that still uses a replaced view finds all that was acknowledged before it began.</summary>
    private sealed class View
    {
        // Keys share marks, which only makes a read wait needlessly. This many stay off the large object heap.
        private readonly long[] _marks = new long[8192];

        public long Applied;
        public long LeaseEnd = long.MinValue;
        public volatile bool IsInDoubt;

        /// <summary>The number of the latest batch that writes a key.</summary>
        public ref long GetMark(int key) => ref _marks[(uint)key % (uint)_marks.Length];

        public bool HasApplied(long mark) => mark <= Volatile.Read(ref Applied) && !IsInDoubt;
    }
}
