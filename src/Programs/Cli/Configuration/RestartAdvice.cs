using Membership.Configuration;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Describes which restart is needed to apply settings that a reload cannot change. Does no I/O.</summary>
internal static class RestartAdvice
{
    /// <summary>Returns a short note on the restart that one changed setting needs, or null if a reload applies it.</summary>
    public static string? Describe(ConfigurationDifference difference) =>
        !difference.NeedsRestart ? null
        : NeedsClusterRestart(difference) ? "needs a restart of all nodes at the same time"
        : difference.RestartOf.Length > 0 ? $"needs a restart of {difference.RestartOf}" : "needs a restart of the node";

    /// <summary>Returns instructions for applying all changed settings, with one sentence per kind of restart.</summary>
    public static IEnumerable<string> ListInstructions(IReadOnlyCollection<ConfigurationDifference> differences)
    {
        var waiting = differences.Where(static difference => difference.NeedsRestart).ToList();
        var (clusterWide, others) = (waiting.Where(static difference => NeedsClusterRestart(difference)),
            waiting.Where(static difference => !NeedsClusterRestart(difference)));
        if (clusterWide.Any())
            yield return $"to apply {JoinSettingNames(clusterWide)}, restart membershipd on all nodes at the same time, "
                + "once mbr config reload has run with all nodes up: nodes with different values cannot communicate";
        var nodeSpecific = others.Where(static difference => difference.RestartOf.Length > 0).ToList();
        if (nodeSpecific.Count > 0)
            yield return $"to apply {JoinSettingNames(nodeSpecific)}, "
                + $"restart membershipd on {string.Join(", then on ", nodeSpecific.Select(static difference => difference.RestartOf))}: "
                + $"until then the other nodes reach {(nodeSpecific.Count == 1 ? "it" : "each")} at its old address";
        if (others.Any(static difference => difference.RestartOf.Length == 0))
            yield return $"to apply {JoinSettingNames(others.Where(static difference => difference.RestartOf.Length == 0))}, "
                + $"restart membershipd on each node, one at a time";
    }

    private static string JoinSettingNames(IEnumerable<ConfigurationDifference> differences) =>
        string.Join(", ", differences.Select(static difference => difference.What));

    private static bool NeedsClusterRestart(ConfigurationDifference difference) =>
        ConfigurationKeys.FindScope(difference.What) == KeyScope.FullRestart;
}
