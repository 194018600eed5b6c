namespace Membership.Virtual;

/// <summary>
/// The maximum delays of keepers and resource processes, in nanoseconds. Each actual delay is random, between a fixed minimum and this
/// maximum.
/// </summary>
public sealed record KeeperDelays
{
    /// <summary>The maximum time until a keeper reports its resources to a new daemon.</summary>
    public required long MaxResponseTime { get; init; }

    /// <summary>The maximum time that a resource process needs to start.</summary>
    public required long MaxStartTime { get; init; }

    /// <summary>The maximum time that a resource process needs to stop.</summary>
    public required long MaxStopTime { get; init; }
}
