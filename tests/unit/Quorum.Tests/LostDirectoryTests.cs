using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>
/// Tests nodes that lose their state directories while the cluster changes and then get the active configuration file. Lost state must not
/// allow a second quorate partition.
/// </summary>
public sealed class LostDirectoryTests
{
    private static readonly QuorumOptions WitnessedPair =
        CreateOptions(1, 2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Node_that_missed_the_clusters_growth_and_one_that_lost_its_state_have_no_quorum(bool allNodesHaveCurrentFile)
    {
        var files = new QuorumOptions[6];
        Array.Fill(files, WitnessedPair);
        var simulation = new QuorumSimulation(1, 5, node => files[node.Value] with { Self = node }) { HasWitness = true };
        Start(simulation, 1, 2);
        simulation.FormViews([1, 2]);
        Stop(simulation, losesDisk: false, 1);
        simulation.FormViews([2]);
        simulation.GrantWitnessVotes(2, 1);

        files[2] = files[3] = CreateOptions(1, 2, 3);
        Start(simulation, 3);
        simulation.FormViews([2, 3]);
        simulation.GrantWitnessVotes(2, 2);
        simulation.ReloadFiles();
        for (var node = 2; node <= 5; node++) files[node] = CreateOptions(1, 2, 3, 4, 5);
        if (allNodesHaveCurrentFile) files[1] = files[2];
        Start(simulation, 4, 5);
        simulation.FormViews([2, 3, 4, 5]);
        simulation.ReloadFiles();
        Assert.All(simulation.RunningNodes, node => Assert.Equal(5, node.Core!.Configuration.Active.Options.Voters.Count));

        Stop(simulation, losesDisk: true, 2);
        simulation.FormViews([3, 4, 5]);
        Start(simulation, 1, 2);
        simulation.FormViews([1, 2], [3, 4, 5]);   // the simulation throws if both partitions are quorate

        // Persisting an operator's override must not make a node that lost its state count as if it still had it.
        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetExpectedVotes(3)));
        Stop(simulation, losesDisk: false, 2);
        Start(simulation, 2);
        simulation.FormViews([1, 2], [3, 4, 5]);

        Assert.Equal([3, 4, 5], QuorateNodes(simulation));
        simulation.FormViews([1, 2, 3, 4, 5]);
        Assert.Equal([1, 2, 3, 4, 5], QuorateNodes(simulation));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Two_nodes_with_lost_state_and_one_with_outdated_state_have_no_quorum(bool allNodesHaveCurrentFile)
    {
        var files = new QuorumOptions[8];
        Array.Fill(files, CreateOptions(1, 2, 3));
        var simulation = new QuorumSimulation(1, 7, node => files[node.Value] with { Self = node });
        Start(simulation, 1, 2, 3);
        simulation.FormViews([1, 2, 3]);
        Stop(simulation, losesDisk: false, 1);
        simulation.FormViews([2, 3]);
        for (var node = 2; node <= 7; node++) files[node] = CreateOptions(1, 2, 3, 4, 5, 6, 7);
        if (allNodesHaveCurrentFile) files[1] = files[2];
        Start(simulation, 4, 5, 6, 7);
        simulation.FormViews([2, 3, 4, 5, 6, 7]);
        simulation.ReloadFiles();
        Assert.All(simulation.RunningNodes, node => Assert.Equal(7, node.Core!.Configuration.Active.Options.Voters.Count));

        Stop(simulation, losesDisk: true, 2, 3);
        simulation.FormViews([4, 5, 6, 7]);
        Start(simulation, 1, 2, 3);
        simulation.FormViews([1, 2, 3], [4, 5, 6, 7]);

        Assert.Equal([4, 5, 6, 7], QuorateNodes(simulation));
    }

    /// <summary>The ordinary counterpart of the cases above: the cluster has not grown, and both nodes are present.</summary>
    [Fact]
    public void Two_nodes_regain_quorum_without_an_operator_after_one_loses_its_state_directory()
    {
        var simulation = new QuorumSimulation(1, 2, node => CreateOptions(1, 2) with { Self = node });
        Start(simulation, 1, 2);
        simulation.FormViews([1, 2]);
        Stop(simulation, losesDisk: true, 2);
        Start(simulation, 2);
        simulation.FormViews([1], [2]);
        Assert.Empty(QuorateNodes(simulation));

        simulation.FormViews([1, 2]);
        Assert.Equal([1, 2], QuorateNodes(simulation));
    }

    [Fact]
    public void Wait_reason_names_the_file_that_blocks_startup_by_listing_a_missing_node()
    {
        var files = new QuorumOptions[4];
        Array.Fill(files, CreateOptions(1, 2));
        files[2] = CreateOptions(1, 2, 3);
        var simulation = new QuorumSimulation(1, 2, node => files[node.Value] with { Self = node });
        Start(simulation, 1, 2);
        simulation.FormViews([1, 2]);

        Assert.Empty(QuorateNodes(simulation));
        Assert.Equal(
            "no configuration is active yet, because this partition has never had quorum; the file of node 2 lists node 3, "
            + "which is missing",
            simulation.Nodes[0].Core!.Configuration.WaitReason);

        files[2] = CreateOptions(1, 2);
        simulation.ReloadFiles();
        Assert.Equal([1, 2], QuorateNodes(simulation));

        Stop(simulation, losesDisk: true, 2);
        files[2] = CreateOptions(1, 2, 3);
        Start(simulation, 2);
        simulation.FormViews([1, 2]);
        Assert.Empty(QuorateNodes(simulation));
        Assert.Equal(
            "node 2 has no saved cluster state, so its votes count only when every node listed in any configuration file is present; "
            + "the file of node 2 lists node 3, which is missing",
            simulation.Nodes[0].Core!.Configuration.WaitReason);
    }

    /// <summary>
    /// An operator lowers the expected votes of an isolated node by too little, and the other nodes return before this is corrected.
    /// </summary>
    [Fact]
    public void Wrong_expected_votes_override_ends_when_all_nodes_are_present()
    {
        var simulation = new QuorumSimulation(1, 3, node => CreateOptions(1, 2, 3) with { Self = node });
        Start(simulation, 1, 2, 3);
        simulation.FormViews([1, 2, 3]);
        Stop(simulation, losesDisk: false, 2, 3);
        simulation.FormViews([1]);
        Assert.Null(simulation.RequestChange(1, new QuorumChange.SetExpectedVotes(2)));
        Start(simulation, 2, 3);
        simulation.FormViews([1, 2]);
        Assert.Empty(QuorateNodes(simulation));

        simulation.FormViews([1, 2, 3]);
        Assert.Equal([1, 2, 3], QuorateNodes(simulation));
        simulation.FormViews([1], [2, 3]);
        Assert.Equal([2, 3], QuorateNodes(simulation));
    }

    private static QuorumOptions CreateOptions(params int[] nodes) =>
        new() { Self = default, Voters = [.. nodes.Select(node => new Voter(new NodeId((ushort)node), 1))] };

    private static void Start(QuorumSimulation simulation, params int[] nodes)
    {
        foreach (var node in nodes) simulation.Start(simulation.Nodes[node - 1]);
    }

    private static void Stop(QuorumSimulation simulation, bool losesDisk, params int[] nodes)
    {
        foreach (var node in nodes) simulation.Stop(simulation.Nodes[node - 1], losesDisk);
    }

    private static int[] QuorateNodes(QuorumSimulation simulation) =>
        [.. simulation.RunningNodes.Where(node => node.Core!.State.IsQuorate).Select(node => (int)node.Id.Value)];
}
