namespace Membership.Checkpoints;

/// <summary>The state of the checkpoints as one node sees it.</summary>
/// <param name="Wait">Null if requests are answered, or are about to be.</param>
/// <param name="IsDiskLate">This node's own write has not completed in time.</param>
/// <param name="WriteCount">The tables that this daemon has stored.</param>
public sealed record CheckpointStatus(int Count, int Bytes, CheckpointWait? Wait, bool IsDiskLate, long WriteCount)
{
    /// <summary>This node was removed from the cluster, but its disk still counts for the table (C5).</summary>
    public bool IsNeededAfterRemoval { get; init; }
}
