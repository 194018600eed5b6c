using Membership.Daemon.Configuration;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>Describes which restart is needed to apply settings that a reload cannot change. Does no I/O.</summary>
internal static class RestartAdvice
{
    /// <summary>Returns a short note on the restart that one changed setting needs, or null if a reload applies it.</summary>
    public static string? Of(ConfigurationDifference difference) =>
        !difference.NeedsRestart ? null
        : PartsNodes(difference) ? "needs a restart of all nodes at the same time"
        : difference.RestartOf.Length > 0 ? $"needs a restart of {difference.RestartOf}" : "needs a restart of the node";

    /// <summary>Returns instructions for applying all changed settings, with one sentence per kind of restart.</summary>
    public static IEnumerable<string> Of(IReadOnlyCollection<ConfigurationDifference> differences)
    {
        var waiting = differences.Where(static difference => difference.NeedsRestart).ToList();
        var (ofAll, others) = (waiting.Where(static difference => PartsNodes(difference)), waiting.Where(static difference => !PartsNodes(difference)));
        if (ofAll.Any())
            yield return $"to apply {Names(ofAll)}, restart membershipd on all nodes at the same time with the same file: nodes with different values cannot communicate";
        var ofNodes = others.Where(static difference => difference.RestartOf.Length > 0).ToList();
        if (ofNodes.Count > 0)
            yield return $"to apply {Names(ofNodes)}, restart membershipd on {string.Join(", then on ", ofNodes.Select(static difference => difference.RestartOf))}: until then the other nodes reach {(ofNodes.Count == 1 ? "it" : "each")} at its old address";
        if (others.Any(static difference => difference.RestartOf.Length == 0))
            yield return $"to apply {Names(others.Where(static difference => difference.RestartOf.Length == 0))}, restart membershipd on each node, one at a time";
    }

    private static string Names(IEnumerable<ConfigurationDifference> differences) => string.Join(", ", differences.Select(static difference => difference.What));

    // A changed node address needs a full cluster restart only with an older daemon, which does not report which node must restart.
    private static bool PartsNodes(ConfigurationDifference difference) =>
        RestartScope.IsOfAll(difference.What) || (difference.RestartOf.Length == 0 && difference.What.StartsWith("nodes.", StringComparison.Ordinal));
}
