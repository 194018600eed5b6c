using Membership.Daemon.Outlooks;
using Membership.Quorum;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>Detects votes that an operator has changed at run time. Such a change survives restarts, and so its emergency.</summary>
/// <remarks>A cancelled wait for all nodes, a skipped probe and a confirmation act once, and leave nothing to undo.</remarks>
internal static class OverrideProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        if (facts.Quorum is not { IsQuorate: true } quorum) yield break;
        List<Voter> differing =
        [
            .. from member in quorum.Members
               join node in facts.Configuration.Nodes on member.Node equals node.Id
               where member.Votes != node.Votes
               select new Voter(facts.NameOf(node.Id), member.Votes, node.Votes, member is { IsPresent: false, Votes: 0 }),
        ];

        // An excluded node looks like an absent one whose votes were set to 0.
        var excluded = differing.FindAll(static each => each.MayBeExcluded);
        var changed = excluded.Count == differing.Count ? differing : [.. differing.Except(excluded)];
        if (quorum.Conditions.HasFlag(QuorumConditions.VotesChanged) && changed.Count > 0) yield return DescribeVotes(changed);

        // The removal of one lost node resets the expected votes, and leaves the others excluded.
        const QuorumConditions OtherCauses =
            QuorumConditions.VotesChanged | QuorumConditions.LastManStanding | QuorumConditions.AllowDownscale;
        var isLeftOver = excluded.Count > 0 && (quorum.Conditions & OtherCauses) == 0;
        if (!quorum.Conditions.HasFlag(QuorumConditions.ExpectedVotesChanged) && !isLeftOver) yield break;

        var sum = quorum.Members.Select(static member => member.Votes).Concat(excluded.Select(static each => each.Configured))
            .Aggregate(0UL, static (total, votes) => total + votes);
        var regular = Math.Max(sum, facts.Configuration.Quorum.ExpectedVotes ?? 0) + quorum.WitnessVotes;
        if (quorum.Expected != regular) yield return DescribeExpectedVotes(facts, quorum.Expected, regular, excluded);
    }

    private static Problem DescribeVotes(List<Voter> changed) => new(
        ProblemKind.ConfigurationNotApplied, "votes", ProblemLevel.Warning,
        "An operator has overridden the configured votes: "
        + $"{NameListFormatter.Join(changed.ConvertAll(static each => $"{each.Name} has {each.Votes} instead of {each.Configured}"))}.",
        "Restore them once the cluster has quorum without the override. To keep them, set them in the configuration.")
    {
        SuggestedCommand = string.Join(
            " && ",
            changed.OrderBy(static each => each.Votes > each.Configured)
                .Select(static each => $"mbr quorum set-votes {each.Name} {each.Configured}")),
    };

    private static Problem DescribeExpectedVotes(ProblemFacts facts, ulong expected, ulong regular, List<Voter> excluded)
    {
        var problem = new Problem(
            ProblemKind.ConfigurationNotApplied, "expected-votes", ProblemLevel.Warning,
            $"An operator has overridden the expected votes: {expected} instead of {regular}.", "Restore them.")
        { SuggestedCommand = $"mbr quorum set-expected {regular}" };
        return excluded is not [var first, ..] || expected > regular ? problem : problem with
        {
            Text = $"{problem.Text} The cluster runs without the votes of "
                + $"{NameListFormatter.Join(excluded.ConvertAll(static each => each.Name))}.",
            NextStep = "A host that starts with its old state directory can cause split brain. End the override for each lost node, with "
                + $"{RemedyCatalogue.DescribeRetirement(first.Name, facts.IsManaged)}.",
            SuggestedCommand = $"mbr node remove {first.Name}",
        };
    }

    private sealed record Voter(string Name, ulong Votes, ulong Configured, bool MayBeExcluded);
}
