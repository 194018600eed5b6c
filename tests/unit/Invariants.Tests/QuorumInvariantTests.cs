using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Xunit;

namespace Membership.Invariants.Tests;

/// <summary>Tests the quorum invariants I29 to I32 with small valid and invalid histories.</summary>
public sealed class QuorumInvariantTests
{
    private readonly HistoryChecker _checker = new();
    private readonly int[] _incarnations;

    public QuorumInvariantTests()
    {
        _incarnations = [.. Enumerable.Range(1, 5).Select(node => _checker.AddIncarnation(Member(node)))];
    }

    private static ViewMember Member(int node) => new(new NodeId((ushort)node), (ulong)node);

    private void ReportQuorum(int node, ulong ring, bool isQuorate, string reason, params int[] members)
    {
        var view = new View(ViewId.Regular(new RingId(new NodeId(1), ring, 1)), [.. members.Select(Member)], null, [], []);
        _checker.RecordQuorumState(
            _incarnations[node - 1], (long)ring, new QuorumState(view, isQuorate, 3, 3, 5, reason, [], 1, false, false, default));
    }

    private string[] ViolatedInvariants => [.. _checker.Violations.Select(violation => violation.Id).Distinct()];

    [Fact]
    public void I29_detects_two_disjoint_quorate_partitions()
    {
        ReportQuorum(1, 4, true, "majority", 1, 2, 3);
        ReportQuorum(2, 8, true, "majority", 2, 4, 5);
        Assert.Empty(ViolatedInvariants);

        ReportQuorum(4, 9, true, "a second side", 4, 5);
        Assert.Equal(["I29"], ViolatedInvariants);
    }

    [Fact]
    public void I29_ignores_nodes_that_crashed_or_lost_quorum()
    {
        ReportQuorum(1, 4, true, "majority", 1, 2, 3);
        ReportQuorum(2, 5, true, "majority", 1, 2, 3, 4);
        _checker.RecordCrash(_incarnations[0], 6);
        ReportQuorum(2, 7, false, "lost", 2);

        ReportQuorum(4, 9, true, "majority", 3, 4, 5);

        Assert.Empty(ViolatedInvariants);
    }

    [Fact]
    public void I30_detects_a_primary_view_disjoint_from_the_previous_one()
    {
        ReportQuorum(1, 4, true, "majority", 1, 2, 3);
        ReportQuorum(1, 5, false, "lost", 1);

        ReportQuorum(4, 9, true, "from nowhere", 4, 5);

        Assert.Equal(["I30"], ViolatedInvariants);
    }

    [Fact]
    public void I32_detects_ring_members_that_report_different_quorum_states()
    {
        ReportQuorum(1, 4, true, "3 of 5", 1, 2, 3);
        ReportQuorum(2, 4, true, "3 of 5", 1, 2, 3);
        Assert.Empty(ViolatedInvariants);

        ReportQuorum(3, 4, true, "4 of 5", 1, 2, 3);

        Assert.Equal(["I32"], ViolatedInvariants);
    }

    private static View ViewOf(ulong ring, params int[] members) =>
        new(ViewId.Regular(new RingId(new NodeId(1), ring, 1)), [.. members.Select(Member)], null, [], []);

    private void ReportExclusiveInterval(int node, long at, View view, long from, long until) =>
        _checker.RecordExclusiveInterval(_incarnations[node - 1], at, view, from, until);

    [Fact]
    public void I31_accepts_a_partition_that_waits_for_earlier_leases_to_expire()
    {
        var (old, next) = (ViewOf(4, 1, 2, 3, 4, 5), ViewOf(8, 1, 2, 3));
        ReportExclusiveInterval(5, 100, old, 50, 200);
        ReportExclusiveInterval(5, 150, old, 50, 250);
        ReportExclusiveInterval(1, 160, old, 50, 260);

        ReportExclusiveInterval(2, 240, next, 260, 400);
        ReportExclusiveInterval(1, 300, next, 260, 450);

        Assert.Empty(ViolatedInvariants);
        Assert.Equal(4, _checker.ExclusiveIntervalCount);
    }

    [Fact]
    public void I31_detects_an_excluded_node_whose_lease_overlaps_the_new_view()
    {
        ReportExclusiveInterval(5, 100, ViewOf(4, 1, 2, 3, 4, 5), 50, 200);

        ReportExclusiveInterval(2, 150, ViewOf(8, 1, 2, 3), 199, 400);

        Assert.Equal(["I31"], ViolatedInvariants);
    }

    [Fact]
    public void I31_detects_an_old_lease_renewed_into_the_exclusive_interval_of_the_new_view()
    {
        var old = ViewOf(4, 1, 2, 3, 4, 5);
        ReportExclusiveInterval(5, 100, old, 50, 200);
        ReportExclusiveInterval(2, 150, ViewOf(8, 1, 2, 3), 200, 400);
        Assert.Empty(ViolatedInvariants);

        ReportExclusiveInterval(5, 190, old, 50, 201);

        Assert.Equal(["I31"], ViolatedInvariants);
    }

    [Fact]
    public void I31_detects_a_joining_node_that_acts_before_leases_of_the_old_view_expire()
    {
        var (old, next) = (ViewOf(4, 1, 2, 3), ViewOf(8, 1, 2, 3, 4));
        ReportExclusiveInterval(1, 100, old, 50, 200);
        ReportExclusiveInterval(2, 110, next, 50, 300);
        Assert.Empty(ViolatedInvariants);

        ReportExclusiveInterval(4, 120, next, 120, 300);

        Assert.Equal(["I31"], ViolatedInvariants);
    }

    [Fact]
    public void I31_keeps_the_lease_of_a_crashed_node_valid_until_it_expires()
    {
        ReportExclusiveInterval(5, 100, ViewOf(4, 1, 2, 3, 4, 5), 50, 200);
        _checker.RecordCrash(_incarnations[4], 110);

        ReportExclusiveInterval(2, 150, ViewOf(8, 1, 2, 3), 160, 400);

        Assert.Equal(["I31"], ViolatedInvariants);
    }
}
