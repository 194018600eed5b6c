using Membership.Links;

namespace Membership.Quorum;

/// <summary>The result of evaluating the quorum rule.</summary>
/// <param name="Votes">The votes that are present and count, including those granted by the witness.</param>
/// <param name="Needed">The votes required for quorum.</param>
/// <param name="Expected">The expected votes of the whole cluster, including the witness.</param>
/// <param name="Explanation">A sentence that explains the result.</param>
/// <param name="Conditions">The options and circumstances under which the decision was made.</param>
public sealed record QuorumDecision(
    bool IsQuorate, ulong Votes, ulong Needed, ulong Expected, NodeText Explanation, QuorumConditions Conditions)
{
    /// <summary><see cref="Explanation"/> with numeric node ids.</summary>
    public string Reason => Explanation.ToString();
}

/// <summary>
/// Decides whether the members of a view have quorum. This is a pure function: the same input gives the same result on every node.
/// </summary>
/// <remarks>
/// A partition needs a majority of the votes (or exactly half plus the tie-breaker node) under the committed configuration and under every
/// pending one, which may have been committed elsewhere. This is joint consensus: a configuration change cannot make two partitions
/// quorate. docs/guide/quorum.md describes the rule for operators.
/// </remarks>
public static class QuorumRule
{
    private enum Obstacle { None, OlderDaemon, Votes, PendingVotes, WaitingForAll }

    /// <summary>Decides quorum under the committed and all pending configurations, then applies wait-for-all.</summary>
    public static QuorumDecision Decide(QuorumInput input)
    {
        var (count, obstacle) = Evaluate(input);
        var decision = Describe(input, count);
        return obstacle switch
        {
            Obstacle.OlderDaemon => AsBlocked(input, decision),
            Obstacle.WaitingForAll => AsWaitingForAll(input, decision),
            Obstacle.PendingVotes => decision with
            {
                Explanation = $"{decision.Explanation}; these numbers include a vote change that was pending when the members separated",
            },
            _ => decision,
        };
    }

    /// <summary>Returns the result of <see cref="Decide"/> without its explanation, which costs far more than the result.</summary>
    public static bool IsQuorate(QuorumInput input) => Evaluate(input).Obstacle == Obstacle.None;

    /// <summary>Returns what prevents quorum, and the votes under the configuration that decides.</summary>
    private static (VoteCount Count, Obstacle Obstacle) Evaluate(QuorumInput input)
    {
        var count = CountVotes(input, input.Record.Voting);
        if (input.Present.Any(static node => node.BlocksQuorum)) return (count, Obstacle.OlderDaemon);
        if (!count.IsEnough) return (count, Obstacle.Votes);
        foreach (var pending in input.Record.Pending)
        {
            if (CountVotes(input, pending) is { IsEnough: false } other) return (other, Obstacle.PendingVotes);
        }

        return (count, IsWaitingForAll(input) ? Obstacle.WaitingForAll : Obstacle.None);
    }

    /// <summary>Returns the options of a configuration's voter set, or the input's options if it has none.</summary>
    private static QuorumOptions GetEffectiveOptions(QuorumInput input, VotingConfiguration voting) =>
        voting.VoterSet?.Options ?? input.Options;

    /// <summary>
    /// Decides quorum for the best case of these options: all nodes present, the witness's votes granted, and no history.
    /// </summary>
    public static QuorumDecision DecideWithAllPresent(QuorumOptions options) => Decide(new QuorumInput(
        options, QuorumRecord.Empty, [.. options.Voters.Select(voter => new PresentNode(voter.Node, false, false, false))],
        options.Witness != WitnessAlgorithm.None));

    /// <summary>Returns the expected votes under a voting configuration, excluding the witness.</summary>
    /// <remarks>
    /// The result is never below the sum of the votes that count. Otherwise two disjoint partitions could both have a majority.
    /// </remarks>
    public static ulong GetExpectedVotes(QuorumOptions options, VotingConfiguration voting, ulong highestExpected)
    {
        var sum = 0UL;
        foreach (var voter in options.Voters) sum += voting.GetEffectiveVotes(voter);
        if (voting.Expected != 0) return Math.Max(voting.Expected, sum);
        var expected = Math.Max(options.ExpectedVotes ?? 0, sum);
        return options.TrackExpectedVotes ? Math.Max(highestExpected, expected) : expected;
    }

    private static VoteCount CountVotes(QuorumInput input, VotingConfiguration voting)
    {
        var options = GetEffectiveOptions(input, voting);

        // Nodes are excluded because they might vote in another partition. With every node present there is no other partition, so all
        // votes count again.
        if (voting.Excluded.Count > 0 && AreAllKnownNodesPresent(input)) voting = voting with { Excluded = [] };
        var expected = GetExpectedVotes(options, voting, input.Record.HighestExpected)
            + (options.Witness == WitnessAlgorithm.None ? 0 : options.WitnessVotes);

        // A grant counts only for configurations that name the active witness. The witness of another configuration has not been asked.
        var isGranted = input.IsWitnessGranted && options.WitnessName == GetEffectiveOptions(input, input.Record.Voting).WitnessName;
        var votes = isGranted ? options.WitnessVotes : 0;
        var ignoresFresh = input.Present.Any(static node => node.IsFresh) && !AreAllKnownNodesPresent(input);
        foreach (var voter in options.Voters)
        {
            if (input.TryFindPresent(voter.Node, out var present) && Counts(present)) votes += voting.GetEffectiveVotes(voter);
        }

        var needed = options.Mode == QuorumMode.TwoNode ? 1 : (expected / 2) + 1;

        // If all nodes with votes have left cleanly, the expected votes are 0. Zero of zero votes is not a tie.
        var isTie = options.TieBreaker != TieBreakerKind.None && votes < needed && expected % 2 == 0 && votes == expected / 2 && votes > 0;
        var tieBreakerNode = isTie ? FindTieBreakerNode(options, voting.LastPrimaryMembers) : null;
        var isTieWon = tieBreakerNode is { } node && input.TryFindPresent(node, out var tieBreakerMember)
            && Counts(tieBreakerMember);
        return new VoteCount(voting, votes, needed, expected, isGranted, ignoresFresh, isTie, tieBreakerNode, isTieWon);

        bool Counts(in PresentNode node) => !node.IsOutdated && !(ignoresFresh && node.IsFresh);
    }

    private static QuorumDecision Describe(QuorumInput input, VoteCount count)
    {
        var options = GetEffectiveOptions(input, count.Voting);
        var conditions = FindConditions(options, count.Voting, count.IsWitnessGranted);
        if (count.IsTieWon) conditions |= QuorumConditions.TieBroken;
        if (count.IgnoresFresh) conditions |= QuorumConditions.NoRecord;
        var votes = $"{count.Votes} of {count.Expected} votes, need {count.Needed}";
        var reason = BuildReason(input, options, count.Voting, count.IsWitnessGranted, votes, count.IgnoresFresh);
        if (count.IsTie) Append(reason, count.TieBreakerNode, count.IsTieWon);
        return new QuorumDecision(count.IsEnough, count.Votes, count.Needed, count.Expected, NodeText.Join("; ", reason), conditions);
    }

    /// <summary>
    /// Returns true if every node listed in the committed configuration, a pending one or any member's file is present. A fresh node may
    /// have lost a configuration that it acknowledged, and the other members' records may be older than that. The lost configuration can
    /// still be in its file. Its votes therefore count only when this returns true, or after a partition that is quorate without it has
    /// admitted it.
    /// </summary>
    private static bool AreAllKnownNodesPresent(QuorumInput input) =>
        input.Record.Pending.Prepend(input.Record.Voting).All(voting => AreAllPresent(input, GetEffectiveOptions(input, voting)))
        && input.NodesInConfigurationFiles.All(node => input.TryFindPresent(node, out _));

    private static bool AreAllPresent(QuorumInput input, QuorumOptions options) =>
        options.Voters.All(voter => input.TryFindPresent(voter.Node, out _));

    /// <summary>
    /// Returns true if wait-for-all blocks quorum: every member is still waiting since its start, and a node whose votes count is absent.
    /// </summary>
    private static bool IsWaitingForAll(QuorumInput input)
    {
        var voting = input.Record.Voting;
        var options = GetEffectiveOptions(input, voting);
        if (!options.WaitForAll || !input.Present.All(node => node.WaitsForAll)) return false;
        return options.Voters.Any(voter => voting.GetEffectiveVotes(voter) > 0 && !input.TryFindPresent(voter.Node, out _));
    }

    private static QuorumDecision AsWaitingForAll(QuorumInput input, QuorumDecision decision) => decision with
    {
        IsQuorate = false,
        Explanation = $"{decision.Explanation}; waiting for all nodes (wait_for_all): "
            + $"since they started, these daemons have seen neither all nodes nor a quorate partition",
        Conditions = decision.Conditions | QuorumConditions.WaitingForAll,
    };

    private static QuorumDecision AsBlocked(QuorumInput input, QuorumDecision decision)
    {
        NodeId[] nodes = [.. input.Present.Where(static node => node.BlocksQuorum).Select(static node => node.Node)];
        return decision with
        {
            IsQuorate = false,
            Explanation = $"{NodeText.FromNodeList(nodes)} {(nodes.Length == 1 ? "runs" : "run")} an older release that still acts under "
                + $"its own protocol version, so the other members must not act",
        };
    }

    /// <summary>Returns the node whose partition wins an even split, or null if no node qualifies.</summary>
    internal static NodeId? FindTieBreakerNode(QuorumOptions options, IReadOnlyList<NodeId> last)
    {
        if (last.Count == 0 || options.TieBreaker == TieBreakerKind.None) return null;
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

    private static QuorumConditions FindConditions(QuorumOptions options, VotingConfiguration voting, bool isWitnessGranted)
    {
        var conditions = QuorumConditions.None;
        if (options.Mode == QuorumMode.TwoNode) conditions |= QuorumConditions.TwoNode;
        if (options.Mode == QuorumMode.LastManStanding) conditions |= QuorumConditions.LastManStanding;
        if (options.WaitForAll) conditions |= QuorumConditions.WaitForAll;
        if (options.TieBreaker != TieBreakerKind.None) conditions |= QuorumConditions.TieBreaker;
        if (options.AllowDownscale) conditions |= QuorumConditions.AllowDownscale;
        if (options.TrackExpectedVotes) conditions |= QuorumConditions.ExpectedVotesTracking;
        if (options.Witness != WitnessAlgorithm.None) conditions |= QuorumConditions.Witness;
        if (isWitnessGranted) conditions |= QuorumConditions.WitnessGranted;
        if (voting.Votes.Count > 0) conditions |= QuorumConditions.VotesChanged;
        if (voting.Expected != 0) conditions |= QuorumConditions.ExpectedVotesChanged;
        return conditions;
    }

    private static List<NodeText> BuildReason(
        QuorumInput input, QuorumOptions options, VotingConfiguration voting, bool isWitnessGranted, string votes, bool ignoresFresh)
    {
        // Nobody's votes count at the first start, so the number of nodes is more telling than "0 of 3 votes".
        var presentVoters = options.Voters.Count(voter => input.TryFindPresent(voter.Node, out _));
        var isFirstStart = ignoresFresh && input.Record.Epoch == 0 && input.Present.All(static node => node.IsFresh)
            && presentVoters < options.Voters.Count;
        List<NodeText> text = [votes];
        if (isFirstStart)
            text[0] = $"first start (no saved cluster state): waiting for all nodes, {presentVoters} of {options.Voters.Count} present";
        Append(
            text,
            options.Voters.Where(voter => voting.GetEffectiveVotes(voter) > 0 && !input.TryFindPresent(voter.Node, out _)),
            "missing");
        Append(
            text,
            options.Voters.Where(voter => voting.Excluded.Contains(voter.Node) && !input.TryFindPresent(voter.Node, out _)),
            "absent and not counted (left cleanly or excluded from voting)");
        Append(
            text,
            options.Voters.Where(voter => voting.Excluded.Contains(voter.Node) && input.TryFindPresent(voter.Node, out _)),
            "present but not counted until a quorate partition readmits it");
        if (ignoresFresh && !isFirstStart)
        {
            var fresh = input.Present.Where(node => node.IsFresh).Select(node => new Voter(node.Node, 0));
            Append(text, fresh, "present but not counted (no saved cluster state)");
        }

        Append(
            text, input.Present.Where(static node => node.IsOutdated).Select(static node => new Voter(node.Node, 0)),
            "present but not counted (older version, upgrade needed)");
        var listeners = input.Present.Select(static node => node.Node).Except(options.Voters.Select(static voter => voter.Node))
            .Select(static node => new Voter(node, 0));
        Append(text, listeners, "present but not in the active configuration");

        if (options.Witness == WitnessAlgorithm.None) return text;
        var status = isWitnessGranted ? "are granted" : "are not granted";
        text.Add($"the witness's votes ({options.WitnessVotes}) {status}");
        return text;
    }

    private static void Append(List<NodeText> text, IEnumerable<Voter> voters, string status)
    {
        NodeId[] nodes = [.. voters.Select(static voter => voter.Node)];
        if (nodes.Length > 0) text.Add($"{NodeText.FromNodeList(nodes)} {(nodes.Length == 1 ? "is" : "are")} {status}");
    }

    private static void Append(List<NodeText> text, NodeId? tieBreakerNode, bool isPresent)
    {
        if (tieBreakerNode is not { } node)
            text.Add("even split, and the tie-breaker has no node from an earlier primary view to decide it");
        else text.Add($"even split, decided by tie-breaker node {node}, which is {(isPresent ? "present" : "missing")}");
    }

    /// <summary>The votes of the present members under one voting configuration.</summary>
    private readonly record struct VoteCount(
        VotingConfiguration Voting, ulong Votes, ulong Needed, ulong Expected, bool IsWitnessGranted, bool IgnoresFresh, bool IsTie,
        NodeId? TieBreakerNode, bool IsTieWon)
    {
        public bool IsEnough => Votes >= Needed || IsTieWon;
    }
}
