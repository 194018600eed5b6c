using Membership.Failover;

namespace Membership.Daemon.History;

/// <summary>The per-resource state that the history keeps between two failover states.</summary>
/// <param name="status">The resource's status when it was first seen.</param>
internal sealed class TrackedResource(ResourceStatus status)
{
    /// <summary>The status in the previous state.</summary>
    public ResourceStatus Previous { get; set; } = status;

    /// <summary>The latest status in which the resource was running, unless it has stopped since. An unknown state leaves it set.</summary>
    public ResourceStatus? Serving { get; set; }

    /// <summary>When the current start was first seen running.</summary>
    public DateTimeOffset ServingSince { get; set; }

    /// <summary>A running status that has no entry yet, because its owner may still contradict it, and when it was first seen.</summary>
    public (ResourceStatus Status, DateTimeOffset At)? Unconfirmed { get; set; }

    /// <summary>The current outage, or null if there is none.</summary>
    public Outage? Outage { get; set; }

    /// <summary>The situation that the last entry describes. A status with the same situation gets no entry.</summary>
    public ResourceSituation? Recorded { get; set; }
}
