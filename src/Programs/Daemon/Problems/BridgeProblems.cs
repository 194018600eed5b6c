using Membership.KeeperContract;

namespace Membership.Daemon.Problems;

/// <summary>Detects changes to corosync.conf that a tool expected a reload to apply.</summary>
internal static class BridgeProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.UnappliedCorosyncChanges is not [var first, ..] changes) yield break;
        var self = facts.Self.Name;
        var (step, command, node) = first.Kind switch
        {
            _ when !facts.IsManaged => ("Make the same change in membership.yaml on every node, and reload", "mbr config reload", ""),
            NodeListChangeKind.Added => ($"Invite {first.Node}, and run `mbr cluster join` there", "mbr cluster invite", ""),
            NodeListChangeKind.Removed => ($"Remove {first.Node} from the cluster", "mbr cluster leave", first.Node),
            _ => ("Make the same change in the cluster's configuration", "mbr config edit", ""),
        };
        yield return new Problem(
            ProblemKind.CorosyncConfIgnored, self,
            $"corosync.conf on {self} {string.Join(", ", changes.Select(static change => change.Describe()))}, "
            + "but the cluster does not run from that file.",
            $"{step}. Or undo the edit, and run `corosync-cfgtool -R` on {self}.")
        { SuggestedCommand = command, NodeToRunCommandOn = node, IsObservedLocally = true };
    }
}
