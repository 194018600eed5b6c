namespace Membership.Virtual;

/// <summary>The settings for a run in which many clients contend for locks.</summary>
public sealed record Contention
{
    /// <summary>The number of lock clients on each host.</summary>
    public required int Programs { get; init; }

    /// <summary>The number of distinct lock names that the clients contend for.</summary>
    public required int Names { get; init; }

    /// <summary>The maximum number of locks that a client requests at once.</summary>
    public required int TogetherMax { get; init; }

    /// <summary>The maximum number of jobs that a client runs concurrently.</summary>
    public required int WorksMax { get; init; }

    /// <summary>The maximum duration of a job in nanoseconds.</summary>
    public required long WorkMax { get; init; }

    /// <summary>True if the daemons accept so few pending operations that a client may be unable to migrate before its lease expires.</summary>
    public required bool IsTight { get; init; }

    /// <summary>True if clients migrate to another node when theirs fails, and occasionally without a reason.</summary>
    public required bool Moves { get; init; }
}
