namespace Membership.Client.Replicas;

/// <summary>The latest committed batches, from which a replica that has missed little catches up (R5).</summary>
/// <param name="bytesMax">The size of the history while no transfer needs more.</param>
internal sealed class BatchHistory(long bytesMax)
{
    private const int BatchOverheadBytes = 96;

    private Queue<WriteBatch> _batches = new();
    private long _start;
    private long _bytes;

    /// <summary>Forgets all batches. The next one follows so many committed ones.</summary>
    public void Restart(long committed) => (_batches, _start, _bytes) = (new(), committed, 0);

    /// <summary>Adds the next batch, and forgets the oldest ones unless the newcomer of a transfer will need them.</summary>
    public void Add(WriteBatch batch, List<OutgoingTransfer> transfers)
    {
        _batches.Enqueue(batch);
        _bytes += BatchOverheadBytes + batch.Commands.Length;
        for (; _bytes > bytesMax && !IsOldestNeeded(transfers); _start++) _bytes -= BatchOverheadBytes + _batches.Dequeue().Commands.Length;
    }

    /// <summary>Returns the batches that follow so many committed ones, or null if some are forgotten.</summary>
    public Queue<WriteBatch>? FindSince(long committed) =>
        committed < _start ? null : new(_batches.Skip((int)Math.Min(committed - _start, _batches.Count)));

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
