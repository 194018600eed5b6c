using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests what a partition remembers about absent nodes that could have been quorate on their own since it last saw them.</summary>
public sealed class AbsentNodesTests
{
    private static readonly QuorumOptions TwoNodeOptions = CreateOptions(1, 2) with { Mode = QuorumMode.TwoNode };
    private static readonly QuorumOptions OptionsWithWitness =
        CreateOptions(1, 2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" };

    [Fact]
    public void Node_partitioned_in_two_node_mode_is_remembered_after_the_others_leave_that_mode()
    {
        var simulation = LeaveTwoNodeModeWhilePartitioned();
        Assert.True(State(simulation, 2).IsQuorate);
        Assert.All(
            [1, 3],
            node => Assert.Equal(
                (true, "2", null),
                (State(simulation, node).IsQuorate, NodesQuorateAlone(simulation, node), State(simulation, node).Lease)));

        // The absent node is recorded on the members' disks, and any node that joins them learns of it.
        simulation.Stop(simulation.Nodes[0], losesDisk: false);
        simulation.Start(simulation.Nodes[0]);
        simulation.FormViews([1, 3], [2]);
        Assert.Equal("2", NodesQuorateAlone(simulation, 1));
        simulation.Stop(simulation.Nodes[2], losesDisk: true);
        simulation.Start(simulation.Nodes[2]);
        simulation.FormViews([1], [2], [3]);
        simulation.FormViews([1, 3], [2]);
        Assert.Equal("2", NodesQuorateAlone(simulation, 3));
    }

    [Fact]
    public void Absent_node_is_forgotten_once_it_has_persisted_the_new_voting_configuration()
    {
        var simulation = LeaveTwoNodeModeWhilePartitioned();
        simulation.Nodes[1].ReloadFile(CreateOptions(1, 2, 3) with { Self = new(2) });
        simulation.FormViews([1, 2, 3]);
        Assert.Equal("", NodesQuorateAlone(simulation, 1));
        Assert.NotNull(State(simulation, 1).Lease);

        simulation.FormViews([1, 3], [2]);
        Assert.Equal((true, ""), (State(simulation, 1).IsQuorate, NodesQuorateAlone(simulation, 1)));
        Assert.NotNull(State(simulation, 1).Lease);
        Assert.False(State(simulation, 2).IsQuorate);
    }

    [Fact]
    public void Absent_node_is_remembered_if_it_rejoined_without_persisting_the_new_configuration()
    {
        var simulation = LeaveTwoNodeModeWhilePartitioned();
        simulation.BeginPartition([[.. simulation.Nodes]]);
        foreach (var node in simulation.Nodes) node.InstallNextRing();
        while (simulation.Nodes.Any(static node => node.OrderNext() | node.Deliver()))
        {
            // Nodes 1 and 3 complete their disk writes, but node 2 does not.
            while (simulation.Nodes[0].CompleteWrite() | simulation.Nodes[2].CompleteWrite()) { }
        }

        Assert.True(State(simulation, 1).IsQuorate);
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        simulation.Start(simulation.Nodes[1]);
        simulation.FormViews([1, 3], [2]);
        Assert.Equal((true, "2"), (State(simulation, 2).IsQuorate, NodesQuorateAlone(simulation, 1)));
    }

    [Fact]
    public void Absent_node_is_forgotten_only_when_it_is_confirmed_permanently_down()
    {
        var simulation = LeaveTwoNodeModeWhilePartitioned();
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        // A non-permanent confirmation, which ends if node 2 is powered on in the other partition.
        simulation.Nodes[0].Core!.OnConfirmedDown([new(2)], [], simulation.Nodes[0]);
        simulation.Quiesce();
        Assert.All([1, 3], node => Assert.Equal("2", NodesQuorateAlone(simulation, node)));

        simulation.Nodes[0].Core!.OnConfirmedDown([new(2)], [new(2)], simulation.Nodes[0]);
        simulation.Quiesce();

        Assert.All([1, 3], node => Assert.Equal("", NodesQuorateAlone(simulation, node)));
        Assert.NotNull(State(simulation, 1).Lease);
    }

    [Fact]
    public void Primary_view_that_shares_only_the_witness_with_its_predecessor_lists_unaccounted_nodes()
    {
        var simulation = CreateWitnessedPair();
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        simulation.FormViews([1]);
        simulation.GrantWitnessVotes(1, 2, lastGrantElsewhere: 0);
        Assert.Equal("", UnaccountedNodes(simulation, 1));   // an ordinary node failure leaves no node unaccounted for

        simulation.Stop(simulation.Nodes[0], losesDisk: false);
        simulation.Start(simulation.Nodes[1]);
        simulation.FormViews([2]);
        simulation.GrantWitnessVotes(2, 3, lastGrantElsewhere: 2);
        Assert.Equal((true, "1"), (State(simulation, 2).IsQuorate, UnaccountedNodes(simulation, 2)));

        // Node 2 still knows this after a restart, although the witness reports no newer grant elsewhere.
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        simulation.Start(simulation.Nodes[1]);
        simulation.FormViews([2]);
        simulation.GrantWitnessVotes(2, 4, lastGrantElsewhere: 2);
        Assert.Equal((true, "1"), (State(simulation, 2).IsQuorate, UnaccountedNodes(simulation, 2)));

        simulation.Start(simulation.Nodes[0]);
        simulation.FormViews([1, 2]);
        Assert.Equal("", UnaccountedNodes(simulation, 2));
        simulation.FormViews([1], [2]);
        simulation.GrantWitnessVotes(1, 5, lastGrantElsewhere: 4);
        // Node 1 has shared a view with node 2 since that grant.
        Assert.Equal((true, ""), (State(simulation, 1).IsQuorate, UnaccountedNodes(simulation, 1)));
    }

    [Fact]
    public void Without_witness_grant_history_an_absent_node_is_unaccounted_for_until_confirmed_down()
    {
        var simulation = CreateWitnessedPair();
        simulation.Stop(simulation.Nodes[1], losesDisk: false);
        simulation.FormViews([1]);
        simulation.GrantWitnessVotes(1, 2);
        Assert.Equal((true, "2"), (State(simulation, 1).IsQuorate, UnaccountedNodes(simulation, 1)));

        simulation.Nodes[0].Core!.OnConfirmedDown([new(2)], [], simulation.Nodes[0]);
        simulation.Quiesce();
        Assert.Equal("", UnaccountedNodes(simulation, 1));
    }

    [Fact]
    public void Recreated_cluster_raises_its_voting_number_above_the_one_that_the_witness_has_seen()
    {
        const ulong WitnessVotingNumber = 5UL << VotingConfiguration.GrantNumberShift;
        var simulation = CreateWitnessedPair();

        simulation.Nodes[0].Core!.OnWitnessVotingNumber(WitnessVotingNumber, simulation.Nodes[0]);
        simulation.Quiesce();

        // The witness refuses partitions with a lower number.
        Assert.All(simulation.Nodes, node =>
            Assert.True(node.PersistedRecord!.Voting.Number > WitnessVotingNumber, $"{node.PersistedRecord.Voting.Number}"));
    }

    /// <summary>Both nodes lose power, and one of them comes back first.</summary>
    [Fact]
    public void No_node_is_unaccounted_for_after_a_power_failure_of_the_whole_cluster()
    {
        var simulation = CreateWitnessedPair();
        foreach (var node in simulation.Nodes) simulation.Stop(node, losesDisk: false);
        simulation.Start(simulation.Nodes[1]);
        simulation.FormViews([2]);
        simulation.GrantWitnessVotes(2, 2, lastGrantElsewhere: 0);
        Assert.Equal((true, ""), (State(simulation, 2).IsQuorate, UnaccountedNodes(simulation, 2)));
    }

    [Fact]
    public void Witness_grant_expires_by_the_nodes_own_clock_unless_it_is_renewed()
    {
        var simulation = CreateWitnessedPair();
        simulation.FormViews([1], [2]);
        var node = simulation.Nodes[0];
        var response =
            new WitnessResponse(node.CurrentRing!.Id, true, 2, "chosen") { ExpiresAt = simulation.Now + TimeSpan.FromSeconds(70) };
        node.Core!.OnWitnessResponse(simulation.Now, response, node);
        simulation.Quiesce();   // 60 s
        Assert.Equal((true, response.ExpiresAt), (node.Core.State.IsQuorate, node.Core.WitnessVotesExpireAt));

        node.Core.OnWitnessResponse(simulation.Now, response with { ExpiresAt = simulation.Now + TimeSpan.FromSeconds(70) }, node);
        simulation.Quiesce();
        Assert.True(node.Core.State.IsQuorate);
        Assert.Equal(node.Core.WitnessVotesExpireAt, node.Core.NextDeadline);

        node.Core.OnRingConfirmed(node.CurrentRing.Id, simulation.Now + TimeSpan.FromSeconds(9));
        Assert.Equal(node.Core.WitnessVotesExpireAt, node.Core.State.Lease!.QuorateUntil);   // no lease outlives the grant

        simulation.Quiesce();
        Assert.False(node.Core.State.IsQuorate);
    }

    /// <summary>
    /// Partitions a cluster in two-node mode. In one partition, an administrator then adds a third node and changes the quorum mode.
    /// </summary>
    private static QuorumSimulation LeaveTwoNodeModeWhilePartitioned()
    {
        var files = new[] { TwoNodeOptions, TwoNodeOptions, TwoNodeOptions, CreateOptions(1, 2, 3) };
        var simulation = new QuorumSimulation(1, 3, node => files[node.Value] with { Self = node }) { ChecksForSplitBrain = false };
        simulation.Start(simulation.Nodes[0]);
        simulation.Start(simulation.Nodes[1]);
        simulation.FormViews([1, 2]);
        simulation.FormViews([1], [2]);
        files[1] = files[3];
        simulation.Start(simulation.Nodes[2]);
        simulation.FormViews([1, 3], [2]);
        simulation.ReloadFiles();
        Assert.Equal(3, simulation.Nodes[0].Core!.Configuration.Active.Options.Voters.Count);
        return simulation;
    }

    /// <summary>
    /// Creates a cluster of two nodes and a witness, in which the witness has granted its votes to the view of both nodes.
    /// </summary>
    private static QuorumSimulation CreateWitnessedPair()
    {
        var simulation = new QuorumSimulation(1, 2, node => OptionsWithWitness with { Self = node });
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.FormViews([1, 2]);
        simulation.GrantWitnessVotes(1, 1, lastGrantElsewhere: 0);
        return simulation;
    }

    private static QuorumOptions CreateOptions(params int[] nodes) =>
        new() { Self = default, Voters = [.. nodes.Select(node => new Voter(new NodeId((ushort)node), 1))] };

    private static QuorumState State(QuorumSimulation simulation, int node) => simulation.Nodes[node - 1].Core!.State;

    private static string NodesQuorateAlone(QuorumSimulation simulation, int node) =>
        string.Join(' ', State(simulation, node).NodesQuorateAlone);

    private static string UnaccountedNodes(QuorumSimulation simulation, int node) =>
        string.Join(' ', State(simulation, node).PossiblyActiveAbsentNodes);
}
