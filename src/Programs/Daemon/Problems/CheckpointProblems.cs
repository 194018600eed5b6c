using Membership.Checkpoints;
using Membership.Requests;

namespace Membership.Daemon.Problems;

/// <summary>Reports that checkpoints are unavailable despite quorum or almost full, or that this node cannot store them.</summary>
internal static class CheckpointProblems
{
    private const int AlmostFullBytes = CheckpointTable.BytesMax * 9 / 10;

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Ring is not { Checkpoints: { } status } ring) yield break;
        if (status.Wait is { Reason: not CheckpointWaitReason.Quorum } wait)
        {
            var (cause, remedy) = CheckpointSentences.Describe(wait, facts.NameOf);
            yield return new Problem(
                ProblemKind.CheckpointsUnavailable, facts.Configuration.ClusterName, $"Checkpoints are unavailable, because {cause}.",
                remedy)
            { IsObservedLocally = wait.Reason == CheckpointWaitReason.FirstTable };   // only the node that was asked knows of it
        }

        if (status.Bytes >= AlmostFullBytes)
        {
            yield return new Problem(
                ProblemKind.CheckpointsAlmostFull, facts.Configuration.ClusterName,
                $"Checkpoints use over 90 % of their {CheckpointTable.BytesMax / 1024} KiB, beyond which writes are refused.",
                "Delete those that no application needs, such as the cursors of an earlier shard count: mbr checkpoint prune.");
        }

        if (status.IsNeededAfterRemoval)
        {
            yield return new Problem(
                ProblemKind.CheckpointsNotMoved, facts.Self.Name, $"{facts.Self.Name} was removed, but checkpoints still need its disk.",
                "Keep it running until the remaining nodes are present and their disks work.")
            { IsObservedLocally = true };
        }

        if (!status.IsDiskLate) yield break;
        yield return new Problem(
            ProblemKind.CheckpointsNotStored, facts.Self.Name,
            $"{facts.Self.Name} cannot store checkpoints: {ring.CheckpointWriteError?.TrimEnd('.') ?? "a write does not complete"}.",
            "Check df and dmesg there. The daemon keeps trying.")
        { IsObservedLocally = true };
    }
}
