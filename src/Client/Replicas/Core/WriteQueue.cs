namespace Membership.Client.Replicas;

/// <summary>A write of this replica, from its submission until it is applied or has failed.</summary>
internal interface IReplicaWrite
{
    /// <summary>The command. An empty one is ordered like the others, and changes nothing.</summary>
    byte[] Command { get; }

    /// <summary>Whether the SDK of 0.2.0 does not know the command (R12).</summary>
    bool IsExtended { get; }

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

    /// <summary>Whether extended writes may be sent. Until then, the first one holds back all later writes.</summary>
    public bool AllowsExtended { get; private set; }

    public bool AwaitsExtension => !AllowsExtended && _unsent.TryPeek(out var next) && next is { IsExtended: true, IsAbandoned: false };

    public bool TryAdd(IReplicaWrite write)
    {
        if (_unsentBytes + (_unsent.Count * (long)QueuedWriteOverheadBytes) >= ReplicaLimits.QueuedBytesMax) return false;
        _unsent.Enqueue(write);
        _unsentBytes += write.Command.Length;
        return true;
    }

    /// <summary>Returns the next batch to send. Call it once the epoch's initial tail is committed: the rest is missing (R6).</summary>
    public WriteBatch? TakeNext()
    {
        while (_sentInEpoch < _batches.Count && _batches[_sentInEpoch].Writes.Exists(static write => write.IsAbandoned)) OmitAbandoned();
        return _sentInEpoch < _batches.Count || TryAddBatch() ? _batches[_sentInEpoch++].Batch : null;
    }

    public void OnNewEpoch(bool allowsExtended) => (_sentInEpoch, AllowsExtended) = (0, allowsExtended);

    public void RefuseExtension(string cause) => Dequeue().Fail(ReplicatedWriteException.NotApplied(MembershipReason.Unsupported, cause));

    /// <summary>Returns the writes of a committed batch, or null if this replica does not wait for it.</summary>
    public List<IReplicaWrite>? OnCommitted(WriteBatch batch)
    {
        if (batch.Writer != self || _batches is not [var oldest, ..] || oldest.Batch.Number != batch.Number) return null;
        _batches.RemoveAt(0);
        _batchBytes -= batch.Commands.Length + BatchHeaderBytesMax;
        _sentInEpoch = Math.Max(0, _sentInEpoch - 1);
        return oldest.Writes;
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
        while (_unsent.TryPeek(out var next) && _encoder.Written.Length + LengthBytesMax + next.Command.Length <= room && !AwaitsExtension)
        {
            if (Dequeue().IsAbandoned) continue;
            _encoder.Bytes(next.Command);
            writes.Add(next);
        }
        if (writes.Count == 0) return false;
        _batches.Add((new WriteBatch(self, ++_lastNumber, PayloadBuffers.Copy(_encoder.Written.Span)), writes));
        _batchBytes += _encoder.Written.Length + BatchHeaderBytesMax;
        return true;
    }

    private IReplicaWrite Dequeue()
    {
        var write = _unsent.Dequeue();
        _unsentBytes -= write.Command.Length;
        return write;
    }
}
