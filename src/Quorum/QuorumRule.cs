using System.Globalization;
using System.Text;
using Membership.Links;

namespace Membership.Quorum;

/// <summary>The result of evaluating the quorum rule.</summary>
/// <param name="Votes">The votes that are present and count, including those granted by the witness.</param>
/// <param name="Needed">The votes required for quorum.</param>
/// <param name="Expected">The expected votes of the whole cluster, including the witness.</param>
/// <param name="Reason">A sentence that explains the result.</param>
/// <param name="Flags">Keywords for the options and conditions that apply, such as two-node.</param>
public sealed record QuorumVerdict(bool IsQuorate, ulong Votes, ulong Needed, ulong Expected, string Reason, IReadOnlyList<string> Flags);

/// <summary>Decides whether the members of a view have quorum. This is a pure function: the same input gives the same result on every node.</summary>
/// <remarks>
/// A partition needs a majority of the votes (or exactly half plus the tie-breaker node) under the committed configuration and under every pending one, which may have been committed elsewhere.
/// This is joint consensus: a configuration change cannot make two partitions quorate. docs/operating/quorum.md describes the rule for operators.
/// </remarks>
public static class QuorumRule
{
    /// <summary>Decides quorum under the committed and all pending configurations, then applies wait-for-all.</summary>
    public static QuorumVerdict Decide(QuorumQuestion question)
    {
        var verdict = Under(question, question.Record.Terms);
        if (!verdict.IsQuorate) return verdict;
        foreach (var pending in question.Record.Pending)
        {
            var other = Under(question, pending);
            if (!other.IsQuorate) return other with { Reason = $"{other.Reason}; these numbers include a vote change that was pending when the members separated" };
        }

        return IsWaiting(question) ? Waiting(question, verdict) : verdict;
    }

    /// <summary>Returns the options of a configuration's voter set, or the input's options if it has none.</summary>
    private static QuorumOptions RulesOf(QuorumQuestion question, QuorumTerms terms) => terms.Electorate?.Rules ?? question.Options;

    /// <summary>Decides quorum for the best case of these options: all nodes present, the witness's votes granted, and no history.</summary>
    public static QuorumVerdict Full(QuorumOptions options) => Decide(new QuorumQuestion(
        options, QuorumRecord.Empty, [.. options.Voters.Select(voter => new PresentNode(voter.Node, false, false, false))], options.Witness != WitnessAlgorithm.None));

    /// <summary>Returns the expected votes under a voting configuration, excluding the witness.</summary>
    /// <remarks>The result is never below the sum of the votes that count. Otherwise two disjoint partitions could both have a majority.</remarks>
    public static ulong ExpectedUnder(QuorumOptions options, QuorumTerms terms, ulong highestExpected)
    {
        var sum = 0UL;
        foreach (var voter in options.Voters) sum += terms.VotesOf(voter);
        if (terms.Expected != 0) return Math.Max(terms.Expected, sum);
        var expected = Math.Max(options.ExpectedVotes ?? 0, sum);
        return options.TrackExpectedVotes ? Math.Max(highestExpected, expected) : expected;
    }

    private static QuorumVerdict Under(QuorumQuestion question, QuorumTerms terms)
    {
        var options = RulesOf(question, terms);

        // Nodes are excluded because they might vote in another partition. With every node present there is no other partition, so all votes count again.
        if (terms.RulesNumber > 0 && terms.Out.Count > 0 && IsWhole(question)) terms = terms with { Out = [] };
        var expected = ExpectedUnder(options, terms, question.Record.HighestExpected) + (options.Witness == WitnessAlgorithm.None ? 0 : options.WitnessVotes);

        // A grant counts only for configurations that name the active witness. The witness of another configuration has not been asked.
        var isGranted = question.IsWitnessGranted && options.WitnessName == RulesOf(question, question.Record.Terms).WitnessName;
        var votes = isGranted ? options.WitnessVotes : 0;
        var ignoresFresh = question.Present.Any(static node => node.IsFresh) && !(terms.RulesNumber > 0 ? IsWhole(question) : AreAllPresent(question, options));
        foreach (var voter in options.Voters)
        {
            if (TryFind(question.Present, voter.Node, out var present) && Counts(present)) votes += terms.VotesOf(voter);
        }

        var needed = options.Mode == QuorumMode.TwoNode ? 1 : (expected / 2) + 1;

        // If all nodes with votes have left cleanly, the expected votes are 0. Zero of zero votes is not a tie.
        var isTie = options.TieBreaker != TieBreakerKind.None && votes < needed && expected % 2 == 0 && votes == expected / 2 && (votes > 0 || terms.RulesNumber == 0);
        var decider = isTie ? Decider(options, terms.Last) : null;
        var isTieWon = decider is { } node && TryFind(question.Present, node, out var deciding) && Counts(deciding);
        var flags = Flags(options, terms, isGranted);
        if (isTieWon) flags.Add("tie-broken");
        if (ignoresFresh) flags.Add("no-record");
        var reason = Reason(question, options, terms, isGranted, $"{votes} of {expected} votes, need {needed}", ignoresFresh);
        if (isTie) Append(reason, decider, isTieWon);
        return new QuorumVerdict(votes >= needed || isTieWon, votes, needed, expected, reason.ToString(), flags);

        bool Counts(in PresentNode node) => !node.IsOutdated && !(ignoresFresh && node.IsFresh);
    }

    /// <summary>
    /// Returns true if every node listed in the committed configuration, a pending one or any member's file is present. A fresh node may have lost a configuration that it acknowledged,
    /// and the other members' records may be older than that. The lost configuration can still be in its file. Its votes therefore count only when this returns true,
    /// or after a partition that is quorate without it has admitted it.
    /// </summary>
    private static bool IsWhole(QuorumQuestion question) =>
        question.Record.Pending.Prepend(question.Record.Terms).All(terms => AreAllPresent(question, RulesOf(question, terms))) && question.InFiles.All(node => TryFind(question.Present, node, out _));

    private static bool AreAllPresent(QuorumQuestion question, QuorumOptions options) => options.Voters.All(voter => TryFind(question.Present, voter.Node, out _));

    /// <summary>Returns true if wait-for-all blocks quorum: every member is still waiting since its start, and a node whose votes count is absent.</summary>
    private static bool IsWaiting(QuorumQuestion question)
    {
        var terms = question.Record.Terms;
        var options = RulesOf(question, terms);
        if (!options.WaitForAll || !question.Present.All(node => node.WaitsForAll)) return false;
        return options.Voters.Any(voter => terms.VotesOf(voter) > 0 && !TryFind(question.Present, voter.Node, out _));
    }

    private static QuorumVerdict Waiting(QuorumQuestion question, QuorumVerdict verdict) => verdict with
    {
        IsQuorate = false,
        Reason = $"{verdict.Reason}; waiting for all nodes (wait_for_all): since they started, these daemons have seen neither all nodes nor a quorate partition",
        Flags = [.. verdict.Flags, "waiting-for-all"],
    };

    /// <summary>Returns the node whose partition wins an even split, or null if no node qualifies.</summary>
    private static NodeId? Decider(QuorumOptions options, IReadOnlyList<NodeId> last)
    {
        if (last.Count == 0) return null;
        switch (options.TieBreaker)
        {
            case TieBreakerKind.Lowest: return last[0];
            case TieBreakerKind.Highest: return last[^1];
            default:
                foreach (var node in options.TieBreakerNodes)
                {
                    if (last.Contains(node)) return node;
                }

                return null;
        }
    }

    private static bool TryFind(IReadOnlyList<PresentNode> present, NodeId node, out PresentNode found)
    {
        foreach (var candidate in present)
        {
            if (candidate.Node != node) continue;
            found = candidate;
            return true;
        }

        found = default;
        return false;
    }

    private static List<string> Flags(QuorumOptions options, QuorumTerms terms, bool isWitnessGranted)
    {
        List<string> flags = [];
        if (options.Mode == QuorumMode.TwoNode) flags.Add("two-node");
        if (options.Mode == QuorumMode.LastManStanding) flags.Add("last-man-standing");
        if (options.WaitForAll) flags.Add("wait-for-all");
        if (options.TieBreaker != TieBreakerKind.None) flags.Add("tie-breaker");
        if (options.AllowDownscale) flags.Add("allow-downscale");
        if (options.TrackExpectedVotes) flags.Add("expected-votes-tracking");
        if (options.Witness != WitnessAlgorithm.None) flags.Add("witness");
        if (isWitnessGranted) flags.Add("witness-granted");
        if (terms.Votes.Count > 0) flags.Add("votes-changed");
        if (terms.Expected != 0) flags.Add("expected-votes-changed");
        return flags;
    }

    private static StringBuilder Reason(QuorumQuestion question, QuorumOptions options, QuorumTerms terms, bool isWitnessGranted, string votes, bool ignoresFresh)
    {
        var text = new StringBuilder(votes);
        Append(text, options.Voters.Where(voter => terms.VotesOf(voter) > 0 && !TryFind(question.Present, voter.Node, out _)), "missing");
        Append(text, options.Voters.Where(voter => terms.Out.Contains(voter.Node) && !TryFind(question.Present, voter.Node, out _)), "absent and not counted (left cleanly or excluded from voting)");
        Append(text, options.Voters.Where(voter => terms.Out.Contains(voter.Node) && TryFind(question.Present, voter.Node, out _)), "present but not counted until a quorate partition readmits it");
        if (ignoresFresh)
        {
            var fresh = question.Present.Where(node => node.IsFresh).Select(node => new Voter(node.Node, 0));
            Append(text, fresh, "present but not counted (no saved cluster state)");
        }

        Append(text, question.Present.Where(static node => node.IsOutdated).Select(static node => new Voter(node.Node, 0)), "present but not counted (older version, upgrade needed)");
        var listeners = question.Present.Where(node => options.Voters.All(voter => voter.Node != node.Node)).Select(node => new Voter(node.Node, 0));
        Append(text, listeners, "present but not in the active configuration");

        if (options.Witness == WitnessAlgorithm.None) return text;
        var what = isWitnessGranted ? "are granted" : "are not granted";
        return text.Append(CultureInfo.InvariantCulture, $"; the witness's votes ({options.WitnessVotes}) {what}");
    }

    private static void Append(StringBuilder text, IEnumerable<Voter> voters, string what)
    {
        string[] nodes = [.. voters.Select(voter => voter.Node.ToString())];
        if (nodes.Length == 0) return;
        var names = nodes.Length == 1 ? $"node {nodes[0]} is" : $"nodes {string.Join(", ", nodes[..^1])} and {nodes[^1]} are";
        text.Append(CultureInfo.InvariantCulture, $"; {names} {what}");
    }

    private static void Append(StringBuilder text, NodeId? decider, bool isHere)
    {
        if (decider is not { } node) text.Append("; even split, and the tie-breaker has no node from an earlier primary view to decide it");
        else text.Append(CultureInfo.InvariantCulture, $"; even split, decided by tie-breaker node {node}, which is {(isHere ? "present" : "missing")}");
    }
}
