namespace Membership.Client.Replicas;

/// <summary>A write of this replica, from its submission until it is applied or has failed.</summary>
internal interface IReplicaWrite
{
    /// <summary>The command. An empty one is ordered like the others, and changes nothing.</summary>
    byte[] Command { get; }

    /// <summary>Whether the caller has stopped waiting.</summary>
    bool IsAbandoned { get; }

    void Fail(ReplicatedWriteException failure);
}

/// <summary>This replica's uncommitted writes, in their order: first those in batches, then those that were never sent.</summary>
internal sealed class WriteQueue(ReplicaId self)
{
    private const int LengthBytesMax = 3;
    private const int BatchHeaderBytesMax = 24;
    private const int QueuedWriteOverheadBytes = 128;

    private readonly Queue<IReplicaWrite> _unsent = new();
    private readonly List<(WriteBatch Batch, List<IReplicaWrite> Writes)> _batches = [];
    private readonly ReplicaEncoder _encoder = new();
    private long _unsentBytes;
    private int _batchBytes;
    private int _sentInEpoch;
    private long _lastNumber;

    public bool TryAdd(IReplicaWrite write)
    {
        if (_unsentBytes + (_unsent.Count * (long)QueuedWriteOverheadBytes) >= ReplicaLimits.QueuedBytesMax) return false;
        _unsent.Enqueue(write);
        _unsentBytes += write.Command.Length;
        return true;
    }

    /// <summary>Puts a command before all unsent writes. No caller awaits it, so it never expires.</summary>
    public void AddFirst(byte[] command)
    {
        _encoder.Clear().Bytes(command);
        AddEncodedBatch([]);
    }

    /// <summary>Returns the next batch to send. Call it once the epoch's initial tail is committed: the rest is missing (R6).</summary>
    public WriteBatch? TakeNext()
    {
        while (_sentInEpoch < _batches.Count && _batches[_sentInEpoch].Writes.Exists(static write => write.IsAbandoned)) OmitAbandoned();
        return _sentInEpoch < _batches.Count || TryAddBatch() ? _batches[_sentInEpoch++].Batch : null;
    }

    public void OnNewEpoch() => _sentInEpoch = 0;

    /// <summary>Returns the writes of a committed batch, or null if no caller in this replica waits for it.</summary>
    public List<IReplicaWrite>? OnCommitted(WriteBatch batch)
    {
        if (batch.Writer != self || _batches is not [var oldest, ..] || oldest.Batch.Number != batch.Number) return null;
        _batches.RemoveAt(0);
        _batchBytes -= batch.Commands.Length + BatchHeaderBytesMax;
        _sentInEpoch = Math.Max(0, _sentInEpoch - 1);
        return oldest.Writes.Count > 0 ? oldest.Writes : null;
    }

    public void FailSent(MembershipReason reason, string cause)
    {
        foreach (var write in _batches.SelectMany(static batch => batch.Writes))
            write.Fail(ReplicatedWriteException.InDoubt(reason, cause));
        _batches.Clear();
        _batchBytes = _sentInEpoch = 0;
    }

    public void FailUnsent(MembershipReason reason, string cause)
    {
        while (_unsent.Count > 0) Dequeue().Fail(ReplicatedWriteException.NotApplied(reason, cause));
    }

    /// <summary>Fails the overdue writes. Those in a batch stay there, and may still be applied.</summary>
    public void Expire(Func<IReplicaWrite, bool> isOverdue, string cause)
    {
        foreach (var write in _batches.SelectMany(static batch => batch.Writes).TakeWhile(isOverdue))
        {
            if (!write.IsAbandoned) write.Fail(ReplicatedWriteException.InDoubt(MembershipReason.TimedOut, cause));
        }
        while (_unsent.TryPeek(out var oldest) && (oldest.IsAbandoned || isOverdue(oldest)))
            Dequeue().Fail(ReplicatedWriteException.NotApplied(MembershipReason.TimedOut, cause));
    }

    /// <summary>Rewrites the next batch to resend. A caller that has given up may have written since, which a resend would undo.</summary>
    private void OmitAbandoned()
    {
        var (batch, writes) = _batches[_sentInEpoch];
        writes.RemoveAll(static write => write.IsAbandoned);
        _encoder.Clear();
        foreach (var write in writes) _encoder.Bytes(write.Command);
        _batchBytes -= batch.Commands.Length - _encoder.Written.Length + (writes.Count == 0 ? BatchHeaderBytesMax : 0);
        if (writes.Count == 0) _batches.RemoveAt(_sentInEpoch);
        else _batches[_sentInEpoch] = (batch with { Commands = PayloadBuffers.Copy(_encoder.Written.Span) }, writes);
    }

    private bool TryAddBatch()
    {
        if (_unsent.Count == 0) return false;
        int room = Math.Min(ReplicaLimits.BatchBytesMax, ReplicaLimits.UncommittedBytesMax - _batchBytes - BatchHeaderBytesMax);
        var writes = new List<IReplicaWrite>();
        _encoder.Clear();
        while (_unsent.TryPeek(out var next) && _encoder.Written.Length + LengthBytesMax + next.Command.Length <= room)
        {
            if (Dequeue().IsAbandoned) continue;
            _encoder.Bytes(next.Command);
            writes.Add(next);
        }
        if (writes.Count == 0) return false;
        AddEncodedBatch(writes);
        return true;
    }

    private void AddEncodedBatch(List<IReplicaWrite> writes)
    {
        _batches.Add((new WriteBatch(self, ++_lastNumber, PayloadBuffers.Copy(_encoder.Written.Span)), writes));
        _batchBytes += _encoder.Written.Length + BatchHeaderBytesMax;
    }

    private IReplicaWrite Dequeue()
    {
        var write = _unsent.Dequeue();
        _unsentBytes -= write.Command.Length;
        return write;
    }
}
