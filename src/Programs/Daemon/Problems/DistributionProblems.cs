using Membership.Daemon.Configuration.Install;

namespace Membership.Daemon.Problems;

/// <summary>Detects members that have not finished joining, or cannot install the desired version of the managed configuration.</summary>
internal static class DistributionProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.IsJoinUnfinished)
        {
            var self = facts.Self.Name;
            yield return new Problem(
                ProblemKind.JoinUnfinished, self, $"{self} has no vote, because its join is not complete.",
                $"If the join was interrupted, invite {self} again from another node, and repeat mbr cluster join.")
            { SuggestedCommand = $"mbr cluster invite --node {self}", IsObservedLocally = true };
        }

        if (facts.MissingSecretFile is { } secret)
            yield return new Problem(
                ProblemKind.ConfigurationFileError, $"{facts.Self.Name}:secret",
                $"The secret file {secret} is missing on {facts.Self.Name}, so the resources that need it cannot start there.",
                facts.IsManaged
                    ? "Install it again: run `mbr config apply --overwrite` on a node that has it."
                    : "Copy it from another node.")
            { IsObservedLocally = true };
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
                $"{facts.NameOf(node)} cannot install version {state.Desired.Version} of the configuration: "
                + ConfidentialText.Mark(progress.Error),
                progress.Error == DistributionWorker.UnmanagedError
                    ? "Manage either all nodes or none."
                    : "Remove the cause. The node then installs the version by itself.");
        }
    }
}
