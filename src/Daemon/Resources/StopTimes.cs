using Membership.Failover;

namespace Membership.Daemon.Resources;

/// <summary>Computes how long stopping a set of resources can take.</summary>
internal static class StopTimes
{
    /// <summary>Returns the worst-case time to stop all resources. Colocated resources stop in sequence, and independent ones in parallel.</summary>
    public static TimeSpan OfAll(IReadOnlyList<ResourceSpec> specs)
    {
        var followers = specs.ToLookup(static spec => spec.With, StringComparer.Ordinal);
        return specs.Where(spec => !specs.Any(other => other.Name == spec.With)).Select(With).DefaultIfEmpty(TimeSpan.Zero).Max();

        TimeSpan With(ResourceSpec spec) => spec.StopTimeout + followers[spec.Name].Select(With).DefaultIfEmpty(TimeSpan.Zero).Max();
    }
}
