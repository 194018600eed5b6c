namespace Membership.Client.Replicas;

/// <summary>Consecutive commands of one writer, each with its length. Logs and confirmations count batches.</summary>
internal sealed record WriteBatch(ReplicaId Writer, long Number, byte[] Commands)
{
    public static WriteBatch Decode(ref ReplicaDecoder source) =>
        new(ReplicaId.Decode(ref source), source.Number(), PayloadBuffers.Copy(source.Bytes()));

    public ReplicaEncoder Encode(ReplicaEncoder target) => target.Number(Writer.Value).Number(Number).Bytes(Commands);
}

/// <summary>A point from which to follow an epoch: the number of committed batches, and the batches after them.</summary>
internal sealed record LogTail(ReplicaRecord Record, long Committed, WriteBatch[] Batches)
{
    public static LogTail Decode(ref ReplicaDecoder source) =>
        new(ReplicaRecord.Decode(ref source), source.Number(), source.List(WriteBatch.Decode));

    /// <summary>The same tail for a replica that has committed at least as much.</summary>
    public LogTail From(long committed) => new(Record, committed, Batches[(int)(committed - Committed)..]);

    public LogTail WithAppendix(ref ReplicaDecoder source) => this with { Record = Record.WithAppendix(ref source) };

    public ReplicaEncoder Encode(ReplicaEncoder target) =>
        Record.Encode(target).Number(Committed).List(Batches, static (batch, list) => batch.Encode(list));
}

/// <summary>A replica's log in one epoch: the uncommitted batches, and how many batches each replica has confirmed.</summary>
internal sealed class ReplicaLog(LogTail start)
{
    private readonly Queue<WriteBatch> _tail = new(start.Batches);
    private readonly Dictionary<ReplicaId, long> _confirmed = [];

    public ReplicaRecord Record { get; } = start.Record;

    public ReplicaEpoch Epoch => Record.Epoch;

    public bool HasEnoughReplicas { get; } = start.Record.Replicas.Length >= start.Record.Minimum;

    public long Committed { get; private set; } = start.Committed;

    public long Count => Committed + _tail.Count;

    /// <summary>The count that all listed replicas have confirmed, or null until each has confirmed once (R1).</summary>
    public long? ConfirmedByAll { get; private set; }

    /// <summary>No confirmation of this replica in this epoch exceeds this count, including those from before a reload.</summary>
    public long Promised { get; set; } = start.Committed + start.Batches.Length;

    /// <summary>The replicas whose <c>Apply</c> has had other outcomes (R9).</summary>
    public HashSet<ReplicaId> Diverged { get; } = [];

    /// <summary>The count as it was up to a second ago.</summary>
    public long RecentCount { get; set; }

    /// <summary>The unlisted replicas that have confirmed a recent count, so that a short pause of the writes lets them catch up.</summary>
    public HashSet<ReplicaId> Candidates { get; } = [];

    public long? GetConfirmed(ReplicaId id) => _confirmed.TryGetValue(id, out long count) ? count : null;

    public void Append(WriteBatch batch) => _tail.Enqueue(batch);

    public void Confirm(ReplicaId id, long count)
    {
        _confirmed[id] = count;
        long lowest = long.MaxValue;
        foreach (var replica in Record.Replicas)
        {
            if (!_confirmed.TryGetValue(replica.Id, out long confirmed)) return;
            lowest = Math.Min(lowest, confirmed);
        }
        ConfirmedByAll = lowest;
    }

    public WriteBatch CommitNext()
    {
        if (!_tail.TryDequeue(out var batch)) throw new InvalidOperationException("I107: this replica lacks a committed write");
        Committed++;
        return batch;
    }

    public LogTail Capture(ReplicaRecord record) => new(record, Committed, [.. _tail]);
}
