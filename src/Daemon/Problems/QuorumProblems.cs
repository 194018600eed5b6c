using Membership.Totem;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Detects loss of quorum and the conditions that put quorum at risk.</summary>
internal static class QuorumProblems
{
    /// <summary>Returns the ring, quorum, upgrade and witness problems.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        if (facts.Ring is null || !facts.IsFresh)
            yield return new Problem(
                ProblemKind.RingStalled, self,
                $"The daemon's main (ring) thread on {self} is not responding. The status shown is the last known state.",
                "Check for high load, swapping or a paused virtual machine. If this persists, the service manager restarts membershipd.");
        else if (facts.Ring.State != TotemState.Operational)
            yield return new Problem(
                ProblemKind.RingForming, self, $"{self} is forming a new membership. Messages and changes are delayed.",
                "This normally takes less than a second. If it persists or keeps happening, check the network links.");
        if (facts.Quorum is not { } quorum) yield break;
        if (quorum.IsQuorate && facts.Resources?.State is { IsPrimary: false, Resources.Count: > 0 })
            yield return new Problem(
                ProblemKind.RingForming, facts.Configuration.ClusterName,
                "The members are synchronizing their resource state. No service is started or moved until they finish.",
                "This normally takes less than a second. If it persists, read the daemon's log.");
        if (!quorum.IsQuorate) yield return CreateNoQuorumProblem(facts, facts.Formatter.FormatReason(quorum));
        if (facts.Formatter.DescribePendingUpgrade(quorum) is { Length: > 0 } upgradeStatus)
            yield return new Problem(
                ProblemKind.UpgradeIncomplete, facts.Configuration.ClusterName,
                quorum.OutdatedMembers.Count > 0 ? ProblemLevel.Warning : ProblemLevel.Note, $"Upgrade: {upgradeStatus}.",
                "Upgrade all nodes to the same version.");
        foreach (var problem in DetectWitnessProblems(facts, quorum)) yield return problem;
    }

    private static Problem CreateNoQuorumProblem(ProblemFacts facts, string reason)
    {
        var consequence = facts.Configuration.Resources.Count > 0 ? "runs no services" : "is inactive";
        return new Problem(
            ProblemKind.NoQuorum, facts.Configuration.ClusterName, $"This partition has no quorum and {consequence}: {reason}.",
            "The cluster recovers automatically as soon as enough nodes rejoin.");
    }

    private static IEnumerable<Problem> DetectWitnessProblems(ProblemFacts facts, Membership.Quorum.QuorumState quorum)
    {
        if (facts.Configuration.Quorum.Witness is not { } witness
            || facts.Formatter.DescribeWitnessProblem(quorum, facts.Self.Name) is not { Length: > 0 } trouble)
            yield break;
        var isDisconnected = !facts.Formatter.IsWitnessConnected;
        yield return new Problem(
            ProblemKind.Witness, witness.Address, $"{char.ToUpperInvariant(trouble[0])}{trouble[1..]}.",
            isDisconnected
                ? "Start the witness, or check the network path to it."
                : "Run `mbr quorum status` to see which nodes have the witness's votes.")
        {
            SuggestedCommand = isDisconnected ? "systemctl start membership-witness" : "",
            NodeToRunCommandOn = isDisconnected ? witness.Host : "",
            IsObservedLocally = true,
        };
    }
}
