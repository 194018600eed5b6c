using System.Globalization;

namespace Membership.Quorum;

/// <summary>Detects contradictory quorum settings before they take effect.</summary>
public static class QuorumValidator
{
    /// <summary>
    /// Returns every error in the settings, each with its fix; empty if the settings are valid. <c>Key</c> is the configuration path, for
    /// example <c>quorum.mode</c>.
    /// </summary>
    public static IReadOnlyList<(string Key, string Message)> FindErrors(QuorumOptions options)
    {
        List<(string, string)> errors = [];
        if (options.Voters.Any(voter => voter.Votes > QuorumOptions.VotesMax) || options.WitnessVotes > QuorumOptions.VotesMax)
        {
            errors.Add(("quorum",
                $"gives a node or the witness more than {QuorumOptions.VotesMax} votes. Use smaller numbers; only their ratio matters."));
            return errors;
        }

        CheckMode(options, errors);
        CheckExpectedVotes(options, errors);
        CheckWitness(options, errors);
        return errors;
    }

    /// <summary>
    /// Returns warnings for settings that are valid but risky or useless, such as two nodes without a witness, or a tie-breaker with an odd
    /// number of votes.
    /// </summary>
    public static IReadOnlyList<(QuorumRisk Risk, string Key, string Warning)> FindWarnings(QuorumOptions options)
    {
        List<(QuorumRisk, string, string)> warnings = [];
        var sum = SumVotes(options);
        var isTwoNode = options.Mode == QuorumMode.TwoNode;
        if (isTwoNode && !options.WaitForAll)
            warnings.Add(
                (QuorumRisk.TwoQuorums, "quorum.wait_for_all",
                    "is false in two-node mode: a node that starts alone has quorum immediately, even if the other node is running in "
                    + "another partition (split brain). Delete the line (default true)."));
        if (isTwoNode)
            warnings.Add(
                (QuorumRisk.TwoQuorums, "quorum.mode",
                    "is two-node: if the link between the nodes fails, both keep quorum, and only fencing prevents split brain. "
                    + "A witness with algorithm ffsplit avoids this."));
        if (!isTwoNode && options.Voters.Count == 2 && options.Witness == WitnessAlgorithm.None
            && options.TieBreaker == TieBreakerKind.None)
            warnings.Add(
                (QuorumRisk.NoSpareVote, "quorum",
                    "requires a majority of two nodes, so quorum is lost when either node fails. "
                    + "Add a witness with algorithm ffsplit, add a third node, or consider mode: two-node."));
        if (options.TieBreaker != TieBreakerKind.None && sum % 2 == 1 && options.Mode != QuorumMode.LastManStanding
            && !options.AllowDownscale)
            warnings.Add(
                (QuorumRisk.NoEffect, "quorum.tie_breaker",
                    string.Create(CultureInfo.InvariantCulture, $"has no effect: {sum} votes cannot split evenly. Delete the line.")));
        if (options.Witness == WitnessAlgorithm.FiftyFiftySplit && sum % 2 == 1)
            warnings.Add(
                (QuorumRisk.NoSpareVote, "quorum.witness.algorithm",
                    string.Create(
                        CultureInfo.InvariantCulture,
                        $"is ffsplit, but {sum} votes cannot split evenly, so the witness only raises the votes needed for quorum. "
                        + $"Use ffsplit with an even number of votes, or use lms.")));
        return warnings;
    }

    private static void CheckMode(QuorumOptions options, List<(string, string)> errors)
    {
        var isTwoNode = options.Mode == QuorumMode.TwoNode;
        if (isTwoNode && options.Voters.Count != 2)
            errors.Add(("quorum.mode",
                $"is two-node, but there {(options.Voters.Count == 1 ? "is 1 node" : $"are {options.Voters.Count} nodes")}. "
                + $"Use majority, or configure exactly two nodes."));
        if (isTwoNode && options.Voters.Count == 2 && (options.Voters[0].Votes != options.Voters[1].Votes || options.Voters[0].Votes == 0))
            errors.Add(("quorum.mode",
                "is two-node, which requires both nodes to have the same number of votes, above 0. Delete the votes lines (default 1)."));
        if (isTwoNode && options.TieBreaker != TieBreakerKind.None)
            errors.Add(("quorum.tie_breaker",
                "conflicts with two-node mode, in which both nodes keep quorum after a split. Delete one of the two settings. "
                + "With mode majority, a tie-breaker lets only the chosen node keep quorum."));
        if (isTwoNode && (options.AllowDownscale || options.ExpectedVotes is not null || options.TrackExpectedVotes))
            errors.Add(("quorum.mode",
                "is two-node, which does not use expected votes. Delete allow_downscale, expected_votes and expected_votes_tracking, "
                + "or use majority."));
        if (options.Mode == QuorumMode.LastManStanding && options.AllowDownscale)
            errors.Add(("quorum.allow_downscale",
                "conflicts with last-man-standing mode, which already lowers the expected votes after each node failure. "
                + "Delete the line."));
        if (options.TieBreaker == TieBreakerKind.List
            && options.TieBreakerNodes.Any(node => options.Voters.All(voter => voter.Node != node)))
            errors.Add(("quorum.tie_breaker", "lists a node that is not configured. Use names from the nodes section."));
        if (options.Mode == QuorumMode.LastManStanding && options.LastManStandingWindow <= TimeSpan.Zero)
            errors.Add(("quorum.last_man_standing_window", "must be greater than 0. Delete the line (default 10s)."));
    }

    private static void CheckExpectedVotes(QuorumOptions options, List<(string, string)> errors)
    {
        var sum = SumVotes(options);
        if (sum == 0) errors.Add(("quorum", "has no votes, so the cluster can never have quorum. Set votes: 1 on at least one node."));
        var tracksAndLowers = options.TrackExpectedVotes && (options.AllowDownscale || options.Mode == QuorumMode.LastManStanding);
        if (tracksAndLowers)
            errors.Add(("quorum.expected_votes_tracking",
                "keeps the expected votes at their highest value, but allow_downscale or last-man-standing lowers them. "
                + "Delete one of these settings."));
        if (options.ExpectedVotes is not { } expected) return;
        if (options.Mode == QuorumMode.LastManStanding)
            errors.Add(("quorum.expected_votes",
                "conflicts with last-man-standing mode, which lowers the expected votes to those of the remaining nodes. "
                + "Delete the line."));
        if (expected > QuorumOptions.ExpectedVotesMax)
            errors.Add(
                ("quorum.expected_votes", $"is {expected}, above the limit of {QuorumOptions.ExpectedVotesMax}. Use a smaller number."));
        else if (expected < sum && !options.AllowDownscale)
            errors.Add(("quorum.expected_votes",
                $"is {expected}, below the {sum} votes of the nodes, so two partitions could both have quorum (split brain). "
                + $"Raise it, or delete the line (default {sum})."));
        else if (QuorumRule.DecideWithAllPresent(options) is { IsQuorate: false } full && options.Mode != QuorumMode.TwoNode)
            errors.Add(("quorum.expected_votes",
                $"is {expected}, so quorum needs {full.Needed} votes, but all nodes together have only {full.Votes}. "
                + $"Lower it, or delete the line (default {sum})."));
    }

    private static void CheckWitness(QuorumOptions options, List<(string, string)> errors)
    {
        if (options.Witness == WitnessAlgorithm.None) return;
        var conflicts = new[]
        {
            (options.Mode == QuorumMode.TwoNode,
                "two-node mode, in which both nodes keep quorum without asking the witness. Set mode: majority"),
            (options.Mode == QuorumMode.LastManStanding,
                "last-man-standing mode. The witness algorithm lms has the same effect without the waiting window. Set mode: majority"),
            (options.TieBreaker != TieBreakerKind.None,
                "tie_breaker, because both would decide an even split. Delete quorum.tie_breaker; the witness has its own"),
            (options.AllowDownscale,
                "allow_downscale, because the witness's votes could come to outweigh those of the nodes. Delete allow_downscale"),
        };
        foreach (var (applies, conflict) in conflicts)
        {
            if (applies) errors.Add(("quorum.witness", $"conflicts with {conflict}."));
        }

        var sum = SumVotes(options);
        if (options.WitnessVotes == 0) errors.Add(("quorum.witness.votes", "is 0, so the witness has no effect. Delete the line."));
        else if (options.Witness == WitnessAlgorithm.FiftyFiftySplit && options.WitnessVotes != 1)
            errors.Add(("quorum.witness.votes",
                $"is {options.WitnessVotes}, but with algorithm ffsplit the witness must have exactly 1 vote, "
                + $"enough to break an even split. Delete the line."));
        else if (options.WitnessVotes > sum)
            errors.Add(("quorum.witness.votes",
                $"is {options.WitnessVotes}, more than the {sum} votes of all nodes, so the witness alone would form a quorum. "
                + $"Delete the line."));
        else if (options.WitnessVotes == sum)
            errors.Add(("quorum.witness.votes",
                $"is {options.WitnessVotes}, as many as all nodes have together, so the cluster could never have quorum without the "
                + $"witness. Delete the line."));
    }

    private static ulong SumVotes(QuorumOptions options) => options.Voters.Aggregate(0UL, (sum, voter) => sum + voter.Votes);
}
