namespace Membership.Client.Replicas;

/// <summary>Identifies one attempt of a newcomer to load the state.</summary>
internal readonly record struct TransferId(ReplicaId Newcomer, long Number)
{
    public static TransferId Decode(ref ReplicaDecoder source) => new(ReplicaId.Decode(ref source), source.Number());

    public ReplicaEncoder Encode(ReplicaEncoder target) => target.Number(Newcomer.Value).Number(Number);
}

/// <summary>A snapshot on its way from this replica. The counts are in chunks.</summary>
internal sealed class OutgoingTransfer(TransferId id)
{
    public TransferId Id => id;

    public long Sent { get; set; }

    public long Delivered { get; set; }

    public long Read { get; set; }
}

/// <summary>A snapshot on its way to this replica, and the writes and confirmations that follow it.</summary>
internal sealed class IncomingTransfer(TransferId id, ReplicaEpoch epoch)
{
    private const int MessageOverheadBytes = 128;

    private long _backlogBytes;

    public TransferId Id => id;

    public ReplicaEpoch Epoch => epoch;

    /// <summary>Whether the request has been delivered. The snapshot is of that point in the total order.</summary>
    public bool IsAsked { get; set; }

    /// <summary>The rounds for which this replica has waited for the donor.</summary>
    public long IdleRounds { get; set; }

    public bool IsComplete { get; set; }

    public ReplicaMessage.Offer? Offer { get; set; }

    public Queue<ReadOnlyMemory<byte>> Unread { get; } = new();

    public long Received { get; set; }

    public List<(ReplicaId From, ReplicaMessage.Progress Progress)> Backlog { get; } = [];

    public bool TryBuffer(ReplicaId from, ReplicaMessage.Progress progress)
    {
        Backlog.Add((from, progress));
        _backlogBytes += MessageOverheadBytes + (progress.Writes?.Commands.Length ?? 0)
            + (progress.Exceptions.Thrown.Length * sizeof(long));
        return _backlogBytes <= ReplicaLimits.BacklogBytesMax + (Received * ReplicaLimits.ChunkBytes);
    }
}
