using Membership.Links;
using Membership.Quorum;
using Membership.V1;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Tests which partition gets the witness's votes. There is one test for each rule in docs/recipes/two-node.md and for each case that
/// older witnesses decided wrongly.
/// </summary>
public class WitnessRuleTests
{
    private const WitnessAlgorithm FiftyFifty = WitnessAlgorithm.FiftyFiftySplit;
    private const WitnessAlgorithm LastManStanding = WitnessAlgorithm.LastManStanding;

    [Fact]
    public void In_an_even_split_the_half_with_the_lowest_node_id_gets_the_votes()
    {
        var decision = WitnessVoteRule.Decide(
            CreateSnapshot(FiftyFifty, CreateReportsForAllMembers(4, 2, [11, 21], [31, 41])), InstantAtSeconds(10));

        Assert.Equal(CreateRingId(2, 11, 21), decision.Ring);
        Assert.Contains("nodes 1, 2: preferred to nodes 3, 4", decision.Reason, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(TieBreakerKind.Lowest, 0, 2)]
    [InlineData(TieBreakerKind.Highest, 0, 3)]
    [InlineData(TieBreakerKind.List, 4, 3)]
    [InlineData(TieBreakerKind.List, 2, 2)]
    [InlineData(TieBreakerKind.List, 9, 2)]
    public void Tie_breaker_decides_between_equally_ranked_partitions(TieBreakerKind kind, ushort node, ulong winner)
    {
        var snapshot = CreateSnapshot(FiftyFifty, CreateReportsForAllMembers(4, 2, [11, 21], [31, 41])) with
        {
            TieBreaker = new WitnessTieBreaker(kind, node == 0 ? [] : [new NodeId(node)]),
        };

        Assert.Equal(winner, WitnessVoteRule.Decide(snapshot, InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void With_ffsplit_a_majority_wins_even_with_failed_heuristics()
    {
        var reports = CreateReportsForAllMembers(4, 2, [11], [21, 31, 41])
            .Select(report =>
                report.Node.Value == 1
                    ? report with { Heuristics = HeuristicsResult.Passed }
                    : report with { Heuristics = HeuristicsResult.Failed });

        Assert.Equal(3UL, WitnessVoteRule.Decide(CreateSnapshot(FiftyFifty, reports), InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void With_ffsplit_a_minority_never_gets_the_vote()
    {
        var decision = WitnessVoteRule.Decide(CreateSnapshot(FiftyFifty, CreateReportsForAllMembers(5, 2, [11, 21])), InstantAtSeconds(10));

        Assert.Null(decision.Ring);
        Assert.Contains("half", decision.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Better_heuristics_outrank_the_grant_holder_and_the_tie_breaker()
    {
        var reports = CreateReportsForAllMembers(4, 2, [11, 21], [31, 41])
            .Select(report =>
                report.Node.Value > 2
                    ? report with { Heuristics = HeuristicsResult.Passed }
                    : report with { Heuristics = HeuristicsResult.Failed });
        var snapshot = CreateSnapshot(FiftyFifty, reports) with { LatestGrant = CreateGrant(CreateRingId(2, 11, 21), 11, 21) };

        Assert.Equal(3UL, WitnessVoteRule.Decide(snapshot, InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void Restarted_node_does_not_take_the_votes_from_the_node_that_kept_running()
    {
        // Node 1, which the tie-breaker prefers, has restarted and is alone. Node 2 shared a view with node 1's first incarnation and has
        // just lost it.
        var reports = CreateReportsForAllMembers(2, 8, [12], [21])
            .Select(report => report.Node.Value == 1 ? report with { WasQuorate = false } : report);
        var snapshot = CreateSnapshot(FiftyFifty, reports) with { LatestGrant = CreateGrant(CreateRingId(4, 11, 21), 11, 21) };

        var decision = WitnessVoteRule.Decide(snapshot, InstantAtSeconds(10));

        Assert.Equal(CreateRingId(9, 21), decision.Ring);
        Assert.Contains("has a member of the view that last had the votes", decision.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Restarted_node_that_reports_first_waits_for_the_other_nodes_report()
    {
        var snapshot = CreateSnapshot(
            FiftyFifty, [CreateReport(12, CreateRingId(8, 12), 2, 12), CreateReport(21, CreateRingId(4, 11, 21), 2, 11, 21)]) with
        {
            LatestGrant = CreateGrant(CreateRingId(4, 11, 21), 11, 21),
            OutstandingGrants = [CreateOutstandingGrant(21, CreateRingId(4, 11, 21), 12, 11, 21)],
        };

        var decision = WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0.1));

        Assert.True(decision.IsAwaitingReports);
        Assert.Equal(InstantAtSeconds(0.25), decision.RecheckAt);
        Assert.Contains("node 2", decision.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Isolated_restarted_node_gets_no_votes_until_the_old_rings_lease_expires()
    {
        var snapshot = CreateSnapshot(FiftyFifty, [CreateReport(12, CreateRingId(8, 12), 2, 12)]) with
        {
            LatestGrant = CreateGrant(CreateRingId(4, 11, 21), 11, 21),
            OutstandingGrants = [CreateOutstandingGrant(21, CreateRingId(4, 11, 21), 12, 11, 21)],
        };

        var before = WitnessVoteRule.Decide(snapshot, InstantAtSeconds(11.9));
        var after = WitnessVoteRule.Decide(snapshot, InstantAtSeconds(12));

        Assert.Null(before.Ring);
        Assert.Equal((CreateRingId(8, 12), InstantAtSeconds(12)), (before.WaitingRing, before.RecheckAt));
        Assert.Equal(CreateRingId(8, 12), after.Ring);
    }

    [Fact]
    public void Without_a_grant_holder_the_partition_with_the_latest_primary_view_wins()
    {
        var reports = CreateReportsForAllMembers(2, 2, [11], [21])
            .Select(report => report.Node.Value == 2 ? report with { PrimaryEpoch = 8 } : report);

        Assert.Equal(3UL, WitnessVoteRule.Decide(CreateSnapshot(FiftyFifty, reports), InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void Half_with_more_nodes_connected_to_the_witness_outranks_the_tie_breaker()
    {
        var reports = CreateReportsForAllMembers(4, 2, [11, 21], [31, 41]).Where(report => report.Node.Value != 2);

        Assert.Equal(3UL, WitnessVoteRule.Decide(CreateSnapshot(FiftyFifty, reports), InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void Survivor_of_the_granted_ring_does_not_wait_for_the_lease_to_expire()
    {
        var snapshot = CreateSnapshot(FiftyFifty, CreateReportsForAllMembers(2, 8, [21])) with
        {
            LatestGrant = CreateGrant(CreateRingId(4, 11, 21), 11, 21),
            OutstandingGrants = [CreateOutstandingGrant(11, CreateRingId(4, 11, 21), 12, 11, 21)],
        };

        Assert.Equal(CreateRingId(8, 21), WitnessVoteRule.Decide(snapshot, InstantAtSeconds(1)).Ring);
    }

    [Fact]
    public void Grant_holder_keeps_the_votes_while_other_nodes_change_views()
    {
        var snapshot = CreateSnapshot(
            FiftyFifty,
            [
                .. CreateReportsForAllMembers(4, 8, [11, 21]), CreateReport(31, CreateRingId(9, 31, 41), 4, 31, 41),
                CreateReport(41, CreateRingId(7, 31, 41), 4, 31, 41),
            ]) with
        {
            LatestGrant = CreateGrant(CreateRingId(8, 11, 21), 11, 21),
            TieBreaker = new WitnessTieBreaker(TieBreakerKind.Highest, []),
        };

        Assert.Equal(CreateRingId(8, 11, 21), WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0)).Ring);
    }

    [Fact]
    public void Decision_waits_until_the_report_timeout_for_a_half_that_has_not_reported_its_new_view()
    {
        var old = CreateRingId(4, 11, 21, 31, 41);
        var snapshot = CreateSnapshot(
            FiftyFifty,
            [
                .. CreateReportsForAllMembers(4, 8, [31, 41]), CreateReport(11, old, 4, 11, 21, 31, 41),
                CreateReport(21, old, 4, 11, 21, 31, 41),
            ]) with
        { LatestGrant = CreateGrant(old, 11, 21, 31, 41) };

        var early = WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0.2));
        var late = WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0.25));

        Assert.True(early.IsAwaitingReports);
        Assert.Contains("nodes 1, 2", early.Reason, StringComparison.Ordinal);
        Assert.Equal(CreateRingId(8, 31, 41), late.Ring);
    }

    [Theory]
    [InlineData(11, TieBreakerKind.Lowest, 0)]
    [InlineData(21, TieBreakerKind.Highest, 0)]
    [InlineData(21, TieBreakerKind.Lowest, 0.25)]
    [InlineData(11, TieBreakerKind.Highest, 0.25)]
    public void Survivor_waits_for_a_powered_off_peer_only_if_its_report_could_change_the_decision(
        int survivor, TieBreakerKind kind, double wait)
    {
        var snapshot =
            AfterPowerOff(survivor, HeuristicsResult.None, HeuristicsResult.None) with { TieBreaker = new WitnessTieBreaker(kind, []) };

        Assert.Equal(wait > 0, WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0)).IsAwaitingReports);
        Assert.Equal(CreateRingId(8, survivor), WitnessVoteRule.Decide(snapshot, InstantAtSeconds(wait)).Ring);
    }

    [Theory]
    [InlineData(Heuristics.Passed, Heuristics.Failed, 0)]
    [InlineData(Heuristics.Passed, Heuristics.Passed, 0)]
    [InlineData(Heuristics.Failed, Heuristics.Failed, 0.25)]
    [InlineData(Heuristics.Running, Heuristics.Passed, 0.25)]
    [InlineData(Heuristics.None, Heuristics.Failed, 0.25)]
    public void Survivor_whose_heuristics_have_not_passed_waits_for_a_peer_that_may_score_higher(
        Heuristics survivorHeuristics, Heuristics peerHeuristics, double wait)
    {
        var snapshot = AfterPowerOff(11, (HeuristicsResult)survivorHeuristics, (HeuristicsResult)peerHeuristics);

        Assert.Equal(wait > 0, WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0)).IsAwaitingReports);
        Assert.Equal(CreateRingId(8, 11), WitnessVoteRule.Decide(snapshot, InstantAtSeconds(wait)).Ring);
    }

    [Fact]
    public void Member_that_had_no_quorum_does_not_win_a_partition_by_reporting_first()
    {
        // Node 1 is too old to be counted, so only node 2 had quorum in their common view. The tie-breaker favors node 1.
        var outdated = CreateReport(11, CreateRingId(8, 11), 2, 11) with { WasQuorate = false, PrimaryEpoch = 5 };
        var snapshot = AfterPowerOff(11, HeuristicsResult.None, HeuristicsResult.None);
        var beforePeer = snapshot with { Reports = [outdated, snapshot.Reports[1]] };
        var afterPeer = snapshot with { Reports = [outdated, CreateReport(21, CreateRingId(8, 21), 2, 21)] };

        Assert.True(WitnessVoteRule.Decide(beforePeer, InstantAtSeconds(0)).IsAwaitingReports);
        Assert.Equal(CreateRingId(8, 21), WitnessVoteRule.Decide(afterPeer, InstantAtSeconds(0.1)).Ring);
    }

    [Fact]
    public void Node_that_is_joining_the_best_view_is_not_refused_based_on_its_old_view()
    {
        var snapshot = CreateSnapshot(
            LastManStanding,
            [CreateReport(11, CreateRingId(8, 11, 21, 31), 4, 11, 21, 31), CreateReport(21, CreateRingId(4, 11, 21), 4, 11, 21)]);

        Assert.True(WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0.2)).IsAwaitingReports);
        Assert.Equal(8UL, WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0.25)).Ring?.Sequence);
    }

    [Fact]
    public void Decision_waits_while_a_silent_node_could_have_joined_the_other_partition()
    {
        // Node 1 of three was absent. Nodes 2 and 3 have lost contact, and node 3 could have formed a view with node 1.
        var old = CreateRingId(4, 21, 31);
        var snapshot = CreateSnapshot(
            LastManStanding,
            [
                CreateReport(21, CreateRingId(8, 21), 3, 21), CreateReport(31, old, 3, 21, 31),
            ]) with
        { LatestGrant = CreateGrant(old, 21, 31) };

        Assert.True(WitnessVoteRule.Decide(snapshot, InstantAtSeconds(0)).IsAwaitingReports);
    }

    [Fact]
    public void Decision_waits_for_running_heuristics()
    {
        var reports = CreateReportsForAllMembers(4, 2, [11, 21], [31, 41])
            .Select(report => report.Node.Value == 4 ? report with { Heuristics = HeuristicsResult.Running } : report);

        Assert.True(WitnessVoteRule.Decide(CreateSnapshot(FiftyFifty, reports), InstantAtSeconds(1)).IsAwaitingReports);
        Assert.Equal(2UL, WitnessVoteRule.Decide(CreateSnapshot(FiftyFifty, reports), InstantAtSeconds(2)).Ring?.Sequence);
    }

    [Fact]
    public void With_lms_the_last_node_that_reaches_the_witness_gets_the_votes()
    {
        Assert.Equal(
            CreateRingId(2, 31),
            WitnessVoteRule.Decide(CreateSnapshot(LastManStanding, CreateReportsForAllMembers(5, 2, [31])), InstantAtSeconds(10)).Ring);
    }

    [Fact]
    public void With_lms_the_larger_partition_outranks_the_tie_breaker()
    {
        Assert.Equal(
            3UL,
            WitnessVoteRule.Decide(
                CreateSnapshot(LastManStanding, CreateReportsForAllMembers(5, 2, [11, 21], [31, 41, 51])),
                InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void With_lms_better_heuristics_outrank_partition_size()
    {
        var reports = CreateReportsForAllMembers(5, 2, [11], [21, 31, 41, 51])
            .Select(report => report with { Heuristics = report.Node.Value == 1 ? HeuristicsResult.Passed : HeuristicsResult.Failed });

        Assert.Equal(2UL, WitnessVoteRule.Decide(CreateSnapshot(LastManStanding, reports), InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void Larger_partition_does_not_take_the_votes_from_a_smaller_grant_holder()
    {
        var snapshot = CreateSnapshot(
            LastManStanding,
            CreateReportsForAllMembers(5, 8, [11, 21], [32, 42, 52])) with
        { LatestGrant = CreateGrant(CreateRingId(8, 11, 21), 11, 21) };

        Assert.Equal(8UL, WitnessVoteRule.Decide(snapshot, InstantAtSeconds(10)).Ring?.Sequence);
    }

    [Fact]
    public void Ring_that_a_member_has_left_gets_no_votes()
    {
        var snapshot = CreateSnapshot(
            LastManStanding,
            [
                CreateReport(11, CreateRingId(4, 11, 21), 3, 11, 21), CreateReport(21, CreateRingId(6, 21, 31), 3, 21, 31),
                CreateReport(31, CreateRingId(6, 21, 31), 3, 21, 31),
            ]);

        Assert.Equal(CreateRingId(6, 21, 31), WitnessVoteRule.Decide(snapshot, InstantAtSeconds(10)).Ring);
    }

    [Theory]
    [InlineData(FiftyFifty)]
    [InlineData(LastManStanding)]
    public void For_every_split_exactly_one_partition_gets_the_votes_if_any_is_eligible(WitnessAlgorithm algorithm)
    {
        for (var nodes = 2; nodes <= 6; nodes++)
        {
            foreach (var partitions in Partitions(nodes))
            {
                for (var reached = 0; reached < 1 << nodes; reached++)
                {
                    var reports = CreateReportsForAllMembers(nodes, 2, partitions)
                        .Where(report => (reached >> (report.Node.Value - 1) & 1) == 1)
                        .ToArray();
                    var decision = WitnessVoteRule.Decide(CreateSnapshot(algorithm, reports), InstantAtSeconds(10));
                    var eligible = partitions
                        .Where(partition => partition.Any(member => reports.Any(report => report.Incarnation == (ulong)member)))
                        .Where(partition => algorithm is LastManStanding || partition.Length * 2 >= nodes).ToArray();

                    Assert.Equal(eligible.Length > 0, decision.Ring is not null);
                    if (decision.Ring is not { } ring) continue;
                    var winner = partitions[(int)ring.Sequence - 2];
                    Assert.Contains(winner, eligible);
                    if (algorithm is LastManStanding) Assert.Equal(eligible.Max(partition => partition.Length), winner.Length);
                    else Assert.True(winner.Length * 2 > nodes || eligible.All(partition => partition.Length * 2 == nodes));
                }
            }
        }
    }

    /// <summary>
    /// Creates a snapshot in which nodes 1 and 2 held the votes. The survivor reports at second 0 that it is alone. The other node has lost
    /// power, and its session is still open with its last report.
    /// </summary>
    private static WitnessDecisionInput AfterPowerOff(int survivor, HeuristicsResult survivorHeuristics, HeuristicsResult peerHeuristics)
    {
        var old = CreateRingId(4, 11, 21);
        var dead = survivor == 11 ? 21 : 11;
        return CreateSnapshot(
            FiftyFifty,
            [
                CreateReport(survivor, CreateRingId(8, survivor), 2, survivor) with { Heuristics = survivorHeuristics },
                CreateReport(dead, old, 2, 11, 21) with { Heuristics = peerHeuristics },
            ]) with
        {
            LatestGrant = CreateGrant(old, 11, 21),
            OutstandingGrants = [CreateOutstandingGrant(11, old, 12, 11, 21), CreateOutstandingGrant(21, old, 12, 11, 21)],
        };
    }

    /// <summary>
    /// Enumerates all ways to split nodes 1 to n into partitions. Members are encoded as in <see cref="WitnessTestReports.CreateRingId"/>.
    /// </summary>
    private static IEnumerable<int[][]> Partitions(int nodes)
    {
        IEnumerable<List<List<int>>> Extend(List<List<int>> partitions, int node)
        {
            if (node > nodes)
            {
                yield return partitions;
                yield break;
            }

            for (var at = 0; at <= partitions.Count; at++)
            {
                List<List<int>> next = [.. partitions.Select(partition => partition.ToList())];
                if (at == partitions.Count) next.Add([]);
                next[at].Add((node * 10) + 1);
                foreach (var complete in Extend(next, node + 1)) yield return complete;
            }
        }

        return Extend([], 1).Select(partitions => partitions.Select(partition => partition.ToArray()).ToArray());
    }
}
