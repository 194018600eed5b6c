using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum.Tests;

/// <summary>Tests the behaviour of a cluster of quorum nodes in scripted scenarios.</summary>
public sealed class QuorumNodeTests
{
    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);
    private static readonly NodeId Three = new(3);

    /// <summary>Creates a bootstrapped cluster whose nodes have just restarted with their saved state.</summary>
    private static QuorumSimulation CreateCluster(int nodes, Func<QuorumOptions, QuorumOptions>? change = null)
    {
        var simulation = CreateFreshCluster(nodes, change);
        simulation.BootstrapAndRestart();
        return simulation;
    }

    /// <summary>Creates a cluster whose nodes start for the first time, without saved state.</summary>
    private static QuorumSimulation CreateFreshCluster(int nodes, Func<QuorumOptions, QuorumOptions>? change = null)
    {
        var voters = Enumerable.Range(1, nodes).Select(i => new Voter(new NodeId((ushort)i), 1)).ToList();
        var simulation = new QuorumSimulation(1, nodes, self => (change ?? (o => o))(new QuorumOptions { Self = self, Voters = voters }));
        foreach (var node in simulation.Nodes) simulation.Start(node);
        return simulation;
    }

    private static void FormViews(QuorumSimulation simulation, params int[][] partitions)
    {
        simulation.BeginPartition([.. partitions.Select(partition => partition.Select(id => simulation.Nodes[id - 1]).ToArray())]);
        simulation.Quiesce();
    }

    private static QuorumState State(QuorumSimulation simulation, int node) => simulation.Nodes[node - 1].Core!.State;

    private static string? RequestChange(QuorumSimulation simulation, int node, QuorumChange change)
    {
        simulation.Nodes[node - 1].RequestChange(change);
        simulation.Quiesce();
        return simulation.Nodes[node - 1].ChangeResults[(ulong)simulation.Nodes[node - 1].RequestedChangeCount];
    }

    [Fact]
    public void Quorum_reason_shows_the_vote_count_and_the_missing_nodes()
    {
        var simulation = CreateCluster(5);

        FormViews(simulation, [1, 2, 3], [4, 5]);

        Assert.Equal("3 of 5 votes, need 3; nodes 4 and 5 are missing", State(simulation, 1).Reason);
        Assert.Equal("2 of 5 votes, need 3; nodes 1, 2 and 3 are missing", State(simulation, 4).Reason);
        Assert.Equal((true, false), (State(simulation, 3).IsQuorate, State(simulation, 5).IsQuorate));
    }

    [Fact]
    public void Excluded_nodes_that_return_count_again_after_an_operator_sets_the_expected_votes()
    {
        var simulation = CreateCluster(5, options => options with { Mode = QuorumMode.LastManStanding });
        FormViews(simulation, [1, 2, 3, 4, 5]);
        FormViews(simulation, [1, 2, 3], [4, 5]);
        FormViews(simulation, [1, 2], [3], [4, 5]);
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        FormViews(simulation, [1, 3, 4, 5]);
        Assert.False(State(simulation, 1).IsQuorate);

        Assert.Null(RequestChange(simulation, 1, new QuorumChange.SetExpectedVotes(4)));

        Assert.Equal((true, 4UL), (State(simulation, 1).IsQuorate, State(simulation, 1).Votes));
    }

    [Fact]
    public void View_that_only_lost_members_decides_quorum_immediately_without_messages()
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3, 4, 5]);
        simulation.BeginPartition([[.. simulation.Nodes.Take(3)], [.. simulation.Nodes.Skip(3)]]);

        foreach (var node in simulation.Nodes) node.InstallNextRing();

        Assert.All(simulation.Nodes, node => Assert.False(node.Core!.State.IsSynchronizing));
        Assert.All(simulation.Nodes, node => Assert.Equal(node.Id.Value <= 3, node.Core!.State.IsQuorate));
        Assert.All(simulation.Nodes, node => Assert.Empty(node.CurrentRing!.Messages));
    }

    [Fact]
    public void Quorum_loss_is_reported_immediately_but_a_gain_waits_for_all_member_reports()
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3], [4], [5]);

        // Node 1 leaves its majority and joins node 4, which makes two of five votes. Node 5 joins nodes 2 and 3.
        simulation.BeginPartition(
            [[simulation.Nodes[0], simulation.Nodes[3]], [simulation.Nodes[1], simulation.Nodes[2], simulation.Nodes[4]]]);
        foreach (var node in simulation.Nodes) node.InstallNextRing();

        Assert.False(State(simulation, 1).IsQuorate);
        Assert.True(State(simulation, 1).IsSynchronizing);
        Assert.True(State(simulation, 2).IsQuorate, "with three of five votes, node 2 should stay quorate until all reports have arrived");
        Assert.False(State(simulation, 5).IsQuorate);
        simulation.Quiesce();
        Assert.Equal((false, true, true), (State(simulation, 1).IsQuorate, State(simulation, 2).IsQuorate, State(simulation, 5).IsQuorate));
    }

    [Fact]
    public void Votes_of_two_hundred_need_more_than_half_of_six_hundred()
    {
        var simulation = CreateCluster(3, o => o with { Voters = [new(One, 200), new(Two, 200), new(Three, 200)] });

        FormViews(simulation, [1], [2, 3]);

        Assert.Equal(
            (false, 200UL, 301UL, 600UL),
            (State(simulation, 1).IsQuorate, State(simulation, 1).Votes, State(simulation, 1).Needed, State(simulation, 1).Expected));
        Assert.True(State(simulation, 2).IsQuorate);
    }

    [Fact]
    public void Wait_for_all_withholds_quorum_after_startup_until_all_nodes_were_present_once()
    {
        var simulation = CreateCluster(3, o => o with { WaitForAll = true });

        FormViews(simulation, [1, 2], [3]);
        Assert.False(State(simulation, 1).IsQuorate);
        Assert.Contains("waiting for all", State(simulation, 1).Reason, StringComparison.Ordinal);

        FormViews(simulation, [1, 2, 3]);
        Assert.True(State(simulation, 1).IsQuorate);
        FormViews(simulation, [1, 2], [3]);
        Assert.True(State(simulation, 1).IsQuorate);
    }

    [Fact]
    public void With_wait_for_all_a_survivor_and_a_restarted_node_regain_quorum_without_the_third()
    {
        var simulation = CreateCluster(3, o => o with { WaitForAll = true });
        FormViews(simulation, [1, 2, 3]);
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        simulation.Stop(simulation.Nodes[2], losesDisk: false);
        FormViews(simulation, [1]);
        Assert.False(State(simulation, 1).IsQuorate);

        simulation.Start(simulation.Nodes[1]);
        FormViews(simulation, [1, 2]);

        Assert.True(State(simulation, 1).IsQuorate);
        Assert.True(State(simulation, 2).IsQuorate);
    }

    [Fact]
    public void With_wait_for_all_two_partitioned_survivors_regain_quorum_without_the_third()
    {
        var simulation = CreateCluster(3, o => o with { WaitForAll = true });
        FormViews(simulation, [1, 2, 3]);
        FormViews(simulation, [1, 2], [3]);
        FormViews(simulation, [1], [2], [3]);
        FormViews(simulation, [1, 2], [3]);

        Assert.True(State(simulation, 1).IsQuorate);
    }

    [Fact]
    public void Operator_can_cancel_wait_for_all()
    {
        var simulation = CreateCluster(3, o => o with { WaitForAll = true });
        FormViews(simulation, [1, 2], [3]);

        Assert.Null(RequestChange(simulation, 2, new QuorumChange.CancelWaitForAll()));

        Assert.True(State(simulation, 1).IsQuorate);
        Assert.False(State(simulation, 3).IsQuorate);
    }

    [Fact]
    public void In_two_node_mode_the_survivor_keeps_quorum_and_an_isolated_restarted_node_waits()
    {
        var simulation = CreateCluster(2, o => o with { Mode = QuorumMode.TwoNode, WaitForAll = true });
        simulation.ChecksForSplitBrain = false; // two-node mode is the exception documented in docs/guide/quorum.md
        FormViews(simulation, [1, 2]);
        simulation.Stop(simulation.Nodes[0], losesDisk: false);
        FormViews(simulation, [2]);
        Assert.True(State(simulation, 2).IsQuorate);

        simulation.Start(simulation.Nodes[0]);
        FormViews(simulation, [1], [2]);

        Assert.Equal((false, true), (State(simulation, 1).IsQuorate, State(simulation, 2).IsQuorate));
    }

    [Fact]
    public void Node_that_starts_alone_gains_quorum_after_the_start_wait_unless_it_has_no_saved_state()
    {
        var simulation = CreateCluster(
            2, o => o with { Mode = QuorumMode.TwoNode, WaitForAll = true, WaitForAllTimeout = TimeSpan.FromHours(1) });
        simulation.ChecksForSplitBrain = false; // two-node mode is the exception documented in docs/guide/quorum.md
        FormViews(simulation, [1, 2]);
        foreach (var node in simulation.Nodes) simulation.Stop(node, losesDisk: node.Id.Value == 2);
        foreach (var node in simulation.Nodes) simulation.Start(node);
        FormViews(simulation, [1], [2]);
        Assert.False(State(simulation, 1).IsQuorate);

        foreach (var node in simulation.Nodes) node.Core!.OnTick(node.Core.NextDeadline, node);
        simulation.Quiesce();

        Assert.Equal((true, false), (State(simulation, 1).IsQuorate, State(simulation, 2).IsQuorate));
    }

    [Fact]
    public void Last_man_standing_lowers_the_expected_votes_after_each_window_down_to_two()
    {
        var simulation = CreateCluster(5, o => o with { Mode = QuorumMode.LastManStanding });
        FormViews(simulation, [1, 2, 3, 4, 5]);
        FormViews(simulation, [1, 2, 3], [4, 5]);
        Assert.Equal(3UL, State(simulation, 1).Expected);
        FormViews(simulation, [1, 2], [3], [4, 5]);

        Assert.Equal((true, 2UL, 2UL), (State(simulation, 1).IsQuorate, State(simulation, 1).Needed, State(simulation, 1).Expected));
        FormViews(simulation, [1], [2], [3, 4, 5]);
        Assert.All(simulation.Nodes, node => Assert.False(node.Core!.State.IsQuorate));
        FormViews(simulation, [1, 2, 3, 4, 5]);
        Assert.Equal((true, 5UL), (State(simulation, 5).IsQuorate, State(simulation, 5).Expected));
    }

    [Fact]
    public void Last_man_standing_excludes_no_node_before_its_window_has_passed()
    {
        var simulation = CreateCluster(
            5, o => o with { Mode = QuorumMode.LastManStanding, LastManStandingWindow = TimeSpan.FromSeconds(90) });
        FormViews(simulation, [1, 2, 3, 4, 5]);

        FormViews(simulation, [1, 2, 3], [4, 5]);
        Assert.Equal(5UL, State(simulation, 1).Expected);   // 60 s have passed

        simulation.Quiesce();
        Assert.Equal(3UL, State(simulation, 1).Expected);   // 120 s have passed
    }

    [Fact]
    public void Excluded_nodes_do_not_gain_quorum_when_a_voting_node_joins_them()
    {
        var simulation = CreateCluster(5, o => o with { Mode = QuorumMode.LastManStanding });
        FormViews(simulation, [1, 2, 3, 4, 5]);
        FormViews(simulation, [1, 2, 3], [4, 5]);

        FormViews(simulation, [1, 2], [3, 4, 5]);

        Assert.Equal((true, false), (State(simulation, 1).IsQuorate, State(simulation, 3).IsQuorate));
        Assert.Contains("nodes 4 and 5 are present but not counted", State(simulation, 3).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Vote_change_is_committed_only_after_every_member_has_persisted_it()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        simulation.Nodes[0].RequestChange(new QuorumChange.SetVotes(Three, 3));
        simulation.Nodes[0].OrderNext();
        foreach (var node in simulation.Nodes) node.Deliver();

        foreach (var node in simulation.Nodes.Take(2)) node.CompleteWrite();
        DeliverAllMessages(simulation);
        Assert.All(simulation.Nodes, node => Assert.Equal(3UL, node.Core!.State.Expected));
        Assert.Empty(simulation.Nodes[0].ChangeResults);

        simulation.Nodes[2].CompleteWrite();
        DeliverAllMessages(simulation);
        Assert.All(simulation.Nodes, node => Assert.Equal(5UL, node.Core!.State.Expected));
        Assert.Null(simulation.Nodes[0].ChangeResults[1]);
    }

    /// <summary>Orders and delivers all pending messages, but does not complete any disk write.</summary>
    private static void DeliverAllMessages(QuorumSimulation simulation)
    {
        for (var isBusy = true; isBusy;)
        {
            isBusy = false;
            foreach (var node in simulation.Nodes) isBusy |= node.OrderNext() | node.Deliver();
        }
    }

    [Fact]
    public void Node_that_lost_its_state_does_not_create_a_second_quorate_partition()
    {
        var simulation = CreateCluster(5, o => o with { Mode = QuorumMode.LastManStanding });
        FormViews(simulation, [1, 2, 3, 4, 5]);
        FormViews(simulation, [1, 2, 3], [4, 5]);
        simulation.Stop(simulation.Nodes[2], losesDisk: true);
        simulation.Start(simulation.Nodes[2]);

        FormViews(simulation, [1, 2], [3, 4, 5]);

        Assert.Equal((true, false), (State(simulation, 1).IsQuorate, State(simulation, 4).IsQuorate));
        Assert.Contains(
            "node 3 is present but not counted (no saved cluster state)", State(simulation, 4).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void With_allow_downscale_clean_leaves_lower_the_expected_votes_to_the_configured_minimum()
    {
        var simulation = CreateCluster(5, o => o with { AllowDownscale = true, ExpectedVotes = 3 });
        FormViews(simulation, [1, 2, 3, 4, 5]);
        foreach (var leaver in new[] { 5, 4, 3 })
        {
            simulation.Nodes[leaver - 1].AnnouncedLeave = true;
            simulation.Stop(simulation.Nodes[leaver - 1], losesDisk: false);
            FormViews(simulation, [.. Enumerable.Range(1, leaver - 1)]);
            Assert.True(State(simulation, 1).IsQuorate, State(simulation, 1).Reason);
            Assert.Equal((ulong)Math.Max(leaver - 1, 3), State(simulation, 1).Expected);
        }
    }

    [Fact]
    public void With_allow_downscale_a_crash_does_not_lower_the_expected_votes()
    {
        var simulation = CreateCluster(5, o => o with { AllowDownscale = true });
        FormViews(simulation, [1, 2, 3, 4, 5]);
        simulation.Stop(simulation.Nodes[4], losesDisk: false);

        FormViews(simulation, [1, 2, 3, 4]);

        Assert.Equal(5UL, State(simulation, 1).Expected);
    }

    [Fact]
    public void Votes_set_at_runtime_apply_on_all_nodes_and_survive_a_restart()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);

        Assert.Null(RequestChange(simulation, 2, new QuorumChange.SetVotes(Three, 3)));
        foreach (var node in simulation.Nodes) simulation.Stop(node, losesDisk: false);
        foreach (var node in simulation.Nodes) simulation.Start(node);
        FormViews(simulation, [1, 2], [3]);

        Assert.Equal((false, true, 5UL), (State(simulation, 1).IsQuorate, State(simulation, 3).IsQuorate, State(simulation, 3).Expected));
    }

    [Fact]
    public void Invalid_or_harmful_vote_changes_are_refused_with_a_reason()
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3], [4, 5]);

        Assert.Contains("lower than the 3", RequestChange(simulation, 1, new QuorumChange.SetExpectedVotes(2)), StringComparison.Ordinal);
        Assert.Contains("would lose quorum", RequestChange(simulation, 1, new QuorumChange.SetExpectedVotes(7)), StringComparison.Ordinal);
        Assert.Contains("would lose quorum", RequestChange(simulation, 1, new QuorumChange.SetVotes(One, 0)), StringComparison.Ordinal);
        Assert.Contains(
            "not configured", RequestChange(simulation, 1, new QuorumChange.SetVotes(new NodeId(9), 1)), StringComparison.Ordinal);
        Assert.Contains(
            "exceed the limit", RequestChange(simulation, 1, new QuorumChange.SetVotes(One, ulong.MaxValue)), StringComparison.Ordinal);
        Assert.Contains(
            "exceed the limit", RequestChange(simulation, 1, new QuorumChange.SetExpectedVotes(ulong.MaxValue)), StringComparison.Ordinal);
        Assert.Contains(
            "cannot be changed without quorum", RequestChange(simulation, 4, new QuorumChange.SetVotes(One, 0)), StringComparison.Ordinal);
    }

    [Fact]
    public void Lowering_expected_votes_makes_a_minority_quorate_and_ends_when_the_other_nodes_return()
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3, 4, 5]);
        foreach (var lost in simulation.Nodes.Skip(2)) simulation.Stop(lost, losesDisk: false);
        FormViews(simulation, [1, 2]);
        Assert.False(State(simulation, 1).IsQuorate);

        Assert.Null(RequestChange(simulation, 1, new QuorumChange.SetExpectedVotes(2)));
        Assert.Equal((true, 2UL), (State(simulation, 2).IsQuorate, State(simulation, 2).Expected));

        foreach (var lost in simulation.Nodes.Skip(2)) simulation.Start(lost);
        FormViews(simulation, [1, 2, 3, 4, 5]);
        Assert.Equal((true, 5UL, 3UL), (State(simulation, 5).IsQuorate, State(simulation, 5).Expected, State(simulation, 5).Needed));
        FormViews(simulation, [1, 2], [3, 4, 5]);
        Assert.Equal((false, true), (State(simulation, 1).IsQuorate, State(simulation, 3).IsQuorate));
    }

    [Fact]
    public void Change_requested_with_quorum_does_not_become_an_override_after_quorum_is_lost()
    {
        var simulation = CreateCluster(5);
        FormViews(simulation, [1, 2, 3, 4, 5]);
        simulation.Nodes[0].RequestChange(new QuorumChange.SetExpectedVotes(5));
        FormViews(simulation, [1, 2], [3, 4, 5]);

        Assert.Contains("quorum was lost after this change was requested", simulation.Nodes[0].ChangeResults[1], StringComparison.Ordinal);
        Assert.False(State(simulation, 1).IsQuorate);
    }

    [Fact]
    public void Highest_expected_votes_are_remembered_across_restarts()
    {
        var simulation = CreateCluster(3, o => o with { TrackExpectedVotes = true });
        FormViews(simulation, [1, 2, 3]);

        Assert.Equal(3UL, simulation.Nodes[0].PersistedRecord!.HighestExpected);
        var smaller = new QuorumOptions { Self = One, Voters = [new(One, 1)], TrackExpectedVotes = true };
        var decision = QuorumRule.Decide(
            new QuorumInput(smaller, simulation.Nodes[0].PersistedRecord!, [new PresentNode(One, false, false, false)], false));
        Assert.Equal((false, 3UL), (decision.IsQuorate, decision.Expected));
    }

    [Fact]
    public void Configuration_reload_does_not_raise_tracked_expected_votes_to_an_earlier_peak()
    {
        var simulation = CreateCluster(3, o => o with { TrackExpectedVotes = true });
        FormViews(simulation, [1, 2, 3]);
        Assert.Null(RequestChange(simulation, 1, new QuorumChange.SetExpectedVotes(4)));
        Assert.Null(RequestChange(simulation, 1, new QuorumChange.SetVotes(One, 6)));
        Assert.Null(RequestChange(simulation, 1, new QuorumChange.SetVotes(One, 1)));
        Assert.Equal(4UL, State(simulation, 1).Expected);

        foreach (var node in simulation.Nodes)
            node.ReloadFile(
                new QuorumOptions { Self = node.Id, Voters = [new(One, 1), new(Two, 1), new(Three, 2)], TrackExpectedVotes = true });
        simulation.Quiesce();

        Assert.Equal("", simulation.Nodes[0].Core!.Configuration.WaitReason);
        Assert.Equal((4UL, 4UL), (State(simulation, 1).Votes, State(simulation, 1).Expected));
    }

    [Fact]
    public void Tracked_expected_votes_do_not_block_quorum_if_the_first_view_splits_before_bootstrap_ends()
    {
        var simulation = CreateFreshCluster(
            3, o => o with { TrackExpectedVotes = true, Voters = o.Self == Three ? [new(One, 1)] : o.Voters });
        simulation.BeginPartition([[.. simulation.Nodes]]);
        foreach (var node in simulation.Nodes) node.InstallNextRing();
        while (simulation.Nodes.Any(static node => node.OrderNext() || node.Deliver())) { }   // no disk write has completed yet
        Assert.True(State(simulation, 1).IsQuorate);

        FormViews(simulation, [1, 2], [3]);

        Assert.True(State(simulation, 1).IsQuorate, State(simulation, 1).Reason);
        Assert.Equal(3UL, simulation.Nodes[0].PersistedRecord!.HighestExpected);   // recorded, because the node was in a primary view
    }

    [Fact]
    public void Pending_change_does_not_restore_quorum_after_the_witness_votes_are_lost()
    {
        var simulation = CreateCluster(2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1], [2]);
        var node = simulation.Nodes[0];
        node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(State(simulation, 1).View!.Id.Ring, true, 2, "chosen"), node);
        simulation.Quiesce();
        Assert.True(State(simulation, 1).IsQuorate);

        node.RequestChange(new QuorumChange.SetVotes(One, 3));
        while (node.OrderNext() | node.Deliver()) { }   // the change is pending and not persisted yet
        node.Core.OnWitnessResponse(simulation.Now, null, node);
        while (node.OrderNext() | node.Deliver()) { }
        Assert.False(State(simulation, 1).IsQuorate);
        simulation.Quiesce();

        Assert.False(State(simulation, 1).IsQuorate, State(simulation, 1).Reason);
    }

    [Fact]
    public void Grant_from_a_replaced_witness_does_not_count_for_the_new_witness()
    {
        var simulation = CreateCluster(
            2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "a:1" });
        FormViews(simulation, [1, 2]);
        void Grant()
        {
            simulation.Nodes[0].Core!.OnWitnessResponse(
                simulation.Now, new WitnessResponse(State(simulation, 1).View!.Id.Ring, true, 2, "chosen"), simulation.Nodes[0]);
            simulation.Quiesce();
        }

        Grant();
        Assert.Equal(3UL, State(simulation, 1).Votes);

        foreach (var node in simulation.Nodes)
        {
            var activeOptions = node.Core!.Configuration.Active.Options;
            node.Core.OnConfigFileReloaded(simulation.Now, new VoterSet(activeOptions with { WitnessName = "b:1" }, ""), "", node);
        }

        simulation.Quiesce();
        Assert.Equal(("b:1", 2UL), (simulation.Nodes[0].Core!.Configuration.Active.Options.WitnessName, State(simulation, 1).Votes));

        simulation.Nodes[0].Core!.OnWitnessResponse(simulation.Now, null, simulation.Nodes[0]);   // the session with the old witness ends
        Grant();
        Assert.Equal(3UL, State(simulation, 1).Votes);
    }

    [Fact]
    public void Independent_changes_in_different_partitions_get_different_voting_numbers()
    {
        var simulation = CreateCluster(2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1], [2]);
        foreach (var (node, grant) in new[] { (simulation.Nodes[0], 2UL), (simulation.Nodes[1], 3UL) })
        {
            node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(node.Core.State.View!.Id.Ring, true, grant, "chosen"), node);
            while (node.OrderNext() | node.Deliver() | node.CompleteWrite()) { }
            node.RequestChange(new QuorumChange.SetVotes(node.Id, 3));
            while (node.OrderNext() | node.Deliver() | node.CompleteWrite()) { }   // the witness never learns of the change
            node.Core.OnWitnessResponse(simulation.Now, null, node);
            while (node.OrderNext() | node.Deliver() | node.CompleteWrite()) { }
        }

        Assert.NotEqual(simulation.Nodes[0].PersistedRecord!.Pending[^1].Number, simulation.Nodes[1].PersistedRecord!.Pending[^1].Number);
    }

    [Fact]
    public void Change_that_relies_on_the_witness_commits_once_the_witness_has_persisted_its_number()
    {
        var simulation = CreateCluster(2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1], [2]);
        var node = simulation.Nodes[0];
        node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(node.Core.State.View!.Id.Ring, true, 2, "chosen"), node);
        simulation.Quiesce();
        node.RequestChange(new QuorumChange.SetVotes(node.Id, 3));
        simulation.Quiesce();
        var number = Assert.Single(node.PersistedRecord!.Pending).Number;

        node.Core.OnWitnessVotingNumber(number - 1, node);
        simulation.Quiesce();
        Assert.Single(node.PersistedRecord!.Pending);

        node.Core.OnWitnessVotingNumber(number, node);
        simulation.Quiesce();
        Assert.Empty(node.PersistedRecord!.Pending);
        Assert.Equal(number, node.PersistedRecord.Voting.Number);
    }

    [Fact]
    public void Witness_votes_count_only_while_a_member_holds_a_grant_for_the_current_ring()
    {
        var simulation = CreateCluster(2, o => o with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 });
        FormViews(simulation, [1], [2]);
        var (node, ring) = (simulation.Nodes[0], simulation.Nodes[0].CurrentRing!.Id);

        node.Core!.OnWitnessResponse(simulation.Now, new WitnessResponse(RingId.None, true, 1, "of another ring"), node);
        simulation.Quiesce();
        Assert.False(State(simulation, 1).IsQuorate);
        node.Core.OnWitnessResponse(simulation.Now, new WitnessResponse(ring, true, 2, "chosen"), node);
        simulation.Quiesce();
        Assert.Equal((true, true, 2UL), (State(simulation, 1).IsQuorate, State(simulation, 1).WitnessGranted, State(simulation, 1).Votes));
        node.Core.OnWitnessResponse(simulation.Now, null, node);
        simulation.Quiesce();
        Assert.False(State(simulation, 1).IsQuorate);
        Assert.Contains("witness's votes (1) are not granted", State(simulation, 1).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public void Malformed_messages_are_counted_and_change_nothing()
    {
        var simulation = CreateCluster(1);
        FormViews(simulation, [1]);
        var (node, random) = (simulation.Nodes[0], new Random(7));
        var before = State(simulation, 1);
        var ring = node.CurrentRing!.Id;

        for (var i = 0; i < 20_000; i++)
        {
            var payload = new byte[random.Next(90)];
            random.NextBytes(payload);
            if (payload.Length > 0) payload[0] = (byte)random.Next(6);
            if (payload.Length > 2 && random.Next(2) == 0) BitConverter.TryWriteBytes(payload.AsSpan(1), ring.Representative.Value);
            node.Core!.OnMessage(simulation.Now, new Delivery(ring, new Seq(1), 0, One, 1, 0, DeliveryLevel.Agreed, 1), payload, node);
        }

        Assert.True(node.Core!.MalformedCount > 10_000);
        Assert.Equal(before.Reason, State(simulation, 1).Reason);
    }

    [Fact]
    public void Nodes_without_saved_state_wait_for_all_nodes_unless_an_operator_cancels_the_wait()
    {
        var simulation = CreateFreshCluster(3);

        FormViews(simulation, [1, 2], [3]);
        Assert.Equal(
            "first start (no saved cluster state): waiting for all nodes, 2 of 3 present; node 3 is missing",
            State(simulation, 1).Reason);
        Assert.Contains("no-record", State(simulation, 1).Conditions.ToKeywords());

        Assert.Null(RequestChange(simulation, 2, new QuorumChange.CancelWaitForAll()));
        Assert.True(State(simulation, 1).IsQuorate);
        Assert.False(State(simulation, 3).IsQuorate);
    }

    [Fact]
    public void Node_without_saved_state_counts_once_it_has_joined_a_quorate_partition()
    {
        var simulation = CreateCluster(3);
        FormViews(simulation, [1, 2, 3]);
        simulation.Stop(simulation.Nodes[2], losesDisk: true);
        FormViews(simulation, [1, 2]);
        simulation.Start(simulation.Nodes[2]);
        FormViews(simulation, [1, 2, 3]);

        FormViews(simulation, [1], [2, 3]);

        Assert.True(State(simulation, 3).IsQuorate);
    }

    [Fact]
    public void One_node_grows_to_three_while_it_stays_quorate()
    {
        Voter[] all = [new(One, 1), new(Two, 1), new(Three, 1)];
        Voter[] first = [new(One, 1)];
        var simulation = new QuorumSimulation(1, 3, self => new QuorumOptions { Self = self, Voters = self == One ? first : all });
        simulation.Start(simulation.Nodes[0]);
        FormViews(simulation, [1]);
        simulation.Start(simulation.Nodes[1]);
        simulation.Start(simulation.Nodes[2]);
        FormViews(simulation, [1], [2, 3]);
        Assert.Equal((true, false), (State(simulation, 1).IsQuorate, State(simulation, 2).IsQuorate));

        // Node 1 can form a view with the new nodes only after it has read the new file.
        simulation.Nodes[0].ReloadFile(new QuorumOptions { Self = One, Voters = all });
        simulation.Quiesce();
        var configuration = simulation.Nodes[0].Core!.Configuration;
        Assert.Equal((1, 1), (configuration.Active.Options.Voters.Count, configuration.Upcoming.Count));
        Assert.Equal(
            "all members have the same new configuration file, but they would not have quorum under it: 1 of 3 votes, need 2; "
            + "nodes 2 and 3 are missing",
            configuration.WaitReason);

        FormViews(simulation, [1, 2, 3]);
        Assert.All(
            simulation.Nodes,
            node => Assert.Equal(
                (true, 3, ""),
                (node.Core!.State.IsQuorate, node.Core.Configuration.Active.Options.Voters.Count, node.Core.Configuration.WaitReason)));
        FormViews(simulation, [1], [2, 3]);
        Assert.Equal((false, true), (State(simulation, 1).IsQuorate, State(simulation, 2).IsQuorate));
    }

    [Fact]
    public void Quorum_record_round_trips_and_rejects_other_lengths_except_the_older_format()
    {
        var voterSet = new VoterSet(new QuorumOptions { Self = default, Voters = [new(One, 1), new(Two, 1)] }, "the file");
        var voting = new VotingConfiguration(3, [new(One, 5), new(Three, 0)], [Two], 7, [One, Three]) { VoterSet = voterSet };
        var record = new QuorumRecord(9, [One, Two], voting, [voting with { Number = 4, Excluded = [] }], 11);
        var bytes = record.Encode();

        Assert.Equal(bytes, QuorumRecord.Decode(bytes)!.Encode());
        Assert.Equal(voterSet, QuorumRecord.Decode(bytes)!.Voting.VoterSet);
        var decodableLengths = Enumerable.Range(0, bytes.Length).Where(length => QuorumRecord.Decode(bytes.AsSpan(0, length)) is not null);
        // The only valid prefix is the older format, which has no voter set.
        Assert.Null(QuorumRecord.Decode(bytes.AsSpan(0, Assert.Single(decodableLengths)))!.Voting.VoterSet);
        Assert.Null(QuorumRecord.Decode([.. bytes, 0]));
    }
}
