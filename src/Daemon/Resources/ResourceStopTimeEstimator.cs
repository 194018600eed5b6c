using Membership.Failover;

namespace Membership.Daemon.Resources;

/// <summary>Computes how long stopping a set of resources can take.</summary>
internal static class ResourceStopTimeEstimator
{
    /// <summary>
    /// Returns the worst-case time to stop all resources. Colocated resources stop in sequence, and independent ones in parallel.
    /// </summary>
    public static TimeSpan GetWorstCase(IReadOnlyList<ResourceSpec> specs)
    {
        var dependents = specs.ToLookup(static spec => spec.With, StringComparer.Ordinal);
        return specs.Where(spec => !specs.Any(other => other.Name == spec.With))
            .Select(GetChainStopTime)
            .DefaultIfEmpty(TimeSpan.Zero)
            .Max();

        TimeSpan GetChainStopTime(ResourceSpec spec) =>
            spec.StopTimeout + dependents[spec.Name].Select(GetChainStopTime).DefaultIfEmpty(TimeSpan.Zero).Max();
    }
}
