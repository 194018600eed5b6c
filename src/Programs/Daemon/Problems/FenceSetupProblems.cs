using System.Diagnostics;
using Membership.Configuration;

namespace Membership.Daemon.Problems;

/// <summary>Reports fence devices whose settings are unsafe or whose timeouts have proved too short.</summary>
internal static class FenceSetupProblems
{
    /// <summary>
    /// Returns the fence device configuration problems. Measured power-off times come first, so that they replace an estimate for the same
    /// node.
    /// </summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Quorum is { } quorum)
            facts = facts with { Configuration = facts.Configuration.AtProtocolVersion(quorum.ProtocolVersion) };
        return [.. DetectSlowPowerOffs(facts), .. DetectUnsafeSettings(facts)];
    }

    private static IEnumerable<Problem> DetectSlowPowerOffs(ProblemFacts facts)
    {
        foreach (var node in facts.Configuration.Nodes.Where(static node => node.FencingLevels.Count > 0))
        {
            if (!facts.LatePowerOffs.TryGetValue(node.Name, out var took) || took <= node.MaxFencingTime) continue;
            yield return new Problem(
                ProblemKind.FenceTimeout, node.Name,
                $"A fence device of {node.Name} was slower than its limit of {Units.Format(node.MaxFencingTime)}: {node.Name} was still on "
                + $"at the end of a fencing attempt, and was found off {(long)Math.Ceiling(took.TotalSeconds)}s after its start.",
                FenceConfigurationReview.FormatTimeoutRemedy(PowerOffTime.Typical with { SwitchDuration = took }))
            { IsObservedLocally = true };
        }
    }

    /// <summary>
    /// Converts the findings of the fence configuration review to problems. Nodes with the same finding share one problem, named after the
    /// first node.
    /// </summary>
    private static IEnumerable<Problem> DetectUnsafeSettings(ProblemFacts facts) =>
        from finding in FenceConfigurationReview.Review(facts.Configuration, facts.Host.FenceAgentMetadata)
        group finding.Node.Name by (finding.Risk, finding.Text, finding.Remedy) into same
        let nodes = same.Distinct().ToList()
        let owner = nodes.Count == 1 ? nodes[0] : $"each of {NameListFormatter.Join(nodes)}"
        select new Problem(ToProblemKind(same.Key.Risk), nodes[0], $"A fence device of {owner} {same.Key.Text}.", same.Key.Remedy)
        {
            SuggestedCommand = "mbr config check",
        };

    private static ProblemKind ToProblemKind(FenceRisk risk) => risk switch
    {
        FenceRisk.Timeout => ProblemKind.FenceTimeout,
        FenceRisk.FalseOff or FenceRisk.SeparateOutlets => ProblemKind.FenceUnsafe,
        FenceRisk.Shared => ProblemKind.FenceDeviceShared,
        FenceRisk.After => ProblemKind.FenceAfter,
        _ => throw new UnreachableException($"unknown fence risk: {risk}"),
    };
}
