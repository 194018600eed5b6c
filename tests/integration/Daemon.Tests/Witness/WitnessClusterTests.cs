using Membership.Links;
using Membership.Quorum;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests step by step how the witness manages the leases and grant epochs of one cluster.</summary>
public class WitnessClusterTests
{
    private const double Lease = 6;
    private static readonly double Hold = WitnessCluster.HoldTimeOf(Hello(11)).TotalSeconds;

    [Fact]
    public void Witness_without_saved_state_grants_nothing_until_a_full_lease_has_passed()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 1, session: 1, 11);

        Assert.Equal(Verdict.Wait, RequestVotes(cluster, 2, 1, 1, 8, 11).Verdict);
        Assert.Equal(Verdict.Wait, RequestVotes(cluster, 4, 1, 2, 8, 11).Verdict);
        Assert.Equal(At(Hold), cluster.NextDeadline);
        Assert.Equal(Verdict.Granted, Assert.Single(cluster.Evaluate(At(Hold), out _)).Verdict);
    }

    [Fact]
    public void Restart_with_saved_state_continues_the_previous_grant_and_refuses_other_partitions()
    {
        var record = new GrantRecord(7, RingOf(4, 11, 21), Identities(11, 21), TimeSpan.FromSeconds(Hold));
        var cluster = new WitnessCluster(At(0), record);
        Join(cluster, 0.1, session: 1, 11);
        Join(cluster, 0.1, session: 2, 32);

        Assert.Equal(Verdict.Wait, RequestVotes(cluster, 0.2, 1, 1, 4, 11, 21).Verdict);
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 2.4, 1, 2, 4, 11, 21).Verdict);
        Assert.Equal(Verdict.Refused, RequestVotes(cluster, 2.5, 2, 1, 8, 32).Verdict);
        Assert.Equal(7UL, cluster.Epoch);
    }

    [Fact]
    public void After_a_restart_a_node_outside_the_last_grant_waits_for_that_grant_to_expire()
    {
        var record = new GrantRecord(7, RingOf(4, 11), Identities(11), TimeSpan.FromSeconds(Hold));
        var cluster = new WitnessCluster(At(0), record);
        Join(cluster, 3, session: 2, 21);

        Assert.Equal(Verdict.Wait, RequestVotes(cluster, 3, 2, 1, 8, 21).Verdict);
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, Hold, 2, 2, 8, 21).Verdict);
        Assert.Equal(8UL, cluster.Epoch);
    }

    [Fact]
    public void New_grant_has_a_higher_era_than_the_previous_grant()
    {
        var cluster = new WitnessCluster(At(0), new GrantRecord(7, RingOf(2000, 11), Identities(11), TimeSpan.FromSeconds(Hold)) { Era = 2016 });
        Join(cluster, 3, session: 2, 21);

        var response = RequestVotes(cluster, Hold, 2, 1, 8, 21);

        Assert.Equal(Verdict.Granted, response.Verdict);
        Assert.True(response.Era > 2016, $"{response.Era}");
        Assert.Equal(response.Era, RequestVotes(cluster, Hold + 1, 2, 2, 8, 21).Era);   // the same grant
    }

    [Fact]
    public void Response_names_the_latest_grant_that_excluded_the_node_even_after_a_restart()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);
        Join(cluster, 20, session: 2, 21);
        Assert.Equal((1UL, (ulong?)null), EpochAndLastGrantElsewhere(RequestVotes(cluster, 20, 1, 1, 4, 11, 21)));   // unknown, because the witness may have lost its saved state
        Assert.Equal((2UL, (ulong?)0), EpochAndLastGrantElsewhere(RequestVotes(cluster, 21, 1, 2, 5, 11)));

        // Node 2 has not been part of a grant since then.
        cluster.Disconnect(1);
        Assert.Null(cluster.Report(At(22), 2, 1, CreateReport(21, RingOf(6, 21), 2, 21), 0));
        cluster.Evaluate(At(22), out _);
        cluster.Connect(At(21 + Hold), 3, Hello(21));
        Assert.Null(cluster.Report(At(21 + Hold), 3, 1, CreateReport(21, RingOf(6, 21), 2, 21), 0));
        Assert.Equal((3UL, (ulong?)2), EpochAndLastGrantElsewhere(Assert.Single(cluster.Evaluate(At(21 + Hold), out var record))));

        var restarted = new WitnessCluster(At(0), record);
        Join(restarted, 20, session: 1, 11);
        Assert.Equal((4UL, (ulong?)3), EpochAndLastGrantElsewhere(RequestVotes(restarted, 20, 1, 1, 7, 11)));

        // After a first grant, or a grant saved by an older witness that did not record these numbers, the response names no earlier grant.
        restarted = new WitnessCluster(At(0), new GrantRecord(7, RingOf(8, 21), Identities(21), TimeSpan.FromSeconds(Hold)));
        Join(restarted, 20, session: 1, 11);
        Join(restarted, 20, session: 2, 21);
        Assert.Null(RequestVotes(restarted, 20, 2, 1, 8, 21).LastGrantElsewhere);
        Assert.Null(RequestVotes(restarted, 20, 1, 1, 9, 11).LastGrantElsewhere);

        static (ulong Epoch, ulong? Elsewhere) EpochAndLastGrantElsewhere(SessionResponse response) => (response.Epoch, response.LastGrantElsewhere);
    }

    [Fact]
    public void Witness_without_saved_state_continues_above_the_epochs_that_nodes_report()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);

        var response = RequestVotes(cluster, 20, 1, 1, 8, grantEpoch: 40, 11);

        Assert.Equal((Verdict.Granted, 41UL), (response.Verdict, response.Epoch));
    }

    [Fact]
    public void Replacement_witness_continues_above_the_grant_epoch_encoded_in_the_voting_number()
    {
        var cluster = new WitnessCluster(At(0), null);
        Assert.Null(cluster.Connect(At(20), 1, HelloWithVotingNumber(11)));

        Assert.Equal(41UL, RequestWithVotingNumber(cluster, 20, 1, 1, 8, votingNumber: (40UL << VotingConfiguration.GrantNumberShift) + 3, 11).Epoch);
    }

    [Fact]
    public void Implausibly_high_reported_epoch_is_ignored()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);

        Assert.Equal(1UL, RequestVotes(cluster, 20, 1, 1, 8, grantEpoch: ulong.MaxValue, 11).Epoch);
    }

    [Fact]
    public void Lease_stays_valid_after_its_session_ends()
    {
        var cluster = CreateWithGrant(11);
        cluster.Disconnect(1);
        Join(cluster, 21, session: 2, 21);

        Assert.Equal(Verdict.Wait, RequestVotes(cluster, 21, 2, 1, 12, 21).Verdict);
        Assert.Equal(Verdict.Wait, RequestVotes(cluster, 20 + Hold - 0.1, 2, 2, 12, 21).Verdict);
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 20 + Hold, 2, 3, 12, 21).Verdict);
    }

    [Theory]
    [InlineData(10, 0.55)]
    [InlineData(10, 2.2)]
    [InlineData(60, 2.2)]
    public void Lease_of_a_node_with_a_20_percent_slower_clock_expires_before_the_votes_move(double lease, double settle)
    {
        var cluster = new WitnessCluster(At(0), null);
        SessionHello HelloWithTiming(int member) => Hello(member) with { Lease = TimeSpan.FromSeconds(lease), Settle = TimeSpan.FromSeconds(settle) };
        Assert.Null(cluster.Connect(At(100), 1, HelloWithTiming(11)));
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 100, 1, 1, 8, 11).Verdict);
        cluster.Disconnect(1);
        var slow = 100 + (lease * 1.2); // the node's lease has ended by its own clock

        Assert.Null(cluster.Connect(At(slow), 2, HelloWithTiming(21)));

        Assert.Equal(Verdict.Wait, RequestVotes(cluster, slow, 2, 1, 12, 21).Verdict);
    }

    [Fact]
    public void Grant_released_by_its_only_holder_is_available_immediately()
    {
        var cluster = CreateWithGrant(11);
        Join(cluster, 21, session: 2, 21);
        cluster.Release(At(21), 1);
        cluster.Disconnect(1);

        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 21, 2, 1, 12, 21).Verdict);
    }

    [Fact]
    public void Grant_is_persisted_before_it_is_sent_and_renewals_are_not_persisted()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);
        cluster.Report(At(20), 1, 1, CreateReport(11, RingOf(8, 11), 2, 11), 0);
        Assert.Equal(Verdict.Granted, Assert.Single(cluster.Evaluate(At(20), out var first)).Verdict);
        cluster.Report(At(21), 1, 2, CreateReport(11, RingOf(8, 11), 2, 11), 0);
        Assert.Equal(Verdict.Granted, Assert.Single(cluster.Evaluate(At(21), out var second)).Verdict);

        Assert.Equal((1UL, RingOf(8, 11)), (first?.Epoch ?? 0, first?.Ring ?? default));
        Assert.Null(second);
    }

    [Fact]
    public void All_members_of_the_winning_ring_are_granted_not_only_the_tie_breaker_node()
    {
        // Older witnesses checked whether the requesting node itself was the tie-breaker node, and refused the other members of its ring.
        var cluster = new WitnessCluster(At(0), null);
        foreach (var member in new[] { 11, 21, 31, 41 })
            Assert.Null(cluster.Connect(At(20), (ulong)member, Hello(member) with { Algorithm = WitnessAlgorithm.LastManStanding, TieBreaker = new WitnessTieBreaker(TieBreakerKind.List, [new NodeId(3)]) }));
        foreach (var report in ReportsOfAll(4, 8, [11, 21], [31, 41])) Assert.Null(cluster.Report(At(20), report.Incarnation, 1, report, 0));

        var responses = cluster.Evaluate(At(23), out _);

        Assert.Equal([(31UL, Verdict.Granted), (41UL, Verdict.Granted)], responses.Where(response => response.Session > 30).Select(response => (response.Session, response.Verdict)));
        Assert.All(responses.Where(response => response.Session < 30), response => Assert.Equal(Verdict.Refused, response.Verdict));
    }

    [Fact]
    public void Node_with_a_different_configuration_is_rejected_while_others_have_sessions()
    {
        var cluster = CreateWithGrant(11);

        var refusal = cluster.Connect(At(20), 2, Hello(21) with { Digest = "other" });

        Assert.Contains("node 1", refusal, StringComparison.Ordinal);
    }

    [Fact]
    public void Only_nodes_that_report_a_voting_number_may_connect_with_differing_configurations()
    {
        var cluster = new WitnessCluster(At(0), null);

        Assert.Null(cluster.Connect(At(20), 1, HelloWithVotingNumber(11)));
        Assert.Null(cluster.Connect(At(20), 2, HelloWithVotingNumber(21) with { Digest = "other" }));
        Assert.NotNull(cluster.Connect(At(20), 3, Hello(31)));   // an older daemon, whose configuration matches only that of node 1
        Assert.NotNull(cluster.Connect(At(20), 4, Hello(41) with { Digest = "other" }));
    }

    [Fact]
    public void Partition_with_an_outdated_voting_configuration_is_refused_until_it_catches_up()
    {
        var cluster = CreateWithChangedVoting(out _);
        cluster.Release(At(21), 1);
        cluster.Disconnect(1);

        var before = RequestWithVotingNumber(cluster, 30, 2, 1, 12, votingNumber: 4, 21);
        var after = RequestWithVotingNumber(cluster, 31, 2, 2, 12, votingNumber: 6, 21);

        Assert.Equal((Verdict.Refused, 5UL), (before.Verdict, before.VotingNumber));   // the response carries the number, so that an operator's override can use a higher one
        Assert.Contains("outdated configuration", before.Reason, StringComparison.Ordinal);
        Assert.Equal((Verdict.Granted, 6UL), (after.Verdict, after.VotingNumber));
    }

    [Fact]
    public void Ring_with_one_up_to_date_member_gets_the_votes_and_keeps_them_when_that_member_disconnects()
    {
        var cluster = CreateWithChangedVoting(out _);
        Assert.Equal(Verdict.Granted, RequestWithVotingNumber(cluster, 21, 1, 2, 12, votingNumber: 5, 11, 21).Verdict);
        Assert.Equal(Verdict.Granted, RequestWithVotingNumber(cluster, 21, 2, 1, 12, votingNumber: 4, 21, 11).Verdict);

        cluster.Disconnect(1);

        Assert.Equal(Verdict.Granted, RequestWithVotingNumber(cluster, 22, 2, 2, 12, votingNumber: 4, 21, 11).Verdict);
    }

    [Fact]
    public void Voting_number_is_persisted_before_it_is_sent_and_enforced_after_a_restart()
    {
        CreateWithChangedVoting(out var record);
        Assert.Equal(5UL, record?.VotingNumber);
        var cluster = new WitnessCluster(At(0), record);
        Assert.Null(cluster.Connect(At(20), 2, HelloWithVotingNumber(21)));

        Assert.Equal(Verdict.Refused, RequestWithVotingNumber(cluster, 20, 2, 1, 12, votingNumber: 4, 21).Verdict);
        Assert.Equal(Verdict.Granted, RequestWithVotingNumber(cluster, 21, 2, 2, 16, votingNumber: 5, 21, 11).Verdict);
    }

    [Fact]
    public void Witness_without_saved_state_learns_the_voting_number_from_reports_before_granting()
    {
        var cluster = new WitnessCluster(At(0), null);
        Assert.Null(cluster.Connect(At(1), 1, HelloWithVotingNumber(11)));
        Assert.Null(cluster.Connect(At(1), 2, HelloWithVotingNumber(21)));
        Assert.Null(cluster.Report(At(1), 1, 1, CreateReport(11, RingOf(8, 11), 2, 11) with { VotingNumber = 5 }, 0));
        cluster.Evaluate(At(1), out var record);
        Assert.Equal((5UL, 0), (record?.VotingNumber, record?.Members.Count));
        cluster.Disconnect(1);

        Assert.Equal(Verdict.Refused, RequestWithVotingNumber(cluster, Hold + 1, 2, 1, 12, votingNumber: 4, 21).Verdict);

        // The saved record names no grant holder, so after another restart the witness must again wait for unknown earlier grants to expire.
        var restarted = new WitnessCluster(At(0), record);
        Assert.Null(restarted.Connect(At(Hold - 1), 1, HelloWithVotingNumber(11)));
        Assert.Equal(Verdict.Wait, RequestWithVotingNumber(restarted, Hold - 1, 1, 1, 8, votingNumber: 5, 11).Verdict);
        Assert.Equal(Verdict.Granted, Assert.Single(restarted.Evaluate(At(Hold), out _)).Verdict);
    }

    [Fact]
    public void After_a_voting_change_an_older_daemon_gets_the_votes_only_with_an_up_to_date_member()
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, 11);
        Assert.Null(cluster.Connect(At(20), 2, HelloWithVotingNumber(21)));
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 20, 1, 1, 8, 11).Verdict);

        Assert.Equal(Verdict.Granted, RequestWithVotingNumber(cluster, 21, 2, 1, 12, votingNumber: 5, 21, 11).Verdict);
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 21, 1, 2, 12, 11, 21).Verdict);
        cluster.Release(At(22), 2);
        cluster.Disconnect(2);

        var alone = RequestVotes(cluster, 40, 1, 3, 16, 11);
        Assert.Equal(Verdict.Refused, alone.Verdict);
        Assert.Contains("older version", alone.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Implausibly_high_voting_number_is_ignored()
    {
        var cluster = CreateWithChangedVoting(out _);

        Assert.Equal(5UL, RequestWithVotingNumber(cluster, 21, 1, 2, 8, votingNumber: ulong.MaxValue, 11).VotingNumber);
    }

    [Fact]
    public void Witness_waits_for_the_longer_lease_and_settling_time_after_a_node_shortens_them()
    {
        var cluster = new WitnessCluster(At(0), null);
        var slow = HelloWithVotingNumber(11) with { Lease = TimeSpan.FromSeconds(60), Settle = TimeSpan.FromSeconds(10) };
        Assert.Null(cluster.Connect(At(100), 1, slow));
        Assert.Equal(TimeSpan.FromSeconds(60), RequestWithVotingNumber(cluster, 100, 1, 1, 8, votingNumber: 0, 11).Lease);

        // The node requests a shorter lease from now on. The longer lease that it was granted earlier still applies.
        Assert.Null(cluster.Connect(At(101), 2, HelloWithVotingNumber(11)));
        var response = RequestWithVotingNumber(cluster, 101, 2, 1, 8, votingNumber: 0, 11);
        Assert.Equal((TimeSpan.FromSeconds(Lease), ClockDrift.AddMargin(TimeSpan.FromSeconds(Lease + 10))), (response.Lease, response.Hold));
        cluster.Disconnect(2);
        Assert.Null(cluster.Connect(At(102), 3, HelloWithVotingNumber(21)));

        Assert.Equal(Verdict.Wait, RequestWithVotingNumber(cluster, 102, 3, 1, 12, votingNumber: 0, 21).Verdict);
        Assert.Equal(Verdict.Wait, RequestWithVotingNumber(cluster, 100 + (70 * 1.2) - 0.1, 3, 2, 12, votingNumber: 0, 21).Verdict);
        Assert.Equal(Verdict.Granted, RequestWithVotingNumber(cluster, 100 + (70 * 1.2), 3, 3, 12, votingNumber: 0, 21).Verdict);
    }

    [Fact]
    public void Longer_lease_is_persisted_before_it_is_granted()
    {
        var cluster = CreateWithChangedVoting(out var record);
        Assert.Null(cluster.Connect(At(21), 3, HelloWithVotingNumber(11) with { Lease = TimeSpan.FromSeconds(60) }));
        Assert.Null(cluster.Report(At(21), 3, 1, CreateReport(11, RingOf(8, 11), 2, 11) with { VotingNumber = 5 }, 0));

        cluster.Evaluate(At(21), out var longer);

        Assert.Equal((record?.Epoch, ClockDrift.AddMargin(TimeSpan.FromSeconds(60) + Settle)), (longer?.Epoch, longer?.Hold));
    }

    [Theory]
    [InlineData(2UL, 1)]
    [InlineData(5UL, 3)]
    public void Differing_settings_are_resolved_by_highest_voting_number_and_then_by_newest_session(ulong session, ushort winner)
    {
        var cluster = new WitnessCluster(At(0), null);
        var highest = new WitnessTieBreaker(TieBreakerKind.Highest, []);
        (int Member, ulong Session, ulong Terms)[] nodes = [(11, 9, 4), (21, session, 5), (31, 3, 5), (41, 10, 4)];
        foreach (var node in nodes)
        {
            int[] members = node.Member < 30 ? [11, 21] : [31, 41];
            Assert.Null(cluster.Connect(At(20), node.Session, node.Member == 21 ? HelloWithVotingNumber(21) with { TieBreaker = highest } : HelloWithVotingNumber(node.Member)));
            Assert.Null(cluster.Report(At(20), node.Session, 1, CreateReport(node.Member, RingOf(8, members), 4, members) with { VotingNumber = node.Terms }, 0));
        }

        var responses = cluster.Evaluate(At(23), out _);

        Assert.All(responses.Where(response => response.Verdict is Verdict.Granted), response => Assert.Equal(winner, response.Ring.Representative.Value));
        Assert.Equal(2, responses.Count(response => response.Verdict is Verdict.Granted));
    }

    [Fact]
    public void Out_of_order_report_or_conflicting_member_list_ends_the_session()
    {
        var cluster = CreateWithGrant(11);
        Join(cluster, 20, session: 2, 21);

        Assert.NotNull(cluster.Report(At(20), 1, 1, CreateReport(11, RingOf(8, 11), 2, 11), 0));
        Assert.NotNull(cluster.Report(At(20), 2, 1, CreateReport(21, RingOf(8, 11), 2, 11, 21), 0));
    }

    [Fact]
    public void Session_ends_after_one_lease_without_a_report()
    {
        var cluster = CreateWithGrant(11);

        cluster.Evaluate(At(20 + Lease), out _);

        Assert.False(cluster.IsCurrent(1));
    }

    private static SessionHello Hello(int member) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, "same", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.Lowest, TimeSpan.FromSeconds(Lease), Settle);

    /// <summary>Creates the hello message of a daemon that reports its voting configuration number.</summary>
    private static SessionHello HelloWithVotingNumber(int member) => Hello(member) with { ReportsVotingNumber = true };

    /// <summary>Creates a cluster in which node 1 alone has held the votes since second 20 and has moved to voting configuration 5, which node 2 (session 2) does not know.</summary>
    private static WitnessCluster CreateWithChangedVoting(out GrantRecord? record)
    {
        var cluster = new WitnessCluster(At(0), null);
        Assert.Null(cluster.Connect(At(20), 1, HelloWithVotingNumber(11)));
        Assert.Null(cluster.Connect(At(20), 2, HelloWithVotingNumber(21)));
        Assert.Null(cluster.Report(At(20), 1, 1, CreateReport(11, RingOf(8, 11), 2, 11) with { VotingNumber = 5 }, 0));
        var response = Assert.Single(cluster.Evaluate(At(20), out record));
        Assert.Equal((Verdict.Granted, 5UL), (response.Verdict, response.VotingNumber));
        return cluster;
    }

    private static void Join(WitnessCluster cluster, double at, ulong session, int member)
    {
        Assert.Null(cluster.Connect(At(at), session, Hello(member)));
        cluster.Evaluate(At(at), out _);
    }

    private static SessionResponse RequestVotes(WitnessCluster cluster, double at, ulong session, ulong number, ulong ring, params int[] members) =>
        RequestVotes(cluster, at, session, number, ring, 0UL, members);

    private static SessionResponse RequestVotes(WitnessCluster cluster, double at, ulong session, ulong number, ulong ring, ulong grantEpoch, params int[] members) =>
        RequestVotes(cluster, at, session, number, CreateReport(members[0], RingOf(ring, members), 2, members), grantEpoch);

    /// <summary>Sends a report with the given voting configuration number from the first listed member, and returns the response.</summary>
    private static SessionResponse RequestWithVotingNumber(WitnessCluster cluster, double at, ulong session, ulong number, ulong ring, ulong votingNumber, params int[] members)
    {
        int[] ordered = [.. members.Order()];
        return RequestVotes(cluster, at, session, number, CreateReport(members[0], RingOf(ring, ordered), 2, ordered) with { VotingNumber = votingNumber }, 0);
    }

    private static SessionResponse RequestVotes(WitnessCluster cluster, double at, ulong session, ulong number, NodeReport report, ulong grantEpoch)
    {
        Assert.Null(cluster.Report(At(at), session, number, report, grantEpoch));
        return cluster.Evaluate(At(at), out _).Single(response => response.Session == session);
    }

    /// <summary>Creates a cluster in which the given member, alone and on session 1, has held the votes since second 20.</summary>
    private static WitnessCluster CreateWithGrant(int member)
    {
        var cluster = new WitnessCluster(At(0), null);
        Join(cluster, 20, session: 1, member);
        Assert.Equal(Verdict.Granted, RequestVotes(cluster, 20, 1, 1, 8, member).Verdict);
        return cluster;
    }
}
