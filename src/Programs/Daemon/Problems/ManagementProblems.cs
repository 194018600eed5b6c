using System.Globalization;

namespace Membership.Daemon.Problems;

/// <summary>Detects a node that is not managed like the others, and nodes that were restored from different backups.</summary>
internal static class ManagementProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts) => [.. DetectUnmanagedNode(facts), .. DetectDifferentBackups(facts)];

    /// <summary>The node reports itself, because the others cannot tell it from a member whose report is missing or too old.</summary>
    private static IEnumerable<Problem> DetectUnmanagedNode(ProblemFacts facts)
    {
        if (facts.IsManaged || facts.ManagedMembers.Count == 0) yield break;
        var self = facts.Self.Name;
        yield return new Problem(
            ProblemKind.ConfigurationNotInstalled, self,
            $"{self} is not managed, unlike other members, so every change of the configuration is refused. "
            + $"The file `{Settings.ManagedDirectory.MarkerName}` is missing beside its configuration file.",
            "Opt the node in, or run `mbr cluster unmanage` on all other nodes.")
        { SuggestedCommand = "mbr cluster manage", NodeToRunCommandOn = self, IsObservedLocally = true };
    }

    /// <summary>The first committed version gives all nodes the same files, and so ends the problem.</summary>
    private static IEnumerable<Problem> DetectDifferentBackups(ProblemFacts facts)
    {
        if (facts.Ring is not { Distribution: null }) yield break;
        var backups = facts.ManagedMembers
            .Where(static each => each.Value.BackupUnixMs > 0 && each.Value.BackupUnixMs < DateTimeOffset.MaxValue.ToUnixTimeMilliseconds())
            .OrderByDescending(static each => each.Value.BackupUnixMs).ThenBy(static each => each.Key)
            .GroupBy(static each => DateTimeOffset.FromUnixTimeMilliseconds(each.Value.BackupUnixMs), each => facts.NameOf(each.Key))
            .ToList();
        if (backups.Count < 2) yield break;
        var (cluster, isBlocking) = (facts.Configuration.ClusterName, facts.AwaitsMatchingResources);
        var dates = backups.Select(static nodes =>
            string.Create(CultureInfo.InvariantCulture, $"{NameListFormatter.Join([.. nodes])} as of {nodes.Key:yyyy-MM-dd HH:mm:ss} UTC"));
        yield return new Problem(
            ProblemKind.BackupsDiffer, cluster, isBlocking ? V1.ProblemLevel.Critical : V1.ProblemLevel.Warning,
            $"{(isBlocking ? "No services are running, because the" : "The")} nodes were restored from different backups: "
            + $"{string.Join("; ", dates)}.",
            "Give all nodes the configuration and the secrets of the latest backup.")
        {
            SuggestedCommand = "mbr config apply --overwrite",
            NodeToRunCommandOn = backups[0].First(),
            Supersedes = [ProblemKind.ResourcesSectionMismatch.FormatId(cluster), ProblemKind.ConfigurationNotApplied.FormatId(cluster)],
        };
    }
}
