namespace Membership.Client.Replicas;

/// <summary>Identifies one attempt of a newcomer to load the state.</summary>
internal readonly record struct TransferId(ReplicaId Newcomer, long Number)
{
    public static TransferId Decode(ref ReplicaDecoder source) => new(ReplicaId.Decode(ref source), source.Number());

    public ReplicaEncoder Encode(ReplicaEncoder target) => target.Number(Newcomer.Value).Number(Number);
}

/// <summary>A snapshot or missed batches on their way from this replica. It lasts until the newcomer follows.</summary>
/// <param name="committed">The committed batches that the newcomer has after the transfer.</param>
internal sealed class OutgoingTransfer(TransferId id, Member newcomer, long committed)
{
    public TransferId Id => id;

    public Member Newcomer => newcomer;

    public long Committed => committed;

    /// <summary>The missed batches that are still to be sent. Null for a snapshot, and after the last chunk.</summary>
    public Queue<MissedBatch>? Missed { get; set; }

    /// <summary>This count and the following are in chunks.</summary>
    public long Sent { get; set; }

    public long Delivered { get; set; }

    public long Read { get; set; }
}

/// <summary>A snapshot or missed batches on their way to this replica, and the writes and confirmations that follow them.</summary>
/// <param name="epoch">The epoch that was asked for. The offer may be of a later one.</param>
internal sealed class IncomingTransfer(TransferId id, ReplicaEpoch epoch, ReplicaId expectedDonor)
{
    private const int MessageOverheadBytes = 128;

    private long _backlogBytes;

    public TransferId Id => id;

    public ReplicaEpoch Epoch => epoch;

    public ReplicaId Donor { get; set; } = expectedDonor;

    public Member? DonorMember { get; set; }

    /// <summary>Whether the request has been delivered. The snapshot is of that point in the total order.</summary>
    public bool IsAsked { get; set; }

    /// <summary>The rounds for which this replica has waited for the donor.</summary>
    public long IdleRounds { get; set; }

    public bool IsComplete { get; set; }

    public ReplicaMessage.Offer? Offer { get; set; }

    public Queue<ReadOnlyMemory<byte>> Unread { get; } = new();

    public long Received { get; set; }

    public List<(ReplicaId From, ReplicaMessage.Progress Progress)> Backlog { get; } = [];

    public List<MissedBatch> Missed { get; } = [];

    /// <summary>Whether later messages may have a gap (R2). The transfer then yields an old copy, which catches up by another.</summary>
    public bool HasBacklogEnded { get; private set; }

    public void EndBacklog() => HasBacklogEnded = true;

    public bool TryBuffer(ReplicaId from, ReplicaMessage.Progress progress)
    {
        if (HasBacklogEnded) return true;
        Backlog.Add((from, progress));
        _backlogBytes += MessageOverheadBytes + (progress.Writes?.Commands.Length ?? 0)
            + (progress.Exceptions.Thrown.Length * sizeof(long));
        return _backlogBytes <= ReplicaLimits.BacklogBytesMax + (Received * ReplicaLimits.ChunkBytes);
    }
}
