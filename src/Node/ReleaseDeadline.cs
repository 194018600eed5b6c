using Membership.Failover;

namespace Membership.Node;

/// <summary>Decides how long a stopping daemon waits for its resources to stop. The keeper enforces the timeout of each stop.</summary>
public sealed class ReleaseDeadline(IReadOnlyList<ResourceSpec> resources)
{
    /// <summary>Extra time for the ring to deliver the message that the last resource has stopped.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(5);

    /// <summary>Without a keeper nothing stops, and the virtual IPs are silent.</summary>
    private static readonly TimeSpan KeeperAbsenceMax = TimeSpan.FromSeconds(60);

    private readonly TimeSpan _configured = ResourceStopTimeEstimator.GetConfigured(resources) + Margin;
    private TimeSpan _keeperSeenAt;

    /// <summary>The time in which all resources stop if each takes as long as it may.</summary>
    public TimeSpan Longest { get; } = ResourceStopTimeEstimator.GetWorstCase(resources) + Margin;

    public static bool HasFailedStop(FailoverState state) =>
        state.Resources.Any(resource => resource.Code == ReasonCodes.StopFailed && state.LocalResources.Contains(resource.Spec.Name));

    /// <param name="elapsed">The time since the resources were told to stop.</param>
    public bool HasPassed(TimeSpan elapsed, bool hasKeeper, bool hasFailedStop)
    {
        if (hasKeeper) _keeperSeenAt = elapsed;
        return elapsed - _keeperSeenAt >= KeeperAbsenceMax || elapsed >= (hasFailedStop ? _configured : Longest);
    }
}
