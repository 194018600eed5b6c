using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.History;

/// <summary>Builds the history entry for a configuration change that has become active.</summary>
internal static class ConfigurationChangeEntry
{
    private const int ListedNamesMax = 4;
    private const int ReasonLengthMax = 1000;

    /// <summary>Creates an entry that lists the changed settings, or returns null if nothing changed.</summary>
    /// <param name="differences">The differences between the previous and the new active configuration.</param>
    /// <param name="at">The time at which the change became active.</param>
    /// <param name="id">The event id, which is the same on all nodes.</param>
    public static HistoryEntry? Create(IEnumerable<ConfigurationDifference> differences, DateTimeOffset at, string id)
    {
        var all = differences.ToList();
        if (all.Count == 0) return null;
        var names = all.Select(static difference => difference.What).Distinct().ToList();
        var others = names.Count - ListedNamesMax;
        var reason = ConfigurationDifferences.FormatMarked(all);
        return new HistoryEntry(
            at, "files",
            $"configuration changed: {string.Join(", ", names.Take(ListedNamesMax))}{(others > 0 ? $" and {others} more" : "")}",
            [.. names.Select(GetSubject).Distinct()])
        {
            Reason = reason.Length > ReasonLengthMax ? $"{reason[..ReasonLengthMax]}..." : reason,
            Id = id,
        };
    }

    /// <summary>
    /// Extracts the node or resource name from a setting's path: "n4" from <c>nodes.n4.votes</c>, "web" from <c>resources.web</c>.
    /// </summary>
    private static string GetSubject(string settingPath) => settingPath.Split('.') is [_, var name, ..] ? name : settingPath;
}
