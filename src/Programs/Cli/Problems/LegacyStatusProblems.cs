using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>
/// Derives a problem list from the status of an older daemon that does not provide one, as during a rolling upgrade. Uses only facts that
/// the daemon reports.
/// </summary>
internal static class LegacyStatusProblems
{
    /// <summary>Returns the problems evident from the status, most severe first.</summary>
    public static IEnumerable<Problem> FromStatus(GetStatusResponse status)
    {
        if (!status.Quorate)
            yield return CreateProblem(
                "no-quorum", status.Cluster, ProblemLevel.Critical, $"This partition has no quorum: {status.QuorumReason}",
                "mbr quorum status");
        if (status.WitnessTrouble.Length > 0)
            yield return CreateProblem("witness", status.NodeName, ProblemLevel.Warning, status.WitnessTrouble, "mbr quorum status");
        foreach (var node in status.Nodes.Where(static node => node.State != NodeState.Member))
            yield return CreateProblem(
                "node-lost", node.Name, ProblemLevel.Warning,
                $"{node.Name} is {(node.State == NodeState.HeldOut ? "held out of the cluster" : "unreachable")}{(node.Absence.Length > 0 ? $" ({node.Absence})" : "")}",
                "mbr link matrix", node.SinceMs);
        foreach (var (node, link) in status.Nodes.Where(static node => node.State == NodeState.Member)
            .SelectMany(static node => node.Links.Select(link => (node, link)))
            .Where(static each => each.link.State != LinkState.Up))
            yield return CreateProblem(
                "link-down", $"{link.Name}:{status.NodeName}-{node.Name}", ProblemLevel.Warning,
                $"Link {link.Name} between {status.NodeName} and {node.Name} is {(link.State == LinkState.Down ? "down" : "one-way")}",
                "mbr link matrix");
        if (status.ConfigurationWaits.Length > 0)
            yield return CreateProblem(
                "configuration", status.Cluster, ProblemLevel.Note, $"Configuration: {status.ConfigurationWaits}", "mbr config diff");
        if (status.UpgradeWaits.Length > 0)
            yield return CreateProblem("upgrade", status.Cluster, ProblemLevel.Note, $"Upgrade: {status.UpgradeWaits}", "mbr node list");
    }

    private static Problem CreateProblem(string kind, string subject, ProblemLevel level, string text, string command, long sinceMs = 0) =>
        new()
        {
            Id = $"{kind}:{subject}",
            About = subject,
            Level = level,
            Text = $"{text.TrimEnd('.')}.",
            Command = command,
            SinceMs = sinceMs,
        };
}
