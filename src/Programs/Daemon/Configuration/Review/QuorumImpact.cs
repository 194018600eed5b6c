using System.Globalization;
using Membership.Configuration;
using Membership.Daemon.Witness;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Configuration.Review;

/// <summary>
/// Predicts how a new configuration file would affect quorum when it takes effect. A new voter that is not running reduces the failures
/// that the cluster can tolerate, and a new witness gives no votes until it has been reached. All methods are pure.
/// </summary>
internal static class QuorumImpact
{
    /// <summary>Returns a warning if the file adds voters that are not running; otherwise an empty string.</summary>
    /// <param name="file">The new configuration.</param>
    /// <param name="currentVoters">The current voters.</param>
    /// <param name="running">The nodes that are running.</param>
    public static string WarnOfAbsentVoters(
        ClusterConfiguration file, IReadOnlyCollection<NodeId> currentVoters, IReadOnlyCollection<NodeId> running)
    {
        List<NodeConfiguration> absent =
            [.. file.Nodes.Where(node => node.Votes > 0 && !currentVoters.Contains(node.Id) && !running.Contains(node.Id))];
        if (absent.Count == 0) return "";
        var names = string.Join(", ", absent.Select(static node => node.Name));
        var full = QuorumRule.DecideWithAllPresent(file.CreateQuorumOptions(file.Nodes[0].Id));
        var votes = file.Nodes.Where(node => running.Contains(node.Id))
            .Aggregate(file.Quorum.Witness?.Votes ?? 0, static (sum, node) => sum + node.Votes);
        var consequence = votes < full.Needed ? "the change waits until enough nodes are running"
            : votes == full.Needed ? "one more node failure would lose quorum"
            : string.Create(CultureInfo.InvariantCulture, $"the cluster can lose {votes - full.Needed} more of them");
        return string.Create(CultureInfo.InvariantCulture,
            $"{names} {(absent.Count == 1 ? "is" : "are")} not running yet but will have votes. "
            + $"Quorum will need {full.Needed} of {full.Expected} votes; {votes} are present, so {consequence}. "
            + $"It is safer to start membershipd on {names} first, with the new file. It then waits outside the cluster until you reload.");
    }

    /// <summary>Returns a warning if absent nodes would keep settings with which they cannot join; otherwise an empty string.</summary>
    public static string WarnOfLockout(ClusterConfiguration file, ClusterConfiguration active, IReadOnlyCollection<NodeId> running)
    {
        var absent = active.Nodes.Where(node => !running.Contains(node.Id) && file.FindNode(node.Id) is not null).ToList();
        return absent.Count == 0 || ConfigurationDigest.ComputeRingDigest(file) == ConfigurationDigest.ComputeRingDigest(active)
            ? ""
            : $"The file changes settings that must match on all nodes, so {string.Join(", ", absent.Select(static node => node.Name))} "
                + "could not rejoin afterwards. Start every node before you reload.";
    }

    /// <summary>Returns a warning if the file takes the votes of a running node or of the witness; otherwise an empty string.</summary>
    /// <param name="file">The new configuration.</param>
    /// <param name="active">The active configuration.</param>
    /// <param name="running">The nodes that are running.</param>
    public static string WarnOfLostVotes(ClusterConfiguration file, ClusterConfiguration active, IReadOnlyCollection<NodeId> running)
    {
        var losing = active.Nodes.Where(node => node is { IsNonVotingMember: false, Votes: > 0 } && running.Contains(node.Id)
            && file.FindNode(node.Id) is not { Votes: > 0 }).Select(static node => node.Name).ToList();
        if (active.Quorum.Witness is not null && file.Quorum.Witness is null) losing.Add("the witness");
        return losing.Count == 0 ? "" : $"{NameListFormatter.Join(losing)} will no longer vote.";
    }

    /// <summary>Describes the votes that quorum needs, and how many of the running nodes can fail without its loss.</summary>
    public static string DescribeTolerance(ClusterConfiguration configuration, IReadOnlyCollection<NodeId> running)
    {
        var voters = configuration.Nodes.Where(static node => !node.IsNonVotingMember).ToList();
        var full = QuorumRule.DecideWithAllPresent(configuration.CreateQuorumOptions(voters[0].Id));
        var failures = Redundancy.CountToleratedFailures(configuration, node => running.Contains(node.Id));
        return string.Create(
            CultureInfo.InvariantCulture,
            $"needs {full.Needed} of {full.Expected} votes, and survives {Plural.Format(failures, "node failure")}");
    }

    /// <summary>
    /// Returns an error if the file replaces the witness while this partition needs the witness's votes for quorum; otherwise null.
    /// </summary>
    /// <param name="file">The new configuration.</param>
    /// <param name="active">The active configuration.</param>
    /// <param name="running">The nodes that are running.</param>
    public static string? CheckWitnessReplacement(
        ClusterConfiguration file, ClusterConfiguration active, IReadOnlyCollection<NodeId> running)
    {
        if (file.Quorum.Witness is not { } next || active.Quorum.Witness is not { } now || DescribeWitness(next) == DescribeWitness(now))
            return null;
        var full = QuorumRule.DecideWithAllPresent(file.CreateQuorumOptions(file.Nodes[0].Id));
        var votes = file.Nodes.Where(node => running.Contains(node.Id)).Aggregate(0UL, static (sum, node) => sum + node.Votes);
        return votes >= full.Needed ? null : string.Create(CultureInfo.InvariantCulture,
            $"is {DescribeWitness(next)}, but the running nodes currently depend on the votes of {DescribeWitness(now)}. "
            + $"They have {votes} of the {full.Needed} votes needed, and would lose quorum until the new witness accepts them. "
            + $"Nothing was changed. Bring the missing nodes back first.");
    }

    // The algorithm is part of the name, because a witness grants votes only under the algorithm in its own configuration.
    private static string DescribeWitness(WitnessConfiguration witness) =>
        $"{witness.Address} with algorithm {WitnessCodec.FormatAlgorithm(witness.Algorithm)}";
}
