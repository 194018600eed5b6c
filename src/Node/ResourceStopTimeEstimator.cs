using Membership.Failover;
using Membership.ResourceTypes;

namespace Membership.Node;

/// <summary>Computes how long stopping a set of resources can take.</summary>
public static class ResourceStopTimeEstimator
{
    /// <summary>The time allowed for an OCF agent that has no <c>stop_timeout</c>. Only the keeper knows what the agent advises.</summary>
    private static readonly TimeSpan AgentStopTimeMax = TimeSpan.FromMinutes(10);

    /// <summary>Returns the time to stop all resources if each takes its <c>stop_timeout</c> or the cluster's default.</summary>
    public static TimeSpan GetConfigured(IReadOnlyList<ResourceSpec> specs) => AddUp(specs, static spec => spec.StopTimeout);

    /// <summary>Like <see cref="GetConfigured"/>, but allows for the longer defaults of agents and units.</summary>
    public static TimeSpan GetWorstCase(IReadOnlyList<ResourceSpec> specs) => AddUp(specs, GetLongestTimeout);

    /// <summary>A resource stops after all that run with it or start after it. Independent resources stop in parallel.</summary>
    private static TimeSpan AddUp(IReadOnlyList<ResourceSpec> specs, Func<ResourceSpec, TimeSpan> getTimeout)
    {
        var followers = specs.ToLookup(static spec => spec.With, StringComparer.Ordinal);
        Dictionary<string, TimeSpan> known = [];
        return specs.Select(GetChainStopTime).DefaultIfEmpty().Max();

        TimeSpan GetChainStopTime(ResourceSpec spec)
        {
            if (!known.TryAdd(spec.Name, TimeSpan.Zero)) return known[spec.Name];
            var dependents = spec.CopyOf is { } clone ? specs.Where(other => other.WithCopy.Contains(clone)) : followers[spec.Name];
            dependents = dependents.Concat(specs.Where(other => other.After.Contains(spec.CopyOf ?? spec.Name)));
            return known[spec.Name] = getTimeout(spec) + dependents.Select(GetChainStopTime).DefaultIfEmpty().Max();
        }
    }

    private static TimeSpan GetLongestTimeout(ResourceSpec spec) =>
        spec.FindSettings<OcfSettings>() is { StopTimeoutMs: null } ? AgentStopTimeMax
        : spec.StopTimeout == ResourceSpec.StopTimeoutDefault && spec.FindSettings<SystemdSettings>() is not null
            ? ResourceDefaults.UnitTimeoutMax
        : spec.StopTimeout;
}
