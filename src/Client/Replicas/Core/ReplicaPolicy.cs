namespace Membership.Client.Replicas;

/// <summary>The settings of a <see cref="ReplicaCore"/> that the record does not show.</summary>
internal sealed record ReplicaPolicy
{
    public TimeSpan? AbandonAfter { get; init; }

    /// <summary>Whether the replica keeps its old copy while it loads a snapshot.</summary>
    public bool KeepsCopy { get; init; } = true;

    public int? UsedFormatMax { get; init; }

    public long HistoryBytes { get; init; } = ReplicaLimits.HistoryBytes;

    /// <summary>The name of the state's class.</summary>
    public string StateType { get; init; } = "";

    /// <summary>Creates the command that a replica writes before any other, whenever it has loaded a copy or begun an empty one.</summary>
    public Func<byte[]>? CreateFirstCommand { get; init; }

    /// <summary>Makes the state a cache, with fresh reads and empty generations.</summary>
    public ILogObserver? Reads { get; init; }
}

/// <summary>Follows the batches that a replica holds but has not applied, for which fresh reads wait (F1).</summary>
internal interface ILogObserver
{
    /// <summary>Reports that the tail was replaced.</summary>
    /// <param name="isInDoubt">Whether <c>Apply</c> may have thrown in this replica alone.</param>
    /// <param name="keepsLease">False if the replica was not listed meanwhile.</param>
    void OnFollowing(LogTail tail, bool isInDoubt, bool keepsLease);

    /// <summary>Reports a batch before it is confirmed, with the number of batches that are now held.</summary>
    void OnAppended(WriteBatch batch, long count);

    void OnApplied(long count, bool isInDoubt);

    /// <summary>Reports that the copy is released, or that the replica stops (F4).</summary>
    void OnEnded();
}
