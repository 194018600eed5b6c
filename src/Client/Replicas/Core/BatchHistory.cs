namespace Membership.Client.Replicas;

/// <summary>A batch that a replica has missed, and for how many ticks at least it has been committed.</summary>
internal readonly record struct MissedBatch(WriteBatch Batch, long Ticks)
{
    public static MissedBatch Decode(ref ReplicaDecoder source) => new(WriteBatch.Decode(ref source), source.Number());

    public void Encode(ReplicaEncoder target) => Batch.Encode(target).Number(Ticks);
}

/// <summary>The latest committed batches, from which a replica that has missed little catches up (R5).</summary>
/// <param name="bytesMax">The size of the history while no transfer needs more.</param>
internal sealed class BatchHistory(long bytesMax)
{
    private const int BatchOverheadBytes = 96;

    private Queue<(WriteBatch Batch, long Tick)> _batches = new();
    private long _start;
    private long _bytes;

    /// <summary>Forgets all batches. The next one follows so many committed ones.</summary>
    public void Restart(long committed) => (_batches, _start, _bytes) = (new(), committed, 0);

    /// <summary>Adds the next batch, and forgets the oldest ones unless the newcomer of a transfer will need them.</summary>
    public void Add(WriteBatch batch, long tick, List<OutgoingTransfer> transfers)
    {
        _batches.Enqueue((batch, tick));
        _bytes += BatchOverheadBytes + batch.Commands.Length;
        for (; _bytes > bytesMax && !IsOldestNeeded(transfers); _start++)
            _bytes -= BatchOverheadBytes + _batches.Dequeue().Batch.Commands.Length;
    }

    /// <summary>Returns the batches that follow so many committed ones, or null if some are forgotten.</summary>
    public Queue<MissedBatch>? FindSince(long committed, long tick) => committed < _start ? null : new(
        _batches.Skip((int)Math.Min(committed - _start, _batches.Count))
            .Select(each => new MissedBatch(each.Batch, Math.Max(0, tick - each.Tick - 1))));

    private bool IsOldestNeeded(List<OutgoingTransfer> transfers)
    {
        foreach (var transfer in transfers)
        {
            if (transfer.Committed <= _start && _bytes <= ReplicaLimits.BacklogBytesMax + (transfer.Sent * ReplicaLimits.ChunkBytes))
                return true;
        }
        return false;
    }
}
