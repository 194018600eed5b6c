using Membership.Daemon.Distribution;

namespace Membership.Daemon.Problems;

/// <summary>Detects members that cannot install the desired version of the managed configuration.</summary>
internal static class DistributionProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (!facts.IsManaged || facts.Ring?.Distribution is not { } state) yield break;
        if (state.IsBundleMissing)
            yield return new Problem(
                ProblemKind.ConfigurationNotInstalled, facts.Configuration.ClusterName,
                $"No running node has the files of version {state.Desired.Version} of the configuration.",
                "Start a node that was running when that version was applied, or replace the version with this node's file.")
            { SuggestedCommand = "mbr config apply --overwrite" };
        foreach (var (node, progress) in state.Members.Where(static member => member.Value.Error.Length > 0))
        {
            yield return new Problem(
                ProblemKind.ConfigurationNotInstalled, facts.NameOf(node),
                $"{facts.NameOf(node)} cannot install version {state.Desired.Version} of the configuration: {progress.Error}",
                progress.Error == DistributionWorker.UnmanagedError
                    ? "Manage either all nodes or none."
                    : "Remove the cause. The node then installs the version by itself.");
        }
    }
}
