using Membership.Links;
using Membership.Quorum;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests step by step how the witness manages the leases and grant epochs of one cluster.</summary>
public class WitnessClusterTests
{
    private const double LeaseSeconds = 6;
    private static readonly double HoldSeconds = WitnessClusterState.GetVoteWithholdTime(Hello(11)).TotalSeconds;

    [Fact]
    public void Witness_without_saved_state_grants_nothing_until_a_full_lease_has_passed()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(cluster, 1, session: 1, 11);

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 2, 1, 1, 8, 11).Verdict);
        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 4, 1, 2, 8, 11).Verdict);
        Assert.Equal(InstantAtSeconds(HoldSeconds), cluster.NextDeadline);
        Assert.Equal(VoteDecision.Granted, Assert.Single(cluster.Evaluate(InstantAtSeconds(HoldSeconds), out _)).Verdict);
    }

    [Fact]
    public void Restart_with_saved_state_continues_the_previous_grant_and_refuses_other_partitions()
    {
        var record = new PersistedWitnessGrant(7, CreateRingId(4, 11, 21), CreateViewMembers(11, 21), TimeSpan.FromSeconds(HoldSeconds));
        var cluster = new WitnessClusterState(InstantAtSeconds(0), record);
        Join(cluster, 0.1, session: 1, 11);
        Join(cluster, 0.1, session: 2, 32);

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 0.2, 1, 1, 4, 11, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 2.4, 1, 2, 4, 11, 21).Verdict);
        Assert.Equal(VoteDecision.Refused, RequestVotes(cluster, 2.5, 2, 1, 8, 32).Verdict);
        Assert.Equal(7UL, cluster.HighestGrantNumber);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Kept_grant_goes_only_to_the_next_daemon_alone_until_that_gives_it_up(bool witnessRestarts)
    {
        var cluster = CreateWithGrant(11);
        Assert.True(RequestVotes(cluster, 21, 1, 2, CreateKeepingReport(11, 8), 0).IsKept);
        cluster.CloseSession(1);
        var record = new PersistedWitnessGrant(1, CreateRingId(8, 11), CreateViewMembers(11), TimeSpan.FromSeconds(HoldSeconds));
        if (witnessRestarts) cluster = new WitnessClusterState(InstantAtSeconds(21), record);
        Join(cluster, 22, session: 2, 21);
        Join(cluster, 22, session: 3, 12);

        // The peer has the better heuristics.
        var peer = CreateReport(21, CreateRingId(20, 21), 2, 21) with { Heuristics = HeuristicsResult.Passed };
        RequestVotes(cluster, 24, 3, 1, CreateKeepingReport(12, 16), 0);
        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 24, 2, 1, peer, 0).Verdict);

        RequestVotes(cluster, 25, 3, 2, CreateKeepingReport(12, 24) with { KeepsGrant = false }, 0);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 25, 2, 2, peer, 0).Verdict);
    }

    [Fact]
    public void Kept_grant_holds_back_a_larger_ring_with_the_same_daemon()
    {
        var cluster = CreateWithGrant(11);
        RequestVotes(cluster, 21, 1, 2, CreateKeepingReport(11, 8), 0);

        var larger = CreateReport(11, CreateRingId(12, 11, 21), 2, 11, 21) with { KeepsGrant = true };

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 22, 1, 3, larger, 0).Verdict);
    }

    [Fact]
    public void After_a_restart_a_node_outside_the_last_grant_waits_for_that_grant_to_expire()
    {
        var record = new PersistedWitnessGrant(7, CreateRingId(4, 11), CreateViewMembers(11), TimeSpan.FromSeconds(HoldSeconds));
        var cluster = new WitnessClusterState(InstantAtSeconds(0), record);
        Join(cluster, 3, session: 2, 21);

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 3, 2, 1, 8, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, HoldSeconds, 2, 2, 8, 21).Verdict);
        Assert.Equal(8UL, cluster.HighestGrantNumber);
    }

    [Theory]
    [InlineData(null, VoteDecision.Wait)]
    [InlineData(8UL, VoteDecision.Wait)]
    [InlineData(7UL, VoteDecision.Granted)]
    public void Part_of_the_recorded_ring_waits_unless_all_nodes_rule_out_a_rollback(ulong? grantKnownToPeer, VoteDecision expected)
    {
        var record = new PersistedWitnessGrant(7, CreateRingId(4, 11, 21), CreateViewMembers(11, 21), TimeSpan.FromSeconds(HoldSeconds));
        var cluster = new WitnessClusterState(InstantAtSeconds(0), record);
        Join(cluster, 1, session: 1, 11);
        Join(cluster, 1, session: 2, 21);
        if (grantKnownToPeer is { } known) RequestVotes(cluster, 1, 1, 1, 8, grantEpoch: known, 11);
        cluster.CloseSession(1);

        Assert.Equal(expected, RequestVotes(cluster, 5, 2, 1, 8, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, HoldSeconds, 2, 2, 8, 21).Verdict);
    }

    [Fact]
    public void Second_daemon_of_a_node_is_rejected_until_the_first_stops_renewing_its_grant()
    {
        var cluster = CreateWithGrant(11);

        Assert.NotNull(cluster.OpenSession(InstantAtSeconds(20 + (LeaseSeconds / 3)), 2, Hello(12)));
        Assert.True(cluster.IsSessionCurrent(1));
        Assert.Null(cluster.OpenSession(InstantAtSeconds(20 + (LeaseSeconds / 2)), 3, Hello(12)));
    }

    /// <summary>A rolling upgrade restarts the witness and then each daemon, possibly within one lease.</summary>
    [Theory]
    [InlineData(true, VoteDecision.Granted)]
    [InlineData(false, VoteDecision.Wait)]
    public void Restored_grant_ends_early_only_after_all_its_members_have_left_its_ring(bool secondNodeReports, VoteDecision expected)
    {
        var record = new PersistedWitnessGrant(7, CreateRingId(4, 11, 21), CreateViewMembers(11, 21), TimeSpan.FromSeconds(HoldSeconds));
        var cluster = new WitnessClusterState(InstantAtSeconds(0), record);
        Join(cluster, 0.1, session: 1, 11);
        Join(cluster, 0.1, session: 2, 21);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 2.5, 1, 1, 4, 11, 21).Verdict);

        cluster.ReleaseGrants(InstantAtSeconds(3), 1);
        if (secondNodeReports) Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 3, 2, 1, 8, 21).Verdict);
        Join(cluster, 4, session: 3, 12);
        if (secondNodeReports) cluster.ReleaseGrants(InstantAtSeconds(4), 2);

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 4.5, 3, 1, 16, 12).Verdict);
        Assert.Equal(expected, RequestVotes(cluster, 6, 3, 2, 16, 12).Verdict);
    }

    [Fact]
    public void New_grant_has_a_higher_era_than_the_previous_grant()
    {
        var cluster = new WitnessClusterState(
            InstantAtSeconds(0),
            new PersistedWitnessGrant(7, CreateRingId(2000, 11), CreateViewMembers(11), TimeSpan.FromSeconds(HoldSeconds)) { Era = 2016 });
        Join(cluster, 3, session: 2, 21);

        var response = RequestVotes(cluster, HoldSeconds, 2, 1, 8, 21);

        Assert.Equal(VoteDecision.Granted, response.Verdict);
        Assert.True(response.Era > 2016, $"{response.Era}");
        Assert.Equal(response.Era, RequestVotes(cluster, HoldSeconds + 1, 2, 2, 8, 21).Era);   // the same grant
    }

    [Fact]
    public void Response_names_the_latest_grant_that_excluded_the_node_even_after_a_restart()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(cluster, 20, session: 1, 11);
        Join(cluster, 20, session: 2, 21);
        // Unknown, because the witness may have lost its saved state.
        Assert.Equal((1UL, (ulong?)null), EpochAndLastGrantElsewhere(RequestVotes(cluster, 20, 1, 1, 4, 11, 21)));
        Assert.Equal((2UL, (ulong?)0), EpochAndLastGrantElsewhere(RequestVotes(cluster, 21, 1, 2, 5, 11)));

        // Node 2 has not been part of a grant since then.
        cluster.CloseSession(1);
        Assert.Null(cluster.RecordNodeReport(InstantAtSeconds(22), 2, 1, CreateReport(21, CreateRingId(6, 21), 2, 21), 0));
        cluster.Evaluate(InstantAtSeconds(22), out _);
        cluster.OpenSession(InstantAtSeconds(21 + HoldSeconds), 3, Hello(21));
        Assert.Null(cluster.RecordNodeReport(InstantAtSeconds(21 + HoldSeconds), 3, 1, CreateReport(21, CreateRingId(6, 21), 2, 21), 0));
        Assert.Equal(
            (3UL, (ulong?)2),
            EpochAndLastGrantElsewhere(Assert.Single(cluster.Evaluate(InstantAtSeconds(21 + HoldSeconds), out var record))));

        var restarted = new WitnessClusterState(InstantAtSeconds(0), record);
        Join(restarted, 20, session: 1, 11);
        Assert.Equal((4UL, (ulong?)3), EpochAndLastGrantElsewhere(RequestVotes(restarted, 20, 1, 1, 7, 11)));

        // After a first grant, or a grant saved by an older witness that did not record these numbers, the response names no earlier grant.
        restarted = new WitnessClusterState(
            InstantAtSeconds(0),
            new PersistedWitnessGrant(7, CreateRingId(8, 21), CreateViewMembers(21), TimeSpan.FromSeconds(HoldSeconds)));
        Join(restarted, 20, session: 1, 11);
        Join(restarted, 20, session: 2, 21);
        Assert.Null(RequestVotes(restarted, 20, 2, 1, 8, 21).LastGrantWithoutNode);
        Assert.Null(RequestVotes(restarted, 20, 1, 1, 9, 11).LastGrantWithoutNode);

        static (ulong Epoch, ulong? Elsewhere) EpochAndLastGrantElsewhere(WitnessSessionResponse response) =>
            (response.Epoch, response.LastGrantWithoutNode);
    }

    [Fact]
    public void Grant_history_ends_with_a_restart_because_the_disk_may_have_been_lost_or_rolled_back()
    {
        var first = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(first, 20, session: 1, 11);
        Assert.Null(first.RecordNodeReport(InstantAtSeconds(20), 1, 1, CreateReport(11, CreateRingId(4, 11), 2, 11), 0));
        var history = Assert.Single(first.Evaluate(InstantAtSeconds(20), out var record)).HistoryId;
        var withDisk = new WitnessClusterState(InstantAtSeconds(0), record);
        var withoutDisk = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(withDisk, 30, session: 1, 11);
        Join(withoutDisk, 30, session: 1, 11);

        Assert.DoesNotContain(RequestVotes(withDisk, 30, 1, 1, 8, 11).HistoryId, new[] { 0UL, history });
        Assert.DoesNotContain(RequestVotes(withoutDisk, 30, 1, 1, 8, 11).HistoryId, new[] { 0UL, history });
    }

    [Fact]
    public void Witness_without_saved_state_continues_above_the_epochs_that_nodes_report()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(cluster, 20, session: 1, 11);

        var response = RequestVotes(cluster, 20, 1, 1, 8, grantEpoch: 40, 11);

        Assert.Equal((VoteDecision.Granted, 41UL), (response.Verdict, response.Epoch));
    }

    [Fact]
    public void Replacement_witness_continues_above_the_grant_epoch_encoded_in_the_voting_number()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(20), 1, Hello(11)));

        Assert.Equal(
            41UL,
            RequestWithVotingNumber(cluster, 20, 1, 1, 8, votingNumber: (40UL << VotingConfiguration.GrantNumberShift) + 3, 11).Epoch);
    }

    [Fact]
    public void Implausibly_high_reported_epoch_is_ignored()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(cluster, 20, session: 1, 11);

        Assert.Equal(1UL, RequestVotes(cluster, 20, 1, 1, 8, grantEpoch: ulong.MaxValue, 11).Epoch);
    }

    [Fact]
    public void Lease_stays_valid_after_its_session_ends()
    {
        var cluster = CreateWithGrant(11);
        cluster.CloseSession(1);
        Join(cluster, 21, session: 2, 21);

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 21, 2, 1, 12, 21).Verdict);
        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, 20 + HoldSeconds - 0.1, 2, 2, 12, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 20 + HoldSeconds, 2, 3, 12, 21).Verdict);
    }

    [Theory]
    [InlineData(10, 0.55)]
    [InlineData(10, 2.2)]
    [InlineData(60, 2.2)]
    public void Lease_of_a_node_with_a_20_percent_slower_clock_expires_before_the_votes_move(double lease, double settle)
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        WitnessSessionHello HelloWithTiming(int member) =>
            Hello(member) with { Lease = TimeSpan.FromSeconds(lease), FailureDetectionTime = TimeSpan.FromSeconds(settle) };
        Assert.Null(cluster.OpenSession(InstantAtSeconds(100), 1, HelloWithTiming(11)));
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 100, 1, 1, 8, 11).Verdict);
        cluster.CloseSession(1);
        var slow = 100 + (lease * 1.2); // the node's lease has ended by its own clock

        Assert.Null(cluster.OpenSession(InstantAtSeconds(slow), 2, HelloWithTiming(21)));

        Assert.Equal(VoteDecision.Wait, RequestVotes(cluster, slow, 2, 1, 12, 21).Verdict);
    }

    [Fact]
    public void Grant_released_by_its_only_holder_is_available_immediately()
    {
        var cluster = CreateWithGrant(11);
        Join(cluster, 21, session: 2, 21);
        cluster.ReleaseGrants(InstantAtSeconds(21), 1);
        cluster.CloseSession(1);

        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 21, 2, 1, 12, 21).Verdict);
    }

    [Fact]
    public void Grant_is_persisted_before_it_is_sent_and_renewals_are_not_persisted()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(cluster, 20, session: 1, 11);
        cluster.RecordNodeReport(InstantAtSeconds(20), 1, 1, CreateReport(11, CreateRingId(8, 11), 2, 11), 0);
        Assert.Equal(VoteDecision.Granted, Assert.Single(cluster.Evaluate(InstantAtSeconds(20), out var first)).Verdict);
        cluster.RecordNodeReport(InstantAtSeconds(21), 1, 2, CreateReport(11, CreateRingId(8, 11), 2, 11), 0);
        Assert.Equal(VoteDecision.Granted, Assert.Single(cluster.Evaluate(InstantAtSeconds(21), out var second)).Verdict);

        Assert.Equal((1UL, CreateRingId(8, 11)), (first?.Epoch ?? 0, first?.Ring ?? default));
        Assert.Null(second);
    }

    [Fact]
    public void All_members_of_the_winning_ring_are_granted_not_only_the_tie_breaker_node()
    {
        // Older witnesses checked whether the requesting node itself was the tie-breaker node, and refused the other members of its ring.
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        foreach (var member in new[] { 11, 21, 31, 41 })
            Assert.Null(cluster.OpenSession(
                InstantAtSeconds(20), (ulong)member,
                Hello(member) with
                {
                    Algorithm = WitnessAlgorithm.LastManStanding,
                    TieBreaker = new WitnessTieBreaker(TieBreakerKind.List, [new NodeId(3)]),
                }));
        foreach (var report in CreateReportsForAllMembers(4, 8, [11, 21], [31, 41]))
            Assert.Null(cluster.RecordNodeReport(InstantAtSeconds(20), report.Incarnation, 1, report, 0));

        var responses = cluster.Evaluate(InstantAtSeconds(23), out _);

        Assert.Equal(
            [(31UL, VoteDecision.Granted), (41UL, VoteDecision.Granted)],
            responses.Where(response => response.Session > 30).Select(response => (response.Session, response.Verdict)));
        Assert.All(responses.Where(response => response.Session < 30), response => Assert.Equal(VoteDecision.Refused, response.Verdict));
    }

    [Fact]
    public void Nodes_may_connect_with_differing_configurations()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);

        Assert.Null(cluster.OpenSession(InstantAtSeconds(20), 1, Hello(11)));
        Assert.Null(cluster.OpenSession(InstantAtSeconds(20), 2, Hello(21) with { Digest = "other" }));
    }

    [Fact]
    public void Partition_with_an_outdated_voting_configuration_is_refused_until_it_catches_up()
    {
        var cluster = CreateWithChangedVoting(out _);
        cluster.ReleaseGrants(InstantAtSeconds(21), 1);
        cluster.CloseSession(1);

        var before = RequestWithVotingNumber(cluster, 30, 2, 1, 12, votingNumber: 4, 21);
        var after = RequestWithVotingNumber(cluster, 31, 2, 2, 12, votingNumber: 6, 21);

        // The response carries the number, so that an operator's override can use a higher one.
        Assert.Equal((VoteDecision.Refused, 5UL), (before.Verdict, before.VotingNumber));
        Assert.Contains("outdated configuration", before.Reason, StringComparison.Ordinal);
        Assert.Equal((VoteDecision.Granted, 6UL), (after.Verdict, after.VotingNumber));
    }

    [Fact]
    public void Ring_with_one_up_to_date_member_gets_the_votes_and_keeps_them_when_that_member_disconnects()
    {
        var cluster = CreateWithChangedVoting(out _);
        Assert.Equal(VoteDecision.Granted, RequestWithVotingNumber(cluster, 21, 1, 2, 12, votingNumber: 5, 11, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestWithVotingNumber(cluster, 21, 2, 1, 12, votingNumber: 4, 21, 11).Verdict);

        cluster.CloseSession(1);

        Assert.Equal(VoteDecision.Granted, RequestWithVotingNumber(cluster, 22, 2, 2, 12, votingNumber: 4, 21, 11).Verdict);
    }

    [Fact]
    public void Voting_number_is_persisted_before_it_is_sent_and_enforced_after_a_restart()
    {
        CreateWithChangedVoting(out var record);
        Assert.Equal(5UL, record?.VotingNumber);
        var cluster = new WitnessClusterState(InstantAtSeconds(0), record);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(20), 2, Hello(21)));

        Assert.Equal(VoteDecision.Refused, RequestWithVotingNumber(cluster, 20, 2, 1, 12, votingNumber: 4, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestWithVotingNumber(cluster, 21, 2, 2, 16, votingNumber: 5, 21, 11).Verdict);
    }

    [Fact]
    public void Witness_without_saved_state_learns_the_voting_number_from_reports_before_granting()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(1), 1, Hello(11)));
        Assert.Null(cluster.OpenSession(InstantAtSeconds(1), 2, Hello(21)));
        Assert.Null(
            cluster.RecordNodeReport(InstantAtSeconds(1), 1, 1, CreateReport(11, CreateRingId(8, 11), 2, 11) with { VotingNumber = 5 }, 0));
        cluster.Evaluate(InstantAtSeconds(1), out var record);
        Assert.Equal((5UL, 0), (record?.VotingNumber, record?.Members.Count));
        cluster.CloseSession(1);

        Assert.Equal(VoteDecision.Refused, RequestWithVotingNumber(cluster, HoldSeconds + 1, 2, 1, 12, votingNumber: 4, 21).Verdict);

        // The saved record names no grant holder, so after another restart the witness must again wait for unknown earlier grants to
        // expire.
        var restarted = new WitnessClusterState(InstantAtSeconds(0), record);
        Assert.Null(restarted.OpenSession(InstantAtSeconds(HoldSeconds - 1), 1, Hello(11)));
        Assert.Equal(VoteDecision.Wait, RequestWithVotingNumber(restarted, HoldSeconds - 1, 1, 1, 8, votingNumber: 5, 11).Verdict);
        Assert.Equal(VoteDecision.Granted, Assert.Single(restarted.Evaluate(InstantAtSeconds(HoldSeconds), out _)).Verdict);
    }

    [Fact]
    public void Implausibly_high_voting_number_is_ignored()
    {
        var cluster = CreateWithChangedVoting(out _);

        Assert.Equal(5UL, RequestWithVotingNumber(cluster, 21, 1, 2, 8, votingNumber: ulong.MaxValue, 11).VotingNumber);
    }

    [Fact]
    public void Witness_waits_for_the_longer_lease_and_detection_time_after_a_node_shortens_them()
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        var slow = Hello(11) with { Lease = TimeSpan.FromSeconds(60), FailureDetectionTime = TimeSpan.FromSeconds(10) };
        Assert.Null(cluster.OpenSession(InstantAtSeconds(100), 1, slow));
        Assert.Equal(TimeSpan.FromSeconds(60), RequestWithVotingNumber(cluster, 100, 1, 1, 8, votingNumber: 0, 11).Lease);

        // The node requests a shorter lease from now on. The longer lease that it was granted earlier still applies.
        Assert.Null(cluster.OpenSession(InstantAtSeconds(101), 2, Hello(11)));
        var response = RequestWithVotingNumber(cluster, 101, 2, 1, 8, votingNumber: 0, 11);
        Assert.Equal(
            (TimeSpan.FromSeconds(LeaseSeconds), ClockDrift.AddMargin(TimeSpan.FromSeconds(LeaseSeconds + 10))),
            (response.Lease, response.Hold));
        cluster.CloseSession(2);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(102), 3, Hello(21)));

        Assert.Equal(VoteDecision.Wait, RequestWithVotingNumber(cluster, 102, 3, 1, 12, votingNumber: 0, 21).Verdict);
        Assert.Equal(VoteDecision.Wait, RequestWithVotingNumber(cluster, 100 + (70 * 1.2) - 0.1, 3, 2, 12, votingNumber: 0, 21).Verdict);
        Assert.Equal(VoteDecision.Granted, RequestWithVotingNumber(cluster, 100 + (70 * 1.2), 3, 3, 12, votingNumber: 0, 21).Verdict);
    }

    [Fact]
    public void Longer_lease_is_persisted_before_it_is_granted()
    {
        var cluster = CreateWithChangedVoting(out var record);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(21), 3, Hello(11) with { Lease = TimeSpan.FromSeconds(60) }));
        Assert.Null(cluster.RecordNodeReport(
            InstantAtSeconds(21), 3, 1, CreateReport(11, CreateRingId(8, 11), 2, 11) with { VotingNumber = 5 }, 0));

        cluster.Evaluate(InstantAtSeconds(21), out var longer);

        Assert.Equal((record?.Epoch, ClockDrift.AddMargin(TimeSpan.FromSeconds(60) + SettleTime)), (longer?.Epoch, longer?.Hold));
    }

    [Theory]
    [InlineData(2UL, 1)]
    [InlineData(5UL, 3)]
    public void Differing_settings_are_resolved_by_highest_voting_number_and_then_by_newest_session(ulong session, ushort winner)
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        var highest = new WitnessTieBreaker(TieBreakerKind.Highest, []);
        (int Member, ulong Session, ulong Terms)[] nodes = [(11, 9, 4), (21, session, 5), (31, 3, 5), (41, 10, 4)];
        foreach (var node in nodes)
        {
            int[] members = node.Member < 30 ? [11, 21] : [31, 41];
            Assert.Null(cluster.OpenSession(
                InstantAtSeconds(20), node.Session,
                node.Member == 21 ? Hello(21) with { TieBreaker = highest } : Hello(node.Member)));
            Assert.Null(cluster.RecordNodeReport(
                InstantAtSeconds(20), node.Session, 1,
                CreateReport(node.Member, CreateRingId(8, members), 4, members) with { VotingNumber = node.Terms }, 0));
        }

        var responses = cluster.Evaluate(InstantAtSeconds(23), out _);

        Assert.All(responses.Where(response => response.Verdict is VoteDecision.Granted), response =>
            Assert.Equal(winner, response.Ring.Representative.Value));
        Assert.Equal(2, responses.Count(response => response.Verdict is VoteDecision.Granted));
    }

    [Fact]
    public void Out_of_order_report_or_conflicting_member_list_ends_the_session()
    {
        var cluster = CreateWithGrant(11);
        Join(cluster, 20, session: 2, 21);

        Assert.NotNull(cluster.RecordNodeReport(InstantAtSeconds(20), 1, 1, CreateReport(11, CreateRingId(8, 11), 2, 11), 0));
        Assert.NotNull(cluster.RecordNodeReport(InstantAtSeconds(20), 2, 1, CreateReport(21, CreateRingId(8, 11), 2, 11, 21), 0));
    }

    [Fact]
    public void Session_ends_after_one_lease_without_a_report()
    {
        var cluster = CreateWithGrant(11);

        cluster.Evaluate(InstantAtSeconds(20 + LeaseSeconds), out _);

        Assert.False(cluster.IsSessionCurrent(1));
    }

    private static WitnessSessionHello Hello(int member) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, "same", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.Lowest,
        TimeSpan.FromSeconds(LeaseSeconds), SettleTime)
    { LinkDownTimeout = LinkDownTime };

    /// <summary>
    /// Creates a cluster in which node 1 alone has held the votes since second 20 and has moved to voting configuration 5, which node 2
    /// (session 2) does not know.
    /// </summary>
    private static WitnessClusterState CreateWithChangedVoting(out PersistedWitnessGrant? record)
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(20), 1, Hello(11)));
        Assert.Null(cluster.OpenSession(InstantAtSeconds(20), 2, Hello(21)));
        Assert.Null(cluster.RecordNodeReport(
            InstantAtSeconds(20), 1, 1, CreateReport(11, CreateRingId(8, 11), 2, 11) with { VotingNumber = 5 }, 0));
        var response = Assert.Single(cluster.Evaluate(InstantAtSeconds(20), out record));
        Assert.Equal((VoteDecision.Granted, 5UL), (response.Verdict, response.VotingNumber));
        return cluster;
    }

    private static WitnessNodeReport CreateKeepingReport(int member, ulong ring) =>
        CreateReport(member, CreateRingId(ring, member), 2, member) with { KeepsGrant = true };

    private static void Join(WitnessClusterState cluster, double at, ulong session, int member)
    {
        Assert.Null(cluster.OpenSession(InstantAtSeconds(at), session, Hello(member)));
        cluster.Evaluate(InstantAtSeconds(at), out _);
    }

    private static WitnessSessionResponse RequestVotes(
        WitnessClusterState cluster, double at, ulong session, ulong number, ulong ring, params int[] members) =>
        RequestVotes(cluster, at, session, number, ring, 0UL, members);

    private static WitnessSessionResponse RequestVotes(
        WitnessClusterState cluster, double at, ulong session, ulong number, ulong ring, ulong grantEpoch, params int[] members) =>
        RequestVotes(cluster, at, session, number, CreateReport(members[0], CreateRingId(ring, members), 2, members), grantEpoch);

    /// <summary>Sends a report with the given voting configuration number from the first listed member, and returns the response.</summary>
    private static WitnessSessionResponse RequestWithVotingNumber(
        WitnessClusterState cluster, double at, ulong session, ulong number, ulong ring, ulong votingNumber, params int[] members)
    {
        int[] ordered = [.. members.Order()];
        return RequestVotes(
            cluster, at, session, number,
            CreateReport(members[0], CreateRingId(ring, ordered), 2, ordered) with { VotingNumber = votingNumber }, 0);
    }

    private static WitnessSessionResponse RequestVotes(
        WitnessClusterState cluster, double at, ulong session, ulong number, WitnessNodeReport report, ulong grantEpoch)
    {
        Assert.Null(cluster.RecordNodeReport(InstantAtSeconds(at), session, number, report, grantEpoch));
        return cluster.Evaluate(InstantAtSeconds(at), out _).Single(response => response.Session == session);
    }

    /// <summary>Creates a cluster in which the given member, alone and on session 1, has held the votes since second 20.</summary>
    private static WitnessClusterState CreateWithGrant(int member)
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        Join(cluster, 20, session: 1, member);
        Assert.Equal(VoteDecision.Granted, RequestVotes(cluster, 20, 1, 1, 8, member).Verdict);
        return cluster;
    }
}
