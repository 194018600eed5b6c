using Membership.Links;

namespace Membership.Quorum.Tests;

/// <summary>Tests nodes that lose their state directories while the cluster changes and then get the active configuration file. Lost state must not allow a second quorate partition.</summary>
public sealed class LostDirectoryTests
{
    private static readonly QuorumOptions Pair = Of(1, 2) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1, WitnessName = "witness" };

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_node_that_missed_the_growth_and_one_that_forgot_it_are_no_quorum(bool hasPresentFileEverywhere)
    {
        var files = new QuorumOptions[6];
        Array.Fill(files, Pair);
        var world = new HistoryWorld(1, 5, node => files[node.Value] with { Self = node }) { HasWitness = true };
        Start(world, 1, 2);
        world.Views([1, 2]);
        Stop(world, losesDisk: false, 1);
        world.Views([2]);
        world.Grant(2, 1);

        files[2] = files[3] = Of(1, 2, 3);
        Start(world, 3);
        world.Views([2, 3]);
        world.Grant(2, 2);
        world.ReadFiles();
        for (var node = 2; node <= 5; node++) files[node] = Of(1, 2, 3, 4, 5);
        if (hasPresentFileEverywhere) files[1] = files[2];
        Start(world, 4, 5);
        world.Views([2, 3, 4, 5]);
        world.ReadFiles();
        Assert.All(world.Running, node => Assert.Equal(5, node.Core!.Configuration.Active.Options.Voters.Count));

        Stop(world, losesDisk: true, 2);
        world.Views([3, 4, 5]);
        Start(world, 1, 2);
        world.Views([1, 2], [3, 4, 5]);   // the simulation throws if both partitions are quorate

        // Persisting an operator's override must not make a node that lost its state count as if it still had it.
        Assert.Null(world.Ask(1, new QuorumChange.SetExpected(3)));
        Stop(world, losesDisk: false, 2);
        Start(world, 2);
        world.Views([1, 2], [3, 4, 5]);

        Assert.Equal([3, 4, 5], Quorate(world));
        world.Views([1, 2, 3, 4, 5]);
        Assert.Equal([1, 2, 3, 4, 5], Quorate(world));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Two_lost_directories_beside_an_old_record_are_no_quorum(bool hasPresentFileEverywhere)
    {
        var files = new QuorumOptions[8];
        Array.Fill(files, Of(1, 2, 3));
        var world = new HistoryWorld(1, 7, node => files[node.Value] with { Self = node });
        Start(world, 1, 2, 3);
        world.Views([1, 2, 3]);
        Stop(world, losesDisk: false, 1);
        world.Views([2, 3]);
        for (var node = 2; node <= 7; node++) files[node] = Of(1, 2, 3, 4, 5, 6, 7);
        if (hasPresentFileEverywhere) files[1] = files[2];
        Start(world, 4, 5, 6, 7);
        world.Views([2, 3, 4, 5, 6, 7]);
        world.ReadFiles();
        Assert.All(world.Running, node => Assert.Equal(7, node.Core!.Configuration.Active.Options.Voters.Count));

        Stop(world, losesDisk: true, 2, 3);
        world.Views([4, 5, 6, 7]);
        Start(world, 1, 2, 3);
        world.Views([1, 2, 3], [4, 5, 6, 7]);

        Assert.Equal([4, 5, 6, 7], Quorate(world));
    }

    /// <summary>The ordinary counterpart of the cases above: the cluster has not grown, and both nodes are present.</summary>
    [Fact]
    public void A_pair_goes_on_by_itself_after_one_lost_its_directory()
    {
        var world = new HistoryWorld(1, 2, node => Of(1, 2) with { Self = node });
        Start(world, 1, 2);
        world.Views([1, 2]);
        Stop(world, losesDisk: true, 2);
        Start(world, 2);
        world.Views([1], [2]);
        Assert.Empty(Quorate(world));

        world.Views([1, 2]);
        Assert.Equal([1, 2], Quorate(world));
    }

    [Fact]
    public void A_file_that_names_somebody_who_is_not_there_is_named_where_it_holds_back_a_start()
    {
        var files = new QuorumOptions[4];
        Array.Fill(files, Of(1, 2));
        files[2] = Of(1, 2, 3);
        var world = new HistoryWorld(1, 2, node => files[node.Value] with { Self = node });
        Start(world, 1, 2);
        world.Views([1, 2]);

        Assert.Empty(Quorate(world));
        Assert.Equal("no configuration is active yet, because this partition has never had quorum; the file of node 2 lists node 3, which is missing", world.Nodes[0].Core!.Configuration.WaitReason);

        files[2] = Of(1, 2);
        world.ReadFiles();
        Assert.Equal([1, 2], Quorate(world));

        Stop(world, losesDisk: true, 2);
        files[2] = Of(1, 2, 3);
        Start(world, 2);
        world.Views([1, 2]);
        Assert.Empty(Quorate(world));
        Assert.Equal("node 2 has no saved cluster state, so its votes count only when every node listed in any configuration file is present; the file of node 2 lists node 3, which is missing", world.Nodes[0].Core!.Configuration.WaitReason);
    }

    /// <summary>An operator lowers the expected votes of an isolated node by too little, and the other nodes return before this is corrected.</summary>
    [Fact]
    public void A_slip_with_the_expected_votes_is_over_when_all_nodes_are_here()
    {
        var world = new HistoryWorld(1, 3, node => Of(1, 2, 3) with { Self = node });
        Start(world, 1, 2, 3);
        world.Views([1, 2, 3]);
        Stop(world, losesDisk: false, 2, 3);
        world.Views([1]);
        Assert.Null(world.Ask(1, new QuorumChange.SetExpected(2)));
        Start(world, 2, 3);
        world.Views([1, 2]);
        Assert.Empty(Quorate(world));

        world.Views([1, 2, 3]);
        Assert.Equal([1, 2, 3], Quorate(world));
        world.Views([1], [2, 3]);
        Assert.Equal([2, 3], Quorate(world));
    }

    private static QuorumOptions Of(params int[] nodes) => new() { Self = default, Voters = [.. nodes.Select(node => new Voter(new NodeId((ushort)node), 1))] };

    private static void Start(HistoryWorld world, params int[] nodes)
    {
        foreach (var node in nodes) world.Start(world.Nodes[node - 1]);
    }

    private static void Stop(HistoryWorld world, bool losesDisk, params int[] nodes)
    {
        foreach (var node in nodes) world.Stop(world.Nodes[node - 1], losesDisk);
    }

    private static int[] Quorate(HistoryWorld world) => [.. world.Running.Where(node => node.Core!.State.IsQuorate).Select(node => (int)node.Id.Value)];
}
