using Membership.Failover;

namespace Membership.Configuration;

/// <summary>Names the resources that a short outage would kill, and the remedy.</summary>
public static class ShortOutageNote
{
    /// <summary>Returns null if none of the selected resources is affected.</summary>
    public static string? Create(ClusterConfiguration configuration, Func<string, bool> isSelected)
    {
        List<string> names = [.. new ResourceGraces(configuration.Resources).ListUnprotected().Where(isSelected)];
        if (names.Count == 0 || configuration.Timing.Grace == TimeSpan.Zero) return null;
        return $"{NameListFormatter.Join(names)} cannot be frozen, and would be killed by any outage that outlasts the lease. To ride out "
            + $"short outages at the cost of a later failover, set grace: {Units.Format(configuration.Timing.Grace)} "
            + $"on {(names.Count == 1 ? "it" : "each")}.";
    }
}
