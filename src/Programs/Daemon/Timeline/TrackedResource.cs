using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>The per-resource state that the timeline keeps between two failover states.</summary>
/// <param name="status">The resource's status when it was first seen.</param>
/// <param name="at">The time of that status.</param>
internal sealed class TrackedResource(ResourceStatus status, Instant at)
{
    public ServiceRecord Record { get; set; } = new(at);

    /// <summary>The status in the previous state.</summary>
    public ResourceStatus Previous { get; set; } = status;

    /// <summary>The latest status in which the resource was running, unless it has stopped since. An unknown state leaves it set.</summary>
    public ResourceStatus? Serving { get; set; }

    /// <summary>When the last outage ended; null if this daemon did not see that.</summary>
    public Instant? ServingSince { get; set; }

    /// <summary>A running status that is no event yet, because its owner may still contradict it, and when it was first seen.</summary>
    public (ResourceStatus Status, Instant At)? Unconfirmed { get; set; }

    /// <summary>The keeper's latest report of when a run began to fail its checks.</summary>
    public (ulong StartNumber, Instant Since, Instant ReportedAt)? Failing { get; set; }

    /// <summary>The current outage, or null if there is none.</summary>
    public Outage? Outage { get; set; }

    /// <summary>The situation that the last event describes. A status with the same situation is no event.</summary>
    public ResourceSituation? Recorded { get; set; }

    /// <summary>Keeps the estimated beginning of an outage from reaching back into the previous one.</summary>
    public Instant? LimitBeginning(Instant? estimate) => estimate < ServingSince ? ServingSince : estimate;
}
