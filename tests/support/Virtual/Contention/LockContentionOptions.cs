namespace Membership.Virtual;

/// <summary>The settings for a run in which many clients contend for locks.</summary>
public sealed record LockContentionOptions
{
    /// <summary>The number of lock clients on each host.</summary>
    public required int ClientsPerHost { get; init; }

    /// <summary>The number of distinct lock names that the clients contend for.</summary>
    public required int LockNameCount { get; init; }

    /// <summary>The maximum number of locks that a client requests at once.</summary>
    public required int MaxLocksPerRequest { get; init; }

    /// <summary>The maximum number of jobs that a client runs concurrently.</summary>
    public required int MaxConcurrentJobs { get; init; }

    /// <summary>The maximum duration of a job in nanoseconds.</summary>
    public required long MaxJobDuration { get; init; }

    /// <summary>
    /// True if the daemons accept so few pending operations that a client may be unable to migrate before its lease expires.
    /// </summary>
    public required bool HasSmallQueues { get; init; }

    /// <summary>True if clients migrate to another node when theirs fails, and occasionally without a reason.</summary>
    public required bool ClientsMigrate { get; init; }
}
