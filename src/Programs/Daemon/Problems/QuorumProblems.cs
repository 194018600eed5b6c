using Membership.KeeperContract;
using Membership.Totem;
using Membership.V1;
using ProtocolVersions = Membership.Quorum.ProtocolVersions;
using QuorumState = Membership.Quorum.QuorumState;

namespace Membership.Daemon.Problems;

/// <summary>Detects loss of quorum and the conditions that put quorum at risk.</summary>
internal static class QuorumProblems
{
    /// <summary>How long an upgrade that only absent nodes block must wait before it is listed. They may be restarting.</summary>
    private static readonly TimeSpan UpgradeListedAfter = TimeSpan.FromSeconds(10);

    /// <summary>Returns the ring, quorum, upgrade and witness problems.</summary>
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        var self = facts.Self.Name;
        if (facts is { Quorum: { IsWithdrawn: true } withdrawn, IsFresh: true })
        {
            yield return CreateNoQuorumProblem(facts, withdrawn) with
            {
                Text = $"{self} has withdrawn from the cluster, because a write to its state directory {facts.Host.StateDirectory} does "
                    + "not complete. It rejoins when the write completes. The rest of the status is the last known state.",
            };
            yield break;
        }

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
        if (quorum.RefusedMembers.Count > 0)
        {
            yield return CreateNoQuorumProblem(facts, quorum);
            yield return CreateRefusalProblem(facts, quorum);
            yield break;
        }

        if (quorum.IsQuorate && facts.Resources?.State is { IsPrimary: false, Resources.Count: > 0 })
            yield return new Problem(
                ProblemKind.RingForming, facts.Configuration.ClusterName,
                "The members are synchronizing their resource state. No service is started or moved until they finish.",
                "This normally takes less than a second. If it persists, read the daemon's log.");
        if (!quorum.IsQuorate) yield return CreateNoQuorumProblem(facts, quorum);
        if (DetectPendingUpgrade(facts, quorum) is { } upgrade) yield return upgrade;
        foreach (var problem in DetectWitnessProblems(facts, quorum)) yield return problem;
        if (facts is { ActiveKeyId: { } active, Configuration.Quorum.Witness: { Enrollment.KeyId: var trusted } witness }
            && trusted != active)
            yield return new Problem(
                ProblemKind.WitnessOldKey, witness.Address, $"The witness still trusts key {trusted}, which a rotation has replaced.",
                "Rotate the key again while the witness and all nodes run.")
            { SuggestedCommand = "mbr key rotate" };
    }

    private static Problem CreateNoQuorumProblem(ProblemFacts facts, QuorumState quorum) =>
        new Problem(ProblemKind.NoQuorum, facts.Configuration.ClusterName, DescribeLackOfQuorum(facts, quorum), "")
            .WithOutlook(facts.Formatter.GetOutlook(quorum, facts.Ring?.Now ?? default));

    private static string DescribeLackOfQuorum(ProblemFacts facts, QuorumState quorum)
    {
        var (present, all) = (quorum.Members.Count(static member => member.IsPresent), quorum.Members.Count);
        if (quorum is { IsFirstStart: true, View: not null, RefusedMembers.Count: 0 } && present < all)
            return $"First start: the cluster waits for all nodes, and has no quorum until then ({present} of {all} present).";
        var kept = facts.Resources?.State.SuspendedResources.Where(static each => each.Value.Action == LeaseExpiryAction.Run).ToList()
            ?? [];
        var consequence = kept.Count > 0 ? $"starts no services, but still runs {NameListFormatter.Join([.. kept.Select(static each => each.Key)])}"
            : facts.Configuration.Resources.Count > 0 ? "runs no services" : "is inactive";
        return $"This partition has no quorum and {consequence}: {facts.Formatter.Format(quorum.Explanation)}.";
    }

    /// <summary>Describes the refusal of older daemons. They display this problem too, so its text names the local node.</summary>
    private static Problem CreateRefusalProblem(ProblemFacts facts, QuorumState quorum)
    {
        var (self, older) = (facts.Self.Name, NameListFormatter.Join([.. quorum.RefusedMembers.Select(facts.NameOf)]));
        return new Problem(
            ProblemKind.UpgradeIncomplete, facts.Configuration.ClusterName, ProblemLevel.Warning,
            $"Upgrade: {self} runs a release that cannot work with the older release on {older}. No service is started or moved and no "
            + "lock is granted while both run.",
            quorum.IsSynchronizing
                ? "Stop all nodes together, upgrade them and start them again. Or reinstall the older release on every upgraded node, and "
                    + $"upgrade node by node once the cluster runs protocol version {ProtocolVersions.Oldest}, for which all nodes must "
                    + "be present and run release 0.3.0. An older release may fence a node that is stopped alone. "
                    + "See the manual's page on upgrading."
                : $"Stop the daemon on {older}, and upgrade it before it starts again.")
        { IsObservedLocally = true };
    }

    private static Problem? DetectPendingUpgrade(ProblemFacts facts, QuorumState quorum)
    {
        if (facts.Formatter.DescribePendingUpgrade(quorum) is not { Length: > 0 } status) return null;
        var problem = new Problem(
            ProblemKind.UpgradeIncomplete, facts.Configuration.ClusterName, $"Upgrade: {status}.",
            "Upgrade all nodes to the same version.");
        if (quorum.OutdatedMembers.Count > 0) return problem with { Level = ProblemLevel.Warning };
        if (quorum.NodesBlockingUpgrade.Count == 0) return problem;
        if (quorum.Members.Any(member => member.IsPresent && quorum.NodesBlockingUpgrade.Contains(member.Node))) return problem;

        // Nothing is known about the versions of absent nodes. This may be a new cluster that an operator started without them.
        var absent = NameListFormatter.Join([.. quorum.NodesBlockingUpgrade.Select(facts.NameOf)]);
        return problem with
        {
            Text = $"The cluster enables its newest protocol version when all nodes are present. It is waiting for {absent}.",
            NextStep = $"Start {absent} with the same version as the other nodes.",
            ListedAfter = UpgradeListedAfter,
        };
    }

    private static IEnumerable<Problem> DetectWitnessProblems(ProblemFacts facts, QuorumState quorum)
    {
        if (facts.Configuration.Quorum.Witness is not { } witness
            || facts.Formatter.DescribeWitnessProblem(quorum, facts.Self.Name) is not { Length: > 0 } trouble)
            yield break;
        var isRefused = facts.Formatter.IsWitnessRefused;
        var isDisconnected = !isRefused && !facts.Formatter.IsWitnessConnected;
        yield return new Problem(
            ProblemKind.Witness, witness.Address, $"{char.ToUpperInvariant(trouble[0])}{trouble[1..]}.",
            isRefused ? "Upgrade the witness and restart it."
                : isDisconnected ? "Start the witness, or check the network path to it. If it is running, its log says why it rejects "
                    + "this node."
                : "Run `mbr quorum status` to see which nodes have the witness's votes.")
        {
            SuggestedCommand = isDisconnected ? "systemctl start membership-witness" : "",
            NodeToRunCommandOn = isDisconnected ? witness.Host : "",
            IsObservedLocally = true,
        };
    }
}
