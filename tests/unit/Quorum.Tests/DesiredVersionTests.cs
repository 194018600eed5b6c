using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests the agreement on the desired version (I71), and that a superseded file cannot undo it (I72).</summary>
public sealed class DesiredVersionTests
{
    // The abandoned bundle has the higher digest, so it would win if the ballots were equal.
    private static readonly DesiredVersion Chosen = new(1, new string('a', DesiredVersion.DigestLength), "root@n2");
    private static readonly DesiredVersion Abandoned = new(1, new string('f', DesiredVersion.DigestLength), "root@n1");

    [Fact]
    public void Committed_bundle_wins_over_one_that_an_earlier_view_left_pending_under_the_same_number()
    {
        var simulation = Bootstrap(Majority(3));
        simulation.FormViews([1, 2]);
        LeavePendingOn(simulation, 1, Abandoned);
        simulation.FormViews([2, 3]);
        simulation.Nodes[1].RequestChange(new QuorumChange.SetDesired(Chosen));
        RestartAllAfterCommitOn(simulation, 2);

        simulation.FormViews([1, 3]);

        Assert.Equal(Chosen.Digest, simulation.Nodes[0].Core!.Desired?.Digest);
    }

    [Fact]
    public void Bundle_that_is_proposed_again_wins_over_one_that_was_proposed_in_between()
    {
        var simulation = Bootstrap(Majority(3));
        simulation.FormViews([1, 2]);
        LeavePendingOn(simulation, 1, Chosen);
        simulation.FormViews([2, 3]);
        LeavePendingOn(simulation, 3, Abandoned);
        simulation.BeginPartition([[.. simulation.Nodes.Take(2)]]);
        foreach (var node in simulation.Nodes.Take(2)) node.InstallNextRing();
        RestartAllAfterCommitOn(simulation, 1);

        simulation.FormViews([2, 3]);

        Assert.Equal(Chosen.Digest, simulation.Nodes[2].Core!.Desired?.Digest);
    }

    [Fact]
    public void Bundle_committed_without_the_witness_wins_over_one_left_pending_under_an_earlier_grant()
    {
        var simulation = Bootstrap(WithWitness(4));
        simulation.FormViews([1, 2]);
        simulation.GrantWitnessVotes(1, 5);
        LeavePendingOn(simulation, 1, Abandoned);
        simulation.FormViews([2, 3, 4]);
        simulation.Nodes[1].RequestChange(new QuorumChange.SetDesired(Chosen));
        RestartAllAfterCommitOn(simulation, 2);

        simulation.FormViews([1, 3, 4]);

        Assert.Equal(Chosen.Digest, simulation.Nodes[0].Core!.Desired?.Digest);
    }

    [Fact]
    public void Node_with_a_superseded_file_and_the_witness_votes_does_not_undo_the_change()
    {
        var simulation = Bootstrap(WithWitness(2));
        var (updated, stale) = (simulation.Nodes[0], simulation.Nodes[1].Core!);
        stale.LocalFileOrigin = new FileOrigin(IsManaged: true, "");
        simulation.FormViews([1, 2]);
        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetDesired(Chosen)));
        updated.Core!.LocalFileOrigin = new FileOrigin(IsManaged: true, Chosen.Digest);
        updated.ReloadFile(WithWitness(2) with { TrackExpectedVotes = true });
        simulation.FormViews([1], [2]);
        simulation.GrantWitnessVotes(1, 1);
        simulation.FormViews([1, 2]);

        simulation.FormViews([1], [2]);
        simulation.GrantWitnessVotes(2, 2);

        Assert.True(stale.State.IsQuorate);
        Assert.True(stale.Configuration.Active.Options.TrackExpectedVotes);
        Assert.Empty(stale.Configuration.Upcoming);
        Assert.Equal("node 2 has not installed version 1 of the configuration", stale.Configuration.WaitReason);
    }

    [Fact]
    public void Half_of_a_two_node_cluster_applies_only_after_its_peer_is_confirmed_down()
    {
        var simulation = Bootstrap(Majority(2) with { Mode = QuorumMode.TwoNode });
        simulation.ChecksForSplitBrain = false;
        simulation.FormViews([1], [2]);
        var (node, change) = (simulation.Nodes[0], new QuorumChange.SetDesired(Chosen));

        Assert.StartsWith("node 2 is absent", simulation.RequestChange(1, change), StringComparison.Ordinal);
        node.Core!.OnConfirmedDown([new NodeId(2)], [new NodeId(2)], node);
        Assert.Null(simulation.RequestChange(1, change));
        simulation.FormViews([1, 2]);

        Assert.Equal(Chosen.Digest, simulation.Nodes[1].Core!.Desired?.Digest);
    }

    private static QuorumOptions Majority(int nodes) =>
        new() { Self = new NodeId(1), Voters = [.. Enumerable.Range(1, nodes).Select(static id => new Voter(new NodeId((ushort)id), 1))] };

    private static QuorumOptions WithWitness(int nodes) =>
        Majority(nodes) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 };

    private static QuorumSimulation Bootstrap(QuorumOptions options)
    {
        var simulation = new QuorumSimulation(1, options.Voters.Count, node => options with { Self = node });
        foreach (var node in simulation.Nodes) simulation.Start(node);
        simulation.BootstrapAndRestart();
        return simulation;
    }

    /// <summary>Proposes a version, and restarts all nodes when only the proposer has stored it.</summary>
    private static void LeavePendingOn(QuorumSimulation simulation, int id, DesiredVersion version)
    {
        var node = simulation.Nodes[id - 1];
        node.RequestChange(new QuorumChange.SetDesired(version));
        Assert.True(node.OrderNext() && node.Deliver() && node.CompleteWrite());
        Assert.Equal(version.Digest, Assert.Single(node.PersistedRecord!.Pending).Desired?.Digest);
        RestartAll(simulation);
    }

    /// <summary>Runs until a node commits the chosen bundle, and restarts all nodes before any has stored the commit.</summary>
    private static void RestartAllAfterCommitOn(QuorumSimulation simulation, int id)
    {
        var core = simulation.Nodes[id - 1].Core!;
        while (core.Desired is null) Assert.NotEqual(0, simulation.Nodes.Count(TryStep));
        Assert.Equal(Chosen.Digest, core.Desired.Digest);
        RestartAll(simulation);

        static bool TryStep(SimulatedQuorumNode node) =>
            node.Core!.Desired is null && (node.OrderNext() || node.CompleteWrite() || node.Deliver());
    }

    private static void RestartAll(QuorumSimulation simulation)
    {
        foreach (var node in simulation.Nodes) simulation.Stop(node, losesDisk: false);
        foreach (var node in simulation.Nodes) simulation.Start(node);
    }
}
