using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum.Tests;

/// <summary>
/// Tests the period in which the members of a primary view may act exclusively, because no node outside the view can still hold a lease
/// (I31).
/// </summary>
public sealed class LeaseTests
{
    private static readonly TimeSpan Lease = TimeSpan.FromMilliseconds(2200);
    private static readonly TimeSpan ExclusiveDelay = Lease + (Lease / QuorumOptions.ClockDriftDivisor);

    private static QuorumSimulation CreateCluster(int nodes, Func<QuorumOptions, QuorumOptions>? change = null)
    {
        var voters = Enumerable.Range(1, nodes).Select(i => new Voter(new NodeId((ushort)i), 1)).ToList();
        var simulation = new QuorumSimulation(
            1, nodes, self => (change ?? (o => o))(new QuorumOptions { Self = self, Voters = voters, LeaseDuration = Lease }));
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.BootstrapAndRestart();
        return simulation;
    }

    /// <summary>Partitions the nodes into these views and returns the time at which their quorum states were decided.</summary>
    private static Instant FormViews(QuorumSimulation simulation, params int[][] partitions)
    {
        simulation.BeginPartition([.. partitions.Select(partition => partition.Select(id => simulation.Nodes[id - 1]).ToArray())]);
        var at = simulation.Now;
        simulation.Quiesce();
        return at;
    }

    private static QuorumLease? LeaseOf(QuorumSimulation simulation, int node) => simulation.Nodes[node - 1].Core!.State.Lease;

    private static void ConfirmRing(QuorumSimulation simulation, int node, Instant since)
    {
        var running = simulation.Nodes[node - 1];
        running.Core!.OnRingConfirmed(running.CurrentRing!.Id, since);
    }

    [Fact]
    public void New_primary_view_is_exclusive_one_lease_plus_the_drift_margin_after_gaining_quorum()
    {
        var simulation = CreateCluster(5);
        var at = FormViews(simulation, [1, 2, 3], [4, 5]);

        Assert.All(Enumerable.Range(1, 3), node => Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, node)!.ExclusiveFrom));
        Assert.Null(LeaseOf(simulation, 4));
    }

    [Fact]
    public void View_with_all_nodes_also_waits_for_earlier_leases_before_it_is_exclusive()
    {
        var simulation = CreateCluster(3);
        var at = FormViews(simulation, [1, 2, 3]);

        Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, 1)!.ExclusiveFrom);
    }

    [Fact]
    public void Lease_ends_one_lease_period_after_the_returned_token_was_forwarded()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        Assert.Equal(default, LeaseOf(simulation, 1)!.QuorateUntil);

        ConfirmRing(simulation, 1, simulation.Now);

        Assert.Equal(simulation.Now + Lease, LeaseOf(simulation, 1)!.QuorateUntil);
    }

    [Fact]
    public void Confirmation_from_another_ring_does_not_renew_the_lease()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        ConfirmRing(simulation, 1, simulation.Now);
        var lease = LeaseOf(simulation, 1)!;
        var before = lease.QuorateUntil;

        simulation.Nodes[0].Core!.OnRingConfirmed(new RingId(new NodeId(2), 99, 9), simulation.Now + TimeSpan.FromSeconds(1));

        Assert.Equal(before, lease.QuorateUntil);
    }

    [Fact]
    public void Confirmation_during_ring_formation_starts_the_lease_once_the_view_is_quorate()
    {
        var simulation = CreateCluster(3);
        simulation.BeginPartition([[.. simulation.Nodes]]);
        foreach (var node in simulation.Nodes) node.Core!.OnRingConfirmed(node.PendingTransition!.Log.Id, simulation.Now);
        var at = simulation.Now;

        simulation.Quiesce();

        Assert.Equal(at + Lease, LeaseOf(simulation, 2)!.QuorateUntil);
    }

    [Fact]
    public void When_a_primary_view_only_grows_just_the_joining_node_waits_for_exclusivity()
    {
        var simulation = CreateCluster(5);
        var first = FormViews(simulation, [1, 2, 3], [4], [5]);

        var second = FormViews(simulation, [1, 2, 3, 4], [5]);

        Assert.All(Enumerable.Range(1, 3), node => Assert.Equal(first + ExclusiveDelay, LeaseOf(simulation, node)!.ExclusiveFrom));
        Assert.Equal(second + ExclusiveDelay, LeaseOf(simulation, 4)!.ExclusiveFrom);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void All_members_wait_again_for_exclusivity_when_a_member_leaves_even_cleanly(bool leftCleanly)
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3, 4, 5]);
        simulation.Nodes[4].AnnouncedLeave = leftCleanly;

        var at = FormViews(simulation, [1, 2, 3, 4], [5]);

        Assert.All(Enumerable.Range(1, 4), node => Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, node)!.ExclusiveFrom));
    }

    [Fact]
    public void Lease_of_a_view_is_not_renewed_after_that_view_ends()
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3, 4, 5]);
        ConfirmRing(simulation, 1, simulation.Now);
        var old = LeaseOf(simulation, 1)!;
        var before = old.QuorateUntil;

        FormViews(simulation, [1, 2, 3], [4, 5]);
        ConfirmRing(simulation, 1, simulation.Now);

        Assert.Equal(before, old.QuorateUntil);
        Assert.Null(LeaseOf(simulation, 5));
    }

    [Fact]
    public void Non_quorate_view_between_two_primary_views_restarts_the_wait_for_exclusivity()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2], [3]);
        FormViews(simulation, [1], [2], [3]);

        var at = FormViews(simulation, [1, 2], [3]);

        Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, 1)!.ExclusiveFrom);
    }

    [Fact]
    public void Isolated_node_in_two_node_mode_is_quorate_but_never_exclusive()
    {
        var simulation = CreateCluster(2, o => o with { Mode = QuorumMode.TwoNode });
        simulation.ChecksForSplitBrain = false; // in two-node mode a partition leaves both nodes quorate, as documented
        FormViews(simulation, [1, 2]);
        Assert.NotNull(LeaseOf(simulation, 1));

        FormViews(simulation, [1], [2]);

        Assert.True(simulation.Nodes[0].Core!.State.IsQuorate);
        Assert.Null(LeaseOf(simulation, 1));
    }

    [Fact]
    public void Regaining_quorum_within_one_view_restarts_the_wait_for_exclusivity()
    {
        var simulation = CreateCluster(2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1], [2]);
        var node = simulation.Nodes[0];
        node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(node.CurrentRing!.Id, true, 1, "chosen"), node);
        simulation.Quiesce();
        var first = LeaseOf(simulation, 1)!;
        node.Core.OnWitnessResponse(simulation.Now, null, node);
        simulation.Quiesce();
        Assert.Null(LeaseOf(simulation, 1));

        var at = simulation.Now;
        node.Core.OnWitnessResponse(simulation.Now, new WitnessResponse(node.CurrentRing.Id, true, 2, "chosen again"), node);
        simulation.Quiesce();

        Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, 1)!.ExclusiveFrom);
        Assert.True(first.ExclusiveFrom < LeaseOf(simulation, 1)!.ExclusiveFrom);
    }

    [Fact]
    public void Partition_that_relies_on_the_witness_counts_its_last_promise_to_an_absent_node()
    {
        var simulation = CreateCluster(2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1], [2]);
        var (node, grantedAt, age) = (simulation.Nodes[0], simulation.Now + TimeSpan.FromSeconds(1), TimeSpan.FromMilliseconds(100));

        node.Core!.OnWitnessResponse(
            grantedAt, new WitnessResponse(node.CurrentRing!.Id, true, 1, "chosen") { LastPromiseOutsideRingAge = age }, node);
        simulation.Quiesce();

        Assert.Equal(grantedAt + -age, node.Core.State.LastPromiseOutsideView);
    }

    [Fact]
    public void Partition_that_relied_on_the_witness_waits_again_if_an_absent_node_may_have_had_its_votes()
    {
        var simulation = CreateCluster(4, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1, 2], [3, 4]);
        var node = simulation.Nodes[0];
        node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(node.CurrentRing!.Id, true, 1, "chosen"), node);
        simulation.Quiesce();
        Assert.NotNull(LeaseOf(simulation, 1));

        var at = FormViews(simulation, [1, 2, 3], [4]);

        Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, 1)!.ExclusiveFrom);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void Node_reforms_the_ring_if_its_withdrawal_of_the_witness_votes_is_not_delivered_in_time(
        bool isWithdrawalDelivered, int expectedReforms)
    {
        var simulation = CreateCluster(4, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1, 2], [3, 4]);
        var node = simulation.Nodes[0];
        node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(node.CurrentRing!.Id, true, 1, "chosen"), node);
        simulation.Quiesce();

        node.Core.OnWitnessResponse(simulation.Now, null, node);
        while (isWithdrawalDelivered && simulation.Nodes.Any(static each => each.OrderNext() | each.Deliver()))
        {
            // Delivers the withdrawal without advancing time.
        }

        node.Core.OnTick(simulation.Now + TimeSpan.FromMinutes(1), node);

        Assert.Equal((expectedReforms, !isWithdrawalDelivered), (node.RingReformCount, simulation.Nodes[1].Core!.State.IsQuorate));
    }

    [Fact]
    public void After_shortening_the_lease_a_new_primary_view_uses_the_old_lease_until_it_has_expired()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        var shorter = TimeSpan.FromMilliseconds(550);
        foreach (var node in simulation.Nodes)
            node.ReloadFile(new QuorumOptions
            {
                Self = node.Id,
                Voters = [.. simulation.Nodes.Select(each => new Voter(each.Id, 1))],
                LeaseDuration = shorter,
            });
        while (simulation.Nodes.Any(node => node.Core!.Configuration.Active.Options.LeaseDuration != shorter))
        {
            foreach (var node in simulation.Nodes) _ = node.OrderNext() | node.CompleteWrite() | node.Deliver();
        }

        // Node 3 may have been partitioned before it learned of the change, and then still uses the longer lease.
        var at = FormViews(simulation, [1, 2], [3]);
        Assert.Equal(at + ExclusiveDelay, LeaseOf(simulation, 1)!.ExclusiveFrom);

        at = FormViews(simulation, [1, 2, 3]);   // the simulated time between two views is longer than any lease
        Assert.Equal(at + shorter + (shorter / QuorumOptions.ClockDriftDivisor), LeaseOf(simulation, 3)!.ExclusiveFrom);
    }

    [Fact]
    public void Longer_lease_is_reported_immediately_without_a_quorum_state_change()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        var (changesBefore, longer) = (simulation.Nodes[0].StateChangeCount, Lease * 3);
        foreach (var node in simulation.Nodes)
            node.ReloadFile(new QuorumOptions
            {
                Self = node.Id,
                Voters = [.. simulation.Nodes.Select(each => new Voter(each.Id, 1))],
                LeaseDuration = longer,
            });
        while (simulation.Nodes.Any(node => node.Core!.Configuration.Active.Options.LeaseDuration != longer))
        {
            foreach (var node in simulation.Nodes) _ = node.OrderNext() | node.CompleteWrite() | node.Deliver();
        }

        Assert.All(simulation.Nodes, node => Assert.Equal(longer, node.LongestLeases.Lease));
        Assert.All(simulation.Nodes, node => Assert.Equal(changesBefore, node.StateChangeCount));
    }

    [Fact]
    public void While_a_lease_change_is_pending_the_holder_uses_the_shorter_lease()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        var shorter = TimeSpan.FromMilliseconds(550);
        foreach (var node in simulation.Nodes)
            node.ReloadFile(new QuorumOptions
            {
                Self = node.Id,
                Voters = [.. simulation.Nodes.Select(each => new Voter(each.Id, 1))],
                LeaseDuration = shorter,
            });
        foreach (var node in simulation.Nodes) node.OrderNext();
        while (simulation.Nodes.Any(node => node.Deliver())) continue;

        Assert.All(simulation.Nodes, node => Assert.Equal(Lease, node.Core!.Configuration.Active.Options.LeaseDuration));
        var since = simulation.Now + TimeSpan.FromSeconds(10);
        ConfirmRing(simulation, 1, since);
        Assert.Equal(since + shorter, LeaseOf(simulation, 1)!.QuorateUntil);
    }
}
