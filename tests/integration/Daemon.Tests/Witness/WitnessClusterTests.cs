using Membership.Links;
using Membership.Quorum;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.Reports;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests step by step how the witness manages the leases and grant epochs of one cluster.</summary>
public class WitnessClusterTests
{
    private const double Lease = 6;
    private static readonly double Hold = WitnessCluster.HoldTimeOf(Hello(11)).TotalSeconds;

    [Fact]
    public void A_first_start_gives_nothing_before_one_whole_lease_has_passed()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 1, session: 1, 11);

        Assert.Equal(Verdict.Wait, Ask(cluster, 2, 1, 1, 8, 11).Verdict);
        Assert.Equal(Verdict.Wait, Ask(cluster, 4, 1, 2, 8, 11).Verdict);
        Assert.Equal(At(Hold), cluster.NextDeadline);
        Assert.Equal(Verdict.Granted, Assert.Single(cluster.Evaluate(At(Hold), out _)).Verdict);
    }

    [Fact]
    public void A_start_with_its_disk_lets_those_go_on_that_had_the_votes_and_makes_others_wait_for_the_lease()
    {
        var record = new GrantRecord(7, RingOf(4, 11, 21), Identities(11, 21), TimeSpan.FromSeconds(Hold));
        var cluster = new WitnessCluster(At(0), record);
        Join(cluster, 0.1, session: 1, 11);
        Join(cluster, 0.1, session: 2, 32);

        Assert.Equal(Verdict.Wait, Ask(cluster, 0.2, 1, 1, 4, 11, 21).Verdict);
        Assert.Equal(Verdict.Granted, Ask(cluster, 2.4, 1, 2, 4, 11, 21).Verdict);
        Assert.Equal(Verdict.Refused, Ask(cluster, 2.5, 2, 1, 8, 32).Verdict);
        Assert.Equal(7UL, cluster.Epoch);
    }

    [Fact]
    public void Whoever_was_not_with_the_last_grant_waits_for_its_lease_after_a_restart()
    {
        var record = new GrantRecord(7, RingOf(4, 11), Identities(11), TimeSpan.FromSeconds(Hold));
        var cluster = new WitnessCluster(At(0), record);
        Join(cluster, 3, session: 2, 21);

        Assert.Equal(Verdict.Wait, Ask(cluster, 3, 2, 1, 8, 21).Verdict);
        Assert.Equal(Verdict.Granted, Ask(cluster, Hold, 2, 2, 8, 21).Verdict);
        Assert.Equal(8UL, cluster.Epoch);
    }

    [Fact]
    public void A_side_goes_on_in_a_higher_era_than_the_one_that_had_the_votes_before()
    {
        var cluster = new WitnessCluster(At(0), new GrantRecord(7, RingOf(2000, 11), Identities(11), TimeSpan.FromSeconds(Hold)) { Era = 2016 });
        Join(cluster, 3, session: 2, 21);

        var answer = Ask(cluster, Hold, 2, 1, 8, 21);

        Assert.Equal(Verdict.Granted, answer.Verdict);
        Assert.True(answer.Era > 2016, $"{answer.Era}");
        Assert.Equal(answer.Era, Ask(cluster, Hold + 1, 2, 2, 8, 21).Era);   // the same grant
    }

    [Fact]
    public void Each_answer_names_the_newest_grant_to_a_ring_without_that_node_also_after_a_restart()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);
        Join(cluster, 20, session: 2, 21);
        Assert.Equal((1UL, (ulong?)null), Told(Ask(cluster, 20, 1, 1, 4, 11, 21)));   // unknown, because the witness may have lost its saved state
        Assert.Equal((2UL, (ulong?)0), Told(Ask(cluster, 21, 1, 2, 5, 11)));

        // Node 2 has not been part of a grant since then.
        cluster.Disconnect(1);
        Assert.Null(cluster.Report(At(22), 2, 1, Of(21, RingOf(6, 21), 2, 21), 0));
        cluster.Evaluate(At(22), out _);
        cluster.Connect(At(21 + Hold), 3, Hello(21));
        Assert.Null(cluster.Report(At(21 + Hold), 3, 1, Of(21, RingOf(6, 21), 2, 21), 0));
        Assert.Equal((3UL, (ulong?)2), Told(Assert.Single(cluster.Evaluate(At(21 + Hold), out var record))));

        var again = new WitnessCluster(At(0), record);
        Join(again, 20, session: 1, 11);
        Assert.Equal((4UL, (ulong?)3), Told(Ask(again, 20, 1, 1, 7, 11)));

        // After a first grant, or a grant saved by an older witness that did not record these numbers, the response names no earlier grant.
        again = new WitnessCluster(At(0), new GrantRecord(7, RingOf(8, 21), Identities(21), TimeSpan.FromSeconds(Hold)));
        Join(again, 20, session: 1, 11);
        Join(again, 20, session: 2, 21);
        Assert.Null(Ask(again, 20, 2, 1, 8, 21).LastGrantElsewhere);
        Assert.Null(Ask(again, 20, 1, 1, 9, 11).LastGrantElsewhere);

        static (ulong Epoch, ulong? Elsewhere) Told(SessionResponse answer) => (answer.Epoch, answer.LastGrantElsewhere);
    }

    [Fact]
    public void A_witness_without_its_disk_goes_on_above_the_epochs_the_nodes_have_heard()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);

        var answer = Ask(cluster, 20, 1, 1, 8, grantEpoch: 40, 11);

        Assert.Equal((Verdict.Granted, 41UL), (answer.Verdict, answer.Epoch));
    }

    [Fact]
    public void A_witness_that_takes_the_place_of_another_goes_on_above_the_grants_by_which_terms_are_numbered()
    {
        var cluster = new WitnessCluster(At(0), null);
        Assert.Null(cluster.Connect(At(20), 1, Numbered(11)));

        Assert.Equal(41UL, AskKnowing(cluster, 20, 1, 1, 8, terms: (40UL << VotingConfiguration.GrantNumberShift) + 3, 11).Epoch);
    }

    [Fact]
    public void A_claimed_epoch_beyond_all_reason_is_ignored()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);

        Assert.Equal(1UL, Ask(cluster, 20, 1, 1, 8, grantEpoch: ulong.MaxValue, 11).Epoch);
    }

    [Fact]
    public void A_lease_counts_on_after_the_session_that_got_it_ended()
    {
        var cluster = Granted(11);
        cluster.Disconnect(1);
        Join(cluster, 21, session: 2, 21);

        Assert.Equal(Verdict.Wait, Ask(cluster, 21, 2, 1, 12, 21).Verdict);
        Assert.Equal(Verdict.Wait, Ask(cluster, 20 + Hold - 0.1, 2, 2, 12, 21).Verdict);
        Assert.Equal(Verdict.Granted, Ask(cluster, 20 + Hold, 2, 3, 12, 21).Verdict);
    }

    [Theory]
    [InlineData(10, 0.55)]
    [InlineData(10, 2.2)]
    [InlineData(60, 2.2)]
    public void A_node_whose_clock_is_a_fifth_slower_has_stopped_before_another_side_gets_the_votes(double lease, double settle)
    {
        var cluster = new WitnessCluster(At(0), null);
        SessionHello Timed(int member) => Hello(member) with { Lease = TimeSpan.FromSeconds(lease), Settle = TimeSpan.FromSeconds(settle) };
        Assert.Null(cluster.Connect(At(100), 1, Timed(11)));
        Assert.Equal(Verdict.Granted, Ask(cluster, 100, 1, 1, 8, 11).Verdict);
        cluster.Disconnect(1);
        var slow = 100 + (lease * 1.2); // the node's lease has ended by its own clock

        Assert.Null(cluster.Connect(At(slow), 2, Timed(21)));

        Assert.Equal(Verdict.Wait, Ask(cluster, slow, 2, 1, 12, 21).Verdict);
    }

    [Fact]
    public void A_node_alone_that_releases_its_grant_makes_nobody_wait()
    {
        var cluster = Granted(11);
        Join(cluster, 21, session: 2, 21);
        cluster.Release(At(21), 1);
        cluster.Disconnect(1);

        Assert.Equal(Verdict.Granted, Ask(cluster, 21, 2, 1, 12, 21).Verdict);
    }

    [Fact]
    public void A_grant_is_durable_before_it_is_told_and_renewals_write_nothing()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);
        cluster.Report(At(20), 1, 1, Of(11, RingOf(8, 11), 2, 11), 0);
        Assert.Equal(Verdict.Granted, Assert.Single(cluster.Evaluate(At(20), out var first)).Verdict);
        cluster.Report(At(21), 1, 2, Of(11, RingOf(8, 11), 2, 11), 0);
        Assert.Equal(Verdict.Granted, Assert.Single(cluster.Evaluate(At(21), out var second)).Verdict);

        Assert.Equal((1UL, RingOf(8, 11)), (first?.Epoch ?? 0, first?.Ring ?? default));
        Assert.Null(second);
    }

    [Fact]
    public void All_members_of_the_ring_that_wins_get_the_same_answer_whoever_the_tie_breaker_names()
    {
        // Older witnesses checked whether the requesting node itself was the tie-breaker node, and refused the other members of its ring.
        var cluster = new WitnessCluster(At(0), null);
        foreach (var member in new[] { 11, 21, 31, 41 })
            Assert.Null(cluster.Connect(At(20), (ulong)member, Hello(member) with { Algorithm = WitnessAlgorithm.LastManStanding, TieBreaker = new WitnessTieBreaker(TieBreakerKind.List, [new NodeId(3)]) }));
        foreach (var report in All(4, 8, [11, 21], [31, 41])) Assert.Null(cluster.Report(At(20), report.Incarnation, 1, report, 0));

        var answers = cluster.Evaluate(At(23), out _);

        Assert.Equal([(31UL, Verdict.Granted), (41UL, Verdict.Granted)], answers.Where(answer => answer.Session > 30).Select(answer => (answer.Session, answer.Verdict)));
        Assert.All(answers.Where(answer => answer.Session < 30), answer => Assert.Equal(Verdict.Refused, answer.Verdict));
    }

    [Fact]
    public void A_node_with_another_configuration_is_refused_while_others_have_sessions()
    {
        var cluster = Granted(11);

        var why = cluster.Connect(At(20), 2, Hello(21) with { Digest = "other" });

        Assert.Contains("node 1", why, StringComparison.Ordinal);
    }

    [Fact]
    public void Nodes_that_say_their_terms_may_have_other_configurations_while_a_change_is_under_way()
    {
        var cluster = new WitnessCluster(At(0), null);

        Assert.Null(cluster.Connect(At(20), 1, Numbered(11)));
        Assert.Null(cluster.Connect(At(20), 2, Numbered(21) with { Digest = "other" }));
        Assert.NotNull(cluster.Connect(At(20), 3, Hello(31)));   // an older daemon, whose configuration matches only that of node 1
        Assert.NotNull(cluster.Connect(At(20), 4, Hello(41) with { Digest = "other" }));
    }

    [Fact]
    public void A_side_that_does_not_know_the_newest_terms_gets_no_votes_until_it_does()
    {
        var cluster = Changed(out _);
        cluster.Release(At(21), 1);
        cluster.Disconnect(1);

        var before = AskKnowing(cluster, 30, 2, 1, 12, terms: 4, 21);
        var after = AskKnowing(cluster, 31, 2, 2, 12, terms: 6, 21);

        Assert.Equal((Verdict.Refused, 5UL), (before.Verdict, before.VotingNumber));   // the response carries the number, so that an operator's override can use a higher one
        Assert.Contains("outdated configuration", before.Reason, StringComparison.Ordinal);
        Assert.Equal((Verdict.Granted, 6UL), (after.Verdict, after.VotingNumber));
    }

    [Fact]
    public void A_side_with_one_member_that_knows_the_newest_terms_gets_the_votes_and_keeps_them_when_that_one_cannot_be_heard()
    {
        var cluster = Changed(out _);
        Assert.Equal(Verdict.Granted, AskKnowing(cluster, 21, 1, 2, 12, terms: 5, 11, 21).Verdict);
        Assert.Equal(Verdict.Granted, AskKnowing(cluster, 21, 2, 1, 12, terms: 4, 21, 11).Verdict);

        cluster.Disconnect(1);

        Assert.Equal(Verdict.Granted, AskKnowing(cluster, 22, 2, 2, 12, terms: 4, 21, 11).Verdict);
    }

    [Fact]
    public void Terms_are_durable_before_they_are_told_and_hold_after_a_restart()
    {
        Changed(out var record);
        Assert.Equal(5UL, record?.VotingNumber);
        var cluster = new WitnessCluster(At(0), record);
        Assert.Null(cluster.Connect(At(20), 2, Numbered(21)));

        Assert.Equal(Verdict.Refused, AskKnowing(cluster, 20, 2, 1, 12, terms: 4, 21).Verdict);
        Assert.Equal(Verdict.Granted, AskKnowing(cluster, 21, 2, 2, 16, terms: 5, 21, 11).Verdict);
    }

    [Fact]
    public void A_witness_that_lost_its_disk_learns_the_terms_from_reports_before_it_gives_its_votes()
    {
        var cluster = new WitnessCluster(At(0), null);
        Assert.Null(cluster.Connect(At(1), 1, Numbered(11)));
        Assert.Null(cluster.Connect(At(1), 2, Numbered(21)));
        Assert.Null(cluster.Report(At(1), 1, 1, Of(11, RingOf(8, 11), 2, 11) with { VotingNumber = 5 }, 0));
        cluster.Evaluate(At(1), out var record);
        Assert.Equal((5UL, 0), (record?.VotingNumber, record?.Members.Count));
        cluster.Disconnect(1);

        Assert.Equal(Verdict.Refused, AskKnowing(cluster, Hold + 1, 2, 1, 12, terms: 4, 21).Verdict);

        // The saved record names no grant holder, so after another restart the witness must again wait for unknown earlier grants to expire.
        var again = new WitnessCluster(At(0), record);
        Assert.Null(again.Connect(At(Hold - 1), 1, Numbered(11)));
        Assert.Equal(Verdict.Wait, AskKnowing(again, Hold - 1, 1, 1, 8, terms: 5, 11).Verdict);
        Assert.Equal(Verdict.Granted, Assert.Single(again.Evaluate(At(Hold), out _)).Verdict);
    }

    [Fact]
    public void An_older_daemon_gets_the_votes_beside_one_that_knows_the_terms_and_alone_while_nothing_was_changed()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);
        Assert.Null(cluster.Connect(At(20), 2, Numbered(21)));
        Assert.Equal(Verdict.Granted, Ask(cluster, 20, 1, 1, 8, 11).Verdict);

        Assert.Equal(Verdict.Granted, AskKnowing(cluster, 21, 2, 1, 12, terms: 5, 21, 11).Verdict);
        Assert.Equal(Verdict.Granted, Ask(cluster, 21, 1, 2, 12, 11, 21).Verdict);
        cluster.Release(At(22), 2);
        cluster.Disconnect(2);

        var alone = Ask(cluster, 40, 1, 3, 16, 11);
        Assert.Equal(Verdict.Refused, alone.Verdict);
        Assert.Contains("older version", alone.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Terms_beyond_all_reason_are_ignored()
    {
        var cluster = Changed(out _);

        Assert.Equal(5UL, AskKnowing(cluster, 21, 1, 2, 8, terms: ulong.MaxValue, 11).VotingNumber);
    }

    [Fact]
    public void Of_two_leases_and_settling_times_the_witness_waits_for_the_longer()
    {
        var cluster = new WitnessCluster(At(0), null);
        var slow = Numbered(11) with { Lease = TimeSpan.FromSeconds(60), Settle = TimeSpan.FromSeconds(10) };
        Assert.Null(cluster.Connect(At(100), 1, slow));
        Assert.Equal(TimeSpan.FromSeconds(60), AskKnowing(cluster, 100, 1, 1, 8, terms: 0, 11).Lease);

        // The node requests a shorter lease from now on. The longer lease that it was granted earlier still applies.
        Assert.Null(cluster.Connect(At(101), 2, Numbered(11)));
        var answer = AskKnowing(cluster, 101, 2, 1, 8, terms: 0, 11);
        Assert.Equal((TimeSpan.FromSeconds(Lease), ClockDrift.AddMargin(TimeSpan.FromSeconds(Lease + 10))), (answer.Lease, answer.Hold));
        cluster.Disconnect(2);
        Assert.Null(cluster.Connect(At(102), 3, Numbered(21)));

        Assert.Equal(Verdict.Wait, AskKnowing(cluster, 102, 3, 1, 12, terms: 0, 21).Verdict);
        Assert.Equal(Verdict.Wait, AskKnowing(cluster, 100 + (70 * 1.2) - 0.1, 3, 2, 12, terms: 0, 21).Verdict);
        Assert.Equal(Verdict.Granted, AskKnowing(cluster, 100 + (70 * 1.2), 3, 3, 12, terms: 0, 21).Verdict);
    }

    [Fact]
    public void A_longer_lease_is_on_the_disk_before_it_is_given()
    {
        var cluster = Changed(out var record);
        Assert.Null(cluster.Connect(At(21), 3, Numbered(11) with { Lease = TimeSpan.FromSeconds(60) }));
        Assert.Null(cluster.Report(At(21), 3, 1, Of(11, RingOf(8, 11), 2, 11) with { VotingNumber = 5 }, 0));

        cluster.Evaluate(At(21), out var longer);

        Assert.Equal((record?.Epoch, ClockDrift.AddMargin(TimeSpan.FromSeconds(60) + Settle)), (longer?.Epoch, longer?.Hold));
    }

    [Theory]
    [InlineData(2UL, 1)]
    [InlineData(5UL, 3)]
    public void Where_settings_differ_those_of_the_node_with_the_newest_terms_decide_and_of_two_the_last_word(ulong session, ushort winner)
    {
        var cluster = new WitnessCluster(At(0), null);
        var highest = new WitnessTieBreaker(TieBreakerKind.Highest, []);
        (int Member, ulong Session, ulong Terms)[] nodes = [(11, 9, 4), (21, session, 5), (31, 3, 5), (41, 10, 4)];
        foreach (var node in nodes)
        {
            int[] members = node.Member < 30 ? [11, 21] : [31, 41];
            Assert.Null(cluster.Connect(At(20), node.Session, node.Member == 21 ? Numbered(21) with { TieBreaker = highest } : Numbered(node.Member)));
            Assert.Null(cluster.Report(At(20), node.Session, 1, Of(node.Member, RingOf(8, members), 4, members) with { VotingNumber = node.Terms }, 0));
        }

        var answers = cluster.Evaluate(At(23), out _);

        Assert.All(answers.Where(answer => answer.Verdict is Verdict.Granted), answer => Assert.Equal(winner, answer.Ring.Representative.Value));
        Assert.Equal(2, answers.Count(answer => answer.Verdict is Verdict.Granted));
    }

    [Fact]
    public void Reports_of_the_same_ring_with_other_members_or_out_of_order_end_the_session()
    {
        var cluster = Granted(11);
        Join(cluster, 20, session: 2, 21);

        Assert.NotNull(cluster.Report(At(20), 1, 1, Of(11, RingOf(8, 11), 2, 11), 0));
        Assert.NotNull(cluster.Report(At(20), 2, 1, Of(21, RingOf(8, 11), 2, 11, 21), 0));
    }

    [Fact]
    public void A_session_that_is_silent_for_a_lease_is_over()
    {
        var cluster = Granted(11);

        cluster.Evaluate(At(20 + Lease), out _);

        Assert.False(cluster.IsCurrent(1));
    }

    private static SessionHello Hello(int member) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, "same", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.Lowest, TimeSpan.FromSeconds(Lease), Settle);

    /// <summary>Creates the hello message of a daemon that reports its voting configuration number.</summary>
    private static SessionHello Numbered(int member) => Hello(member) with { ReportsVotingNumber = true };

    /// <summary>Creates a cluster in which node 1 alone has held the votes since second 20 and has moved to voting configuration 5, which node 2 (session 2) does not know.</summary>
    private static WitnessCluster Changed(out GrantRecord? record)
    {
        var cluster = new WitnessCluster(At(0), null);
        Assert.Null(cluster.Connect(At(20), 1, Numbered(11)));
        Assert.Null(cluster.Connect(At(20), 2, Numbered(21)));
        Assert.Null(cluster.Report(At(20), 1, 1, Of(11, RingOf(8, 11), 2, 11) with { VotingNumber = 5 }, 0));
        var answer = Assert.Single(cluster.Evaluate(At(20), out record));
        Assert.Equal((Verdict.Granted, 5UL), (answer.Verdict, answer.VotingNumber));
        return cluster;
    }

    private static void Join(WitnessCluster cluster, double at, ulong session, int member)
    {
        Assert.Null(cluster.Connect(At(at), session, Hello(member)));
        cluster.Evaluate(At(at), out _);
    }

    private static SessionResponse Ask(WitnessCluster cluster, double at, ulong session, ulong number, ulong ring, params int[] members) =>
        Ask(cluster, at, session, number, ring, 0UL, members);

    private static SessionResponse Ask(WitnessCluster cluster, double at, ulong session, ulong number, ulong ring, ulong grantEpoch, params int[] members) =>
        Ask(cluster, at, session, number, Of(members[0], RingOf(ring, members), 2, members), grantEpoch);

    /// <summary>Sends a report with the given voting configuration number from the first listed member, and returns the response.</summary>
    private static SessionResponse AskKnowing(WitnessCluster cluster, double at, ulong session, ulong number, ulong ring, ulong terms, params int[] members)
    {
        int[] ordered = [.. members.Order()];
        return Ask(cluster, at, session, number, Of(members[0], RingOf(ring, ordered), 2, ordered) with { VotingNumber = terms }, 0);
    }

    private static SessionResponse Ask(WitnessCluster cluster, double at, ulong session, ulong number, NodeReport report, ulong grantEpoch)
    {
        Assert.Null(cluster.Report(At(at), session, number, report, grantEpoch));
        return cluster.Evaluate(At(at), out _).Single(answer => answer.Session == session);
    }

    /// <summary>Creates a cluster in which the given member, alone and on session 1, has held the votes since second 20.</summary>
    private static WitnessCluster Granted(int member)
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, member);
        Assert.Equal(Verdict.Granted, Ask(cluster, 20, 1, 1, 8, member).Verdict);
        return cluster;
    }
}
